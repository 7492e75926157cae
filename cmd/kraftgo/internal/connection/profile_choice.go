package connection

import (
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Keys of [cli.App.Metadata].
const (
	CommandWords   = "command words"   // []string: the command line, with flags before arguments
	addressOrigin  = "address origin"  // string: the profile that has the addresses of the brokers, for errors
	defaultProfile = "default profile" // string: the profile that the command uses without naming it
)

// UseProfiles makes all commands that connect to a cluster use profiles.
func UseProfiles(list []*cli.Command) {
	for _, command := range list {
		UseProfiles(command.Subcommands)
		if command.Hidden || !slices.ContainsFunc(command.Flags, func(f cli.Flag) bool { return f.Names()[0] == "profile" }) {
			continue
		}
		action := command.Action
		command.Action = func(c *cli.Context) error {
			words, _ := c.App.Metadata[CommandWords].([]string)
			given := cmdline.FlagsInWords(words, command.Flags)
			if err := ChooseProfile(c, func(flag string) bool { return given[flag] }); err != nil {
				return err
			}
			return action(c)
		}
	}
}

// ChooseProfile sets --bootstrap-server and --command-config to what the command's profile has. The
// function isGiven reports whether a flag is on the command line.
//
// A flag on the command line has precedence over environment variables. For example, if --profile
// is given, KRAFTGO_BOOTSTRAP_SERVER has no effect. If a file is given with --command-config, the
// command uses the properties in the file, and not those of the profile. But if the file has no
// addresses of brokers, the command uses the addresses of the profile.
//
// The default profile has an effect only if neither a flag nor a variable names a cluster.
// Otherwise the login of the default profile could be sent to another cluster, and a script that
// gives an address would depend on the default profile.
func ChooseProfile(c *cli.Context, isGiven func(flag string) bool) error {
	profiles, name, isDefault, err := findProfile(c)
	if err != nil || name == "" {
		return err
	}
	properties, err := profiles.Read(c, name)
	if err != nil && isDefault {
		return fmt.Errorf("the default %w; 'kraftgo profile use' chooses another one, or --none", err)
	}
	if err != nil {
		return err
	}
	hasPrecedence := func(flag string) bool { return isGiven(flag) || c.IsSet(flag) && !isGiven("profile") }
	origin := "profile " + name
	servers, err := props.ResolveServers(c, properties)
	if err != nil && !hasPrecedence("bootstrap-server") {
		return fmt.Errorf("%s: %w", origin, err)
	}
	if !hasPrecedence("command-config") {
		if err := c.Set("command-config", profiles.File(name)); err != nil {
			return err
		}
	} else if own, err := props.Read(c, c.String("command-config")); err != nil {
		return err
	} else if own["bootstrap.servers"] != "" {
		servers, origin = own["bootstrap.servers"], ""
	}
	if isDefault {
		origin = "default profile " + name
		c.App.Metadata[defaultProfile] = name
	}
	if hasPrecedence("bootstrap-server") {
		return nil
	}
	if servers == "" {
		return fmt.Errorf("profile %s has no bootstrap.servers; 'kraftgo profile set %s' adds them", name, escape.Argument(name, "-b HOST:PORT"))
	}
	c.App.Metadata[addressOrigin] = origin
	return c.Set("bootstrap-server", servers)
}

// findProfile returns the name of the command's profile, or "" if it has none. The result isDefault
// is true if the name comes from 'kraftgo profile use', and not from --profile.
func findProfile(c *cli.Context) (profiles ProfileStore, name string, isDefault bool, err error) {
	if name = c.String("profile"); name != "" {
		profiles, err = OpenProfiles(environ.Of(c))
		return profiles, name, false, err
	}
	if c.IsSet("profile") || c.IsSet("bootstrap-server") || c.IsSet("command-config") {
		return profiles, "", false, nil
	}
	if profiles, err = OpenProfiles(environ.Of(c)); err != nil {
		return profiles, "", false, nil // without a home directory there is no default profile
	}
	name, err = profiles.DefaultName()
	return profiles, name, true, err
}

// GivenFlags returns the flags of the command line that choose the cluster and the user, escaped for a
// shell. A suggested command that lacked them would change another cluster.
func GivenFlags(c *cli.Context) (flags []string) {
	words, _ := c.App.Metadata[CommandWords].([]string)
	given := cmdline.FlagsInWords(words, c.Command.Flags)
	for _, name := range []string{"bootstrap-server", "command-config", "profile"} {
		if given[name] {
			flags = append(flags, "--"+name+" "+escape.Word(c.String(name)))
		}
	}
	return flags
}

// NoteDefaultProfile prints which cluster a command is about to change, if the user has not named
// the cluster.
func NoteDefaultProfile(c *cli.Context) {
	if name, ok := c.App.Metadata[defaultProfile].(string); ok {
		fmt.Fprintf(c.App.ErrWriter, "kraftgo: on the cluster of the default profile %s (%s)\n", name, c.String("bootstrap-server"))
	}
}
