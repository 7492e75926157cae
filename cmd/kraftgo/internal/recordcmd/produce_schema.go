package recordcmd

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/registries"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// encodeFlags returns a command's own flags, followed by those that choose schemas.
func encodeFlags(own ...cli.Flag) []cli.Flag {
	return append(own,
		&cli.BoolFlag{Name: "encode", Usage: "values are JSON, and are encoded with a schema of the schema registry"},
		&cli.StringFlag{Name: "subject", Usage: "encode values with a schema of `SUBJECT`", DefaultText: "TOPIC-value"},
		&cli.StringFlag{Name: "schema-version", Usage: "encode values with this `VERSION` of the subject", DefaultText: "latest"},
		&cli.StringFlag{Name: "message", Usage: "encode values as the Protobuf message `NAME`", DefaultText: "the first of the schema"},
		&cli.BoolFlag{Name: "encode-key", Usage: "as --encode, for keys"},
		&cli.StringFlag{Name: "key-subject", Usage: "encode keys with a schema of `SUBJECT`", DefaultText: "TOPIC-key"},
		&cli.StringFlag{Name: "key-schema-version", Usage: "encode keys with this `VERSION` of the subject", DefaultText: "latest"},
		&cli.StringFlag{Name: "key-message", Usage: "encode keys as the Protobuf message `NAME`", DefaultText: "the first of the schema"},
		&cli.BoolFlag{Name: "force", Usage: "encode although the schema has rules, such as for the encryption of fields, which this command does not run"},
		registries.Flag())
}

// encodedPart has the names of the flags for keys or for values.
type encodedPart struct{ suffix, encode, subject, version, message string }

var (
	encodedKey   = encodedPart{"-key", "encode-key", "key-subject", "key-schema-version", "key-message"}
	encodedValue = encodedPart{"-value", "encode", "subject", "schema-version", "message"}
)

// isWanted reports whether the flags ask to encode the part. --registry alone stands for --encode.
func (p encodedPart) isWanted(c *cli.Context) bool {
	if c.IsSet(p.encode) {
		return c.Bool(p.encode)
	}
	return slices.ContainsFunc([]string{p.subject, p.version, p.message}, c.IsSet) || p == encodedValue && c.IsSet("registry") && !encodedKey.isWanted(c)
}

// newRecordEncoder returns nil if the records are to be sent as they are.
func newRecordEncoder(c *cli.Context, s *connection.Session, topic string) (*records.Encoder, error) {
	if !encodedKey.isWanted(c) && !encodedValue.isWanted(c) {
		return nil, nil
	}
	registry, err := registries.Of(c, s)
	if err != nil {
		return nil, err
	}
	defer registry.Close()
	encoder := &records.Encoder{}
	if encoder.Key, err = encodedKey.load(c, registry, topic); err == nil {
		encoder.Value, err = encodedValue.load(c, registry, topic)
	}
	return encoder, err
}

// load returns nil if the part is not to be encoded.
func (p encodedPart) load(c *cli.Context, registry *subjects.Client, topic string) (*records.Encoding, error) {
	if !p.isWanted(c) {
		return nil, nil
	}
	if c.IsSet(p.subject) && c.String(p.subject) == "" {
		return nil, fmt.Errorf("--%s is empty", p.subject)
	}
	number, err := registries.ParseVersion(cmp.Or(c.String(p.version), "latest"))
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", p.version, err)
	}
	subject := cmp.Or(c.String(p.subject), topic+p.suffix)
	v, err := registry.Version(c.Context, subject, number)
	if subjects.Code(err) == subjects.CodeNoSubject {
		return nil, exit.Refuse("%s has no subject %s, or it is deleted. Add it with 'kraftgo schema register', or name another one with --%s", registry, escape.Name(subject), p.subject)
	} else if err != nil {
		return nil, registries.WrapError(err, "read subject %s", subject)
	}
	doing := fmt.Sprintf("encode with version %d of subject %s", v.Number, escape.Name(subject))
	if records.HasWriteRules(v.RuleSet) && !c.Bool("force") {
		return nil, exit.Refuse("%s: it has rules, which this command does not run, so a field that they encrypt would be sent in clear; --force sends the records nevertheless", doing)
	}
	encoding, err := records.NewEncoding(c.Context, registry, v, c.String(p.message))
	if err == nil && len(encoding.AmbiguousMessages()) > 0 {
		output.PrintNote(c, "warning: readers may take a record that is a nested message behind a map, such as %s, for another message; to write one, register a version with the nested messages first",
			escape.Name(encoding.AmbiguousMessages()[0]))
	}
	return encoding, registries.WrapError(err, "%s", doing)
}
