package schemacmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/avro"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file has the warnings and the advice of the commands register and check.

// withSchemaAdvice adds the flag that may help to the reason why a schema is not valid.
func withSchemaAdvice(c *cli.Context, s subjects.Schema, reason string) string {
	if guess, _ := subjects.FromFile("", []byte(s.Text), ""); c.IsSet("type") && guess.Type != "" && guess.Type != s.Type {
		return fmt.Sprintf("%s (the text looks like --type %s)", reason, strings.ToLower(guess.Type))
	}
	if schema.LacksReference(reason) {
		return reason + " (--reference NAME=SUBJECT)"
	}
	return reason
}

// warnOfTolerated calls warnOfFaults for a schema that a registry has accepted.
func warnOfTolerated(c *cli.Context, registry *subjects.Client, s subjects.Schema, file string) {
	if s.Format() == schema.JSON {
		return
	}
	if source, err := registry.Source(c.Context, s); err == nil {
		warnOfFaults(c, source, file)
	}
}

// warnOfFaults names what registries accept, and clients may fail on or misread.
func warnOfFaults(c *cli.Context, source schema.Source, file string) {
	warn := func(text string) { output.PrintNote(c, "warning: %s: %s", file, escape.Line(text)) }
	parsed, _ := compatibility.Parse(c.Context, source) // the caller reports an invalid schema
	switch parsed := parsed.(type) {
	case *protobuf.Schema:
		if names := parsed.AmbiguousMessages(); len(names) > 0 {
			warn("clients do not agree on the index of a nested message behind a map: " + operate.FormatNames(names) + ". Declare nested messages before maps")
		}
	case interface{ ForbiddenNames() []string }:
		const consequence = ". Registries accept that, but clients may fail on it"
		names := parsed.ForbiddenNames()
		source.IsStrict = true
		if _, err := compatibility.Parse(c.Context, source); err != nil {
			warn(err.Error() + consequence)
			if named, ok := errors.AsType[*avro.NameError](err); ok {
				names = slices.DeleteFunc(names, func(name string) bool { return name == named.Name })
			}
		}
		if len(names) > 0 {
			warn("Avro allows only A-Z, a-z, _ and, after the first character, 0-9 in names, and the schema has " + operate.FormatNames(names) + consequence)
		}
	}
}

// suggestSubject returns the end of a sentence about a subject that does not exist, or "".
func suggestSubject(c *cli.Context, registry *subjects.Client, subject string) string {
	names, _ := registry.Names(c.Context, false) // without them, there is no suggestion
	nearest := subject + "-value"
	if !slices.Contains(names, nearest) {
		nearest = config.NearestOf(names, subject, 2)
	}
	if nearest == "" {
		return ""
	}
	return "; did you mean " + escape.Name(nearest) + "?"
}
