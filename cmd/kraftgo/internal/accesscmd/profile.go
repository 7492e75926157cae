package accesscmd

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/bundle"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// ProfileCommand returns 'kraftgo profile'.
func ProfileCommand() *cli.Command {
	return &cli.Command{
		Name:  "profile",
		Usage: "save the addresses and credentials of clusters as named profiles",
		Subcommands: []*cli.Command{
			{
				Name: "set", Usage: "create a profile, or change it", UsageText: "kraftgo profile set NAME [-b HOST:PORT] [--command-config FILE]",
				Description: cmdline.Example("  kraftgo profile set prod -b kafka-1:9092,kafka-2:9092 --command-config prod.properties\n  kraftgo topic list --profile prod") +
					"\n\nThe properties in FILE are copied, and replace all that the profile had. But its addresses stay unless -b or FILE gives new\nones. Without --command-config, only the addresses change.",
				Flags: []cli.Flag{
					&cli.StringFlag{Name: "bootstrap-server", Aliases: []string{"b"}, Usage: "brokers of the cluster, `HOST:PORT`, or a comma-separated list (bootstrap.servers)"},
					&cli.StringFlag{Name: "command-config", Usage: "take Kafka's client properties from `FILE`"},
				},
				Action: profileSet,
			},
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list the profiles", UsageText: "kraftgo profile list [flags]",
				Description: cmdline.Example("  kraftgo profile list"), Flags: []cli.Flag{output.FormatFlag()}, Action: profileList,
			},
			{
				Name: "show", Usage: "print the client properties of a profile, without passwords", UsageText: "kraftgo profile show NAME [flags]",
				Description: cmdline.Example("  kraftgo profile show prod"), Flags: []cli.Flag{output.FormatFlag()}, Action: profileShow,
			},
			{
				Name: "use", Usage: "choose the profile of commands that name no cluster", UsageText: "kraftgo profile use NAME | --none",
				Description: cmdline.Example("  kraftgo profile use prod\n  kraftgo profile use --none") +
					"\n\nA command uses this profile if it has none of the flags --profile, --bootstrap-server and --command-config, and if the\nenvironment variables for these flags are not set.",
				Flags:  []cli.Flag{&cli.BoolFlag{Name: "none", Usage: "go back to 127.0.0.1:9092"}},
				Action: profileUse,
			},
			{
				Name: "remove", Aliases: []string{"rm"}, Usage: "delete a profile", UsageText: "kraftgo profile remove NAME",
				Description: cmdline.Example("  kraftgo profile remove prod"), Action: profileRemove,
			},
		},
	}
}

// profileSummary is a profile in the output of 'kraftgo profile list' and 'show'.
type profileSummary struct {
	Name       string            `json:"name"`
	Servers    string            `json:"bootstrapServers"`
	Default    bool              `json:"default"`
	File       string            `json:"file"`
	Properties map[string]string `json:"properties,omitempty"` // without secrets
}

func profileSet(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "profile", 1, 1)
	if err != nil {
		return err
	}
	s, err := connection.OpenProfiles(environ.Of(c))
	if err != nil {
		return err
	}
	stored, err := s.Read(c, names[0])
	if err != nil && !errors.Is(err, connection.ErrNoProfile) {
		return err
	}
	properties := stored
	if name := c.String("command-config"); name != "" {
		if properties, err = props.ReadClientFile(c, name); err != nil { // the profile gets references, and not their secrets
			return fmt.Errorf("--command-config: %w", err)
		}
		if err := makePathsAbsolute(properties); err != nil {
			return err
		}
		if properties["bootstrap.servers"] == "" {
			properties["bootstrap.servers"] = stored["bootstrap.servers"]
		}
	}
	if properties == nil {
		properties = map[string]string{}
	}
	if c.IsSet("bootstrap-server") {
		properties["bootstrap.servers"] = c.String("bootstrap-server")
	}
	if properties["bootstrap.servers"] == "" {
		return fmt.Errorf("where is the cluster of profile %s? Give --bootstrap-server HOST:PORT, or a file with bootstrap.servers", names[0])
	}
	if err := checkProfile(c, names[0], properties); err != nil {
		return err
	}
	if err := s.Write(names[0], properties); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.App.Writer, "profile %s is in %s\n", names[0], s.File(names[0]))
	return err
}

// checkProfile returns an error if commands could not use the properties. It completes the
// addresses in them with their ports.
func checkProfile(c *cli.Context, name string, properties map[string]string) error {
	resolved, err := props.Resolve(c, properties)
	if err == nil {
		_, err = props.ClientOptions(resolved, c.App.ErrWriter)
	}
	if err != nil {
		return fmt.Errorf("profile %s would not work: %w", name, err)
	}
	servers, err := connection.ServerList(resolved["bootstrap.servers"])
	if err == nil && !props.ProviderReference.MatchString(properties["bootstrap.servers"]) {
		properties["bootstrap.servers"] = strings.Join(servers, ",")
	}
	return err
}

// makePathsAbsolute replaces the relative paths of key and trust stores, since commands that use
// the profile may run in other directories.
func makePathsAbsolute(properties map[string]string) error {
	for name, value := range properties {
		if !strings.Contains(name, "password") {
			value = strings.TrimSpace(value)
		}
		properties[name] = props.WithAbsoluteReferences(value, config.SplitList(properties[props.ProvidersSetting]))
		if !strings.HasSuffix(name, ".location") && name != "sasl.kerberos.keytab" || value == "" || value == "probe" || strings.HasPrefix(value, "${") {
			continue
		}
		path, err := filepath.Abs(value)
		if err != nil {
			return fmt.Errorf("%s=%s: %w", name, value, err)
		}
		properties[name] = path
	}
	return nil
}

func profileList(c *cli.Context) error {
	if err := output.CheckFormatAndNoArguments(c); err != nil {
		return err
	}
	s, err := connection.OpenProfiles(environ.Of(c))
	if err != nil {
		return err
	}
	names, err := s.Names()
	if err != nil {
		return err
	}
	chosen, err := s.DefaultName()
	if err != nil {
		return err
	}
	list := []profileSummary{}
	for _, name := range names {
		properties, err := s.Read(c, name)
		if err != nil {
			return err
		}
		list = append(list, profileSummary{Name: name, Servers: properties["bootstrap.servers"], Default: name == chosen, File: s.File(name)})
	}
	return output.PrintData(c, list, func(t *output.Table) {
		t.AddRow("PROFILE", "BOOTSTRAP-SERVERS", "DEFAULT")
		for _, p := range list {
			mark := ""
			if p.Default {
				mark = "default"
			}
			t.AddRow(p.Name, p.Servers, mark)
		}
	})
}

func profileShow(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "profile", 1, 1)
	if err != nil {
		return err
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	s, err := connection.OpenProfiles(environ.Of(c))
	if err != nil {
		return err
	}
	properties, err := s.Read(c, names[0])
	if err != nil {
		return err
	}
	chosen, err := s.DefaultName()
	if err != nil {
		return err
	}
	properties = bundle.HideSecrets(properties)
	if c.String("format") == "json" {
		return output.PrintData(c, profileSummary{names[0], properties["bootstrap.servers"], names[0] == chosen, s.File(names[0]), properties}, nil)
	}
	fmt.Fprintf(c.App.Writer, "# %s\n", s.File(names[0]))
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if _, err := fmt.Fprint(c.App.Writer, props.FormatClientProperty(name, properties[name])); err != nil {
			return err
		}
	}
	return nil
}

func profileUse(c *cli.Context) error {
	s, err := connection.OpenProfiles(environ.Of(c))
	if err != nil {
		return err
	}
	if c.Bool("none") {
		if c.Args().Present() {
			return fmt.Errorf("%q and --none: give only one of them", c.Args().First())
		}
		if err := s.SetDefault(""); err != nil {
			return err
		}
		_, err = fmt.Fprintln(c.App.Writer, "no profile is the default")
		return err
	}
	names, err := cmdline.ReadNames(c, "profile", 1, 1)
	if err != nil {
		return err
	}
	properties, err := s.Read(c, names[0])
	if err != nil {
		return err
	}
	if err := s.SetDefault(names[0]); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.App.Writer, "commands that name no cluster now use profile %s: %s\n", names[0], properties["bootstrap.servers"])
	return err
}

func profileRemove(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "profile", 1, 1)
	if err != nil {
		return err
	}
	s, err := connection.OpenProfiles(environ.Of(c))
	if err != nil {
		return err
	}
	wasDefault, err := s.Remove(names[0])
	if err != nil {
		return err
	}
	text := "removed profile " + names[0]
	if wasDefault {
		text += ", which was the default"
	}
	_, err = fmt.Fprintln(c.App.Writer, text)
	return err
}
