// Package annotation defines the notes that kraftgo keeps in the metadata. A note is a config record
// of a resource type that Kafka does not have. table.go lists all kinds of notes, and
// metadata/FORMAT.md describes their contents.
//
// A [Note] is a kind with its Go type. Reading one gives its value, or the zero value if it is
// absent, or an [*Error]. A note that cannot be read never counts as absent: the work that needs it
// pauses, deletes nothing, and leaves the note as it is. The cluster's health reports it until an
// operator replaces or removes it.
package annotation

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
)

// Layout says which keys of a resource belong to a kind.
type Layout int

// The layouts.
const (
	Single Layout = iota // only Key
	Split                // one long text, which goes on under KEY.1, KEY.2 and so on
	Prefix               // each key that begins with Key has a note of its own
)

// Kind says where notes of one sort are stored, and what to tell an operator if one is unreadable.
type Kind struct {
	Type     metadata.ResourceType
	Resource string // the name; a * at its end stands for any text
	Key      string
	Layout   Layout

	Effect string // what an unreadable note means for the cluster
	Wanted string // the value that an operator must give in its place; "": it is removed
	Then   string // what follows after that, if anything
}

// Place is the name of a note's resource, and its key.
type Place struct{ Resource, Key string }

// PartKey returns the key of a part of a long note.
func PartKey(key string, part int) string {
	if part == 0 {
		return key
	}
	return key + "." + strconv.Itoa(part)
}

func (k *Kind) resource(name string) metadata.Resource {
	return metadata.Resource{Type: k.Type, Name: name}
}

// parts returns the stored texts of a note. There are none if it is absent.
func (k *Kind) parts(m *metadata.Image, at Place) (parts []string) {
	values := m.Config(k.resource(at.Resource))
	for len(parts) == 0 || k.Layout == Split {
		text, ok := values[PartKey(at.Key, len(parts))]
		if !ok {
			break
		}
		parts = append(parts, text)
	}
	return parts
}

// places returns where an image has notes of this kind, sorted.
func (k *Kind) places(m *metadata.Image) (out []Place) {
	prefix, isPattern := strings.CutSuffix(k.Resource, "*")
	names := []string{prefix}
	if isPattern {
		names = m.ConfigResources(k.Type)
	}
	for _, name := range names {
		if !strings.HasPrefix(name, prefix) {
			continue
		}
		first := len(out)
		for key := range m.Config(k.resource(name)) {
			if key == k.Key || k.Layout == Prefix && strings.HasPrefix(key, k.Key) {
				out = append(out, Place{name, key})
			}
		}
		slices.SortFunc(out[first:], func(a, b Place) int { return cmp.Compare(a.Key, b.Key) })
	}
	return out
}

// Note is a kind of notes whose values have the type T.
type Note[T any] struct {
	*Kind
	parse func(at Place, text string) (T, error)
}

// New gives a kind the type that parse returns.
func New[T any](k *Kind, parse func(at Place, text string) (T, error)) Note[T] {
	return Note[T]{k, parse}
}

// Read returns the note of a resource, or the zero value if there is none.
func (n Note[T]) Read(m *metadata.Image, resource string) (T, error) {
	return n.ReadAt(m, Place{resource, n.Key})
}

// ReadAt is Read for a kind with several keys.
func (n Note[T]) ReadAt(m *metadata.Image, at Place) (none T, _ error) {
	parts := n.parts(m, at)
	if parts == nil {
		return none, nil
	}
	value, err := n.parse(at, strings.Join(parts, ""))
	if err != nil {
		return none, &Error{Kind: n.Kind, At: at, Cause: err}
	}
	return value, nil
}

// All returns all notes of the kind, in the order of their resources.
func (n Note[T]) All(m *metadata.Image) (out []*T, _ error) {
	for _, at := range n.places(m) {
		value, err := n.ReadAt(m, at)
		if err != nil {
			return nil, err
		}
		out = append(out, &value)
	}
	return out, nil
}

// Unreadable implements [Checker].
func (n Note[T]) Unreadable(m *metadata.Image) (out []*Error) {
	for _, at := range n.places(m) {
		_, err := n.ReadAt(m, at)
		if e, ok := errors.AsType[*Error](err); ok {
			out = append(out, e)
		}
	}
	return out
}
