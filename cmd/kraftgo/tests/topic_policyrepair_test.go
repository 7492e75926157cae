package tests

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestARepairedTopicStillGrowsToTheMinimumOfThePolicy(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, map[string]string{"cluster.topic.policy.min.replication.factor": "3", "cluster.balance.disk.percent": "100"})
	node.Join(nil)
	sh.Ends(t, 0, "", "topic create events")
	sh.Ends(t, 0, "a\n", "produce events")
	sh.Ends(t, 0, "", "topic compare events:0 --copy-again 2")
	node.Join(nil)
	sh.WaitForOutput(t, "replicas: 3", "export", "--only", "topics")
}
