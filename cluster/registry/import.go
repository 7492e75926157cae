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
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

// registerWithID is a registration in the mode IMPORT.
func (c *call) registerWithID(r *registration) (any, error) {
	if err := c.need(auth.Alter, auth.ClusterResource); err != nil {
		return nil, err
	}
	r.Subject, r.IsDeleted = c.subject, false
	isChanged := false
	v, err := update(c, func(tx *store.Tx) (_ subjects.Version, err error) {
		q := r.Version
		if q.Number <= 0 {
			q.Number = nextNumber(tx.Versions(c.subject))
			for use := range tx.UsesIn(q.ID, c.subject) {
				q.Number = use.Number
			}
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
	if len(q.Versions)+len(q.Configs) > 2*maxImportVersions || len(q.Versions) > maxImportVersions {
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
	for i := range q.Versions {
		v := &q.Versions[i]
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
	for _, name := range slices.Sorted(maps.Keys(q.Configs)) {
		subject := name
		if name != "" {
			if subject, err = cleanSubject(name); err != nil {
				return 0, err
			}
		}
		isChanged, err := replaceConfig(tx, subject, q.Configs[name])
		if err == nil && isChanged {
			err = note(subject)
		}
		if err != nil {
			return 0, err
		}
	}
	return changed, nil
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
	stored := tx.Schema(q.ID)
	if stored == nil || stored.IsRetired || !isSameContent(&stored.Content, &content) {
		s, err := c.imported(tx, q.ID, content)
		if err != nil {
			return false, err
		}
		switch s.Subject, s.GUID = q.Subject, cmp.Or(guid, s.GUID); {
		case stored == nil || stored.IsRetired && stored.Hashes[0] == s.Hashes[0]:
			tx.PutSchema(s)
			isChanged = true
		case stored.IsRetired:
			return false, failure(subjects.CodeIDMismatch, "The id %d of version %d of subject '%s' belonged to another schema here, which was deleted. An id is never used twice.", q.ID, q.Number, q.Subject)
		case !slices.Contains(stored.Hashes, s.Hashes[0]) || !isSameObject(stored.Metadata, s.Metadata) || !isSameObject(stored.RuleSet, s.RuleSet):
			return false, failure(subjects.CodeIDMismatch, "The id %d of version %d of subject '%s' belongs to another schema here. An id is never used twice: import into a registry that has given no ids of its own.", q.ID, q.Number, q.Subject)
		}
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

// imported returns a schema to store. The source has accepted it, so it need not be one that can be parsed here.
func (c *call) imported(tx *store.Tx, id int32, content store.Content) (*store.Schema, error) {
	p, err := c.parseNew(tx, &content, false)
	if code := subjects.Code(err); code == subjects.CodeInvalidSchema || code == subjects.CodeTooLarge {
		return newSchema(id, content, nil), nil
	} else if err != nil {
		return nil, err
	}
	return newSchema(id, content, p.Schema), nil
}
