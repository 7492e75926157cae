package protocol

import (
	"bytes"
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// searchedTraffic searches the traffic between nodes for a text that was sent in clear.
type searchedTraffic struct {
	text       []byte
	mu         sync.Mutex
	count      int // how often the text was seen
	totalBytes int // how many bytes were sent or received
}

// dial connects as a node does. All that the connection sends and receives is searched.
func (s *searchedTraffic) dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &searchedConn{c, s}, nil
}

func (s *searchedTraffic) search(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count += bytes.Count(b, s.text)
	s.totalBytes += len(b)
}

type searchedConn struct {
	net.Conn
	traffic *searchedTraffic
}

func (c *searchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.traffic.search(b[:n])
	return n, err
}

func (c *searchedConn) Write(b []byte) (int, error) {
	c.traffic.search(b)
	return c.Conn.Write(b)
}

// Records that followers fetch are sent in clear between nodes without a secret, and encrypted
// between nodes that have one.
func TestNodesWithASecretEncrypt(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	for _, secret := range [][]byte{nil, []byte("the secret of this cluster")} {
		traffic := &searchedTraffic{text: []byte("a text that nothing else has")}
		nodes := make([]*nodetest.HookedNode, 3)
		for i := range nodes {
			c := cluster.Config{Data: t.TempDir(), Secret: secret, Settings: map[string]string{
				"listeners": "127.0.0.1:0", "admin.listener": "127.0.0.1:0", "internal.listener": "127.0.0.1:0", "gossip.listener": "127.0.0.1:0",
			}}
			if c.Found = i == 0; !c.Found {
				c.Join, c.Seeds = true, []string{nodes[0].Address().Gossip}
			}
			var err error
			if nodes[i], err = nodetest.StartWithHooks(t.Context(), c, nodetest.Hooks{Dial: traffic.dial}); err != nil {
				t.Fatal(err)
			}
			defer nodetest.StopNodeAt(t, nodes, i)
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(nodes[0].Address().Client), kgo.ProducerBatchCompression(kgo.NoCompression()))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		two := "2"
		if _, err := kadm.NewClient(client).CreateTopic(ctx, 3, 3, map[string]*string{"min.insync.replicas": &two}, "t"); err != nil {
			t.Fatal(err)
		}
		for range 10 {
			if err := client.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: traffic.text}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		traffic.mu.Lock()
		found, sent := traffic.count, traffic.totalBytes
		traffic.mu.Unlock()
		if (found > 0) != (secret == nil) || sent == 0 {
			t.Errorf("with the secret %q, the text of the records was seen in clear %d times, in %d bytes that nodes sent or received; want more than 0 bytes, and the text only if there is no secret", secret, found, sent)
		}
	}
}
