package registry

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

// This file has the printed forms of a schema, and their hashes. See FORMAT.md of the coordinator.

// hashVersion is the digit in a hash.
type hashVersion int

const (
	// anySpelling finds a schema however a request spells its maps.
	anySpelling hashVersion = 1
	// ownSpelling is for a text with messages behind a map<>. A text that numbers them otherwise does not find it.
	ownSpelling hashVersion = 2
)

func (v hashVersion) prefix(isNormalized bool) string {
	if isNormalized {
		return fmt.Sprintf("n%d:", v)
	}
	return fmt.Sprintf("p%d:", v)
}

func hashVersionOf(s *store.Schema) hashVersion {
	if len(s.Hashes) > 0 && strings.HasPrefix(s.Hashes[0], ownSpelling.prefix(false)) {
		return ownSpelling
	}
	return anySpelling
}

// wasParsed reports whether a schema could be parsed when it was stored. Only then has it a normalized hash.
func wasParsed(s *store.Schema) bool { return len(s.Hashes) > 1 }

// hashOf returns the hash of a schema in one of its forms. The order of the references does not count.
func hashOf(kind string, content *store.Content, text string) string {
	h := sha256.New()
	fmt.Fprintf(h, "%s %d %s", content.Type, len(text), text)
	for _, r := range sortedReferences(content) {
		fmt.Fprintf(h, "%d %s%d %s%d ", len(r.Name), r.Name, len(r.Subject), r.Subject, r.Version)
	}
	return kind + hex.EncodeToString(h.Sum(nil)[:16])
}

func sortedReferences(content *store.Content) []store.Reference {
	return slices.SortedFunc(slices.Values(content.References), func(a, b store.Reference) int { return cmp.Compare(a.Name, b.Name) })
}

// numberedForm numbers the messages as the source does.
func numberedForm(p schema.Schema, isNormalized bool) string {
	if isNormalized {
		return p.NormalizedText()
	}
	return p.Text()
}

// firstForm is the same for all spellings of a map.
func firstForm(p schema.Schema, isNormalized bool) string {
	if file, ok := p.(*protobuf.Schema); ok {
		return file.TextWithoutPlaceholders(isNormalized)
	}
	return numberedForm(p, isNormalized)
}

func hasAmbiguousMessages(p schema.Schema) bool {
	file, ok := p.(*protobuf.Schema)
	return ok && len(file.AmbiguousMessages()) > 0
}

// dependsOnSpelling reports whether another spelling of a schema's maps would number its messages otherwise.
func dependsOnSpelling(p schema.Schema) bool {
	return hasAmbiguousMessages(p) || firstForm(p, false) != p.Text()
}

// newHashVersion returns the version of the hashes with which a schema is registered.
func newHashVersion(p schema.Schema) hashVersion {
	if hasAmbiguousMessages(p) {
		return ownSpelling
	}
	return anySpelling
}

// newSchema returns a schema to store, with the hashes of its printed and its normalized text.
func newSchema(id int32, content store.Content, version hashVersion, texts ...string) *store.Schema {
	s := &store.Schema{ID: id, Content: content, GUID: guidOf(&content)}
	for i, text := range texts {
		s.Hashes = append(s.Hashes, hashOf(version.prefix(i > 0), &content, text))
	}
	return s
}
