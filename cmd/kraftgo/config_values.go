package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

const resourceSyntax = "topic NAME, group NAME, broker ID, or brokers (all of them)"

const resourceHelp = "\n\nRESOURCE is " + resourceSyntax + "."

// configValueCommands returns the commands about the settings of a running cluster.
func configValueCommands() []*cli.Command {
	return []*cli.Command{
		{
			Name: "get", Usage: "show the settings that differ from their defaults, and where each value was set", UsageText: "kraftgo config get RESOURCE [SETTING...] [flags]",
			Description: example("  kraftgo config get topic orders\n  kraftgo config get broker 1 log.retention.hours\n  kraftgo config get brokers --all") + resourceHelp,
			Flags:       connectionFlags(&cli.BoolFlag{Name: "all", Usage: "also show settings that have their default value"}, formatFlag()),
			Action:      configGet,
		},
		{
			Name: "set", Usage: "change settings of topics, groups and running brokers", UsageText: "kraftgo config set RESOURCE SETTING=VALUE... [flags]",
			Description: example("  kraftgo config set topic orders retention.ms=3600000\n  kraftgo config set brokers log.retention.ms=86400000\n  kraftgo config set group billing consumer.session.timeout.ms=60000") + resourceHelp,
			Flags:       connectionFlags(), Action: configSet,
		},
		{
			Name: "unset", Usage: "return settings to their defaults", UsageText: "kraftgo config unset RESOURCE SETTING... [flags]",
			Description: example("  kraftgo config unset topic orders retention.ms") + resourceHelp,
			Flags:       connectionFlags(), Action: configUnset,
		},
		{
			Name: "diff", Usage: "show the settings in which two resources differ", UsageText: "kraftgo config diff RESOURCE RESOURCE [flags]",
			Description: example("  kraftgo config diff broker 1 broker 2\n  kraftgo config diff topic orders topic payments") + resourceHelp,
			Flags:       connectionFlags(formatFlag()), Action: configDiff,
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

// valueText returns a value as a table shows it.
func valueText(s operate.Setting) string {
	switch {
	case s.Secret:
		return "(secret)"
	case s.Value == nil:
		return "(none)"
	}
	return *s.Value
}

func configGet(c *cli.Context) error {
	r, names, err := parseResource(c, c.Args().Slice())
	if err == nil {
		err = checkFormat(c)
	}
	if err != nil {
		return err
	}
	return withSession(c, func(s *session) error {
		settings, err := s.cluster.Settings(s.ctx, r, names...)
		if err != nil {
			return err
		}
		shown := []operate.Setting{}
		for _, setting := range settings {
			if c.Bool("all") || len(names) > 0 || setting.Source != "default" {
				shown = append(shown, setting)
			}
		}
		return printData(c, shown, func(t *table) {
			t.addRow("SETTING", "VALUE", "FROM")
			for _, setting := range shown {
				t.addRow(setting.Name, valueText(setting), setting.Source)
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
		if value, err = syntax.WithoutUnit(name, value); err != nil {
			return err
		}
		changes = append(changes, operate.SettingChange{Name: name, Value: &value})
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
	return withChange(c, func(s *session) error {
		if r.Type == kmsg.ConfigResourceTypeTopic {
			if _, err := s.cluster.Topic(s.ctx, r.Name); err != nil {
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
			if err := s.cluster.CheckSettingNames(s.ctx, r, unset...); err != nil {
				return err
			}
		}
		if err := s.cluster.ChangeSettings(s.ctx, r, changes); err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "changed the settings of %s\n", r)
		for _, change := range changes {
			if change.Value != nil {
				warnIfNotHonored(c, s, r.Type, change.Name, *change.Value)
			}
			if change.Name == "errors.deadletterqueue.topic.name" && change.Value != nil && *change.Value != "" {
				if problem := s.cluster.DeadLetterTopicProblem(s.ctx, *change.Value); problem != "" {
					printNote(c, "warning: dead letters cannot be written yet: %s", problem)
				}
			}
		}
		return nil
	})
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
	if err := checkFormat(c); err != nil {
		return err
	}
	return withSession(c, func(s *session) error {
		var values [2]map[string]string
		var names []string
		for i, r := range []operate.Resource{first, second} {
			settings, err := s.cluster.Settings(s.ctx, r)
			if err != nil {
				return err
			}
			values[i] = map[string]string{}
			for _, setting := range settings {
				values[i][setting.Name] = valueText(setting)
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
		return printData(c, out, func(t *table) {
			t.addRow("SETTING", strings.ToUpper(first.String()), strings.ToUpper(second.String()))
			for _, d := range out {
				t.addRow(d.Name, d.First, d.Second)
			}
		})
	})
}
