package protocol

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// portSharers are three nodes whose listener SSL is below the domain kafka.test, behind a proxy.
type portSharers struct {
	nodes     []*kraftgotest.Node
	entrances []string // where the listener of each node is bound
	audit     string
	carol     *tls.Config
}

func startPortSharers(t testing.TB) *portSharers {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	authority, err := tlskeys.NewAuthority(time.Hour)
	must(err)
	node, err := authority.IssueNode("node", []string{"*.kafka.test"}, time.Hour)
	must(err)
	user, err := authority.IssueUser("carol", time.Hour)
	must(err)
	pair, err := tls.X509KeyPair(user.PEM(), user.PEM())
	must(err)
	file := func(content []byte) string {
		name := filepath.Join(t.TempDir(), "file")
		must(os.WriteFile(name, content, 0o600))
		return name
	}
	s := &portSharers{audit: file(nil), carol: &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}}
	s.carol.RootCAs.AppendCertsFromPEM(authority.CertificatePEM())
	settings := map[string]string{
		"advertised.domain": "kafka.test:443", "listener.name.ssl.proxy.protocol.addresses": "127.0.0.1", "cluster.secret.file": file([]byte(strings.Repeat("secret", 8))),
		"ssl.keystore.location": file(node.PEM()), "ssl.truststore.location": file(authority.CertificatePEM()), "ssl.client.auth": "required",
		"audit.log.file": s.audit, "audit.log.events": "topics", "log.durability": "replicated",
	}
	for i := range 3 {
		s.entrances = append(s.entrances, port.Reserve(t))
		settings["listeners"] = "PLAINTEXT://" + port.Reserve(t) + ",SSL://" + s.entrances[i]
		if i == 0 {
			s.nodes = append(s.nodes, kraftgotest.Start(t, settings))
		} else {
			s.nodes = append(s.nodes, s.nodes[0].Join(settings))
		}
	}
	return s
}

// dial connects to a name as a proxy does that chooses a node, for a client at 192.0.2.7.
func (s *portSharers) dial(ctx context.Context, entrance int, name string) (net.Conn, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", s.entrances[entrance])
	if err != nil {
		return nil, err
	}
	config := s.carol.Clone()
	config.ServerName = name
	c := tls.Client(socket, config)
	if _, err = fmt.Fprint(socket, "PROXY TCP4 192.0.2.7 192.0.2.1 4000 443\r\n"); err == nil {
		err = c.HandshakeContext(ctx)
	}
	if err != nil {
		socket.Close()
		return nil, err
	}
	return c, nil
}

func (s *portSharers) client(t testing.TB, entrance int, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers("bootstrap.kafka.test:443"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			return s.dial(ctx, entrance, strings.TrimSuffix(address, ":443"))
		}))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// Through any one node, a client reaches each broker under its name. That broker sees the client's
// certificate and address.
func TestAnyBrokerPassesAClientToTheOneThatItNames(t *testing.T) {
	t.Parallel()
	s, ctx := startPortSharers(t), nodetest.Context(t)
	var names []string
	for _, n := range s.nodes {
		names = append(names, fmt.Sprintf("broker-%d.kafka.test", n.Broker()))
	}
	c := s.client(t, 2)
	m, err := kadm.NewClient(c).BrokerMetadata(ctx)
	if err != nil || !slices.EqualFunc(m.Brokers, names, func(b kadm.BrokerDetail, name string) bool { return b.Host == name && b.Port == 443 }) {
		t.Fatalf("the brokers are %+v, %v; want %v", m.Brokers, err, names)
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 3, ReplicationFactor: 1}}
	if _, err := create.RequestWith(ctx, c.Broker(int(s.nodes[1].Broker()))); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(s.audit); !strings.Contains(string(text), `by="User:CN=carol" host=192.0.2.7 topic=t`) {
		t.Errorf("the audit log has %q, %v; want carol and her address", text, err)
	}
	for entrance := range s.nodes {
		c := s.client(t, entrance)
		for p := range int32(3) { // each has another leader
			if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: p, Value: fmt.Append(nil, entrance, p)}).FirstErr(); err != nil {
				t.Fatalf("through node %d to partition %d: %v", entrance, p, err)
			}
		}
	}
	nodetest.ConsumeFromStart(t, s.client(t, 1, kgo.ConsumeTopics("t")), 9)

	s.nodes[1].Stop()
	for _, name := range []string{names[1], "broker-99.kafka.test"} {
		if c, err := s.dial(ctx, 0, name); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: got %v, %v; want a reset, after which clients try again", name, c, err)
		}
	}
	nodetest.Resume(t, s.nodes[1])
	nodetest.ConsumeFromStart(t, s.client(t, 0, kgo.ConsumeTopics("t")), 9)
}

// BenchmarkSharedPort compares a client that has met its broker with one that is passed on. The client
// and all nodes are in this process.
func BenchmarkSharedPort(b *testing.B) {
	s := startPortSharers(b)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{s.nodes[0].Broker()}}}}}
	if _, err := create.RequestWith(b.Context(), s.client(b, 0)); err != nil {
		b.Fatal(err)
	}
	for entrance, way := range []string{"direct", "passed"} {
		b.Run(way+"/connect", func(b *testing.B) {
			for b.Loop() {
				c, err := s.dial(b.Context(), entrance, fmt.Sprintf("broker-%d.kafka.test", s.nodes[0].Broker()))
				if err != nil {
					b.Fatal(err)
				}
				c.Close()
			}
		})
		for _, size := range []int{200, 500_000} {
			c, value := s.client(b, entrance, kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression())), make([]byte, size)
			b.Run(fmt.Sprint(way, "/produce", size), func(b *testing.B) {
				b.SetBytes(int64(size))
				for b.Loop() {
					if err := c.ProduceSync(b.Context(), &kgo.Record{Topic: "t", Value: value}).FirstErr(); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
