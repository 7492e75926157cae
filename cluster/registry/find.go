package registry

import (
	"context"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

// This file finds the version of a subject that has the schema of a request.

// search is one such attempt.
type search struct {
	*call
	tx          *store.Tx
	wanted      *candidate
	withDeleted bool
}

// findOrPrepare returns the version that has the schema of a request, or else that schema as a candidate.
func (c *call) findOrPrepare(tx *store.Tx, r *registration, withDeleted bool) (*store.Version, *candidate, error) {
	k, err := c.prepare(tx, r)
	s := search{c, tx, k, withDeleted}
	if isUnparsable(err) {
		if v := s.unparsed(r); v != nil {
			return v, nil, nil
		}
	}
	if err != nil {
		return nil, nil, err
	}
	// The closest match comes first.
	for _, find := range []func() (*store.Version, error){
		s.exact,
		s.otherSpelling,
		func() (*store.Version, error) { return s.unparsed(r), nil },
		s.reprinted,
		s.edition,
	} {
		if v, err := find(); v != nil || err != nil {
			return v, k, err
		}
	}
	return nil, k, nil
}

// newest returns the newest version of the subject with one of some ids, or nil. A deleted one comes
// last. If the request has no metadata and no rules, any will do.
func (s search) newest(ids []int32) (found *store.Version) {
	for _, id := range ids {
		for v := range s.tx.UsesIn(id, s.subject) {
			isBetter := found == nil || found.IsDeleted && !v.IsDeleted || found.IsDeleted == v.IsDeleted && v.Number > found.Number
			if !isBetter || !s.mayFind(v) {
				continue
			}
			if stored := s.tx.Schema(id); stored != nil && (!s.wanted.hasContract || s.wanted.hasContractOf(stored)) {
				found = &v
			}
		}
	}
	return found
}

func (s search) mayFind(v store.Version) bool {
	return (s.findable == nil || s.findable[v.Number]) && (!v.IsDeleted || s.withDeleted)
}

// idsWithText returns the schemas that have a printed form, and the type and references of content.
func idsWithText(tx *store.Tx, content *store.Content, text string, isNormalized bool, versions ...hashVersion) (ids []int32) {
	for _, v := range versions {
		ids = slices.AppendSeq(ids, tx.IDsWithHash(hashOf(v.prefix(isNormalized), content, text)))
	}
	return ids
}

// exactIDs returns the schemas of any subject that have a printed form of the candidate, and number
// their messages as that does.
func (c *call) exactIDs(tx *store.Tx, k *candidate, text string, isNormalized bool) (ids []int32, _ error) {
	if !dependsOnSpelling(k.parsed.Schema) {
		return idsWithText(tx, &k.Content, text, isNormalized, anySpelling), nil
	}
	similar := idsWithText(tx, &k.Content, text, isNormalized, anySpelling, ownSpelling)
	// An import keeps its spelling, which its hash does not show.
	if first := firstForm(k.parsed.Schema, k.isNormalized); first != text {
		similar = append(similar, idsWithText(tx, &k.Content, first, isNormalized, anySpelling)...)
	}
	for _, id := range similar {
		p, err := c.parseIfPossible(tx, tx.Schema(id))
		if err != nil {
			return nil, err
		}
		if p != nil && numberedForm(p, isNormalized) == text {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// parseIfPossible returns nil for a schema that is lost, or cannot be parsed.
func (c *call) parseIfPossible(tx *store.Tx, s *store.Schema) (schema.Schema, error) {
	if s == nil || s.IsRetired {
		return nil, nil
	}
	p, err := c.parseStored(tx, s)
	if isUnparsable(err) || subjects.Code(err) == subjects.CodeStore {
		return nil, nil
	}
	return p, err
}

func (s search) exact() (*store.Version, error) {
	k := s.wanted
	ids, err := s.exactIDs(s.tx, k, numberedForm(k.parsed.Schema, k.isNormalized), k.isNormalized)
	return s.newest(ids), err
}

// otherSpelling finds a version whose maps are spelled otherwise, if its id has both readings for this client.
func (s search) otherSpelling() (*store.Version, error) {
	file, ok := s.wanted.parsed.Schema.(*protobuf.Schema)
	switch {
	case !ok:
		return nil, nil
	case file.IsDescriptor(): // it is what format=serialized serves for a text with map<>
		return s.withFirstForm(anySpelling, ownSpelling), nil
	}
	return s.withFirstForm(anySpelling), nil
}

func (s search) withFirstForm(versions ...hashVersion) *store.Version {
	k := s.wanted
	return s.newest(idsWithText(s.tx, &k.Content, firstForm(k.parsed.Schema, k.isNormalized), k.isNormalized, versions...))
}

// unparsed finds a text that an import has stored although it could not be parsed then.
func (s search) unparsed(r *registration) *store.Version {
	content, err := contentOf(&r.Schema)
	if err != nil {
		return nil
	}
	ids := idsWithText(s.tx, &content, content.Text, false, anySpelling)
	if s.wanted != nil {
		// A parsed schema has been compared with the completed request.
		ids = slices.DeleteFunc(ids, func(id int32) bool {
			stored := s.tx.Schema(id)
			return stored == nil || wasParsed(stored)
		})
	}
	s.wanted = &candidate{Content: content, hasContract: content.Metadata != nil || content.RuleSet != nil}
	return s.newest(ids)
}

// edition finds an edition without features, which the serializer for Java sends like a file of
// proto2. A registration takes the text for what it says.
func (s search) edition() (*store.Version, error) {
	source := s.wanted.parsed.source
	if !s.isLookup || source.Format != schema.Protobuf {
		return nil, nil
	}
	var p schema.Schema
	err := s.s.work(s.ctx, "Invalid schema", func(ctx context.Context) (err error) {
		if source.Text, _ = protobuf.AsEdition(source.Text); source.Text != "" {
			p, err = protobuf.Parse(ctx, source)
		}
		return err
	})
	if err != nil || p == nil {
		return nil, s.ctx.Err()
	}
	k := *s.wanted
	k.parsed = &parsed{Schema: p}
	s.wanted = &k
	return s.exact()
}

// maxReprintedVersions is how many of a subject's newest versions are compared by their essence.
const maxReprintedVersions = 1000

// reprinted finds a version that a client has printed in its own way. No stored hash serves this,
// since older schemas would lack it.
func (s search) reprinted() (*store.Version, error) {
	k := s.wanted
	// Fields that move before messages keep only Java's indexes. That is enough for a converter which
	// asks for the version of what it has read, but a writer must get an id that counts as it does.
	if k.Type == string(schema.Protobuf) && !(s.mayBeConverter() && s.hasFieldsFirst()) {
		return nil, nil
	}
	versions := slices.DeleteFunc(slices.Clone(k.versions), func(v store.Version) bool { return !s.mayFind(v) })
	if len(versions) == 0 {
		return nil, nil
	}
	wanted, err := s.wantedEssence()
	if wanted == "" {
		return nil, err
	}
	var ids []int32
	for _, v := range versions[max(len(versions)-maxReprintedVersions, 0):] {
		essence, err := s.storedEssence(v.ID)
		if err != nil {
			return nil, err
		}
		if essence == wanted && k.hasReferencesOf(s.tx.Schema(v.ID)) {
			ids = append(ids, v.ID)
		}
	}
	return s.newest(ids), nil
}

// mayBeConverter is false for the requests of known writers.
func (s search) mayBeConverter() bool {
	return s.isLookup && s.Counting == "" && !s.wanted.parsed.Schema.(*protobuf.Schema).IsDescriptor()
}

func (s search) hasFieldsFirst() bool {
	essence, err := s.wanted.parsed.Essence(s.ctx, false)
	return err == nil && essence == s.wanted.parsed.Text()
}

// hasReferencesOf reports whether the candidate has the references of a schema, or may have written them out.
func (k *candidate) hasReferencesOf(s *store.Schema) bool {
	if k.Type == string(schema.Avro) && len(k.References) == 0 {
		return true
	}
	return s != nil && slices.Equal(sortedReferences(&k.Content), sortedReferences(&s.Content))
}

func (s search) wantedEssence() (hash string, err error) {
	k := s.wanted
	hash, ok := k.parsed.essences[k.isNormalized]
	if !ok {
		hash, err = s.essenceOf(k.parsed.Schema)
		k.parsed.essences[k.isNormalized] = hash
	}
	return hash, err
}

type canonicalKey struct {
	id           int32
	isNormalized bool
}

func (s search) storedEssence(id int32) (hash string, _ error) {
	key := canonicalKey{id, s.wanted.isNormalized}
	if hash, ok := s.s.essences.get(key); ok {
		return hash, nil
	}
	stored := s.tx.Schema(id)
	if stored == nil || !wasParsed(stored) {
		return "", nil
	}
	p, err := s.parseIfPossible(s.tx, stored)
	if p == nil {
		return "", err
	}
	if hash, err = s.essenceOf(p); err == nil {
		s.s.essences.put(key, hash, len(hash))
	}
	return hash, err
}

// essenceOf returns the hash of a schema's essence, or "" if that is too large.
func (s search) essenceOf(p schema.Schema) (string, error) {
	var text string
	err := s.s.work(s.ctx, "The schema cannot be compared", func(ctx context.Context) (err error) {
		text, err = p.Essence(ctx, s.wanted.isNormalized)
		return err
	})
	if err != nil {
		return "", s.ctx.Err()
	}
	return hashOf("", &store.Content{Type: string(p.Format())}, text), nil
}

// notFound returns the error of a look-up without a result.
func (s search) notFound() error {
	hint := ""
	if v := s.withFirstForm(ownSpelling); v != nil {
		hint = fmt.Sprintf(" Version %d has nested messages behind a map<>, and this text numbers them otherwise."+
			" Let the serializer register its schema, or declare nested messages before maps in the .proto file.", v.Number)
	}
	return failure(subjects.CodeNoSchema, "Schema not found: subject '%s' has no version with it.%s", s.subject, hint)
}
