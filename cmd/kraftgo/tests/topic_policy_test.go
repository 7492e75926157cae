package tests

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestCommandsShowTheRuleOfThePolicy(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, map[string]string{"cluster.topic.policy.min.replication.factor": "3", "cluster.topic.policy.max.partitions": "2"})
	sh.Ends(t, 0, "", "config set brokers cluster.topic.policy.configs=backup.enable=true,retention.ms=1h.. cluster.topic.policy.protected=ledger*")
	sh.Ends(t, 2, "", "config set broker 1 cluster.topic.policy.max.partitions=0", "only for all brokers")
	sh.Ends(t, 2, "", "config set brokers topic.policy.max.partitions=1", "did you mean cluster.topic.policy.max.partitions?")
	sh.Ends(t, 0, "", "topic create ledger other")
	sh.Ends(t, 2, "", "topic create single --replicas 1 --partitions 3", "min.replication.factor is 3; and a partition count of 3")
	sh.Ends(t, 2, "", "topic alter other --partitions 3 --config retention.ms=2h", "max.partitions is 2")
	sh.Ends(t, 0, "", "config get topic other retention.ms", "604800000")
	sh.Ends(t, 2, "", "topic alter other --partitions 1 --config retention.ms=2h", "the settings were changed")
	sh.Ends(t, 2, "", "topic alter other --config backup.enable=false", "rule backup.enable=true")
	sh.Ends(t, 2, "", "topic delete ledger", "protected has ledger*")
	const file = "topics: [{name: ledger, delete: true}, {name: single, replicas: 1}, {name: other, partitions: 3, settings: {backup.enable: false}}]"
	sh.Ends(t, 2, file, "apply - --prune --dry-run", "protected has ledger*", "min.replication.factor is 3", "max.partitions is 2", "rule backup.enable=true")
	sh.Ends(t, 3, "topics: [{name: other, delete: true}]", "apply - --prune --dry-run")
	sh.Ends(t, 0, "", "topic delete other")

	sh.Ends(t, 0, "", "config set brokers num.partitions=3")
	sh.Ends(t, 0, "", "cluster health", "no topic can be created automatically")
}

func TestThePolicyBlocksNoRepairMirrorOrDecommission(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := sh.StartBroker(t, nil)
	sh.Ends(t, 0, "", "topic create wide --partitions 2")
	nodes := sh.StartThreeBrokers(t, map[string]string{
		"cluster.topic.policy.min.replication.factor": "3", "cluster.topic.policy.max.partitions": "1", "cluster.balance.disk.percent": "100",
	})
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", nodes[1].Client())
	sh.Ends(t, 0, "", "topic create events")
	sh.Ends(t, 0, "a\n", "produce events")
	sh.Ends(t, 0, "", "topic compare events:0 --copy-again 2")
	sh.Ends(t, 2, "", "topic alter events --replicas 2", "min.replication.factor is 3")
	sh.Ends(t, 0, "", "node cordon 3")
	sh.WaitForAgreement(t)
	sh.Ends(t, 0, "", "topic alter events --replicas 2 --watch")
	sh.Ends(t, 0, "", "node decommission 3")
	nodes[1].Join(nil)
	sh.WaitForOutput(t, "replicas: 3", "export", "--only", "topics")

	sh.Ends(t, 0, "", "mirror create old --from "+source.Client())
	sh.WaitForTopic(t, "wide")
}

func TestTheAuditLogHasTheRuleOfEachRefusal(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	file := filepath.Join(t.TempDir(), "audit.log")
	sh.StartBroker(t, map[string]string{
		"audit.log.file": file, "cluster.topic.policy.max.partitions": "2", "cluster.topic.policy.protected": "ledger", "cluster.topic.policy.configs": "retention.ms=1h..",
	})
	sh.Ends(t, 0, "", "topic create ledger")
	for _, c := range []struct{ command, want string }{
		{"topic create wide --partitions 3", "topic=wide request=CreateTopics .*max.partitions is 2"},
		{"topic alter ledger --partitions 3", "topic=ledger request=CreatePartitions .*max.partitions is 2"},
		{"topic alter ledger --config retention.ms=60000", "topic=ledger request=IncrementalAlterConfigs .*retention.ms=1h"},
		{"topic delete ledger", "topic=ledger request=DeleteTopics .*protected has ledger"},
	} {
		sh.Ends(t, 2, "", c.command)
		sh.Ends(t, 2, "", c.command)
		log, err := os.ReadFile(file)
		if got := len(regexp.MustCompile("refused by policy.*"+c.want).FindAll(log, -1)); got != 1 {
			t.Errorf("%s: the audit log has %d lines with %q (%v), want one for both tries:\n%s", c.command, got, c.want, err, log)
		}
	}
}
