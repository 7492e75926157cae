package registry

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

// registerWithID is a registration in the mode IMPORT.
func (c *call) registerWithID(r *registration) (any, error) {
	if err := c.need(auth.Alter, auth.ClusterResource); err != nil {
		return nil, err
	}
	r.Subject, r.IsDeleted = c.subject, false
	c.Counting = "" // the caller is not the writer of the records
	isChanged := false
	v, err := update(c, func(tx *store.Tx) (_ subjects.Version, err error) {
		q := r.Version
		if q.Number <= 0 {
			q.Number = nextNumber(tx.Versions(c.subject))
			for use := range tx.UsesIn(q.ID, c.subject) {
				q.Number = use.Number
			}
		}
		if tx.Schema(q.ID) == nil {
			c.skipForeignIDs(tx, q.ID)
		}
		if isChanged, err = c.importVersion(tx, &q); err == nil && isChanged {
			err = c.checkMode(tx, c.subject, importing)
		}
		if err != nil {
			return q, err
		}
		stored, _ := tx.Version(c.subject, q.Number)
		return c.describeVersion(tx, stored)
	})
	if err == nil && isChanged {
		c.audit("schema imported", "subject", c.subject, "version", v.Number, "id", v.ID)
	}
	return c.registered(v), err
}

// maxImportVersions bounds the batch of an import, and the time for which it keeps other writers waiting.
const maxImportVersions = 1000

// importAll applies a [subjects.Import]. It needs no mode, so that an interrupted import leaves none behind.
func (c *call) importAll() (any, error) {
	var q subjects.Import
	if err := cmp.Or(c.need(auth.Alter, auth.ClusterResource), c.decodeBody(&q)); err != nil {
		return nil, err
	}
	if len(q.Versions)+len(q.Configs)+len(q.Modes) > 2*maxImportVersions || len(q.Versions) > maxImportVersions {
		return nil, failure(subjects.CodeTooLarge, "An import has at most %d versions and as many configurations. Send several.", maxImportVersions)
	}
	changed := 0
	plan := func(tx *store.Tx) (_ struct{}, err error) {
		changed, err = c.planImport(tx, &q)
		return struct{}{}, err
	}
	if q.DryRun {
		return view(c, plan)
	}
	_, err := update(c, plan)
	if err == nil && changed > 0 {
		c.audit("schemas imported", "changes", changed)
	}
	return struct{}{}, err
}

func (c *call) planImport(tx *store.Tx, q *subjects.Import) (changed int, err error) {
	note := func(subject string) error {
		// A mirror that has ended must not change what clients have registered since.
		if changed++; c.IsBroker && (q.DryRun || c.s.opts.Mirror(c.s.opts.Image()) != "") {
			return nil
		} else if c.IsBroker {
			return failure(subjects.CodeNoLeader, "The leader of the schema registry knows no mirror that copies schemas.")
		}
		return c.checkMode(tx, subject, readWrite, importing)
	}
	var highestID int32
	for i := range q.Versions {
		v := &q.Versions[i]
		highestID = max(highestID, v.ID)
		if v.Subject, err = cleanSubject(v.Subject); err != nil {
			return 0, err
		}
		isChanged, err := c.importVersion(tx, v)
		if err == nil && isChanged {
			err = note(v.Subject)
		}
		if err != nil {
			return 0, err
		}
	}
	c.skipForeignIDs(tx, highestID)
	err = c.importSettings(tx, q, note)
	return changed, err
}

// importSettings calls note for each change, with the subject whose mode must allow it.
func (c *call) importSettings(tx *store.Tx, q *subjects.Import, note func(subject string) error) (err error) {
	for _, name := range slices.Sorted(maps.Keys(q.Configs)) {
		subject := name
		if name != "" {
			if subject, err = cleanSubject(name); err != nil {
				return err
			}
		}
		isChanged, err := c.replaceConfig(tx, subject, q.Configs[name])
		if err == nil && isChanged {
			err = note(subject)
		}
		if err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(q.Modes)) {
		subject, err := cleanSubject(name)
		if err != nil {
			return err
		}
		isChanged, err := replaceMode(tx, subject, mode(q.Modes[name]))
		if err == nil && isChanged {
			err = note("") // the mode of a subject does not forbid its own change
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var guidPattern = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// importVersion stores a version with its id, text and GUID as they are. It reports whether that has changed anything.
func (c *call) importVersion(tx *store.Tx, q *subjects.Version) (isChanged bool, _ error) {
	guid := strings.ToLower(q.GUID)
	if q.ID < 1 || q.Number < 1 || q.Text == "" || guid != "" && !guidPattern.MatchString(guid) {
		return false, failure(subjects.CodeInvalidSchema, "Invalid schema for subject '%s': an import needs a text, an id and a version from 1 on, and a GUID must be a UUID.", q.Subject)
	}
	content, err := contentOf(&q.Schema)
	if err != nil {
		return false, err
	}
	if isChanged, err = c.claimID(tx, q, content, guid); err != nil {
		return false, err
	}
	if s := tx.Schema(q.ID); s != nil && guid != "" && tx.AddGUID(s, guid) {
		isChanged = true
	}
	v, exists := tx.Version(q.Subject, q.Number)
	if exists && v.ID != q.ID {
		return false, failure(subjects.CodeNotPermitted, "Version %d of subject '%s' has the id %d here, and not %d.", q.Number, q.Subject, v.ID, q.ID)
	}
	if exists && v.IsDeleted == q.IsDeleted {
		return isChanged, nil
	}
	v.ID, v.IsDeleted, v.TimeMs = q.ID, q.IsDeleted, cmp.Or(v.TimeMs, q.TimeMs, time.Now().UnixMilli())
	tx.PutVersion(v)
	return true, nil
}

func isSameContent(a, b *store.Content) bool {
	return a.Type == b.Type && a.Text == b.Text && slices.Equal(a.References, b.References) && isSameObject(a.Metadata, b.Metadata) && isSameObject(a.RuleSet, b.RuleSet)
}

// imported returns a schema to store, and its parsed form or nil. The source has accepted it, so it
// need not be one that can be parsed here.
func (c *call) imported(tx *store.Tx, q *subjects.Version, content store.Content) (*store.Schema, schema.Schema, error) {
	p, err := c.parseNew(tx, &content, false)
	if isUnparsable(err) {
		return newSchema(q.ID, content, anySpelling, content.Text), nil, nil
	} else if err != nil {
		return nil, nil, err
	}
	// Each look-up that succeeds at the source must succeed here.
	printed, version := firstForm, anySpelling
	if q.HasOwnSpelling {
		printed, version = numberedForm, newHashVersion(p.Schema)
	}
	s := newSchema(q.ID, content, version, printed(p.Schema, false), printed(p.Schema, true))
	s.Name = p.Name()
	return s, p.Schema, nil
}
