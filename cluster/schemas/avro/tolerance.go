package avro

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// This file finds the faults that a schema may have although Avro forbids them.

func newDefaultEncoder(ctx context.Context) *encoder {
	return &encoder{budget: judge.NewBudget(ctx, "checking its defaults", maxDefaultSteps, schema.MaxDepth), isDefault: true}
}

// encodeDefault reports whether a field has a default that fits its type. That is then in e.out.
func (e *encoder) encodeDefault(f *field) bool {
	e.out = e.out[:0]
	return f.defaultValue.Exists() && e.value(f.node, f.defaultValue) == nil
}

// NameError is why a strict parse refuses a part of a name.
type NameError struct {
	Name      string // shortened if it is long
	character rune
}

// Error implements error.
func (e *NameError) Error() string {
	return fmt.Sprintf("the name %q has %q; use letters, underscores and, after the first character, digits", e.Name, e.character)
}

// validName is the rule of the specification. Java's library, and so a strict parse, allows all letters.
var validName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// ForbiddenNames returns the names in the schema's own text that Avro's specification forbids, sorted.
func (s *parsed) ForbiddenNames() (names []string) {
	s.walk(func(n *node) {
		if n.kind.isNamed() && !n.isReference {
			names = append(names, strings.Split(n.fullName, ".")...)
			for name := range n.indexes {
				names = append(names, name)
			}
		}
	})
	names = slices.DeleteFunc(names, validName.MatchString)
	slices.Sort(names)
	return slices.Compact(names)
}
