package protocol

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// connectionCount is how many connections a client has opened.
type connectionCount struct{ atomic.Int32 }

func (h *connectionCount) OnBrokerConnect(kgo.BrokerMetadata, time.Duration, net.Conn, error) {
	h.Add(1)
}

// When the credential of a user is removed or changed, the sessions that began with it end, even
// while a request waits in them. A fetch that waits gets no records any more. The client connects
// again, and learns that its login fails. Sessions of other users go on, and so do those of the
// same user with another credential, for example with a password from sasl.jaas.config.
func TestARemovedCredentialEndsItsSessions(t *testing.T) {
	address := port.Reserve(t)
	node := kraftgotest.Start(t, nil, func(c *cluster.Config) {
		for name, value := range map[string]string{
			"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://" + address, "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "connection.failed.authentication.delay.ms": "1",
			"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_dave="configured";`,
		} {
			c.Settings[name] = value
		}
	})
	nodetest.CreateTopic(t, node, "t", 1, nil)
	topics, err := kadm.NewClient(nodetest.Client(t, node)).ListTopics(nodetest.Context(t), "t")
	if err != nil {
		t.Fatal(err)
	}
	admin := kadm.NewClient(nodetest.Client(t, node))
	alter := func(remove []kadm.DeleteSCRAM, set ...kadm.UpsertSCRAM) {
		t.Helper()
		if changed, err := admin.AlterUserSCRAMs(nodetest.Context(t), remove, set); err != nil || changed.Error() != nil {
			t.Fatalf("change credentials: got errors %v and %v, want none", err, changed.Error())
		}
	}
	credential := func(user string, mechanism kadm.ScramMechanism, password string) kadm.UpsertSCRAM {
		return kadm.UpsertSCRAM{User: user, Mechanism: mechanism, Iterations: 4096, Password: password}
	}
	alter(nil, credential("alice", kadm.ScramSha512, "a")) // one request can change only one mechanism of a user
	alter(nil, credential("alice", kadm.ScramSha256, "a"), credential("bob", kadm.ScramSha256, "b"), credential("carol", kadm.ScramSha256, "c"), credential("dave", kadm.ScramSha256, "d"))

	// The client library changes a request when it sends it, so each client needs its own.
	newFetch := func() *kmsg.FetchRequest {
		fetch := kmsg.NewPtrFetchRequest()
		fetch.MaxWaitMillis, fetch.MinBytes, fetch.SessionEpoch = int32(time.Minute.Milliseconds()), 1, -1
		topic, partition := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
		topic.Topic, topic.TopicID, partition.PartitionMaxBytes = "t", topics["t"].ID, 1<<20
		topic.Partitions = append(topic.Partitions, partition)
		fetch.Topics = append(fetch.Topics, topic)
		return fetch
	}

	type waiting struct {
		name        string
		client      *kgo.Client
		connections connectionCount
		err         chan error // of the fetch
	}
	start := func(name string, login kgo.Opt) *waiting {
		w := &waiting{name: name, err: make(chan error, 1)}
		w.client = nodetest.ManualClient(t, []string{address}, login, kgo.WithHooks(&w.connections), kgo.RequestRetries(1))
		go func() {
			_, err := w.client.Broker(1).Request(nodetest.Context(t), newFetch())
			w.err <- err
		}()
		return w
	}
	mustEnd := []*waiting{
		start("alice by SCRAM-SHA-256", kgo.SASL(scram.Auth{User: "alice", Pass: "a"}.AsSha256Mechanism())),
		start("carol by SCRAM-SHA-256", kgo.SASL(scram.Auth{User: "carol", Pass: "c"}.AsSha256Mechanism())),
		start("carol by PLAIN", kgo.SASL(plain.Auth{User: "carol", Pass: "c"}.AsMechanism())),
	}
	mustGoOn := []*waiting{
		start("alice by SCRAM-SHA-512", kgo.SASL(scram.Auth{User: "alice", Pass: "a"}.AsSha512Mechanism())),
		start("bob by SCRAM-SHA-256", kgo.SASL(scram.Auth{User: "bob", Pass: "b"}.AsSha256Mechanism())),
		start("dave by PLAIN", kgo.SASL(plain.Auth{User: "dave", Pass: "configured"}.AsMechanism())),
	}
	wait.Until(t, "all fetches wait", func() bool {
		text, _ := nodetest.GetAdmin(t, node, "/metrics")
		return strings.Contains(text, fmt.Sprintf("kraftgo_requests_total{request=\"Fetch\"} %d\n", len(mustEnd)+len(mustGoOn)))
	})
	alter([]kadm.DeleteSCRAM{{User: "alice", Mechanism: kadm.ScramSha256}}, credential("carol", kadm.ScramSha256, "another"), credential("dave", kadm.ScramSha256, "another"))
	for _, w := range mustEnd {
		if err := <-w.err; err == nil {
			t.Errorf("%s: the fetch has a response, want the connection closed", w.name)
		}
		if _, err := w.client.Broker(1).Request(nodetest.Context(t), newFetch()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("%s: the next request failed with %v, want %v", w.name, err, kerr.SaslAuthenticationFailed)
		}
	}
	before := make([]int32, len(mustGoOn))
	for i, w := range mustGoOn {
		before[i] = w.connections.Load()
	}
	if err := nodetest.Client(t, node).ProduceSync(nodetest.Context(t), &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for i, w := range mustGoOn {
		if err := <-w.err; err != nil || w.connections.Load() != before[i] {
			t.Errorf("%s: the fetch ended with %v, and the client has opened %d connections; want no error, and %d", w.name, err, w.connections.Load(), before[i])
		}
	}
}
