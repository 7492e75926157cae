package schemacmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// This file has the warnings and the advice of the commands register and check.

// withSchemaAdvice adds the flag that may help to the reason why a schema is not valid.
func withSchemaAdvice(c *cli.Context, s subjects.Schema, reason string) string {
	if guess, _ := subjects.FromFile("", []byte(s.Text), ""); c.IsSet("type") && guess.Type != "" && guess.Type != s.Type {
		return fmt.Sprintf("%s (the text looks like --type %s)", reason, strings.ToLower(guess.Type))
	}
	if strings.Contains(reason, "add a reference") {
		return reason + " (--reference NAME=SUBJECT)"
	}
	return reason
}

// warnOfTolerated calls warnUnlessStrict for a schema that a registry has accepted.
func warnOfTolerated(c *cli.Context, registry *subjects.Client, s subjects.Schema, file string) {
	if s.Format() != schema.Avro {
		return
	}
	if source, err := registry.Source(c.Context, s); err == nil {
		warnUnlessStrict(c, source, file)
	}
}

// warnUnlessStrict names a fault that registries accept, such as a default of the wrong type.
func warnUnlessStrict(c *cli.Context, source schema.Source, file string) {
	if source.IsStrict = true; source.Format != schema.Avro {
		return
	}
	if _, err := compatibility.Parse(c.Context, source); err != nil {
		output.PrintNote(c, "warning: %s: %s. Registries accept that, but clients may fail on it", file, escape.Line(err.Error()))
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
