package schemacmd

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/registries"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// This file has the schema commands delete, level, mode and import.

func schemaDeleteCommand() *cli.Command {
	return &cli.Command{
		Name: "delete", Usage: "delete a subject, or one of its versions", UsageText: "kraftgo schema delete SUBJECT [VERSION] [flags]",
		Description: cmdline.Example("  kraftgo schema delete orders-value 3\n  kraftgo schema delete orders-value --permanent") +
			"\n\nA deletion is soft by default: lists and checks leave the versions out, but their ids stay readable, so records can still be\n" +
			"decoded. After --permanent they cannot, unless another subject has the same schema.",
		Flags: registries.Flags(
			&cli.BoolFlag{Name: "permanent", Usage: "delete permanently, after a soft delete if there was none yet"},
			&cli.BoolFlag{Name: "if-exists", Usage: "succeed if the subject or version does not exist, or is deleted already"},
			&cli.BoolFlag{Name: "yes", Usage: "do not ask before a permanent deletion; before a soft one, and in scripts, the command never asks"}),
		Action: schemaDelete,
	}
}

func schemaDelete(c *cli.Context) error {
	subject, number, err := readSubjectAndVersion(c)
	if err != nil {
		return err
	}
	return registries.WithChange(c, func(registry *subjects.Client) error {
		err := deleteSchemas(c, registry, subject, number)
		if code := subjects.Code(err); c.Bool("if-exists") && (code == subjects.CodeNoSubject || code == subjects.CodeNoVersion) {
			return nil
		}
		return err
	})
}

// deleteSchemas deletes a version, or the whole subject if number is 0.
func deleteSchemas(c *cli.Context, registry *subjects.Client, subject string, number int32) error {
	if number == subjects.Latest {
		v, err := fetchVersion(c, registry, subject, number)
		if err != nil {
			return err
		}
		number = v.Number
	}
	what := "subject " + escape.Name(subject)
	remove := func(isPermanent bool) error {
		_, err := registry.DeleteSubject(c.Context, subject, isPermanent)
		return err
	}
	if number != 0 {
		what = fmt.Sprintf("version %d of %s", number, what)
		remove = func(isPermanent bool) error { return registry.DeleteVersion(c.Context, subject, number, isPermanent) }
	}
	if c.Bool("permanent") && !c.Bool("yes") && terminal.IsTypedByHand(c) {
		question := fmt.Sprintf("After a permanent deletion of %s, its records cannot be decoded. Type the subject's name to delete it: ", what)
		if !new(connection.Session).Ask(c, bufio.NewReader(c.App.Reader), question, subject) {
			return fmt.Errorf("%s is kept, and nothing was deleted", what)
		}
	}
	err := remove(false)
	wasDeleted := subjects.Code(err) == subjects.CodeSubjectDeleted || subjects.Code(err) == subjects.CodeVersionDeleted
	switch {
	case err != nil && !wasDeleted:
		return registries.WrapError(err, "delete %s", what)
	case c.Bool("permanent"):
		if err := remove(true); err != nil {
			return registries.WrapError(err, "%s is deleted softly, but not permanently", what)
		}
		fmt.Fprintf(c.App.Writer, "deleted %s permanently; its records cannot be decoded any more, unless another subject has their schema\n", what)
	case !wasDeleted:
		fmt.Fprintf(c.App.Writer, "deleted %s softly; its records can still be decoded\n", what)
	case !c.Bool("if-exists"):
		return exit.Refuse("%s is deleted softly already; --permanent deletes it for good", what)
	}
	return nil
}

// Modes are the modes of a registry or subject.
var Modes = []string{"READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"}

func parseSchemaMode(word string) (string, error) {
	plain := strings.NewReplacer("-", "", "_", "")
	for _, mode := range Modes {
		if strings.EqualFold(plain.Replace(word), plain.Replace(mode)) {
			return mode, nil
		}
	}
	return "", fmt.Errorf("there is no mode %q: want READWRITE, READONLY, READONLY_OVERRIDE or IMPORT", word)
}

func parseSchemaLevel(word string) (string, error) {
	level, err := compatibility.ParseLevel(word)
	return string(level), err
}

// registrySetting is the level or the mode, which the registry has, and each subject may have.
type registrySetting struct {
	name  string
	parse func(word string) (string, error)
	// own returns "" for a subject that follows the registry. The subject "" is the registry.
	own func(c *cli.Context, registry *subjects.Client, subject string) (string, error)
	// set removes the setting if value is "".
	set func(c *cli.Context, registry *subjects.Client, subject, value string) error
}

func (s registrySetting) flags(forceUsage string) []cli.Flag {
	return registries.Flags(output.FormatFlag(),
		&cli.BoolFlag{Name: "unset", Usage: "make the subject follow the registry again, or give the registry its default"},
		&cli.StringFlag{Name: "subject", Usage: "the `SUBJECT`, if it has the name of a " + s.name},
		&cli.BoolFlag{Name: "force", Usage: forceUsage})
}

func schemaLevelCommand() *cli.Command {
	setting := registrySetting{
		name: "level", parse: parseSchemaLevel, set: setSchemaLevel,
		own: func(c *cli.Context, registry *subjects.Client, subject string) (string, error) {
			config, err := registry.Config(c.Context, subject)
			return config.Level(), err
		},
	}
	return &cli.Command{
		Name: "level", Usage: "show or set the compatibility level of the registry or a subject", UsageText: "kraftgo schema level [SUBJECT] [LEVEL] [flags]",
		Description: cmdline.Example("  kraftgo schema level orders-value\n  kraftgo schema level orders-value full_transitive\n  kraftgo schema level orders-value --unset\n  kraftgo schema level forward") +
			"\n\nWith BACKWARD, the default, a new version must read what the last one wrote. With FORWARD, the last version must read what the\n" +
			"new one writes. FULL asks for both, and NONE for nothing. BACKWARD_TRANSITIVE, FORWARD_TRANSITIVE and FULL_TRANSITIVE ask it of all versions.",
		Flags:  setting.flags("with --unset, also remove the other settings of the configuration, such as default rules"),
		Action: setting.run,
	}
}

func setSchemaLevel(c *cli.Context, registry *subjects.Client, subject, level string) error {
	if level == "" && !c.Bool("force") {
		config, err := registry.Config(c.Context, subject)
		if err != nil {
			return err
		}
		if others := config.OtherKeys(); len(others) > 0 {
			return fmt.Errorf("that would also remove %s from the configuration; set a level instead, or give --force", strings.Join(others, ", "))
		}
	}
	return registry.SetLevel(c.Context, subject, level)
}

func schemaModeCommand() *cli.Command {
	setting := registrySetting{
		name: "mode", parse: parseSchemaMode,
		own: func(c *cli.Context, registry *subjects.Client, subject string) (string, error) {
			if subject != "" {
				if mode, err := registry.OwnMode(c.Context, ""); err == nil && mode == "READONLY_OVERRIDE" {
					return "", nil
				}
			}
			return registry.OwnMode(c.Context, subject)
		},
		set: func(c *cli.Context, registry *subjects.Client, subject, mode string) error {
			err := registry.SetMode(c.Context, subject, mode, c.Bool("force"))
			if subjects.Code(err) == subjects.CodeNotPermitted && mode == "IMPORT" && !c.Bool("force") {
				return fmt.Errorf("%w. Here, that is --force", err)
			}
			return err
		},
	}
	return &cli.Command{
		Name: "mode", Usage: "show or set which changes the registry or a subject accepts", UsageText: "kraftgo schema mode [SUBJECT] [MODE] [flags]",
		Description: cmdline.Example("  kraftgo schema mode\n  kraftgo schema mode readonly\n  kraftgo schema mode orders-value readwrite\n  kraftgo schema mode orders-value --unset") +
			"\n\nREADWRITE is the default. READONLY accepts no change. READONLY_OVERRIDE, as the mode of the registry, also applies to subjects with a\n" +
			"mode of their own. IMPORT accepts only schemas that bring their ids, as other tools send them; 'kraftgo schema import' does not need it.",
		Flags:  setting.flags("set IMPORT although there are versions"),
		Action: setting.run,
	}
}

// readArguments reads [SUBJECT] [VALUE]. A single word is the value if it can be one.
func (s registrySetting) readArguments(c *cli.Context) (subject, value string, err error) {
	words := c.Args().Slice()
	if c.IsSet("subject") {
		words = slices.Insert(words, 0, c.String("subject"))
	}
	switch {
	case len(words) > 2:
		return "", "", fmt.Errorf("%q is left over. Usage: %s", words[2], c.Command.UsageText)
	case len(words) > 0 && words[0] == "":
		return "", "", errors.New("the name of a subject is empty")
	case len(words) == 2:
		subject = words[0]
		value, err = s.parse(words[1])
	case len(words) == 1:
		if value, _ = s.parse(words[0]); value == "" || c.IsSet("subject") {
			subject, value = words[0], ""
		}
	}
	if value != "" && c.Bool("unset") {
		err = fmt.Errorf("give either a %s or --unset", s.name)
	}
	return subject, value, err
}

func (s registrySetting) run(c *cli.Context) error {
	subject, value, err := s.readArguments(c)
	if err != nil {
		return err
	}
	what := "the registry"
	if subject != "" {
		what = "subject " + escape.Name(subject)
	}
	if value == "" && !c.Bool("unset") {
		return registries.With(c, func(registry *subjects.Client) error { return s.show(c, registry, subject, what) })
	}
	return registries.WithChange(c, func(registry *subjects.Client) error {
		// A subject without a setting of its own has nothing to unset.
		if err := s.set(c, registry, subject, value); err != nil && (value != "" || subject == "" || !subjects.IsNotFound(err)) {
			return registries.WrapError(err, "change the %s of %s", s.name, what)
		}
		return s.show(c, registry, subject, what)
	})
}

// show prints the value that is in force, and where it comes from.
func (s registrySetting) show(c *cli.Context, registry *subjects.Client, subject, what string) error {
	value, err := s.own(c, registry, subject)
	source := "registry"
	if err == nil && subject != "" && value != "" {
		source = "subject"
	} else if err == nil && subject != "" {
		// The word may be a mistyped value, and then the user expects a change.
		if _, err := registry.Numbers(c.Context, subject); subjects.IsNotFound(err) && !c.Bool("unset") {
			_, notValue := s.parse(subject)
			if notValue == nil {
				return exit.Refuse("there is no %s", what)
			}
			return exit.Refuse("there is no %s, and %v", what, notValue)
		}
		value, err = s.own(c, registry, "")
	}
	if err != nil {
		return registries.WrapError(err, "read the %s of %s", s.name, what)
	}
	return output.PrintData(c, map[string]string{"subject": subject, s.name: value, "source": source}, func(t *output.Table) {
		if subject != "" && source == "registry" {
			t.AddLine("%s has the %s %s, which is that of the registry", what, s.name, value)
		} else {
			t.AddLine("%s has the %s %s", what, s.name, value)
		}
	})
}

func schemaImportCommand() *cli.Command {
	return &cli.Command{
		Name: "import", Usage: "copy all schemas of another registry into the cluster's, with their ids", UsageText: "kraftgo schema import --from URL [flags]",
		Description: cmdline.Example("  kraftgo schema import --from http://old-registry:8081 --dry-run\n  kraftgo schema import --from https://old-registry --from-config old.properties") +
			"\n\nIds, version numbers, settings and soft deletions stay as they are, and compatibility is not checked. The command can be repeated,\n" +
			"and then copies what is new. If a version here has another schema than at the source, the exit code is 2.\n" +
			"New schemas then get ids a million above the imported ones, since the source may assign more.",
		Flags: registries.Flags(output.FormatFlag(),
			&cli.StringFlag{Name: "from", Usage: "the `URL` of the registry to copy", DefaultText: "schema.registry.url of --from-config"},
			&cli.StringFlag{Name: "from-config", Usage: "read the credentials for that registry from the client properties in `FILE`"},
			&cli.BoolFlag{Name: "dry-run", Usage: "only show what would be copied, and find the conflicts"}),
		Action: exit.EndOnSignal(schemaImport),
	}
}

func schemaImport(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	properties, err := props.ReadOf(c, "--from-config", c.String("from-config"))
	if err != nil {
		return err
	}
	urls := cmp.Or(c.String("from"), properties["schema.registry.url"])
	if urls == "" {
		return errors.New("from which registry? Give --from URL")
	}
	from, err := registries.At(urls, properties)
	if err != nil {
		return fmt.Errorf("--from: %w", err)
	}
	defer from.Close()
	return registries.WithChange(c, func(registry *subjects.Client) error {
		report, err := registry.Copy(c.Context, from, subjects.CopyOptions{DryRun: c.Bool("dry-run")})
		if err != nil {
			return registries.WrapError(err, "import from %s", from)
		}
		err = output.PrintData(c, report, func(t *output.Table) {
			for _, conflict := range report.Conflicts {
				t.AddLine("conflict: %s", conflict)
			}
			verb := "imported"
			if c.Bool("dry-run") {
				verb = "would import"
			}
			t.AddLine("%s %s; the source has %s in %s", verb, plural.Count(report.Added, "version"), plural.Count(report.Versions, "version"), plural.Count(report.Subjects, "subject"))
		})
		for _, setting := range report.LeftOut {
			output.PrintNote(c, "warning: not copied: %s", escape.Line(setting))
		}
		if len(report.OnlyHere) > 0 {
			output.PrintNote(c, "note: subjects that the source does not list stay here: %s", operate.FormatNames(report.OnlyHere))
		}
		return cmp.Or(err, registries.WrapError(report.Err(), "the import is incomplete"))
	})
}
