package root

import (
	"fmt"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

// The test is not parallel, since it shows that the variables of the process have no effect.
func TestFlagsTakeOnlyTheVariablesOfTheirCommand(t *testing.T) {
	t.Setenv("TEXT", "process")
	t.Setenv("NUMBER", "99")
	for _, c := range []struct{ variables, flags, want string }{
		{"", "", `"default" false 1 false`},
		{"TEXT=a=b NUMBER=2", "", `"a=b" true 2 true`},
		{"TEXT=a NUMBER=2", "-t b --number 3", `"b" true 3 true`},
		{"TEXT= NUMBER=", "", `"" true 1 false`},
		{"TEXTS=a", "", `"default" false 1 false`},
		{"NUMBER=x", "", `could not parse "x" as int value from environment variable "NUMBER"`},
		{"TEXT=a", "--help", `(default: "default") [$TEXT]`},
	} {
		var out strings.Builder
		app := &cli.App{Writer: &out, Commands: []*cli.Command{{
			Name: "show",
			Flags: []cli.Flag{
				&cli.StringFlag{Name: "text", Aliases: []string{"t"}, Value: "default", EnvVars: []string{"TEXT"}},
				&cli.IntFlag{Name: "number", Value: 1, EnvVars: []string{"NUMBER"}},
			},
			Action: func(c *cli.Context) error {
				fmt.Fprintf(&out, "%q %t %d %t", c.String("text"), c.IsSet("text"), c.Int("number"), c.IsSet("number"))
				return nil
			},
		}}}
		bindVariables(app.Commands, strings.Fields(c.variables))
		err := app.Run(strings.Fields("kraftgo show " + c.flags))
		if !strings.Contains(out.String(), c.want) {
			t.Errorf("%s show %s: got %q and the error %v, want %q", c.variables, c.flags, &out, err, c.want)
		}
	}
}
