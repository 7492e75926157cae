package root

import (
	"flag"
	"fmt"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

// bindVariables makes the flags of all commands look for their EnvVars in variables. The flag
// library would read those of the process.
func bindVariables(list []*cli.Command, variables environ.Variables) {
	for _, command := range list {
		bindVariables(command.Subcommands, variables)
		for i, f := range command.Flags {
			if len(f.(cli.DocGenerationFlag).GetEnvVars()) == 0 {
				continue
			}
			switch f := f.(type) {
			case *cli.StringFlag:
				command.Flags[i] = boundStringFlag{f, variables}
			case *cli.IntFlag:
				command.Flags[i] = boundIntFlag{f, variables}
			default:
				panic(fmt.Sprintf("bindVariables has no case for --%s, a %T", f.Names()[0], f))
			}
		}
	}
}

// boundStringFlag is a flag for a text that may come from one of the given variables.
type boundStringFlag struct {
	*cli.StringFlag
	variables environ.Variables
}

// Apply implements [cli.Flag]. It applies a copy, since the help text shows the original.
func (f boundStringFlag) Apply(set *flag.FlagSet) error {
	plain := *f.StringFlag
	plain.EnvVars = nil
	for _, name := range f.EnvVars {
		if value, isSet := f.variables.Lookup(name); isSet {
			plain.Value = value
			f.HasBeenSet = true
			break
		}
	}
	return plain.Apply(set)
}

// boundIntFlag is a flag for a number that may come from one of the given variables.
type boundIntFlag struct {
	*cli.IntFlag
	variables environ.Variables
}

// Apply implements [cli.Flag]. As in the library, an empty variable counts as unset.
func (f boundIntFlag) Apply(set *flag.FlagSet) error {
	plain := *f.IntFlag
	plain.EnvVars = nil
	for _, name := range f.EnvVars {
		text := f.variables.Get(name)
		if text == "" {
			continue
		}
		value, err := strconv.ParseInt(text, f.Base, 64)
		if err != nil {
			return fmt.Errorf("could not parse %q as int value from environment variable %q for flag %s: %w", text, name, f.Name, err)
		}
		plain.Value = int(value)
		f.HasBeenSet = true
		break
	}
	return plain.Apply(set)
}
