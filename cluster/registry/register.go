package registry

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

// registration is the body of a request with a schema.
type registration struct {
	subjects.Version
	TagsToAdd    []json.RawMessage `json:"schemaTagsToAdd"`
	TagsToRemove []json.RawMessage `json:"schemaTagsToRemove"`
}

func (c *call) readRegistration() (*registration, error) {
	r := &registration{}
	if err := c.decodeBody(r); err != nil {
		return nil, err
	}
	if len(r.TagsToAdd)+len(r.TagsToRemove) > 0 {
		return nil, failure(subjects.CodeNotPermitted, "This registry does not add tags to a schema. Write them into its text.")
	}
	return r, nil
}

// contentOf returns a schema of a request as it is stored, but with the text of the request. It looks at no other schema.
func contentOf(s *subjects.Schema) (content store.Content, err error) {
	content = store.Content{Type: cmp.Or(strings.ToUpper(s.Type), string(schema.Avro)), Text: s.Text}
	if len(s.References) > schema.MaxReferences {
		return content, failure(subjects.CodeTooLarge, "A schema has at most %d references.", schema.MaxReferences)
	}
	for _, r := range s.References {
		if r.Subject, err = cleanSubject(r.Subject); err != nil {
			return content, err
		}
		if r.Name == "" || len(r.Name) > maxURLBytes {
			return content, failure(subjects.CodeInvalidSchema, "Invalid schema: the reference to subject '%s' needs a name, of at most %d bytes.", r.Subject, maxURLBytes)
		}
		content.References = append(content.References, store.Reference(r))
	}
	if content.Metadata, err = mergeObjects(s.Metadata); err == nil {
		content.RuleSet, err = mergeObjects(s.RuleSet)
	}
	return content, err
}

// candidate is the schema of a request, as the subject would get it.
type candidate struct {
	store.Content // with the printed text
	parsed        *parsed
	hashVersion   hashVersion
	isNormalized  bool
	hasContract   bool // the request has metadata or rules
	config        config
	versions      []store.Version // of the subject, with the deleted ones
}

// prepare parses the schema of a request, and completes it from the subject's latest version and configuration.
func (c *call) prepare(tx *store.Tx, r *registration) (*candidate, error) {
	content, err := contentOf(&r.Schema)
	if err != nil {
		return nil, err
	}
	if err := c.resolveReferences(tx, content.References); err != nil {
		return nil, err
	}
	k := &candidate{config: configInForce(tx, c.subject), versions: tx.Versions(c.subject), hasContract: content.Metadata != nil || content.RuleSet != nil}
	if versions := live(k.versions); len(versions) > 0 {
		if latest := tx.Schema(versions[len(versions)-1].ID); latest != nil {
			if content.Text == "" && k.hasContract {
				content.Type, content.Text, content.References = latest.Type, latest.Text, latest.References
			}
			// A producer that knows nothing of a rule must not end it, for it may encrypt a field. An empty object ends it.
			if isMissing(r.Metadata) {
				content.Metadata = latest.Metadata
			}
			if isMissing(r.RuleSet) {
				content.RuleSet = latest.RuleSet
			}
		}
	}
	if strings.TrimSpace(content.Text) == "" {
		return nil, failure(subjects.CodeInvalidSchema, "Invalid schema: it is empty. Send its text as a string in the field \"schema\".")
	}
	if content.Metadata, err = mergeObjects(k.config.DefaultMetadata, content.Metadata, k.config.OverrideMetadata); err != nil {
		return nil, err
	}
	if content.RuleSet, err = mergeObjects(k.config.DefaultRuleSet, content.RuleSet, k.config.OverrideRuleSet); err != nil {
		return nil, err
	}
	k.isNormalized = c.flag("normalize") || k.config.Normalize != nil && *k.config.Normalize
	if k.parsed, err = c.parseNew(tx, &content, k.isNormalized); err != nil {
		if e, ok := errors.AsType[*subjects.Error](err); ok && e.Code == subjects.CodeInvalidSchema && r.Type == "" {
			if guess, _ := subjects.FromFile("", []byte(content.Text), ""); guess.Type != "" && guess.Type != content.Type {
				return nil, failure(e.Code, "%s. It was read as Avro, since the request has no \"schemaType\": %q.", strings.TrimSuffix(e.Message, "."), guess.Type)
			}
		}
		return nil, err
	}
	k.hashVersion = newHashVersion(k.parsed.Schema)
	content.Text = numberedForm(k.parsed.Schema, k.isNormalized)
	if k.Content = content; len(content.Text) > schema.MaxTextBytes {
		return nil, failure(subjects.CodeTooLarge, "In its printed form, the schema has more than %d MiB. Split it, with references.", schema.MaxTextBytes>>20)
	}
	return k, nil
}

func isMissing(raw json.RawMessage) bool { return len(raw) == 0 || string(raw) == "null" }

// resolveReferences checks that the caller may read the references, and that they exist. It gives a number to those that name the latest version.
func (c *call) resolveReferences(tx *store.Tx, references []store.Reference) error {
	for i, r := range references {
		if !c.reads(r.Subject) && !c.readsAsReference(tx, r.Subject, r.Version) {
			return c.needRead(r.Subject)
		}
		v, err := findVersion(tx, r.Subject, r.Version, true)
		if err != nil {
			return missingReference(r)
		}
		references[i].Version = v.Number
	}
	return nil
}

// hasContractOf reports whether a stored schema has the candidate's metadata and rules.
func (k *candidate) hasContractOf(s *store.Schema) bool {
	return isSameObject(k.Metadata, s.Metadata) && isSameObject(k.RuleSet, s.RuleSet)
}

func (c *call) lookUp() (any, error) {
	c.isLookup = true
	r, err := c.readRegistration()
	if err != nil {
		return nil, cmp.Or(c.needRead(c.subject), err)
	}
	return view(c, func(tx *store.Tx) (subjects.Version, error) {
		if !c.reads(c.subject) {
			return c.lookUpReference(tx, r)
		}
		if !slices.ContainsFunc(tx.Versions(c.subject), func(v store.Version) bool { return !v.IsDeleted || c.flag("deleted") }) {
			return subjects.Version{}, noSubject(c.subject)
		}
		v, k, err := c.findOrPrepare(tx, r, c.flag("deleted"))
		if err == nil && v == nil {
			err = search{c, tx, k, c.flag("deleted")}.notFound()
		}
		if err != nil {
			return subjects.Version{}, err
		}
		return c.describeVersion(tx, *v)
	})
}

// lookUpReference looks among the versions that the caller may read since its schemas refer to them.
// A miss is a denial, so that it shows nothing of the subject's other versions.
func (c *call) lookUpReference(tx *store.Tx, r *registration) (subjects.Version, error) {
	c.findable = map[int32]bool{}
	for _, v := range tx.Versions(c.subject) {
		if c.readsAsReference(tx, c.subject, v.Number) {
			c.findable[v.Number] = true
		}
	}
	if len(c.findable) > 0 {
		v, _, err := c.findOrPrepare(tx, r, c.flag("deleted"))
		if v != nil {
			return c.describeVersion(tx, *v)
		}
		if err != nil && subjects.Code(err) == 0 {
			return subjects.Version{}, err // a fault of the broker, after which clients try again
		}
	}
	return subjects.Version{}, c.deny(auth.Read, topicOf(c.subject))
}

func (c *call) register() (any, error) {
	r, err := c.readRegistration()
	if err == nil && r.ID > 0 {
		return c.registerWithID(r)
	}
	if err = cmp.Or(c.needRegister(), err); err != nil {
		return nil, err
	}
	isNew := false
	plan := func(tx *store.Tx) (v subjects.Version, err error) {
		v, isNew, err = c.planRegistration(tx, r)
		return v, err
	}
	v, err := view(c, plan)
	if err == nil && isNew {
		v, err = update(c, plan)
	}
	if err == nil && isNew {
		c.audit("schema registered", "subject", c.subject, "version", v.Number, "id", v.ID)
	}
	// The client for Python caches the text of the response, and its deserializer can read only a descriptor.
	if v.Type == string(schema.Protobuf) && r.Text != "" && !strings.ContainsAny(r.Text, " ;{") {
		v.Text = r.Text
	}
	return c.registered(v), err
}

// registered returns the response to a registration.
func (c *call) registered(v subjects.Version) any {
	if !c.WantsAllFields {
		return map[string]int32{"id": v.ID}
	}
	return v
}

// planRegistration adds a version to the subject, unless that has the schema.
func (c *call) planRegistration(tx *store.Tx, r *registration) (_ subjects.Version, isNew bool, err error) {
	found, k, err := c.findOrPrepare(tx, r, false)
	if err != nil {
		return subjects.Version{}, false, err
	}
	if found != nil && (r.Number <= 0 || r.Number == found.Number || k == nil) {
		described, err := c.describeVersion(tx, *found)
		return described, false, err
	}
	// Only a new version is checked, so that a request still finds what was stored without the check.
	if err := checkShapes(r.Metadata, r.RuleSet); err != nil {
		return subjects.Version{}, false, err
	}
	v, err := c.addVersion(tx, k, r.Number)
	if err != nil {
		return subjects.Version{}, false, err
	}
	described, err := c.describeVersion(tx, v)
	return described, true, err
}

// addVersion adds the next version. If the caller wants a number, it must be the next one.
func (c *call) addVersion(tx *store.Tx, k *candidate, wanted int32) (v store.Version, err error) {
	if err := c.needChange(); err != nil {
		return v, err
	}
	if err := c.checkMode(tx, c.subject, readWrite); err != nil {
		return v, err
	}
	v = store.Version{Subject: c.subject, Number: nextNumber(k.versions), TimeMs: time.Now().UnixMilli()}
	if wanted > 0 && wanted != v.Number || v.Number == math.MaxInt32 {
		return v, failure(subjects.CodeInvalidSchema, "Invalid schema: it cannot be version %d of subject '%s', whose next version is %d.", wanted, c.subject, v.Number)
	}
	reasons, err := c.check(tx, k, live(k.versions))
	if err != nil {
		return v, err
	}
	if len(reasons) > 0 {
		return v, failure(subjects.CodeIncompatible, "Schema being registered is incompatible with an earlier schema for subject %q, whose level is %s. %s", c.subject, k.config.Level, strings.Join(reasons, " "))
	}
	ids, err := c.exactIDs(tx, k, k.Text, false)
	if err != nil {
		return v, err
	}
	for _, id := range ids {
		// Two schemas with one printed form have one id. An imported text may be in another form, which means the same.
		if s := tx.Schema(id); s != nil && k.hasContractOf(s) {
			v.ID = id
			break
		}
	}
	if v.ID == 0 {
		if v.ID, err = tx.NewID(c.ctx); err != nil {
			return v, err
		}
		s := newSchema(v.ID, k.Content, k.hashVersion, k.Text, numberedForm(k.parsed.Schema, true))
		s.Subject, s.Name = c.subject, k.parsed.Name()
		tx.PutSchema(s)
	}
	tx.PutVersion(v)
	return v, nil
}

func nextNumber(versions []store.Version) int32 {
	if len(versions) == 0 {
		return 1
	}
	return min(versions[len(versions)-1].Number, math.MaxInt32-1) + 1
}

// checkKey names the check of a request's schema against a version.
type checkKey struct {
	level      compatibility.Level
	number, id int32
}

// check returns why the subject's level does not allow a candidate after some versions. It reports the newest version that it fails with.
func (c *call) check(tx *store.Tx, k *candidate, versions []store.Version) ([]string, error) {
	level, group := k.config.Level, k.config.Group
	if level == compatibility.None {
		return nil, nil
	}
	begin := time.Now()
	for _, v := range slices.Backward(versions) {
		s, err := schemaOf(tx, v)
		if err != nil {
			return nil, err
		}
		if group != "" && properties(s.Metadata)[group] != properties(k.Metadata)[group] {
			continue
		}
		key := checkKey{level, v.Number, v.ID}
		reasons, isChecked := c.checked[key]
		if !isChecked {
			if time.Since(begin) > workTimeout {
				return nil, failure(subjects.CodeTooLarge, "The check against all versions takes longer than %v. Delete old versions, or choose a level that is not transitive.", workTimeout)
			}
			earlier, err := c.parseStored(tx, s)
			if code := subjects.Code(err); code == subjects.CodeInvalidSchema || code == subjects.CodeTooLarge {
				return nil, failure(code, "The schema cannot be checked against version %d: %v. Delete that version, or choose the level NONE.", v.Number, err)
			} else if err != nil {
				return nil, err
			}
			err = c.s.work(c.ctx, "The schema cannot be checked", func(ctx context.Context) (err error) {
				reasons, err = level.Check(ctx, k.parsed.Schema, earlier, fmt.Sprintf("version %d", v.Number))
				return err
			})
			if err != nil {
				return nil, err
			}
			c.checked[key] = reasons
		}
		if len(reasons) > 0 || !level.IsTransitive() {
			return reasons, nil
		}
	}
	return nil, nil
}

// checkCompatibility checks a schema against the version of the path, or as a registration would.
func (c *call) checkCompatibility() (any, error) {
	r, err := c.readRegistration()
	if err = cmp.Or(c.needRead(c.subject), err); err != nil {
		return nil, err
	}
	return view(c, func(tx *store.Tx) (verdict subjects.Verdict, _ error) {
		found, k, err := c.findOrPrepare(tx, r, false)
		if err != nil || k == nil || found != nil && len(c.params) == 0 {
			return subjects.Verdict{IsCompatible: true}, err
		}
		if err := checkShapes(r.Metadata, r.RuleSet); err != nil && found == nil {
			return verdict, err
		}
		versions := live(k.versions)
		if len(c.params) > 0 {
			number, err := parseVersion(c.params[0])
			if err != nil {
				return verdict, err
			}
			if number != subjects.Latest || len(versions) > 0 {
				v, err := findVersion(tx, c.subject, number, false)
				if versions = []store.Version{v}; err != nil {
					return verdict, err
				}
			}
		}
		reasons, err := c.check(tx, k, versions)
		if verdict.IsCompatible = len(reasons) == 0; c.flag("verbose") {
			verdict.Messages = reasons
		}
		return verdict, err
	})
}
