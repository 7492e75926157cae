package registry

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// This file keeps an import or a mirror from giving an id a second meaning.

// skipForeignIDs keeps new schemas away from the ids that the source of an import has deleted, hides,
// or gives later. A mirror does that at its end, since no id is given until then.
func (c *call) skipForeignIDs(tx *store.Tx, imported int32) {
	if !c.IsBroker {
		tx.SkipIDs(control.LastForeignSchemaID(imported))
	}
}

// claimID stores the schema of an imported version unless its id has it. It returns an error if the
// id has, or once had, another meaning.
func (c *call) claimID(tx *store.Tx, q *subjects.Version, content store.Content, guid string) (isChanged bool, _ error) {
	stored := tx.Schema(q.ID)
	if stored != nil && !stored.IsRetired && isSameContent(&stored.Content, &content) {
		return false, nil
	}
	s, p, err := c.imported(tx, q, content)
	if err != nil {
		return false, err
	}
	what := fmt.Sprintf("The id %d of version %d of subject '%s'", q.ID, q.Number, q.Subject)
	switch {
	case stored == nil:
	case !stored.IsRetired:
		isSame, err := c.meansTheSame(tx, stored, &content, p)
		if err == nil && !isSame {
			err = failure(subjects.CodeIDMismatch, "%s belongs to another schema here. An id is never used twice: import into a registry that has given no ids of its own.", what)
		}
		return false, err
	case !hasHashOf(stored, &content, p):
		return false, failure(subjects.CodeIDMismatch, "%s belonged to another schema here, which was deleted. An id is never used twice.", what)
	case p != nil && dependsOnSpelling(p) && guid != stored.GUID && !hasGUIDOf(stored, content, p):
		return false, failure(subjects.CodeIDMismatch, "%s was deleted, and this text may number its nested messages otherwise. "+
			"An id is never used twice: send the text, metadata and rules that it had, or its guid.", what)
	case !hasFormerReferences(tx, stored, &content):
		return false, failure(subjects.CodeIDMismatch, "%s was deleted, and the versions that it refers to are no longer those that it had. "+
			"An id is never used twice: first import those again, with their former ids.", what)
	case wasParsed(stored):
		s.Hashes = stored.Hashes // the same spellings find it as before
	}
	s.Subject, s.GUID = q.Subject, cmp.Or(guid, s.GUID)
	tx.PutSchema(s)
	return true, nil
}

// hasHashOf reports whether a stored schema has the hash of some content. p is that parsed, or nil.
func hasHashOf(stored *store.Schema, content *store.Content, p schema.Schema) bool {
	version := hashVersionOf(stored)
	has := func(text string) bool {
		return slices.Contains(stored.Hashes, hashOf(version.prefix(false), content, text))
	}
	if has(content.Text) {
		return true
	}
	return p != nil && (has(p.Text()) || version == anySpelling && has(firstForm(p, false)))
}

// hasGUIDOf tells the spellings of a map apart, which can have one hash.
func hasGUIDOf(stored *store.Schema, content store.Content, p schema.Schema) bool {
	return slices.ContainsFunc([]string{content.Text, p.Text(), p.NormalizedText()}, func(text string) bool {
		content.Text = text
		return guidOf(&content) == stored.GUID
	})
}

// meansTheSame compares a schema that is not retired with another text. p is that parsed, or nil.
func (c *call) meansTheSame(tx *store.Tx, stored *store.Schema, content *store.Content, p schema.Schema) (bool, error) {
	if !hasHashOf(stored, content, p) || !isSameObject(stored.Metadata, content.Metadata) || !isSameObject(stored.RuleSet, content.RuleSet) {
		return false, nil
	}
	if p == nil || !dependsOnSpelling(p) {
		return true, nil
	}
	own, err := c.parseIfPossible(tx, stored)
	return own != nil && own.Text() == p.Text(), err
}

// hasFormerReferences reports whether the references of a retired schema lead to what they once did.
// A subject begins again at version 1 after its permanent deletion.
func hasFormerReferences(tx *store.Tx, retired *store.Schema, content *store.Content) bool {
	hash, highestID := referencedSchemas(tx, content)
	if retired.ReferencesHash != "" {
		return hash == retired.ReferencesHash
	}
	// It was retired without that hash. Ids rise, so a schema with a higher one came after it.
	return highestID < retired.ID
}

// referencedSchemas returns a hash of all schemas that one refers to, directly or through others,
// and their highest id. The hash is "" without references. A missing one may yet get any id.
func referencedSchemas(tx *store.Tx, content *store.Content) (hash string, highestID int32) {
	if len(content.References) == 0 {
		return "", 0
	}
	h := sha256.New()
	isSeen := map[store.Reference]bool{}
	for todo := sortedReferences(content); len(todo) > 0; todo = todo[1:] {
		r := todo[0]
		if isSeen[r] {
			continue
		}
		isSeen[r] = true
		v, _ := tx.Version(r.Subject, r.Version) // no schema has the id 0 of a missing one
		s := tx.Schema(v.ID)
		if s == nil {
			fmt.Fprintln(h)
			highestID = math.MaxInt32
			continue
		}
		fmt.Fprintln(h, s.Hashes[0])
		highestID = max(highestID, s.ID)
		todo = append(todo, sortedReferences(&s.Content)...)
	}
	return fmt.Sprintf("%.16x", h.Sum(nil)), highestID
}
