package gossip

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/wire"
)

// node is a gossiping node under test.
type node struct {
	*Gossip
	t    testing.TB
	log  *logBuffer
	mu   sync.Mutex
	gone []Member // the members for which OnGone was called
}

// logBuffer has the log of a node.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// start starts a node of cluster c1. The parameter directory is the first byte of its directory id,
// and also its broker id. The nonce distinguishes the processes of one node. The function change
// may change the options.
func start(t testing.TB, directory byte, nonce uint64, change func(*Options)) *node {
	t.Helper()
	tcp, udp := listenBoth(t)
	address := tcp.Addr().String()
	n := &node{t: t, log: &logBuffer{}}
	o := Options{
		TCP: tcp, UDP: udp, Advertise: address, RejoinInterval: 50 * time.Millisecond, quick: true,
		Self: Member{Cluster: "c1", Directory: wire.UUID{directory}, Broker: wire.BrokerID(directory), Nonce: nonce, Internal: "h:1", Gossip: address},
		Log:  slog.New(slog.NewTextHandler(n.log, nil)),
		OnGone: func(m Member) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.gone = append(n.gone, m)
		},
	}
	if change != nil {
		change(&o)
	}
	g, err := Start(o)
	if err != nil {
		t.Fatal(err)
	}
	n.Gossip = g
	t.Cleanup(func() {
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

func listenBoth(t testing.TB) (net.Listener, net.PacketConn) {
	t.Helper()
	for range 100 {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		if udp, err := net.ListenPacket("udp", tcp.Addr().String()); err == nil {
			return tcp, udp
		}
		tcp.Close()
	}
	t.Fatal("no port is free for both tcp and udp")
	return nil, nil
}

func (n *node) address() string { return n.self.Load().Gossip }

// sees reports whether this node sees exactly the members with these directories.
func (n *node) sees(directories ...byte) bool {
	var got []byte
	for _, m := range n.Members() {
		got = append(got, m.Directory[0])
	}
	return bytes.Equal(got, directories)
}

// sawGone reports whether this node called OnGone for the process with this directory and nonce.
func (n *node) sawGone(directory byte, nonce uint64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, m := range n.gone {
		if m.Directory[0] == directory && m.Nonce == nonce {
			return true
		}
	}
	return false
}

func withSeeds(seeds ...*node) func(*Options) {
	return func(o *Options) {
		for _, n := range seeds {
			o.Seeds = append(o.Seeds, n.address())
		}
	}
}

func combine(all ...func(*Options)) func(*Options) {
	return func(o *Options) {
		for _, f := range all {
			f(o)
		}
	}
}

func withSecret(s string) func(*Options) {
	return func(o *Options) { o.Secrets = secrets.NewRing([]byte(s)) }
}

func TestMembersFindEachOther(t *testing.T) {
	for _, s := range []string{"", "a secret that all know"} { // "": without a secret
		a := start(t, 1, 1, withSecret(s))
		b := start(t, 2, 1, combine(withSecret(s), withSeeds(a)))
		c := start(t, 3, 1, combine(withSecret(s), withSeeds(b)))
		all := []*node{a, b, c}
		for _, n := range all {
			wait.Until(t, "three members see each other", func() bool { return n.sees(1, 2, 3) })
		}
		if err := b.Update(func(m *Member) { m.Leading = true }); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "an update is seen", func() bool { return c.Members()[1].Leading })
		if err := b.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "OnGone is called for a node that left", func() bool { return a.sawGone(2, 1) && c.sawGone(2, 1) })
		if err := c.Close(); err != nil { // without a Leave
			t.Fatal(err)
		}
		wait.Until(t, "OnGone is called for a node that died", func() bool { return a.sawGone(3, 1) && a.sees(1) })
	}
}

func TestANodeThatIsFoundFirstStillCallsItsSeed(t *testing.T) {
	a := start(t, 1, 1, nil)
	var isReachable atomic.Bool
	b := start(t, 2, 1, combine(withSeeds(a), func(o *Options) {
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if address == a.address() && !isReachable.Load() {
				return nil, errors.New("no route")
			}
			return Dialer(nil).dial(ctx, address)
		}
	}))
	c := start(t, 3, 1, withSeeds(b))
	wait.Until(t, "the two later nodes see each other", func() bool { return b.sees(2, 3) && c.sees(2, 3) })
	isReachable.Store(true)
	wait.Until(t, "all nodes see each other", func() bool { return a.sees(1, 2, 3) && b.sees(1, 2, 3) && c.sees(1, 2, 3) })
}

// If a node is restarted at another address, the other nodes see the node at the new address. Later
// they get the report that the earlier process of the node has died. This report does not remove
// the new process.
func TestARestartAtAnotherAddress(t *testing.T) {
	a := start(t, 1, 1, nil)
	earlier := start(t, 2, 10, withSeeds(a))
	wait.Until(t, "both nodes see each other", func() bool { return a.sees(1, 2) })
	if err := earlier.Close(); err != nil {
		t.Fatal(err)
	}
	restarted := start(t, 2, 11, withSeeds(a))
	wait.Until(t, "OnGone is called for the earlier process", func() bool { return a.sawGone(2, 10) })
	wait.Until(t, "the new process is seen at its address", func() bool {
		m := a.Members()
		return a.sees(1, 2) && m[1].Nonce == 11 && m[1].Gossip == restarted.address()
	})
	if a.sawGone(2, 11) {
		t.Fatal("OnGone was called for the new process of the node; want it for the earlier one only")
	}
}

func TestNodesOfOtherClustersAreRefused(t *testing.T) {
	a := start(t, 1, 1, withSecret("a secret that all know"))
	b := start(t, 2, 1, combine(withSecret("a secret that all know"), withSeeds(a)))
	wait.Until(t, "both nodes see each other", func() bool { return a.sees(1, 2) && b.sees(1, 2) })
	otherCluster := start(t, 3, 1, combine(withSecret("a secret that all know"), withSeeds(a), func(o *Options) { o.Self.Cluster = "c2" }))
	wrongSecret := start(t, 4, 1, combine(withSecret("another secret altogether"), withSeeds(a)))
	wait.Until(t, "both nodes are refused", func() bool {
		return strings.Contains(otherCluster.log.String(), "give the node a seed of its own cluster") && strings.Contains(wrongSecret.log.String(), "all nodes need the same --secret-file or KRAFTGO_CLUSTER_SECRET")
	})
	if !a.sees(1, 2) || !b.sees(1, 2) || !otherCluster.sees(3) || !wrongSecret.sees(4) {
		t.Fatalf("node 1 sees %v, and node 2 sees %v; want both to see nodes 1 and 2. Node 3 sees %v, and node 4 sees %v; want each to see only itself, since both are refused", a.Members(), b.Members(), otherCluster.Members(), wrongSecret.Members())
	}
}

// memberlist removes dead nodes after a while. So after a long partition of the network, neither
// side knows the other one. They still find each other again.
func TestALongPartitionHeals(t *testing.T) {
	var isRemoved atomic.Bool
	a := start(t, 1, 1, func(o *Options) {
		o.IsRemoved = func(directory wire.UUID) bool { return directory == wire.UUID{3} && isRemoved.Load() }
	})
	b := start(t, 2, 1, withSeeds(a))
	c := start(t, 3, 1, withSeeds(a))
	wait.Until(t, "three members see each other", func() bool { return a.sees(1, 2, 3) && b.sees(1, 2, 3) && c.sees(1, 2, 3) })
	c.transport.isCut.Store(true)
	wait.Until(t, "the two sides do not see each other", func() bool { return a.sees(1, 2) && b.sees(1, 2) && c.sees(3) })
	wait.Until(t, "memberlist has removed node 3", func() bool { return a.list.NumMembers() == 2 && len(a.absentAddresses()) == 1 })
	c.transport.isCut.Store(false)
	wait.Until(t, "all members see each other again", func() bool { return a.sees(1, 2, 3) && b.sees(1, 2, 3) && c.sees(1, 2, 3) })
	isRemoved.Store(true)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the removed node is not called any more", func() bool { return a.sees(1, 2) && len(a.absentAddresses()) == 0 })
}

// A member is in the file as soon as it has arrived, and not only after the next search for absent peers.
func TestNewPeerIsWrittenAtOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "peers.json")
	founder := start(t, 1, 1, func(o *Options) { o.PeersFile, o.RejoinInterval = file, time.Hour })
	for id := byte(2); id <= 3; id++ {
		n := start(t, id, 1, withSeeds(founder))
		wait.Until(t, "the peer is in the file", func() bool {
			text, err := os.ReadFile(file)
			return err == nil && bytes.Contains(text, []byte(n.address()))
		})
	}
}

// A node knows its peers after a restart, without a seed. A damaged file is ignored.
func TestPeersFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "peers.json")
	keep := func(o *Options) { o.PeersFile = file }
	a := start(t, 1, 1, nil)
	b := start(t, 2, 1, combine(withSeeds(a), keep))
	wait.Until(t, "the peer is in the file", func() bool {
		text, err := os.ReadFile(file)
		return err == nil && bytes.Contains(text, []byte(a.address()))
	})
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var known []peer
	if err := json.Unmarshal(text, &known); err != nil || len(known) != 1 {
		t.Fatalf("peers file has %s (%v), want one peer", text, err)
	}
	known[0].Seen = known[0].Seen.Add(-48 * time.Hour) // as if this node had been off for two days
	if text, err = json.Marshal(known); err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	restarted := start(t, 2, 2, keep) // without a seed
	wait.Until(t, "the peer is found", func() bool { return restarted.sees(1, 2) })
	if err := restarted.Close(); err != nil {
		t.Fatal(err)
	}
	for _, damage := range []string{"", "{", `[null, {"Address": "nonsense"}]`, `[{"Directory": 7}]`} {
		if err := os.WriteFile(file, []byte(damage), 0o600); err != nil {
			t.Fatal(err)
		}
		n := start(t, 3, 1, keep)
		if len(n.absentAddresses()) != 0 {
			t.Fatalf("file %q gave peers %v, want none", damage, n.absentAddresses())
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// Dials to peers whose machines are off get no answer at all. Close cancels such dials, and does
// not wait until they time out.
func TestCloseEndsDialsToSilentPeers(t *testing.T) {
	dialling := make(chan struct{}, 100)
	var closing, waited atomic.Bool
	n := start(t, 1, 1, func(o *Options) {
		o.Seeds = []string{"192.0.2.1:1", "192.0.2.2:1", "192.0.2.3:1"}
		o.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
			dialling <- struct{}{}
			<-ctx.Done()
			if closing.Load() && errors.Is(ctx.Err(), context.DeadlineExceeded) {
				waited.Store(true)
			}
			return nil, ctx.Err()
		}
	})
	<-dialling
	closing.Store(true)
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if waited.Load() {
		t.Error("Close waited until the dials timed out; want them cancelled")
	}
}

func TestHello(t *testing.T) {
	plain := start(t, 1, 1, nil)
	second := start(t, 2, 1, withSeeds(plain))
	wait.Until(t, "both nodes see each other", func() bool { return plain.sees(1, 2) && second.sees(1, 2) })
	encrypted := start(t, 3, 1, withSecret("a secret that all know"))
	response, err := Hello(t.Context(), nil, plain.address(), nil)
	if err != nil || response.Cluster != "c1" || len(response.Members) != 2 || response.Members[0].Directory != (wire.UUID{1}) {
		t.Fatalf("hello without a secret: got %+v, %v; want cluster c1 and two members, the seed first", response, err)
	}
	if response, err = Hello(t.Context(), nil, encrypted.address(), secrets.NewRing([]byte("a secret that all know"))); err != nil || response.Members[0].Internal != "h:1" {
		t.Fatalf("hello with the secret: got %+v, %v; want the seed with internal address h:1", response, err)
	}
	serveReply := func(reply string) string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				_, _ = c.Write([]byte(reply))
				_ = c.Close()
			}
		}()
		return l.Addr().String()
	}
	for name, c := range map[string]struct {
		seed          string
		secret        string
		wantKind      error // nil: any error
		wantText      string
		wantPermanent bool
	}{
		"only the seed has a secret":                   {encrypted.address(), "", ErrSecret, "the cluster has a secret, and this node has none; give this node --secret-file", true},
		"only the new node has a secret":               {plain.address(), "a secret that all know", ErrSecret, "the cluster has no secret", true},
		"the two have different secrets":               {encrypted.address(), "another secret altogether", ErrSecret, "all nodes need the same --secret-file or KRAFTGO_CLUSTER_SECRET", true},
		"the seed's port is one for HTTP":              {serveReply("HTTP/1.1 400 Bad Request\r\n"), "", ErrNotGossip, "give the address that the node prints as gossip=", false},
		"the seed closes the connection":               {serveReply(""), "", ErrNotGossip, "give the address that the node prints as gossip=", false},
		"the seed does not know this version of hello": {serveReply(string([]byte{helloBadVersion})), "", ErrVersion, "give both nodes the same kraftgo", true},
		"nothing listens at the seed's address":        {"127.0.0.1:1", "", nil, "connection refused", false},
		"the seed's address has no port":               {"localhost", "", nil, "a seed is HOST:PORT", false},
	} {
		_, err := Hello(t.Context(), nil, c.seed, secrets.NewRing([]byte(c.secret)))
		if err == nil || c.wantKind != nil && !errors.Is(err, c.wantKind) || !strings.Contains(err.Error(), c.wantText) || !strings.Contains(err.Error(), c.seed) || Permanent(err) != c.wantPermanent {
			t.Errorf("%s: got error %v; want kind %v, the seed and %q in the text, and Permanent: %t", name, err, c.wantKind, c.wantText, c.wantPermanent)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Hello(ctx, nil, plain.address(), nil); err == nil {
		t.Error("a hello with a cancelled context returned no error")
	}
}

// Unknown clients send random bytes to the TCP and the UDP port. The node still answers a hello,
// and another node can join.
func TestRandomBytesDoNoHarm(t *testing.T) {
	a := start(t, 1, 1, nil)
	r := rand.New(rand.NewPCG(1, 2))
	udp, err := net.Dial("udp", a.address())
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	for i := range 300 {
		b := make([]byte, 1+r.IntN(1000))
		for j := range b {
			b[j] = byte(r.Uint32())
		}
		switch i % 4 {
		case 0:
			b[0] = helloMagic
		case 1:
			b = append([]byte{244, 2, 'c', '1', byte(i % 16)}, b...) // like a packet of memberlist, with the right label
		case 2:
			b[0] = byte(i % 14) // a message type of memberlist
		}
		_, _ = udp.Write(b)
		c, err := net.Dial("tcp", a.address())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write(b)
		if i%2 == 0 {
			c.Close()
		} else {
			defer c.Close()
		}
	}
	b := start(t, 2, 1, nil)
	wait.Until(t, "a hello is answered", func() bool { _, err := Hello(t.Context(), nil, a.address(), nil); return err == nil })
	if _, err := b.list.Join([]string{a.address()}); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "a member joins", func() bool { return a.sees(1, 2) })
}

func TestTooLongMembersAreRefused(t *testing.T) {
	tcp, udp := listenBoth(t)
	defer tcp.Close()
	defer udp.Close()
	_, err := Start(Options{TCP: tcp, UDP: udp, Advertise: tcp.Addr().String(), Self: Member{Rack: strings.Repeat("r", 600)}})
	if err == nil || !strings.Contains(err.Error(), "shorten its rack") {
		t.Fatalf("start with a rack of 600 bytes: got error %v, want one that says to shorten it", err)
	}
	a := start(t, 1, 1, nil)
	if err := a.Update(func(m *Member) { m.Rack = strings.Repeat("r", 600) }); err == nil || a.Members()[0].Rack != "" {
		t.Fatalf("update to a rack of 600 bytes: got error %v and rack %q, want an error and no rack", err, a.Members()[0].Rack)
	}
}

func TestMemberRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringN(0, 40, 60)
		m := Member{
			Cluster: text.Draw(t, "cluster"), Directory: wire.UUID{rapid.Byte().Draw(t, "directory")}, Broker: wire.BrokerID(rapid.Int32().Draw(t, "broker")),
			Nonce: rapid.Uint64().Draw(t, "nonce"), Internal: text.Draw(t, "internal"), Gossip: text.Draw(t, "gossip"), Rack: text.Draw(t, "rack"),
			Leading: rapid.Bool().Draw(t, "leading"), Voter: rapid.Bool().Draw(t, "voter"),
		}
		got, err := decodeMember(m.appendTo(nil))
		if err != nil || got != m {
			t.Fatalf("%+v was encoded, and decoded as %+v, %v; want the same", m, got, err)
		}
	})
}

func FuzzMember(f *testing.F) {
	m := Member{Cluster: "c", Directory: wire.UUID{1}, Internal: "h:1", HistoryID: "1-x"}
	f.Add(m.appendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeMember(b)
		if err != nil {
			return
		}
		if got, err := decodeMember(m.appendTo(nil)); err != nil || got != m {
			t.Fatalf("%+v was encoded, and decoded as %+v, %v; want the same", m, got, err)
		}
	})
}

func FuzzHello(f *testing.F) {
	a := HelloResponse{Cluster: "c", Members: []Member{{Cluster: "c"}}}
	f.Add(a.appendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := decodeHello(b)
		if err != nil {
			return
		}
		if got, err := decodeHello(a.appendTo(nil)); err != nil || !reflect.DeepEqual(got, a) {
			t.Fatalf("%+v was encoded, and decoded as %+v, %v; want the same", a, got, err)
		}
	})
}

func TestIdleConnectionsMakeRoomForAHello(t *testing.T) {
	n := start(t, 1, 1, nil)
	for range maxPendingStreams {
		idle, err := net.Dial("tcp", n.address())
		if err != nil {
			t.Fatal(err)
		}
		defer idle.Close()
	}
	if _, err := Hello(t.Context(), nil, n.address(), nil); err != nil {
		t.Fatalf("got %v, want a response at the first attempt", err)
	}
}
