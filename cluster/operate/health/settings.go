package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// comparedProperties are those on which all brokers should agree. At a broker without the claim for
// groups, a DENY for a group does not hold.
var comparedProperties = append(slices.Clone(config.Protectives),
	config.Protective{Names: []string{config.GroupsClaim}}, config.Protective{Names: []string{config.GroupsDelimiter}},
	config.Protective{Names: []string{config.RequiredClaims}},
	config.Protective{Names: []string{config.PolicyMinReplicas}}, config.Protective{Names: []string{config.PolicyMaxPartitions}},
	config.Protective{Names: []string{config.PolicyConfigs}}, config.Protective{Names: []string{config.PolicyProtected}})

// protectiveNames returns the names of the settings in [operate.Survey.ProtectiveSettings].
func protectiveNames() []string {
	names := []string{config.ProtectionLost, config.AvoidableDeny, config.OmittedKeptByCluster, config.OmittedKeptByNode, config.PolicyWarning}
	for _, p := range comparedProperties {
		names = append(names, p.Names...)
	}
	return names
}

// valuesInForce returns the values of a broker's settings. Of the retention in several units, it
// keeps only those from the source that takes precedence.
func valuesInForce(r kmsg.DescribeConfigsResponseResource) map[string]string {
	values, first := operate.ValuesOf(r), kmsg.ConfigSourceStaticBrokerConfig
	retention := slices.DeleteFunc(slices.Clone(r.Configs), func(s kmsg.DescribeConfigsResponseResourceConfig) bool {
		return !slices.Contains([]string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"}, s.Name) || s.Value == nil
	})
	for _, s := range retention {
		first = min(first, s.Source)
	}
	for _, s := range retention {
		if s.Source > first {
			delete(values, s.Name)
		}
	}
	return values
}

// assessSettings adds what follows from the protective settings of the brokers.
func (h *Health) assessSettings(s *operate.Survey) {
	h.assessPolicy(s)
	ids := slices.Sorted(maps.Keys(s.ProtectiveSettings))
	reporting := func(name string) []int32 {
		return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return s.ProtectiveSettings[id][name] != "true" })
	}
	if lenient := reporting(config.AvoidableDeny); len(lenient) > 0 {
		h.Notes = append(h.Notes, operate.Problem{Kind: operate.DenyAvoidable, Severity: operate.Warning, Broker: operate.NoBroker,
			Text: "a member of a group can avoid its DENY at these brokers: " + operate.FormatIDs(lenient),
			Why:  "a token without the claim for groups counts as one without groups, and users can often ask for such a token",
			Next: "give the claim to the tokens of services, finalize any upgrade, and restart each of these brokers with --set " + config.UnknownGroupsDeny + "=true"})
	}
	if lost := reporting(config.ProtectionLost); len(lost) > 0 {
		h.add(operate.Problem{Kind: operate.ProtectionLost, Severity: operate.Warning, Broker: operate.NoBroker,
			Text: "the cluster was created with --secure, but these brokers let every client that logs in do everything: " + operate.FormatIDs(lost),
			Why:  "a config request has removed cluster.acls from the defaults of all brokers, which kraftgo 0.2 allowed",
			Next: "grant the users their permissions, and then restart each of these brokers once with --set cluster.acls=enforced"})
	}
	for _, p := range comparedProperties {
		byValue := map[string][]int32{}
		for _, id := range ids {
			value := p.Value(s.ProtectiveSettings[id])
			byValue[value] = append(byValue[value], id)
		}
		if len(byValue) < 2 {
			continue
		}
		var parts []string
		for _, value := range slices.Sorted(maps.Keys(byValue)) {
			brokers := byValue[value]
			parts = append(parts, describeValues(p.Names, s.ProtectiveSettings[brokers[0]])+" on "+operate.FormatIDs(brokers))
		}
		next := "start all brokers with the same value"
		if config.Lookup(config.Broker, p.Names[0]).Dynamic != config.ReadOnly {
			pair := p.Names[0] + "=VALUE"
			next = fmt.Sprintf("'kraftgo config set brokers %s' gives all of them the same, unless a broker has its own", escape.Argument(pair))
		}
		h.Notes = append(h.Notes, operate.Problem{Kind: operate.ProtectionDiffers, Severity: operate.Warning, Broker: operate.NoBroker, Next: next,
			Text: "the brokers differ in " + p.Names[0], Why: strings.Join(parts, "; ")})
	}
}

// describeValues returns those of the named settings that have a value, as NAME="VALUE".
func describeValues(names []string, settings map[string]string) string {
	var parts []string
	for _, name := range names {
		if settings[name] != "" {
			parts = append(parts, fmt.Sprintf("%s=%q", name, settings[name]))
		}
	}
	if len(parts) == 0 {
		return "no value"
	}
	return strings.Join(parts, " ")
}

// assessSingleReplicas adds a note about topics that the loss of one broker would take away.
func (h *Health) assessSingleReplicas(s *operate.Survey) {
	found := map[string]bool{}
	s.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if operate.SettledCount(p, s.Moves) == 1 && len(s.Brokers) > 1 {
			found[p.Topic] = true
		}
	})
	if names := slices.Sorted(maps.Keys(found)); len(names) > 0 {
		h.add(operate.Problem{Kind: operate.TopicsUnreplicated, Severity: operate.Note, Broker: operate.NoBroker, Topics: names,
			Text: fmt.Sprintf("%s %s one replica, and %s records with its broker: %s",
				plural.Count(len(names), "topic"), plural.Pick(len(names), "has", "have"), plural.Pick(len(names), "loses", "lose"), operate.FormatNames(names)),
			Next: "give " + plural.Pick(len(names), "its", "their") + " partitions more replicas: 'kraftgo topic alter TOPIC --replicas 3'"})
	}
}
