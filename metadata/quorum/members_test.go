package quorum

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/wire"
)

// network connects the members of a quorum in memory. It can isolate a host from all others.
type network struct {
	mu          sync.Mutex
	hosts       map[string]*host
	isolated    map[string]bool // by address; true: the host cannot connect to any other host, nor any other to it
	connections []net.Conn
	roundTrip   atomic.Int64 // a time.Duration; a refusal takes one, and a new connection three
}

// host implements Streams for one member. It is also the listener that Accepted returns.
type host struct {
	network   *network
	address   string
	incoming  chan net.Conn
	closed    chan struct{}
	closeOnce sync.Once
	resumed   atomic.Pointer[chan struct{}] // set while the host is suspended, closed when it resumes; nil: it runs
}

func newNetwork() *network { return &network{hosts: map[string]*host{}, isolated: map[string]bool{}} }

// addHost adds a host with this address, in place of an earlier one.
func (n *network) addHost(address string) *host {
	h := &host{network: n, address: address, incoming: make(chan net.Conn), closed: make(chan struct{})}
	n.mu.Lock()
	n.hosts[address] = h
	n.mu.Unlock()
	return h
}

// setIsolated prevents all connections between a host and the others, or allows them again. It also
// closes all open connections of the network. Hosts that are not isolated then connect again.
func (n *network) setIsolated(address string, isolated bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isolated[address] = isolated
	for _, c := range n.connections {
		c.Close()
	}
	n.connections = nil
}

func (h *host) Accepted() net.Listener { return h }

func (h *host) Accept() (net.Conn, error) {
	select {
	case c := <-h.incoming:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *host) Close() error   { h.closeOnce.Do(func() { close(h.closed) }); return nil }
func (h *host) Addr() net.Addr { return memberNetAddr(h.address) }

func (h *host) Dial(ctx context.Context, address string, _ wire.UUID) (net.Conn, error) {
	h.network.mu.Lock()
	to, isolated := h.network.hosts[address], h.network.isolated[address] || h.network.isolated[h.address]
	h.network.mu.Unlock()
	if to == nil || isolated {
		return nil, errors.New("no route")
	}
	roundTrip := time.Duration(h.network.roundTrip.Load())
	<-time.After(roundTrip)
	select {
	case <-to.closed:
		return nil, syscall.ECONNREFUSED
	case <-time.After(2 * roundTrip):
	}
	pipe, end := net.Pipe()
	near, far := hostConn{pipe, h}, hostConn{end, to}
	select {
	case to.incoming <- far:
	case <-to.closed:
		return nil, errors.New("refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	h.network.mu.Lock()
	h.network.connections = append(h.network.connections, near, far)
	h.network.mu.Unlock()
	return near, nil
}

// hostConn is a connection of a host. The host can be suspended, as a process by SIGSTOP. While it
// is suspended, reads and writes wait, and do not fail.
type hostConn struct {
	net.Conn
	host *host
}

func (a hostConn) Read(b []byte) (int, error) {
	n, err := a.Conn.Read(b)
	a.host.waitWhileSuspended()
	return n, err
}

func (a hostConn) Write(b []byte) (int, error) {
	a.host.waitWhileSuspended()
	return a.Conn.Write(b)
}

// waitWhileSuspended returns when the host is not suspended.
func (h *host) waitWhileSuspended() {
	if resumed := h.resumed.Load(); resumed != nil {
		<-*resumed
	}
}

// suspend suspends the host until the returned function is called, or until the end of the test.
func (h *host) suspend(t *testing.T) (resume func()) {
	resumed := make(chan struct{})
	h.resumed.Store(&resumed)
	resume = func() {
		if h.resumed.CompareAndSwap(&resumed, nil) {
			close(resumed)
		}
	}
	t.Cleanup(resume)
	return resume
}

// flakyStore is a Store whose writes can hang or fail, as a test requires.
type flakyStore struct {
	Store
	hang          atomic.Pointer[chan struct{}] // if set, SetUint64 and StoreLogs wait until the channel is closed
	failingWrites atomic.Int64                  // how many of the next calls of StoreLogs fail without effect
	failingKey    atomic.Pointer[string]        // writes of this key fail without effect; may be nil
	// falseErrorCountdown selects a call of StoreLogs or DeleteRange that takes effect, and returns
	// errInjected nevertheless. 1: the next call; 2: the call after it; 0: none.
	falseErrorCountdown atomic.Int64
}

var errInjected = errors.New("injected")

func (f *flakyStore) DeleteRange(from, to uint64) error {
	return f.orFalseError(f.Store.DeleteRange(from, to))
}

// orFalseError returns the error of a write: errInjected if the write succeeded and is the one that
// falseErrorCountdown selects, or else err.
func (f *flakyStore) orFalseError(err error) error {
	if f.falseErrorCountdown.Add(-1) == 0 && err == nil {
		return errInjected
	}
	return err
}

func (f *flakyStore) SetUint64(key []byte, value uint64) error {
	if hang := f.hang.Load(); hang != nil {
		<-*hang
	}
	if f.failsFor(key) {
		return errInjected
	}
	return f.Store.SetUint64(key, value)
}

func (f *flakyStore) Set(key, value []byte) error {
	if f.failsFor(key) {
		return errInjected
	}
	return f.Store.Set(key, value)
}

func (f *flakyStore) failsFor(key []byte) bool {
	failing := f.failingKey.Load()
	return failing != nil && *failing == string(key)
}

func (f *flakyStore) StoreLogs(l []*raft.Log) error {
	if hang := f.hang.Load(); hang != nil {
		<-*hang
	}
	if f.failingWrites.Add(-1) >= 0 {
		return errInjected
	}
	return f.orFalseError(f.Store.StoreLogs(l))
}

// voter is a voter of the quorum under test.
type voter struct {
	*Quorum
	store *flakyStore
	id    wire.UUID
	addr  string
	fatal chan error // the errors with which Options.Fatal was called
}

// startThreeVoters starts a quorum with one voter, and then adds two others. It returns all three
// voters, which are closed at the end of the test. The first of them leads. The test must use
// simulated time: otherwise a busy machine or a slow disk would cause elections.
func startThreeVoters(t *testing.T) (*network, []*voter) {
	t.Helper()
	n := newNetwork()
	var all []*voter
	for i := range 3 {
		all = append(all, openNode(t, n, i+1))
	}
	for _, v := range all[1:] {
		changeMember(t, all, v, Stage, Promote)
	}
	// Two voters are enough to commit a change, so the third one may not have responded yet.
	wait.Until(t, "both followers have responded", func() bool { return all[0].CanTakeOver(all[1].id) && all[0].CanTakeOver(all[2].id) })
	synctest.Wait()
	return n, all
}

// openNode opens a node with an empty directory, which is closed at the end of the test. Number 1 founds the quorum.
func openNode(t *testing.T, n *network, number int) *voter {
	t.Helper()
	v := &voter{store: &flakyStore{}, id: wire.UUID{byte(number)}, addr: fmt.Sprintf("n%d:9093", number), fatal: make(chan error, 8)}
	local := feed.NewLocalCopy(feed.Options{})
	t.Cleanup(local.Close)
	q, err := Open(Options{
		Dir: t.TempDir(), ID: v.id, Address: v.addr, Bootstrap: number == 1, Metadata: local, Streams: n.addHost(v.addr),
		ElectionTimeout: 200 * time.Millisecond, WriteDeadline: 3 * time.Second,
		Fatal:     func(err error) { v.fatal <- err },
		WrapStore: func(s Store) Store { v.store.Store = s; return v.store },
	})
	must(t, err)
	v.Quorum = q
	t.Cleanup(func() {
		if err := q.Close(); err != nil {
			t.Error(err)
		}
	})
	return v
}

// changeMember lets the leader among all commit changes of a member, one after the other.
func changeMember(t *testing.T, all []*voter, member *voter, kinds ...ChangeKind) {
	t.Helper()
	for _, kind := range kinds {
		leader := waitForLeader(t, all)
		s, err := leader.Status()
		must(t, err)
		must(t, leader.ChangeMembers(t.Context(), Change{kind, member.id, member.addr}, s.Members))
	}
}

// waitForLeader waits until one of the given members leads, and returns this member.
func waitForLeader(t *testing.T, members []*voter) *voter {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); <-time.After(time.Millisecond) {
		for _, v := range members {
			if v.LeaderTerm() != 0 {
				return v
			}
		}
	}
	t.Fatal("none of the members leads after 20 s")
	return nil
}

// others returns all voters except v.
func others(all []*voter, v *voter) []*voter {
	var out []*voter
	for _, x := range all {
		if x != v {
			out = append(out, x)
		}
	}
	return out
}

// commitSetting commits a command that sets log.retention.ms to the value, and returns its index.
// The voter v must lead.
func commitSetting(t *testing.T, v *voter, value int) wire.Index {
	t.Helper()
	c := retentionCommand(value)
	c.Term = v.LeaderTerm()
	index, err := v.Propose(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return index
}

// checkEqualStates waits until all voters have applied the command at the index, and checks that
// they have equal states.
func checkEqualStates(t *testing.T, index wire.Index, all []*voter) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var want []byte
	for _, v := range all {
		if err := v.opts.Metadata.WaitPublished(ctx, index); err != nil {
			t.Fatal(err)
		}
		var b bytes.Buffer
		if _, err := v.opts.Metadata.Snapshot().WriteTo(&b); err != nil {
			t.Fatal(err)
		}
		if want == nil {
			want = b.Bytes()
		}
		if !bytes.Equal(want, b.Bytes()) {
			t.Fatalf("voter %s has another state than voter %s after index %d; want equal states", v.addr, all[0].addr, index)
		}
	}
}

// The leader is isolated. Another voter becomes the leader, and the old leader notices that it does
// not lead any more. When the old leader is connected again, it gets the commands that were
// committed meanwhile.
func TestAnIsolatedLeaderIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, all := startThreeVoters(t)
		oldLeader := waitForLeader(t, all)
		checkEqualStates(t, commitSetting(t, oldLeader, 1), all)
		n.setIsolated(oldLeader.addr, true)
		newLeader := waitForLeader(t, others(all, oldLeader))
		index := commitSetting(t, newLeader, 2)
		wait.Until(t, "the isolated leader does not lead any more", func() bool { return oldLeader.LeaderTerm() == 0 })
		c := retentionCommand(3)
		c.Term = oldLeader.Term()
		if _, err := oldLeader.Propose(t.Context(), c); !errors.Is(err, ErrNotLeader) {
			t.Fatalf("proposal to the isolated leader: got error %v, want ErrNotLeader", err)
		}
		n.setIsolated(oldLeader.addr, false)
		checkEqualStates(t, index, all)
	})
}

// Only the leader's disk hangs. Another voter becomes the leader. Without a deadline for the write,
// the heartbeats of the old leader would prevent an election for ever.
func TestALeaderWhoseDiskHangsStepsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := startThreeVoters(t)
		oldLeader := waitForLeader(t, all)
		commitSetting(t, oldLeader, 1)
		hang := make(chan struct{})
		oldLeader.store.hang.Store(&hang)
		c := retentionCommand(2)
		c.Term = oldLeader.LeaderTerm()
		if _, err := oldLeader.Propose(t.Context(), c); err == nil {
			t.Error("Propose returned no error on a leader whose disk hangs; want an error")
		}
		newLeader := waitForLeader(t, others(all, oldLeader))
		index := commitSetting(t, newLeader, 3)
		oldLeader.store.hang.Store(nil)
		close(hang)
		checkEqualStates(t, index, all)
		if got := oldLeader.Image().Config(allBrokers)["log.retention.ms"]; got != "3" {
			t.Fatalf("log.retention.ms is %q on the old leader, want 3", got)
		}
	})
}

// A follower gets all commands, although some of its writes to the log fail.
func TestAFollowerContinuesAfterAFailedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := startThreeVoters(t)
		l := waitForLeader(t, all)
		for i := range 20 {
			others(all, l)[i%2].store.failingWrites.Store(1)
			checkEqualStates(t, commitSetting(t, l, i), all)
		}
	})
}

// A voter is demoted, and then removed from the quorum. The removed node notices that it does not
// receive the log any more. The leader can hand over to the remaining voter. A change that is based
// on an outdated list of members is refused.
func TestAVoterIsDemotedAndRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := startThreeVoters(t)
		l := waitForLeader(t, all)
		s, err := l.Status()
		if err != nil {
			t.Fatal(err)
		}
		removed := others(all, l)[0]
		for _, kind := range []ChangeKind{Demote, Remove} {
			if s, err = l.Status(); err != nil {
				t.Fatal(err)
			}
			if err := l.ChangeMembers(t.Context(), Change{kind, removed.id, removed.addr}, s.Members); err != nil {
				t.Fatal(err)
			}
			if err := l.ChangeMembers(t.Context(), Change{kind, removed.id, removed.addr}, s.Members); err == nil {
				t.Fatal("ChangeMembers made a change although it was given an outdated list of members; want an error")
			}
		}
		commitSetting(t, l, 1)
		wait.Until(t, "ReceivesLog is false on the removed member", func() bool { return !removed.ReceivesLog(2 * l.opts.ElectionTimeout) })
		if err := l.Transfer(); err != nil {
			t.Fatal(err)
		}
		next := waitForLeader(t, others(others(all, removed), l))
		if s, err = next.Status(); err != nil || len(s.Members) != 2 || s.Leader != next.id || s.LeaderAddr != next.addr {
			t.Fatalf("status after a member was removed: %+v, %v; want two members, and %s as the leader", s, err, next.addr)
		}
	})
}

// Two requests are based on the same list of three voters, and each demotes a different voter. The
// second request is refused, although the first change was not in the log yet when the second
// request was sent. Together, the two changes would take the vote from the majority.
func TestOnlyOneOfTwoConcurrentChangesOfTheMembershipIsMade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := startThreeVoters(t)
		l := all[0]
		s, err := l.Status()
		if err != nil {
			t.Fatal(err)
		}
		hang := make(chan struct{})
		l.store.hang.Store(&hang)
		results := make(chan error, 2)
		for _, v := range all[1:] {
			go func() { results <- l.ChangeMembers(t.Context(), Change{Demote, v.id, v.addr}, s.Members) }()
			synctest.Wait() // the first change waits for the disk, and the second waits for the first
		}
		l.store.hang.Store(nil)
		close(hang)
		if first, second := <-results, <-results; (first == nil) == (second == nil) {
			t.Errorf("the changes ended with %v and %v; want one to be refused", first, second)
		}
	})
}

// Quorum.configuration finds the newest configuration and its index in the log. When the log does
// not have them any more, it finds them in the snapshot.
func TestTheNewestConfigurationIsFound(t *testing.T) {
	q := startSoleVoter(t, Options{Dir: t.TempDir(), Bootstrap: true, TrailingLogs: 1}, nil)
	defer func() {
		if err := q.Close(); err != nil {
			t.Error(err)
		}
	}()
	checkConfiguration := func(where string, wantMembers int, above uint64) uint64 {
		t.Helper()
		c, index, err := q.configuration()
		if err != nil || len(c.Servers) != wantMembers || index <= above {
			t.Fatalf("%s: %d members at index %d, %v; want %d at an index above %d", where, len(c.Servers), index, err, wantMembers, above)
		}
		return index
	}
	first := checkConfiguration("in the log of a new quorum", 1, 0)
	s, err := q.Status()
	if err != nil {
		t.Fatal(err)
	}
	if err := q.ChangeMembers(t.Context(), Change{Stage, wire.UUID{8}, "h:9093"}, s.Members); err != nil {
		t.Fatal(err)
	}
	second := checkConfiguration("in the log after a change", 2, first)
	// With TrailingLogs 1, the snapshot after these commands removes the change from the log.
	for i := range 8 {
		c := retentionCommand(i)
		c.Term = q.Term()
		if _, err := q.Propose(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	if err := q.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	if from, err := q.guarded.FirstIndex(); err != nil || from <= second {
		t.Fatalf("the log begins at %d, %v; want it to begin after %d", from, err, second)
	}
	if at := checkConfiguration("in the snapshot", 2, first); at != second {
		t.Errorf("the snapshot has the change at %d; want %d", at, second)
	}
}
