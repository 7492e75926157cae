package tests

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestClientCommands(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	other := node.Join(nil)
	sh.Must(t, "", "topic", "create", "table", "--partitions", "1", "--config", "cleanup.policy=compact")
	sh.WaitForTopic(t, "table")
	client := nodetest.Client(t, node, kgo.ClientID("old\x1b[2J"), kgo.SoftwareNameAndVersion("lib", "0.9"), kgo.DisableClientMetrics())
	if client.ProduceSync(t.Context(), &kgo.Record{Topic: "table"}).FirstErr() == nil {
		t.Fatal("a record without a key is accepted")
	}
	// The controller answers this request, and the broker that relays it counts the error.
	exists := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "table", NumPartitions: 1, ReplicationFactor: 1}}}
	wait.Until(t, "the other broker answers", func() bool {
		_, err := client.Broker(int(other.Broker())).Request(t.Context(), exists)
		return err == nil
	})
	sh.Ends(t, 0, "", "client list --errors --topic table", `$'old\x1b\x5b2J' ANONYMOUS 127.0.0.1 lib 0.9`, "0 2 ", "table")
	commandtest.WantTexts(t, sh.Must(t, "", "client", "describe", "old\x1b[2J"), "INVALID_RECORD error 1", "TOPIC_ALREADY_EXISTS error 1", "writes table", "It has pushed no metrics.")
	if out := sh.Must(t, "", "client", "list", "--group", "none"); strings.Contains(out, "lib") {
		t.Errorf("the list of a group has a client without one:\n%s", out)
	}
	sh.Ends(t, 2, "", "client describe nobody", "no client with the id nobody")
}
