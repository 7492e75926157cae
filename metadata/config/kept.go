package config

import "slices"

// Brokers return values with these names in DescribeConfigs if they are requested by name. Each
// lists protective settings that the broker's start has omitted, by what keeps them in force.
const (
	OmittedKeptByCluster = "kraftgo.kept.by.cluster"
	OmittedKeptByNode    = "kraftgo.kept.by.node"
)

// KeptByCluster has the protective properties whose absence on one broker deletes something for
// all, each under its first name. The value of the property is a value of that setting.
// log.retention.bytes is not among them, since its default deletes nothing.
var KeptByCluster = protectivesNamed(
	"log.retention.ms", "log.cleanup.policy", "log.cleaner.delete.retention.ms", "log.cleaner.min.compaction.lag.ms",
	"offsets.retention.minutes", "producer.id.expiration.ms", "transactional.id.expiration.ms", "delete.topic.enable", BucketWindow,
)

func protectivesNamed(names ...string) map[string]*Protective {
	out := map[string]*Protective{}
	for _, name := range names {
		out[name] = &Protectives[slices.IndexFunc(Protectives, func(p Protective) bool { return p.Names[0] == name })]
	}
	return out
}

// CompareSafety orders two results of [Protective.Value]. It is positive if a protects more than b.
func (p *Protective) CompareSafety(a, b string) int {
	switch {
	case p.isSafer == nil:
	case p.isSafer(a, b):
		return 1
	case p.isSafer(b, a):
		return -1
	}
	return 0
}
