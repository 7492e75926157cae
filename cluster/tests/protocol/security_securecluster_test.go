package protocol

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// Users log in to any of three nodes with a password. On each node they may do only what ACLs
// allow. Requests between brokers need no ACL, so the replicas are in sync. The settings of the
// nodes protect this cluster. It is not founded with [cluster.Config.Secure].
func TestUsersMayDoWhatACLsAllowOnEachNode(t *testing.T) {
	t.Parallel()
	wait.Long(t)
	secure := func() map[string]string {
		return map[string]string{
			"listeners": "SASL_PLAINTEXT://" + port.Reserve(t), "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms": "PLAIN", "connection.failed.authentication.delay.ms": "1",
			"sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="a" user_alice="b" user_bob="c";`,
			"cluster.acls":     "enforced", "super.users": "User:admin",
		}
	}
	first := kraftgotest.Start(t, secure())
	nodes := []*kraftgotest.Node{first, first.Join(secure()), first.Join(secure())}
	// clientAs returns a client that is logged in to n as a user.
	clientAs := func(n *kraftgotest.Node, user, password string) *kgo.Client {
		return nodetest.Client(t, n, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()), kgo.DefaultProduceTopic("orders"))
	}
	admin := kadm.NewClient(clientAs(nodes[1], "admin", "a"))
	wait.Until(t, "three brokers are registered", func() bool {
		b, err := admin.ListBrokers(nodetest.Context(t))
		return err == nil && len(b) == 3
	})
	if _, err := admin.CreateTopic(nodetest.Context(t), 1, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	grant := kadm.NewACLs().Allow("User:alice").AllowHosts().Operations(kadm.OpWrite).Topics("ord").ResourcePatternType(kadm.ACLPatternPrefixed)
	if made, err := admin.CreateACLs(nodetest.Context(t), grant); err != nil || made[0].Err != nil {
		t.Fatalf("create an ACL: %v, %+v", err, made)
	}
	for _, n := range nodes {
		alice := clientAs(n, "alice", "b")
		wait.Until(t, fmt.Sprintf("alice may write through broker %d", n.Broker()), func() bool { // a broker may see the ACL a little later
			return alice.ProduceSync(nodetest.Context(t), kgo.StringRecord("1")).FirstErr() == nil
		})
		if err := clientAs(n, "bob", "c").ProduceSync(nodetest.Context(t), kgo.StringRecord("2")).FirstErr(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("bob writes through broker %d: %v, want TOPIC_AUTHORIZATION_FAILED", n.Broker(), err)
		}
		created, err := kadm.NewClient(clientAs(n, "alice", "b")).CreateTopic(nodetest.Context(t), 1, 1, nil, "more")
		if err = errors.Join(err, created.Err); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("alice creates a topic through broker %d: %v, want TOPIC_AUTHORIZATION_FAILED", n.Broker(), err)
		}
	}
	wait.Until(t, "all replicas are in sync", func() bool {
		topics, err := admin.ListTopics(nodetest.Context(t), "orders")
		return err == nil && len(topics["orders"].Partitions[0].ISR) == 3
	})
}
