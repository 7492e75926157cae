package config

import (
	"math"
	"regexp"
)

// The settings of the topic policy.
const (
	PolicyMinReplicas   = "cluster.topic.policy.min.replication.factor"
	PolicyMaxPartitions = "cluster.topic.policy.max.partitions"
	PolicyConfigs       = "cluster.topic.policy.configs"
	PolicyProtected     = "cluster.topic.policy.protected"
)

// PolicySettings are the settings of the topic policy.
var PolicySettings = []string{PolicyMinReplicas, PolicyMaxPartitions, PolicyConfigs, PolicyProtected}

// Values that brokers return in DescribeConfigs if they are requested by name.
const (
	// DeletionRefusal says why the policy refuses to delete a topic. DeleteTopics has no validate_only.
	DeletionRefusal = "kraftgo.deletion.refusal"
	// PolicyWarning says what a broker's policy does that its operator may not expect.
	PolicyWarning = "kraftgo.topic.policy.warning"
)

var policyKeys = []Key{
	{Name: PolicyMinReplicas, Scope: Broker, Type: Int, Default: "0", Min: 0, Max: math.MaxInt16, Dynamic: ClusterWide,
		Level: 6, Origin: Kraftgo, Doc: "The minimum replication factor that a client may give a topic. 0 allows any number."},
	{Name: PolicyMaxPartitions, Scope: Broker, Type: Int, Default: "0", Min: 0, Max: maxInt, Dynamic: ClusterWide,
		Level: 6, Origin: Kraftgo, Doc: "The maximum number of partitions that a client may give a topic. 0 allows any number."},
	{Name: PolicyConfigs, Scope: Broker, Type: List, Dynamic: ClusterWide,
		Level: 6, Origin: Kraftgo, Doc: "The values that a client may give to topic settings, as in backup.enable=true,retention.ms=1h..30d|-1."},
	{Name: PolicyProtected, Scope: Broker, Type: List, Dynamic: ClusterWide,
		Form: regexp.MustCompile(`^[a-zA-Z0-9._*-]{1,249}$`), FormDoc: "names of topics with commas between them, in which * stands for any text",
		Level: 6, Origin: Kraftgo, Doc: "The topics that cannot be deleted. A * in a name stands for any text."},
}

// The parser needs the table of settings, so the table cannot name it.
func init() {
	Lookup(Broker, PolicyConfigs).Verify = func(text string) string {
		if _, err := ParseRules(text); err != nil {
			return err.Error()
		}
		return ""
	}
}
