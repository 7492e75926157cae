package registry

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

// workTimeout bounds the parsing of one schema, and the check of one against all earlier versions.
const workTimeout = 5 * time.Second

// work calls f, which parses or checks, when few enough others do. The error of f becomes one of the API, which begins with what.
func (s *Service) work(ctx context.Context, what string, f func(context.Context) error) error {
	if err := s.parsing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.parsing.Release(1)
	bounded, cancel := context.WithTimeout(ctx, workTimeout)
	defer cancel()
	switch err := f(bounded); {
	case err == nil || ctx.Err() != nil:
		return cmp.Or(ctx.Err(), err)
	case bounded.Err() != nil:
		return failure(subjects.CodeTooLarge, "%s: it takes longer than %v. Split the schema.", what, workTimeout)
	case errors.Is(err, schema.ErrTooLarge):
		return failure(subjects.CodeTooLarge, "%s: %v", what, err)
	default:
		return failure(subjects.CodeInvalidSchema, "%s: %v", what, err)
	}
}

func (s *Service) parse(ctx context.Context, what string, source schema.Source) (out schema.Schema, err error) {
	err = s.work(ctx, what, func(ctx context.Context) (err error) {
		out, err = compatibility.Parse(ctx, source)
		return err
	})
	return out, err
}

// sourceOf returns a schema with the texts of all that it refers to. If two of these have one name, a direct reference counts, or else the first.
func sourceOf(tx *store.Tx, content *store.Content) (schema.Source, error) {
	source, bytes, seen := schema.Source{Format: schema.Format(content.Type), Text: content.Text}, len(content.Text), map[string]bool{}
	var add func(references []store.Reference) error
	add = func(references []store.Reference) error {
		for _, r := range references {
			if seen[r.Name] {
				continue
			}
			if i := slices.IndexFunc(content.References, func(direct store.Reference) bool { return direct.Name == r.Name }); i >= 0 {
				r = content.References[i]
			}
			v, ok := tx.Version(r.Subject, r.Version)
			if seen[r.Name] = true; !ok {
				return missingReference(r)
			}
			s, err := schemaOf(tx, v)
			if err != nil {
				return err
			}
			if bytes += len(s.Text); bytes > schema.MaxTotalBytes || len(seen) > schema.MaxReferences {
				return failure(subjects.CodeTooLarge, "A schema refers to at most %d others, directly or through them, and has at most %d MiB with these.", schema.MaxReferences, schema.MaxTotalBytes>>20)
			}
			if s.Type != content.Type {
				return failure(subjects.CodeInvalidSchema, "Invalid schema: it is of the type %s, and its reference %q of the type %s.", content.Type, r.Name, s.Type)
			}
			if err := add(s.References); err != nil {
				return err
			}
			source.References = append(source.References, schema.Reference{Name: r.Name, Text: s.Text})
		}
		return nil
	}
	err := add(content.References)
	return source, err
}

func missingReference(r store.Reference) error {
	return failure(subjects.CodeInvalidSchema, "Invalid schema: its reference %q is version %d of subject '%s', which does not exist. Register that first.", r.Name, r.Version, r.Subject)
}

// parseStored parses a stored schema, or returns it from the cache. The cache is not for a transaction with changes,
// whose new id may yet go to another schema.
func (c *call) parseStored(tx *store.Tx, s *store.Schema) (schema.Schema, error) {
	if p, ok := c.s.parsed.get(s.ID); ok && !tx.HasChanges() {
		return p, nil
	}
	source, err := sourceOf(tx, &s.Content)
	if err != nil {
		return nil, err
	}
	if tx.HasChanges() {
		return c.s.parse(c.ctx, "Invalid schema", source)
	}
	return c.s.parseWithID(c.ctx, s.ID, source)
}

func (s *Service) parseWithID(ctx context.Context, id int32, source schema.Source) (schema.Schema, error) {
	p, err := s.parse(ctx, fmt.Sprintf("The stored schema %d cannot be parsed", id), source)
	if err == nil {
		s.parsed.put(id, p, p.MemoryBytes())
	}
	return p, err
}

// isUnparsable reports whether an error is about a schema, and no fault of the broker.
func isUnparsable(err error) bool {
	code := subjects.Code(err)
	return code == subjects.CodeInvalidSchema || code == subjects.CodeTooLarge
}

// parsed is a schema of a request.
type parsed struct {
	schema.Schema
	source   schema.Source
	err      error
	essences map[bool]string // their hashes, by whether they are normalized
}

// parseNew parses a schema of the request, once for all its transactions.
func (c *call) parseNew(tx *store.Tx, content *store.Content, isStrict bool) (*parsed, error) {
	source, err := sourceOf(tx, content)
	if err != nil {
		return nil, err
	}
	source.IsStrict, source.Counting = isStrict, c.Counting
	if p := c.parsed; p == nil || p.source.Text != source.Text || p.source.Format != source.Format || p.source.IsStrict != isStrict || !slices.Equal(p.source.References, source.References) {
		c.parsed, c.checked = &parsed{source: source, essences: map[bool]string{}}, map[checkKey][]string{}
		c.parsed.Schema, c.parsed.err = c.s.parse(c.ctx, "Invalid schema", source)
	}
	return c.parsed, c.parsed.err
}

// guidOf returns the GUID of a schema: the MD5 of its text, references, metadata and rules.
func guidOf(content *store.Content) string {
	b := []byte(content.Text)
	for _, r := range content.References {
		b = binary.BigEndian.AppendUint32(append(append(b, r.Name...), r.Subject...), uint32(r.Version))
	}
	return formatGUID(md5.Sum(append(append(b, content.Metadata...), content.RuleSet...)))
}

func formatGUID(b [16]byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
