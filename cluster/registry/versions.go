package registry

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

func noSubject(subject string) error {
	return failure(subjects.CodeNoSubject, "Subject '%s' not found.", subject)
}

func noVersion(number int32) error {
	return failure(subjects.CodeNoVersion, "Version %d not found.", number)
}

// live returns the versions that are not deleted.
func live(versions []store.Version) []store.Version {
	return slices.DeleteFunc(slices.Clone(versions), func(v store.Version) bool { return v.IsDeleted })
}

// parseVersion returns the number of a version in a path, or [subjects.Latest].
func parseVersion(text string) (int32, error) {
	if strings.EqualFold(text, "latest") || text == "-1" {
		return subjects.Latest, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		return 0, failure(subjects.CodeInvalidVersion, "The version %q is not valid: want a number from 1 on, or latest.", text)
	}
	return int32(n), nil
}

// findVersion returns a version of a subject. The latest one is never a deleted one.
func findVersion(tx *store.Tx, subject string, number int32, withDeleted bool) (store.Version, error) {
	if v, ok := tx.Version(subject, number); ok && (withDeleted || !v.IsDeleted) {
		return v, nil
	}
	all := tx.Versions(subject)
	switch versions := live(all); {
	case len(versions) > 0 && number == subjects.Latest:
		return versions[len(versions)-1], nil
	case len(versions) > 0 || withDeleted && len(all) > 0 && number != subjects.Latest:
		return store.Version{}, noVersion(number)
	}
	return store.Version{}, noSubject(subject)
}

// schemaOf returns the schema of a version.
func schemaOf(tx *store.Tx, v store.Version) (*store.Schema, error) {
	if s := tx.Schema(v.ID); s != nil && !s.IsRetired {
		return s, nil
	}
	return nil, failure(subjects.CodeStore, "The schema of version %d of subject '%s' is lost, since the registry's log is corrupt. Import it again with the id %d.", v.Number, v.Subject, v.ID)
}

// describe returns a schema as responses have it. v may be the zero value.
func (c *call) describe(v store.Version, s *store.Schema, text string) subjects.Version {
	out := subjects.Version{Subject: v.Subject, Number: v.Number, ID: v.ID, Schema: subjects.Schema{Text: text, Metadata: s.Metadata, RuleSet: s.RuleSet}}
	for _, r := range s.References {
		out.References = append(out.References, subjects.Reference(r))
	}
	if c.WantsAllFields {
		out.GUID, out.TimeMs, out.IsDeleted = s.GUID, v.TimeMs, v.IsDeleted
		out.HasOwnSpelling = hashVersionOf(s) == ownSpelling
	}
	if c.WantsAllFields || s.Type != string(schema.Avro) {
		out.Type = s.Type
	}
	return out
}

// describeVersion is describe for a stored version, with the text that the query format asks for.
func (c *call) describeVersion(tx *store.Tx, v store.Version) (subjects.Version, error) {
	s, err := schemaOf(tx, v)
	if err != nil {
		return subjects.Version{}, err
	}
	text, err := c.formatted(tx, s)
	return c.describe(v, s, text), err
}

// formatted returns the text of a schema as the query format asks for it.
func (c *call) formatted(tx *store.Tx, s *store.Schema) (string, error) {
	switch format := c.query.Get("format"); {
	case format == "serialized" && s.Type == string(schema.Protobuf):
		p, err := c.parseStored(tx, s)
		if err != nil {
			return "", err
		}
		return p.(interface{ Serialized() string }).Serialized(), nil
	case format == "resolved" && len(s.References) > 0:
		return "", failure(subjects.CodeNotPermitted, "This registry does not have format=resolved. Read the references of the schema.")
	}
	return s.Text, nil
}

// readableVersion returns the version of the path.
func (c *call) readableVersion(tx *store.Tx) (store.Version, error) {
	number, err := parseVersion(c.params[0])
	if err != nil {
		return store.Version{}, err
	}
	if !c.reads(c.subject) && !c.readsAsReference(tx, c.subject, number) {
		return store.Version{}, c.needRead(c.subject)
	}
	return findVersion(tx, c.subject, number, c.flag("deleted"))
}

func (c *call) getVersion() (any, error) { return c.version() }

func (c *call) version() (subjects.Version, error) {
	return view(c, func(tx *store.Tx) (subjects.Version, error) {
		v, err := c.readableVersion(tx)
		if err != nil {
			return subjects.Version{}, err
		}
		return c.describeVersion(tx, v)
	})
}

func (c *call) getVersionText() (any, error) {
	v, err := c.version()
	return rawText(v.Text), err
}

// listReferrers leaves out the schemas whose versions are all deleted.
func (c *call) listReferrers() (any, error) {
	if err := c.needRead(c.subject); err != nil {
		return nil, err
	}
	return view(c, func(tx *store.Tx) ([]int32, error) {
		v, err := c.readableVersion(tx)
		if err != nil {
			return nil, err
		}
		var ids []int32
		for id := range tx.Referrers(v.Subject, v.Number) {
			for use := range tx.Uses(id, "") {
				if !use.IsDeleted {
					ids = append(ids, id)
					break
				}
			}
		}
		return page(c, ids), nil
	})
}

func (c *call) listVersions() (any, error) {
	if err := c.needRead(c.subject); err != nil {
		return nil, err
	}
	return view(c, func(tx *store.Tx) ([]int32, error) {
		var numbers []int32
		all := tx.Versions(c.subject)
		for _, v := range all {
			if c.shows(v.IsDeleted) {
				numbers = append(numbers, v.Number)
			}
		}
		if len(all) == 0 || len(numbers) == 0 && !c.flag("deletedOnly") {
			return nil, noSubject(c.subject)
		}
		return page(c, numbers), nil
	})
}

// getVersionWithMetadata returns the newest version whose metadata has the properties in the queries key and value.
func (c *call) getVersionWithMetadata() (any, error) {
	keys, values := c.query["key"], c.query["value"]
	if len(keys) != len(values) {
		return nil, failure(subjects.CodeBadRequest, "The query needs a value for each key.")
	}
	if err := c.needRead(c.subject); err != nil {
		return nil, err
	}
	return view(c, func(tx *store.Tx) (subjects.Version, error) {
		for _, v := range slices.Backward(tx.Versions(c.subject)) {
			if s := tx.Schema(v.ID); s != nil && c.shows(v.IsDeleted) {
				has := properties(s.Metadata)
				if slices.EqualFunc(keys, values, func(key, want string) bool { value, ok := has[key]; return ok && value == want }) {
					return c.describeVersion(tx, v)
				}
			}
		}
		return subjects.Version{}, noSchema("with this metadata")
	})
}

// properties returns the properties in the metadata of a schema.
func properties(metadata json.RawMessage) map[string]string {
	var m struct{ Properties map[string]string }
	_ = json.Unmarshal(metadata, &m) // what is no text counts as missing
	return m.Properties
}
