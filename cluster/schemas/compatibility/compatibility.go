// Package compatibility parses a schema of any format, and checks it against earlier versions at one of the seven levels.
package compatibility

import (
	"context"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/avro"
	"github.com/kraftgo/kraftgo/cluster/schemas/jsonschema"
	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Parse parses a schema with the package of its format.
func Parse(ctx context.Context, s schema.Source) (schema.Schema, error) {
	switch s.Format {
	case schema.Avro:
		return avro.Parse(ctx, s)
	case schema.Protobuf:
		return protobuf.Parse(ctx, s)
	case schema.JSON:
		return jsonschema.Parse(ctx, s)
	}
	return nil, fmt.Errorf("the type %q is not known: want AVRO, PROTOBUF or JSON", s.Format)
}

// Level says which earlier versions a new one must be compatible with, and in which direction.
type Level string

// The levels. With BACKWARD, the new schema must read what the last version wrote. With FORWARD, the last version must
// read what the new schema writes. FULL asks for both, and a transitive level asks it of all versions.
const (
	None               Level = "NONE"
	Backward           Level = "BACKWARD"
	BackwardTransitive Level = "BACKWARD_TRANSITIVE"
	Forward            Level = "FORWARD"
	ForwardTransitive  Level = "FORWARD_TRANSITIVE"
	Full               Level = "FULL"
	FullTransitive     Level = "FULL_TRANSITIVE"
)

// Levels has all levels.
var Levels = []Level{None, Backward, BackwardTransitive, Forward, ForwardTransitive, Full, FullTransitive}

// ParseLevel returns the level with a name, in upper or lower case, and with "-" or "_".
func ParseLevel(name string) (Level, error) {
	for _, l := range Levels {
		if strings.EqualFold(strings.ReplaceAll(name, "-", "_"), string(l)) {
			return l, nil
		}
	}
	return "", fmt.Errorf("there is no level of compatibility %q: want NONE, BACKWARD, FORWARD or FULL, the last three perhaps with _TRANSITIVE", name)
}

// IsTransitive reports whether the level concerns all earlier versions, and not only the last one.
func (l Level) IsTransitive() bool { return strings.HasSuffix(string(l), "_TRANSITIVE") }

// Check returns a sentence for each reason why the level does not allow a schema after one version, which has a name such as "version 3".
func (l Level) Check(ctx context.Context, next, earlier schema.Schema, name string) (reasons []string, _ error) {
	if l != None && next.Format() != earlier.Format() {
		return []string{fmt.Sprintf("The new schema is of the type %s, and %s of the type %s; use another subject, or the level NONE.", next.Format(), name, earlier.Format())}, nil
	}
	kind, _, _ := strings.Cut(string(l), "_")
	for _, direction := range []struct {
		level          Level
		reader, writer schema.Schema
		text           string
	}{
		{Backward, next, earlier, "The new schema (the reader) cannot read what " + name + " (the writer) wrote"},
		{Forward, earlier, next, "What the new schema (the writer) writes cannot be read by " + name + " (the reader)"},
	} {
		if Level(kind) != direction.level && Level(kind) != Full {
			continue
		}
		problems, err := direction.reader.ProblemsReading(ctx, direction.writer)
		if err != nil {
			return nil, err
		}
		for _, p := range problems {
			reasons = append(reasons, direction.text+", at "+p.String()+".")
		}
	}
	return reasons, nil
}
