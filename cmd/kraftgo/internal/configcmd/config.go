package configcmd

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// Command returns 'kraftgo config'.
func Command() *cli.Command {
	return &cli.Command{
		Name:  "config",
		Usage: "show, change and explain settings",
		Subcommands: append(configValueCommands(), &cli.Command{
			Name:        "reference",
			Usage:       "print every setting with its type, default and meaning",
			UsageText:   "kraftgo config reference [WORD...] [--format table|json]",
			Description: "Example:\n\n  kraftgo config reference retention\n\nWith words, it prints the settings that have all of them in their name, or else in their name and meaning.",
			Flags:       []cli.Flag{&cli.StringFlag{Name: "format", Value: "table", Usage: "`FORMAT`: table or json"}},
			Action:      configReference,
		}),
	}
}

var allScopes = []config.Scope{config.Broker, config.Topic, config.Group, config.ClientMetrics}

// chooseSettings returns a function that reports whether a setting is among those that some words ask for.
func chooseSettings(words []string) (func(*config.Key) bool, error) {
	hasAll := func(text string) bool {
		return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(strings.ToLower(text), strings.ToLower(word)) })
	}
	for _, isChosen := range []func(*config.Key) bool{
		func(k *config.Key) bool { return hasAll(k.Name) },
		func(k *config.Key) bool { return hasAll(k.Name + " " + meaning(k)) },
	} {
		if slices.ContainsFunc(allScopes, func(scope config.Scope) bool { return slices.ContainsFunc(config.All(scope), isChosen) }) {
			return isChosen, nil
		}
	}
	return nil, fmt.Errorf("no setting has %q in its name or meaning; 'kraftgo config reference' lists all", strings.Join(words, " "))
}

func configReference(c *cli.Context) error {
	isChosen, err := chooseSettings(c.Args().Slice())
	if err != nil {
		return err
	}
	switch c.String("format") {
	case "json":
		type row struct {
			Scope, Name, Type string
			Default           *string
			Dynamic           bool
			Meaning           string
		}
		var rows []row
		for _, scope := range allScopes {
			for _, k := range config.All(scope) {
				if !isChosen(k) {
					continue
				}
				r := row{Scope: scope.String(), Name: k.Name, Type: k.Type.String(), Dynamic: scope != config.Broker || k.Dynamic != config.ReadOnly, Meaning: meaning(k)}
				if !k.NullDefault {
					r.Default = &k.Default
				}
				rows = append(rows, r)
			}
		}
		e := json.NewEncoder(c.App.Writer)
		e.SetIndent("", "  ")
		return e.Encode(rows)
	case "table":
		w := tabwriter.NewWriter(c.App.Writer, 0, 8, 2, ' ', 0)
		fmt.Fprintln(w, "SCOPE\tNAME\tTYPE\tDEFAULT\tMEANING")
		withoutEffect := map[string][]string{} // names of Kafka's settings that have no effect here, by reason
		for _, scope := range allScopes {
			for _, k := range config.All(scope) {
				if !isChosen(k) {
					continue
				}
				if k.Support != config.InForce {
					withoutEffect[k.Reason] = append(withoutEffect[k.Reason], k.Name)
					continue
				}
				value := k.Default
				if k.NullDefault {
					value = "(none)"
				}
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", scope, k.Name, k.Type, value, k.Documentation())
			}
		}
		if len(withoutEffect) > 0 {
			fmt.Fprintln(w, "\nSettings of Kafka that have no effect here. A value is refused if it would turn on a feature that kraftgo does not have.")
		}
		for _, reason := range slices.Sorted(maps.Keys(withoutEffect)) {
			fmt.Fprintf(w, "\n%s:\n", reason)
			for _, name := range withoutEffect[reason] {
				fmt.Fprintf(w, "  %s\n", name)
			}
		}
		return w.Flush()
	}
	return fmt.Errorf("--format %s: want table or json", c.String("format"))
}

// meaning returns a text that says what a setting does. If the setting has no effect, or if only
// its default is accepted, the text ends with the reason for this.
func meaning(k *config.Key) string {
	switch k.Support {
	case config.Ignored:
		return k.Documentation() + " No effect: " + k.Reason + "."
	case config.NotBuilt, config.NotBuiltSecurity:
		return k.Documentation() + " Only its default is accepted: " + k.Reason + "."
	}
	return k.Documentation()
}
