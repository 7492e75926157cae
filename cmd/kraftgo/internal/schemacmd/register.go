package schemacmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/registries"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// This file reads schemas from files, and has the commands register and check.

// schemaFileFlags returns a command's own flags, followed by those that readSchemaFile reads.
func schemaFileFlags(own ...cli.Flag) []cli.Flag {
	return append(own,
		&cli.StringFlag{Name: "type", Usage: "the `TYPE` of the schema: avro, protobuf or json", DefaultText: "by the extension .avsc or .proto, or by the content"},
		cmdline.RepeatedFlag("reference", "a type, import or $ref of the schema is in a subject, `NAME=SUBJECT[:VERSION]`, by default in its latest version"))
}

// maxSchemaFileBytes leaves room for UTF-16. The parsers have a lower limit.
const maxSchemaFileBytes = 4 * schema.MaxTextBytes

func schemaFileName(name string) string {
	if name == "-" {
		return "standard input"
	}
	return name
}

// readSchemaFile returns the schema in a file, with the type and the references that the flags give it.
func readSchemaFile(c *cli.Context, name string) (s subjects.Schema, err error) {
	var format schema.Format
	if c.IsSet("type") {
		if format, err = subjects.ParseType(c.String("type")); err != nil {
			return s, fmt.Errorf("--type: %w", err)
		}
	}
	references, err := readReferences(c)
	if err != nil {
		return s, err
	}
	s, err = readSchemaText(c, name, format)
	s.References = references
	return s, err
}

// readSchemaText reads a file, or the standard input for "-". If format is "", the file decides.
func readSchemaText(c *cli.Context, name string, format schema.Format) (s subjects.Schema, err error) {
	in := c.App.Reader
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return s, err
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(in, maxSchemaFileBytes+1))
	if err != nil {
		return s, err
	}
	if len(text) > maxSchemaFileBytes {
		return s, fmt.Errorf("%s has more than %d MiB, which is too much for a schema", schemaFileName(name), maxSchemaFileBytes>>20)
	}
	switch s, err = subjects.FromFile(name, textfile.Decode(text), format); {
	case errors.Is(err, subjects.ErrUnknownType):
		return s, fmt.Errorf("%s: %w; give --type avro, protobuf or json", schemaFileName(name), err)
	case err != nil:
		return s, fmt.Errorf("%s: %w", schemaFileName(name), err)
	}
	return s, nil
}

func readReferences(c *cli.Context) (out []subjects.Reference, err error) {
	for _, given := range cmdline.RepeatedValues(c, "reference") {
		name, subject, _ := strings.Cut(given, "=")
		r := subjects.Reference{Name: name, Subject: subject, Version: subjects.Latest}
		// The name of a subject may have colons too.
		if i := strings.LastIndexByte(subject, ':'); i >= 0 && (strings.EqualFold(subject[i+1:], "latest") || strings.Trim(subject[i+1:], "-0123456789") == "") {
			r.Subject = subject[:i]
			if r.Version, err = registries.ParseVersion(subject[i+1:]); err != nil {
				return nil, fmt.Errorf("--reference %s: %w", given, err)
			}
		}
		if r.Name == "" || r.Subject == "" {
			return nil, fmt.Errorf("--reference %s: want NAME=SUBJECT or NAME=SUBJECT:VERSION, where NAME is as in the text of the schema", given)
		}
		if slices.ContainsFunc(out, func(other subjects.Reference) bool { return other.Name == r.Name }) {
			return nil, fmt.Errorf("--reference %s: %s has a reference already", given, r.Name)
		}
		out = append(out, r)
	}
	return out, nil
}

// pinReferences gives a number to the references that name the latest version. Not every registry does that itself.
func pinReferences(c *cli.Context, registry *subjects.Client, references []subjects.Reference) error {
	for i, r := range references {
		if r.Version != subjects.Latest {
			continue
		}
		v, err := registry.Version(c.Context, r.Subject, r.Version)
		if err != nil {
			return registries.WrapError(err, "--reference %s", r.Name)
		}
		references[i].Version = v.Number
	}
	return nil
}

func schemaRegisterCommand() *cli.Command {
	return &cli.Command{
		Name: "register", Usage: "add the schema in a file to a subject, as its next version", UsageText: "kraftgo schema register SUBJECT FILE [flags]",
		Description: cmdline.Example("  kraftgo schema register orders-value order.avsc\n  kraftgo schema register orders-value order.proto --reference shop/money.proto=money:1") +
			"\n\nFILE may be - for standard input. The subjects of a topic are TOPIC-value and TOPIC-key. If the subject has the schema already,\n" +
			"nothing changes, and the command succeeds.",
		Flags: registries.Flags(schemaFileFlags(output.FormatFlag(),
			&cli.BoolFlag{Name: "normalize", Usage: "sort the properties and qualify the names first, so that these make no new version"})...),
		Action: schemaRegister,
	}
}

func schemaRegister(c *cli.Context) error {
	if c.Args().Len() == 1 {
		return fmt.Errorf("want a subject and a file. Usage: %s", c.Command.UsageText)
	}
	words, err := cmdline.ReadNames(c, "subject", 2, 2)
	if err != nil {
		return err
	}
	subject := words[0]
	s, err := readSchemaFile(c, words[1])
	if _, statErr := os.Stat(subject); errors.Is(err, os.ErrNotExist) && statErr == nil {
		return fmt.Errorf("%w. The subject comes first: %s", err, c.Command.UsageText)
	} else if err != nil {
		return err
	}
	return registries.WithChange(c, func(registry *subjects.Client) error {
		if err := pinReferences(c, registry, s.References); err != nil {
			return err
		}
		// The response to a registration does not say whether the version is new. If the look-up
		// fails for another reason than that, the registration reports it.
		known, _ := registry.Lookup(c.Context, subject, s, c.Bool("normalize"))
		v, err := registry.Register(c.Context, subject, s, c.Bool("normalize"))
		if err == nil && v.Number == 0 {
			v, err = registry.Lookup(c.Context, subject, s, c.Bool("normalize"))
		}
		if err != nil {
			if subjects.Code(err) == subjects.CodeInvalidSchema {
				err = exit.Reworded(err, withSchemaAdvice(c, s, err.Error()))
			}
			return registries.WrapError(err, "register %s in subject %s", schemaFileName(words[1]), subject)
		}
		warnOfTolerated(c, registry, s, schemaFileName(words[1]))
		result := struct {
			subjectVersion
			ID    int32 `json:"id"`
			IsNew bool  `json:"new"`
		}{subjectVersion{subject, v.Number}, v.ID, v.Number != known.Number}
		return output.PrintData(c, result, func(t *output.Table) {
			if result.IsNew {
				t.AddLine("registered version %d of subject %s, with the id %d", v.Number, escape.Name(subject), v.ID)
			} else {
				t.AddLine("subject %s has this schema already, as version %d with the id %d", escape.Name(subject), v.Number, v.ID)
			}
		})
	})
}

func schemaCheckCommand() *cli.Command {
	return &cli.Command{
		Name: "check", Usage: "check that a schema is valid, and compatible with a subject or with other files", UsageText: "kraftgo schema check FILE [flags]",
		Description: cmdline.Example("  kraftgo schema check order.avsc\n  kraftgo schema check order.avsc --subject orders-value\n  git show main:order.avsc | kraftgo schema check order.avsc --against - --level full") +
			"\n\nThe command changes nothing, and needs a registry only for --subject and --reference. If the schema is not valid or not\n" +
			"compatible, it prints each reason, and the exit code is 2.",
		Flags: registries.Flags(schemaFileFlags(output.FormatFlag(),
			&cli.StringFlag{Name: "subject", Usage: "ask the registry whether the schema may be the next version of `SUBJECT`"},
			cmdline.RepeatedFlag("against", "compare with the earlier version in `FILE`, the oldest first"),
			&cli.StringFlag{Name: "level", Value: "backward", Usage: "the compatibility `LEVEL` for --against, as for 'kraftgo schema level'"},
			cmdline.RepeatedFlag("reference-file", "a type, import or $ref of the schema is in a file, `NAME=FILE`, given after those that it needs"))...),
		Action: schemaCheck,
	}
}

// schemaVerdict is the result of 'kraftgo schema check'.
type schemaVerdict struct {
	File         string   `json:"file"`
	Type         string   `json:"type"`
	IsValid      bool     `json:"valid"`
	IsCompatible bool     `json:"compatible"`
	Reasons      []string `json:"reasons"`

	comparedWith string // "": with nothing
}

func schemaCheck(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "file", 1, 1)
	if err == nil {
		err = output.CheckFormat(c)
	}
	switch {
	case err != nil:
		return err
	case c.IsSet("subject") && c.String("subject") == "":
		return errors.New("--subject is empty")
	case c.IsSet("subject") && (c.IsSet("against") || c.IsSet("level") || c.IsSet("reference-file")):
		return errors.New("--subject does not go with --against, --level or --reference-file: the registry has the versions, the level and the references")
	case c.IsSet("level") && !c.IsSet("against"):
		return errors.New("--level needs --against")
	case c.IsSet("registry") && !c.IsSet("subject") && !c.IsSet("reference"):
		return errors.New("--registry needs --subject, to say which versions the schema is checked against")
	}
	s, err := readSchemaFile(c, names[0])
	if err != nil {
		return err
	}
	v := &schemaVerdict{File: schemaFileName(names[0]), Type: s.Type, Reasons: []string{}}
	source := schema.Source{Format: s.Format(), Text: s.Text}
	if c.IsSet("subject") || len(s.References) > 0 {
		err = registries.With(c, func(registry *subjects.Client) (err error) {
			if err := pinReferences(c, registry, s.References); err != nil {
				return err
			}
			if c.IsSet("subject") {
				return v.askRegistry(c, registry, s)
			}
			source, err = registry.Source(c.Context, s)
			return registries.WrapError(err, "read the references")
		})
	}
	if err == nil && !c.IsSet("subject") {
		err = v.compareFiles(c, source)
	}
	if err != nil {
		return err
	}
	if !v.IsValid {
		v.Reasons[0] = withSchemaAdvice(c, s, v.Reasons[0])
	}
	return v.report(c)
}

func (v *schemaVerdict) askRegistry(c *cli.Context, registry *subjects.Client, s subjects.Schema) error {
	subject := c.String("subject")
	answer, err := registry.Check(c.Context, subject, s)
	if code := subjects.Code(err); code == subjects.CodeInvalidSchema || code == subjects.CodeTooLarge {
		v.Reasons = append(v.Reasons, err.Error())
		return nil
	} else if err != nil {
		return registries.WrapError(err, "check %s against subject %s", v.File, subject)
	}
	v.IsValid, v.IsCompatible, v.Reasons, v.comparedWith = true, answer.IsCompatible, append(v.Reasons, answer.Messages...), "subject "+escape.Name(subject)
	// Without this note, a mistyped subject would pass every check unnoticed.
	if _, err := registry.Numbers(c.Context, subject); subjects.IsNotFound(err) {
		output.PrintNote(c, "note: subject %s has no version yet, so any valid schema is compatible%s", escape.Name(subject), suggestSubject(c, registry, subject))
	}
	warnOfTolerated(c, registry, s, v.File)
	return nil
}

// compareFiles parses a schema, and checks it against the files of --against. These have the same references.
func (v *schemaVerdict) compareFiles(c *cli.Context, source schema.Source) error {
	level, err := compatibility.ParseLevel(c.String("level"))
	if err != nil {
		return fmt.Errorf("--level: %w", err)
	}
	for _, given := range cmdline.RepeatedValues(c, "reference-file") {
		name, file, _ := strings.Cut(given, "=")
		if name == "" || file == "" {
			return fmt.Errorf("--reference-file %s: want NAME=FILE, where NAME is as in the text of the schema", given)
		}
		s, err := readSchemaText(c, file, source.Format)
		if err != nil {
			return fmt.Errorf("--reference-file: %w", err)
		}
		source.References = append(source.References, schema.Reference{Name: name, Text: s.Text})
	}
	next, err := compatibility.Parse(c.Context, source)
	if err != nil {
		v.Reasons = append(v.Reasons, err.Error())
		return nil
	}
	warnOfFaults(c, source, v.File)
	files := cmdline.RepeatedValues(c, "against")
	if !level.IsTransitive() {
		files = files[max(len(files)-1, 0):]
	}
	var names []string
	for _, file := range files {
		earlier, err := parseEarlierFile(c, file, source)
		if err != nil {
			return fmt.Errorf("--against: %w", err)
		}
		reasons, err := level.Check(c.Context, next, earlier, schemaFileName(file))
		if err != nil {
			return fmt.Errorf("compare with %s: %w", schemaFileName(file), err)
		}
		v.Reasons, names = append(v.Reasons, reasons...), append(names, schemaFileName(file))
	}
	if v.IsValid, v.IsCompatible = true, len(v.Reasons) == 0; len(names) > 0 {
		v.comparedWith = fmt.Sprintf("%s at the level %s", strings.Join(names, ", "), level)
	}
	return nil
}

// parseEarlierFile parses a file of --against. It has the type of the next version, unless it shows another one.
func parseEarlierFile(c *cli.Context, file string, next schema.Source) (schema.Schema, error) {
	var format schema.Format
	if c.IsSet("type") {
		format = next.Format
	}
	s, err := readSchemaText(c, file, format)
	if errors.Is(err, subjects.ErrUnknownType) {
		s.Type, err = string(next.Format), nil
	}
	if err != nil {
		return nil, err
	}
	source := schema.Source{Format: s.Format(), Text: s.Text}
	if source.Format == next.Format {
		source.References = next.References
	}
	parsed, err := compatibility.Parse(c.Context, source)
	if err != nil {
		return nil, fmt.Errorf("%s is not a valid schema of the type %s: %s", schemaFileName(file), s.Type, escape.Line(err.Error()))
	}
	return parsed, nil
}

// report prints the verdict, and returns an error unless the schema has passed.
func (v *schemaVerdict) report(c *cli.Context) error {
	err := output.PrintData(c, v, func(t *output.Table) {
		for _, reason := range v.Reasons {
			t.AddLine("%s: %s", v.File, reason)
		}
		if v.IsCompatible && v.comparedWith != "" {
			t.AddLine("%s is compatible with %s", v.File, v.comparedWith)
		} else if v.IsCompatible {
			t.AddLine("%s is a valid schema of the type %s", v.File, v.Type)
		}
	})
	switch {
	case err != nil || v.IsCompatible:
		return err
	case !v.IsValid:
		return exit.Refuse("%s is not a valid schema of the type %s", v.File, v.Type)
	}
	return exit.Refuse("%s is not compatible with %s", v.File, v.comparedWith)
}
