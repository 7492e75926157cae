package mirror

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// matcher returns a function that reports whether a checked expression matches a whole name.
func matcher(expression string) func(name string) bool {
	re, err := regexp.Compile(cmp.Or(expression, "(?s).*"))
	if err != nil {
		return func(string) bool { return false }
	}
	re.Longest()
	return func(name string) bool {
		at := re.FindStringIndex(name)
		return at != nil && at[0] == 0 && at[1] == len(name)
	}
}

// These are the beginnings of the names of topics and groups that a vendor's own programs use, and that their
// customers cannot stop. Schemas, keys and the topics of ksqlDB and Connect belong to the customer.
var (
	vendorTopics = []string{
		"__amazon_msk_canary", "__confluent.support.metrics", "_confluent-command", "_confluent-controlcenter-", "_confluent-license", "_confluent-link-metadata",
		"_confluent-metadata-auth", "_confluent-metrics", "_confluent-monitoring", "_confluent-telemetry-metrics", "_confluent-tier-state", "_confluent_balancer_",
		"_redpanda.audit_log", "_redpanda.transform_logs", "_redpanda_e2e_probe", "__redpanda.", "__strimzi_canary", "__strimzi_store_topic", "__strimzi-topic-operator-",
		"strimzi.cruisecontrol.", "__CruiseControlMetrics", "__KafkaCruiseControl",
	}
	vendorGroups = []string{
		"amazon.msk.canary.group.", "_confluent-controlcenter-", "ConfluentTelemetryReporterSampler", "strimzi-canary-group", "__strimzi-topic-operator-", "CruiseControlMetricsReporterSampler",
	}
)

// choice says which topics, or which groups, a mirror takes.
type choice struct {
	matches, isExcluded func(name string) bool
	vendors             []string
}

func (d *definition) newChoice(expression, excluded string, vendors []string) choice {
	c := choice{matches: matcher(expression), isExcluded: func(string) bool { return false }}
	if excluded != "" {
		c.isExcluded = matcher(excluded)
	}
	if d.SkipsVendors && expression == "" {
		c.vendors = vendors
	}
	return c
}

func (d *definition) topicChoice() choice { return d.newChoice(d.Topics, d.Exclude, vendorTopics) }
func (d *definition) groupChoice() choice {
	return d.newChoice(d.Groups, d.ExcludeGroups, vendorGroups)
}

func (c choice) takes(name string) bool {
	return c.matches(name) && !c.isExcluded(name) && !c.isOfVendor(name)
}

// isOfVendor reports whether a name is left out only since it is a vendor's.
func (c choice) isOfVendor(name string) bool {
	return slices.ContainsFunc(c.vendors, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) && !c.isExcluded(name)
}

func (d *definition) namedGroups() (names []string, isAll bool) {
	return d.groupChoice().spelledIn(d.Groups)
}

// spelledIn returns the names that the choice's expression spells out, as in 'billing|shop.orders'. isAll says
// that it has nothing else, apart from what its dots stand for.
func (c choice) spelledIn(expression string) (names []string, isAll bool) {
	unescape := strings.NewReplacer(`\.`, ".", `\-`, "-")
	isAll = true
	for part := range strings.SplitSeq(expression, "|") {
		if name := unescape.Replace(strings.Trim(part, "^$()")); name == "" || strings.ContainsAny(name, `\*+?[]{}()`) || !c.matches(name) {
			isAll = false
		} else if c.takes(name) {
			names = append(names, name)
		}
	}
	return names, isAll
}
