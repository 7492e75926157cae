package configcmd

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

const resourceSyntax = "topic NAME, group NAME, broker ID, or brokers (all of them)"

const resourceHelp = "\n\nRESOURCE is " + resourceSyntax + "."

// configValueCommands returns the commands about the settings of a running cluster.
func configValueCommands() []*cli.Command {
	return []*cli.Command{
		{
			Name: "get", Usage: "show the settings that differ from their defaults, and where each value was set", UsageText: "kraftgo config get RESOURCE [SETTING...] [flags]",
			Description: cmdline.Example("  kraftgo config get topic orders\n  kraftgo config get broker 1 log.retention.hours\n  kraftgo config get brokers --all") + resourceHelp,
			Flags:       connection.Flags(&cli.BoolFlag{Name: "all", Usage: "also show settings that have their default value"}, output.FormatFlag()),
			Action:      configGet,
		},
		{
			Name: "set", Usage: "change settings of topics, groups and running brokers", UsageText: "kraftgo config set RESOURCE SETTING=VALUE... [flags]",
			Description: cmdline.Example("  kraftgo config set topic orders retention.ms=3600000\n  kraftgo config set brokers log.retention.ms=86400000\n  kraftgo config set group billing consumer.session.timeout.ms=60000") + resourceHelp,
			Flags:       connection.Flags(), Action: configSet,
		},
		{
			Name: "unset", Usage: "reset settings to their defaults", UsageText: "kraftgo config unset RESOURCE SETTING... [flags]",
			Description: cmdline.Example("  kraftgo config unset topic orders retention.ms") + resourceHelp,
			Flags:       connection.Flags(), Action: configUnset,
		},
		{
			Name: "diff", Usage: "show the settings in which two resources differ", UsageText: "kraftgo config diff RESOURCE RESOURCE [flags]",
			Description: cmdline.Example("  kraftgo config diff broker 1 broker 2\n  kraftgo config diff topic orders topic payments") + resourceHelp,
			Flags:       connection.Flags(output.FormatFlag()), Action: configDiff,
		},
	}
}

// parseResource reads a resource from the beginning of the words of a command, and returns the
// words after it.
func parseResource(c *cli.Context, words []string) (operate.Resource, []string, error) {
	if len(words) == 0 {
		return operate.Resource{}, nil, fmt.Errorf("which settings? Usage: %s", c.Command.UsageText)
	}
	if strings.EqualFold(words[0], "brokers") {
		return operate.Resource{Type: kmsg.ConfigResourceTypeBroker}, words[1:], nil
	}
	types := map[string]kmsg.ConfigResourceType{"topic": kmsg.ConfigResourceTypeTopic, "group": kmsg.ConfigResourceTypeGroupConfig, "broker": kmsg.ConfigResourceTypeBroker}
	kind, ok := types[strings.ToLower(words[0])]
	if !ok || len(words) < 2 || words[1] == "" {
		return operate.Resource{}, nil, fmt.Errorf("%q: want %s", strings.Join(words[:min(len(words), 2)], " "), resourceSyntax)
	}
	if kind == kmsg.ConfigResourceTypeBroker {
		if n, err := strconv.ParseInt(words[1], 10, 32); err != nil || n < 0 {
			return operate.Resource{}, nil, fmt.Errorf("broker %s: want the id of a broker; 'kraftgo node list' shows the ids", words[1])
		}
	}
	return operate.Resource{Type: kind, Name: words[1]}, words[2:], nil
}

func configGet(c *cli.Context) error {
	r, names, err := parseResource(c, c.Args().Slice())
	if err == nil {
		err = output.CheckFormat(c)
	}
	if err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		settings, err := s.Cluster.AllSettings(s.Ctx, r, names...)
		if err != nil {
			return err
		}
		shown := []operate.Setting{}
		for _, setting := range settings {
			if c.Bool("all") || len(names) > 0 || setting.Source != "default" {
				shown = append(shown, setting)
			}
		}
		return output.PrintData(c, shown, func(t *output.Table) {
			t.AddRow("SETTING", "VALUE", "FROM")
			for _, setting := range shown {
				t.AddRow(setting.Name, output.ValueText(setting), setting.Source)
			}
		})
	})
}

func configSet(c *cli.Context) error {
	r, words, err := parseResource(c, c.Args().Slice())
	if err != nil {
		return err
	}
	var changes []operate.SettingChange
	for _, word := range words {
		name, value, ok := strings.Cut(word, "=")
		if !ok || name == "" {
			return fmt.Errorf("%q: want SETTING=VALUE", word)
		}
		change, err := operate.ParseSettingChange(name, value)
		if err != nil {
			return err
		}
		changes = append(changes, change)
	}
	return changeSettings(c, r, changes)
}

func configUnset(c *cli.Context) error {
	r, words, err := parseResource(c, c.Args().Slice())
	if err != nil {
		return err
	}
	var changes []operate.SettingChange
	for _, name := range words {
		if strings.Contains(name, "=") {
			return fmt.Errorf("%q: want the name of a setting, without a value", name)
		}
		changes = append(changes, operate.SettingChange{Name: name})
	}
	return changeSettings(c, r, changes)
}

func changeSettings(c *cli.Context, r operate.Resource, changes []operate.SettingChange) error {
	if len(changes) == 0 {
		return fmt.Errorf("which settings? Usage: %s", c.Command.UsageText)
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		if r.Type == kmsg.ConfigResourceTypeTopic {
			if _, err := s.Cluster.Topic(s.Ctx, r.Name); err != nil {
				return err
			}
		}
		var unset []string
		for _, change := range changes {
			if change.Value == nil {
				unset = append(unset, change.Name)
			}
		}
		if len(unset) > 0 {
			if err := s.Cluster.CheckSettingNames(s.Ctx, r, unset...); err != nil {
				return err
			}
		}
		if err := WithReview(c, s, r, changes, func() error { return s.Cluster.ChangeSettings(s.Ctx, r, changes) }); err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "changed the settings of %s\n", r)
		if r.Type == kmsg.ConfigResourceTypeGroupConfig && len(unset) == 0 {
			noteMissingGroup(c, s, r.Name)
		}
		for _, change := range changes {
			if change.Name == "errors.deadletterqueue.topic.name" && change.Value != nil && *change.Value != "" {
				if problem := queues.DeadLetterTopicProblem(s.Ctx, s.Cluster, *change.Value); problem != "" {
					output.PrintNote(c, "warning: dead letters cannot be written yet: %s", problem)
				}
			}
		}
		return nil
	})
}

// noteMissingGroup says that a group with new settings does not exist. That is how a new group is
// prepared, but the name may also be misspelt.
func noteMissingGroup(c *cli.Context, s *connection.Session, group string) {
	exists, nearest, err := groups.Exists(s.Ctx, s.Cluster, group)
	if exists || err != nil { // the change does not need the list of groups
		return
	}
	suggestion := ""
	if nearest != "" {
		suggestion = "; did you mean " + escape.Name(nearest) + "?"
	}
	output.PrintNote(c, "note: group %s does not exist yet, and gets these settings when it does%s", escape.Name(group), suggestion)
}

// settingDifference is a setting that two resources have with different values.
type settingDifference struct {
	Name   string `json:"name"`
	First  string `json:"first"`
	Second string `json:"second"`
}

func configDiff(c *cli.Context) error {
	first, words, err := parseResource(c, c.Args().Slice())
	if err != nil {
		return err
	}
	second, words, err := parseResource(c, words)
	switch {
	case err != nil:
		return err
	case len(words) > 0:
		return fmt.Errorf("%q is left over. Usage: %s", words[0], c.Command.UsageText)
	case first.Type != second.Type, (first.Name == "") != (second.Name == ""):
		return errors.New("want two resources of one kind, such as two topics; resources of different kinds do not have the same list of settings")
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		var values [2]map[string]string
		var names []string
		for i, r := range []operate.Resource{first, second} {
			settings, err := s.Cluster.Settings(s.Ctx, r)
			if err != nil {
				return err
			}
			values[i] = map[string]string{}
			for _, setting := range settings {
				values[i][setting.Name] = output.ValueText(setting)
				if !slices.Contains(names, setting.Name) { // a broker lists some settings only if they were set
					names = append(names, setting.Name)
				}
			}
		}
		slices.Sort(names)
		out := []settingDifference{}
		for _, name := range names {
			if values[0][name] != values[1][name] {
				out = append(out, settingDifference{name, values[0][name], values[1][name]})
			}
		}
		return output.PrintData(c, out, func(t *output.Table) {
			t.AddRow("SETTING", strings.ToUpper(first.String()), strings.ToUpper(second.String()))
			for _, d := range out {
				t.AddRow(d.Name, d.First, d.Second)
			}
		})
	})
}
