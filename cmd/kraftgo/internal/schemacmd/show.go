package schemacmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/registries"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file has the schema commands that only read: list, show and diff.

func schemaListCommand() *cli.Command {
	return &cli.Command{
		Name: "list", Aliases: []string{"ls"}, Usage: "list subjects and their versions", UsageText: "kraftgo schema list [PREFIX] [flags]",
		Description: cmdline.Example("  kraftgo schema list\n  kraftgo schema list orders --deleted") +
			"\n\nID is that of the newest version. LEVEL is the subject's own compatibility level; without one, the registry's applies.",
		Flags:  registries.Flags(output.FormatFlag(), &cli.BoolFlag{Name: "deleted", Usage: "also list soft-deleted subjects and versions"}),
		Action: schemaList,
	}
}

func schemaList(c *cli.Context) error {
	if _, err := cmdline.ReadNames(c, "prefix", 0, 1); err != nil {
		return err
	}
	return registries.With(c, func(registry *subjects.Client) error {
		all, err := registry.Subjects(c.Context, c.Args().First())
		if err != nil {
			return registries.WrapError(err, "list the subjects")
		}
		list := []subjects.Subject{}
		for _, s := range all {
			if !c.Bool("deleted") {
				s.Versions = s.Live()
			}
			if len(s.Versions) > 0 {
				list = append(list, s)
			}
		}
		return output.PrintData(c, list, func(t *output.Table) {
			columns := 5
			if c.Bool("deleted") {
				columns++
			}
			t.AddRow([]any{"SUBJECT", "TYPE", "VERSIONS", "ID", "LEVEL", "DELETED"}[:columns]...)
			for _, s := range list {
				id := ""
				if live := s.Live(); len(live) > 0 && live[len(live)-1].ID > 0 {
					id = fmt.Sprint(live[len(live)-1].ID)
				}
				t.AddRow([]any{s.Name, s.Type, versionRanges(s.Versions, false), id, s.Config.Level(), versionRanges(s.Versions, true)}[:columns]...)
			}
		})
	})
}

// versionRanges returns the numbers of the deleted versions, or of the others, in the form 1-3,5.
func versionRanges(versions []subjects.ShortVersion, isDeleted bool) string {
	versions = slices.DeleteFunc(slices.Clone(versions), func(v subjects.ShortVersion) bool { return v.IsDeleted != isDeleted })
	var ranges []string
	for i := 0; i < len(versions); i++ {
		first := i
		for i+1 < len(versions) && versions[i+1].Number == versions[i].Number+1 {
			i++
		}
		text := fmt.Sprint(versions[first].Number)
		if i > first {
			text += fmt.Sprint("-", versions[i].Number)
		}
		ranges = append(ranges, text)
	}
	return strings.Join(ranges, ",")
}

func schemaShowCommand() *cli.Command {
	command := &cli.Command{
		Name: "show", Aliases: []string{"describe"}, Usage: "show a version of a subject, or the schema with an id", UsageText: "kraftgo schema show SUBJECT [VERSION] | --id N [flags]",
		Description: cmdline.Example("  kraftgo schema show orders-value\n  kraftgo schema show orders-value 2 --text --out order.avsc\n  kraftgo schema show --id 7") +
			"\n\nVERSION is a number, or latest, which is the default. A soft-deleted version is shown by its number.",
		Flags: registries.Flags(output.FormatFlag(),
			&cli.IntFlag{Name: "id", Usage: "show the schema with the id `N`, and the versions that have it", DefaultText: "none"},
			&cli.BoolFlag{Name: "text", Usage: "print only the text of the schema, as for a file"}),
		Action: schemaShow,
	}
	output.AddOut(command, output.WritePublicFile)
	return command
}

// shownSchema is the result of 'kraftgo schema show'.
type shownSchema struct {
	subjects.Version
	UsedBy []subjectVersion `json:"usedBy,omitempty"` // only with --id
}

type subjectVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

func schemaShow(c *cli.Context) error {
	subject, number, err := readSubjectAndVersion(c)
	switch id := c.Int("id"); {
	case c.Bool("text") && c.IsSet("format"):
		return errors.New("--text does not go with --format")
	case c.IsSet("id") && c.Args().Present():
		return errors.New("give either a subject or --id")
	case c.IsSet("id") && (id < 1 || id > math.MaxInt32):
		return fmt.Errorf("--id %d: want a number from 1", id)
	case !c.IsSet("id") && err != nil:
		return err
	}
	return registries.With(c, func(registry *subjects.Client) (err error) {
		var shown shownSchema
		if c.IsSet("id") {
			shown, err = fetchByID(c, registry, int32(c.Int("id")))
		} else {
			shown.Version, err = fetchVersion(c, registry, subject, cmp.Or(number, subjects.Latest))
		}
		if err != nil {
			return err
		}
		shown.Type = string(shown.Format())
		if !c.Bool("text") {
			if err := output.PrintData(c, shown, shown.addRows); err != nil || c.String("format") == "json" {
				return err
			}
		}
		return printSchemaText(c, shown.Indented())
	})
}

func fetchByID(c *cli.Context, registry *subjects.Client, id int32) (shown shownSchema, err error) {
	if shown.Schema, err = registry.Schema(c.Context, id); err != nil {
		return shown, registries.WrapError(err, "read schema %d", id)
	}
	shown.ID = id
	uses, err := registry.Uses(c.Context, id)
	for _, v := range uses {
		shown.UsedBy = append(shown.UsedBy, subjectVersion{v.Subject, v.Number})
	}
	if subjects.IsNotFound(err) { // all its versions are deleted
		err = nil
	}
	return shown, registries.WrapError(err, "list the versions with schema %d", id)
}

func (s shownSchema) addRows(t *output.Table) {
	if s.Subject != "" {
		t.AddRow("subject", s.Subject)
		t.AddRow("version", s.Number)
	}
	t.AddRow("id", s.ID)
	if s.GUID != "" {
		t.AddRow("guid", s.GUID)
	}
	t.AddRow("type", s.Type)
	if s.TimeMs > 0 {
		t.AddRow("registered", time.UnixMilli(s.TimeMs).Format(time.RFC3339))
	}
	if s.IsDeleted {
		t.AddRow("deleted", "softly")
	}
	for _, use := range s.UsedBy {
		t.AddRow("used by", fmt.Sprintf("%s:%d", use.Subject, use.Version))
	}
	for _, r := range s.References {
		t.AddRow("reference", fmt.Sprintf("%s=%s:%d", r.Name, r.Subject, r.Version))
	}
	if len(s.Metadata) > 0 {
		t.AddRow("metadata", string(s.Metadata))
	}
	if len(s.RuleSet) > 0 {
		t.AddRow("rules", string(s.RuleSet))
	}
	t.StartTable()
}

// printSchemaText escapes the text only for a terminal, so that a file gets the schema unchanged.
func printSchemaText(c *cli.Context, text string) error {
	if terminal.Is(c.App.Writer) {
		text = escape.Text(text)
	}
	_, err := io.WriteString(c.App.Writer, text)
	return err
}

func schemaDiffCommand() *cli.Command {
	return &cli.Command{
		Name: "diff", Usage: "show how two versions of a subject differ, or a version and a file", UsageText: "kraftgo schema diff SUBJECT [OLD [NEW]] [flags]",
		Description: cmdline.Example("  kraftgo schema diff orders-value\n  kraftgo schema diff orders-value 1 3\n  kraftgo schema diff orders-value --file order.avsc") +
			"\n\nOLD and NEW are versions. NEW is the latest one by default, and OLD the one before it. With --file, the file is NEW, and OLD is the\n" +
			"latest version by default; the file has the references of that version unless --reference is given. Formatting is ignored.",
		Flags: registries.Flags(schemaFileFlags(
			&cli.StringFlag{Name: "file", Usage: "compare with the schema in `FILE`; - for standard input"},
			&cli.BoolFlag{Name: "exit-code", Usage: "end with the exit code 3 if there is a difference"})...),
		Action: schemaDiff,
	}
}

func schemaDiff(c *cli.Context) error {
	words, err := cmdline.ReadNames(c, "subject", 1, 3)
	if err != nil {
		return err
	}
	numbers := []int32{0, subjects.Latest}
	for i, word := range words[1:] {
		if numbers[i], err = registries.ParseVersion(word); err != nil {
			return fmt.Errorf("%w; --file compares with a file", err)
		}
	}
	var file subjects.Schema
	switch {
	case !c.IsSet("file") && (c.IsSet("type") || c.IsSet("reference")):
		return errors.New("--type and --reference need --file")
	case c.IsSet("file") && len(words) == 3:
		return errors.New("--file is compared with one version, and two are given")
	case c.IsSet("file"):
		if file, err = readSchemaFile(c, c.String("file")); err != nil {
			return err
		}
	}
	return registries.With(c, func(registry *subjects.Client) error {
		old, next, err := fetchCompared(c, registry, words[0], numbers, file)
		if err != nil {
			return err
		}
		oldName, nextName := versionLabel(words[0], old.Number), versionLabel(words[0], next.Number)
		if c.IsSet("file") {
			nextName = escape.Name(schemaFileName(c.String("file")))
		}
		before, _ := inPrintedForm(c, registry, old.Schema) // a stored text that cannot be parsed is compared as it is
		after, err := inPrintedForm(c, registry, next.Schema)
		if err != nil && c.IsSet("file") {
			output.PrintNote(c, "warning: %s is compared as it is written: %v", nextName, err)
		}
		lines := subjects.Diff(oldName, before, nextName, after)
		if lines == "" {
			output.PrintNote(c, "%s and %s are the same", oldName, nextName)
			return nil
		}
		if err := printSchemaText(c, lines); err != nil || !c.Bool("exit-code") {
			return err
		}
		return exit.Logged(exit.ErrDiffers)
	})
}

func versionLabel(subject string, number int32) string {
	return escape.Name(subject) + " version " + strconv.Itoa(int(number))
}

// fetchCompared returns the two sides of a diff. numbers has their versions, with 0 for the default.
func fetchCompared(c *cli.Context, registry *subjects.Client, subject string, numbers []int32, file subjects.Schema) (old, next subjects.Version, err error) {
	if c.IsSet("file") {
		if old, err = fetchVersion(c, registry, subject, cmp.Or(numbers[0], subjects.Latest)); err != nil {
			return old, next, err
		}
		// A registration would keep the metadata and the rules too.
		if file.Metadata, file.RuleSet = old.Metadata, old.RuleSet; !c.IsSet("reference") {
			file.References = old.References
		}
		return old, subjects.Version{Schema: file}, pinReferences(c, registry, file.References)
	}
	if next, err = fetchVersion(c, registry, subject, numbers[1]); err != nil {
		return old, next, err
	}
	if numbers[0] == 0 {
		live, err := registry.Numbers(c.Context, subject)
		if err != nil {
			return old, next, registries.WrapError(err, "list the versions of subject %s", subject)
		}
		i, _ := slices.BinarySearch(live, next.Number)
		if i == 0 {
			return old, next, exit.Refuse("subject %s has no version before %d; --file compares it with a file", subject, next.Number)
		}
		numbers[0] = live[i-1]
	}
	old, err = fetchVersion(c, registry, subject, numbers[0])
	return old, next, err
}

// inPrintedForm returns a schema with the text that a registry would store. After an error it
// returns the schema unchanged.
func inPrintedForm(c *cli.Context, registry *subjects.Client, s subjects.Schema) (subjects.Schema, error) {
	source, err := registry.Source(c.Context, s)
	if err != nil {
		return s, err
	}
	parsed, err := compatibility.Parse(c.Context, source)
	if err == nil {
		s.Text = parsed.Text()
	}
	return s, err
}
