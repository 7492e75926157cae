package gossip

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// Options has what a [Gossip] needs. If a field is zero, the default in brackets is used.
type Options struct {
	TCP       net.Listener   // for streams; bound to the same port as UDP
	UDP       net.PacketConn // for memberlist's packets
	Advertise string         // host:port at which others reach this node
	Self      Member         // what this node publishes about itself at first
	Secrets   *secrets.Ring  // encrypt all traffic; nil: no encryption, for loopback only
	Seeds     []string       // gossip addresses (host:port) of other nodes
	PeersFile string         // keeps the known peers for the next start [no file]
	OnChange  func()         // members came or went, or changed what they publish
	// OnGone is called when the process of a node has left, or does not answer any more. This is
	// only a hint: the process may still run.
	OnGone func(Member)
	// OnRefused is called every few seconds while this node reaches no member, and every node that
	// it calls refuses it. The parameter has the reasons. If one of these reasons can pass with
	// time, OnRefused is not called (see [Permanent]).
	OnRefused func(error)
	// IsRemoved reports whether the node with a directory has left the cluster for good. Such a peer
	// is not called any more [none has].
	IsRemoved      func(directory wire.UUID) bool
	Log            *slog.Logger  // [discard]
	Dial           Dialer        // [TCP]
	RejoinInterval time.Duration // between attempts to reach an absent peer [15 s]
	ForgetAfter    time.Duration // how long an absent peer is tried [24 h]

	quick bool // for tests: memberlist removes dead nodes within a second
}

// Dialer connects to another node; nil: over TCP.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

func (d Dialer) dial(ctx context.Context, address string) (net.Conn, error) {
	if d == nil {
		return (&net.Dialer{}).DialContext(ctx, "tcp", address)
	}
	return d(ctx, address)
}

// Gossip knows the members of the cluster, and publishes what this node says about itself.
type Gossip struct {
	opts        Options
	list        *memberlist.Memberlist
	transport   *transport
	keyring     *memberlist.Keyring // nil: nothing is encrypted
	self        atomic.Pointer[Member]
	events      chan event    // from memberlist to forwardEvents
	selfChanged chan struct{} // gets a value when self has changed
	arrived     chan struct{} // gets a value when a member has come or changed
	stop        chan struct{}
	closeOnce   sync.Once
	running     sync.WaitGroup

	members         memberTable
	updateMu        sync.Mutex           // locked while Update changes self
	mu              sync.Mutex           // protects the fields below
	peers           map[string]*peer     // by gossip address
	refusalLoggedAt map[string]time.Time // by address: when its last refusal was logged
	// callSeedsUntil is the time until which the seeds are called although other members are
	// present. It is zero once a seed has been reached. Members that found this node first may
	// know nothing of the seeds' part of the cluster.
	callSeedsUntil time.Time
	// writtenPeers describes the peers that are in PeersFile. Only writePeers uses it, to write the
	// file only after a change.
	writtenPeers string
}

// peer is a node that is or was a member.
type peer struct {
	Directory wire.UUID `json:"Directory"`
	Address   string    `json:"Address"`
	Seen      time.Time `json:"Seen"` // when it was last a member
}

// event is a change of the members that memberlist has reported. [Gossip.forwardEvents] calls the
// functions in [Options] for it.
type event struct {
	gone *Member // the member that has gone; nil: any other change
}

// Start begins to gossip, and does not wait until another member is reached.
func Start(o Options) (*Gossip, error) {
	if o.RejoinInterval == 0 {
		o.RejoinInterval = 15 * time.Second
	}
	if o.ForgetAfter == 0 {
		o.ForgetAfter = 24 * time.Hour
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if n := len(o.Self.appendTo(nil)); n > maxMemberBytes {
		return nil, fmt.Errorf("what this node publishes about itself is %d bytes long, and must have at most %d: shorten its rack or its advertised addresses", n, maxMemberBytes)
	}
	g := &Gossip{
		opts: o, events: make(chan event, 1024), selfChanged: make(chan struct{}, 1), arrived: make(chan struct{}, 1), stop: make(chan struct{}),
		peers: map[string]*peer{}, refusalLoggedAt: map[string]time.Time{}, callSeedsUntil: time.Now().Add(o.ForgetAfter),
	}
	g.self.Store(&o.Self)
	g.readPeers()
	g.transport = newTransport(&o, g.serveHello)
	host, port, err := hostPort(o.Advertise)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("gossip address %s: %w", o.Advertise, err), g.transport.Shutdown())
	}
	c := memberlist.DefaultLANConfig()
	c.Name, c.Label, c.Transport = o.Self.name(), o.Self.Cluster, g.transport
	c.BindAddr, c.BindPort, c.AdvertiseAddr, c.AdvertisePort = host, port, host, port
	c.Delegate, c.Events, c.Alive, c.Merge = (*delegate)(g), (*delegate)(g), (*delegate)(g), (*delegate)(g)
	c.Logger = log.New(slogWriter{o.Log}, "", 0)
	c.RequireNodeNames, c.DNSConfigPath = false, "/etc/resolv.conf"
	c.DeadNodeReclaimTime = 10 * time.Second
	if g.keyring, err = newKeyring(o.Secrets); err != nil {
		return nil, errors.Join(fmt.Errorf("gossip: %w", err), g.transport.Shutdown())
	}
	c.Keyring = g.keyring
	if o.quick {
		c.ProbeInterval, c.ProbeTimeout, c.SuspicionMult, c.SuspicionMaxTimeoutMult = 100*time.Millisecond, 50*time.Millisecond, 1, 2
		c.GossipInterval, c.GossipToTheDeadTime, c.PushPullInterval, c.TCPTimeout = 20*time.Millisecond, 300*time.Millisecond, time.Second, time.Second
	}
	if g.list, err = memberlist.Create(c); err != nil {
		return nil, errors.Join(fmt.Errorf("gossip: %w", err), g.transport.Shutdown())
	}
	g.running.Add(2)
	go g.forwardEvents()
	go g.joinAbsent()
	return g, nil
}

// Members returns the members that are present, this node included, sorted by broker id and
// directory. If several processes of one node are listed, as after a restart, it returns only the
// newest.
func (g *Gossip) Members() []Member {
	self := *g.self.Load()
	out := append(g.members.newestExcept(self.Directory), self)
	slices.SortStableFunc(out, func(a, b Member) int {
		if c := cmp.Compare(a.Broker, b.Broker); c != 0 {
			return c
		}
		return strings.Compare(a.Directory.String(), b.Directory.String())
	})
	return out
}

// OtherIncarnations returns the members that have this node's directory id, but are other
// processes. Each of them is either an earlier process of this node, whose end the gossip has not
// noticed yet, or a process that runs from a copy of the directory.
func (g *Gossip) OtherIncarnations() []Member { return g.members.otherIncarnations(*g.self.Load()) }

// Update changes what this node publishes about itself. The other members receive the change a
// moment later. If the result would be too long, Update returns an error and changes nothing.
func (g *Gossip) Update(change func(*Member)) error {
	g.updateMu.Lock()
	defer g.updateMu.Unlock()
	m := *g.self.Load()
	change(&m)
	if n := len(m.appendTo(nil)); n > maxMemberBytes {
		return fmt.Errorf("what this node publishes about itself is %d bytes long, and must have at most %d", n, maxMemberBytes)
	}
	g.self.Store(&m)
	select {
	case g.selfChanged <- struct{}{}:
	default:
	}
	return nil
}

// Leave notifies the other members that this node leaves. That takes at most a second. If Leave
// cannot notify all members, it only logs this. So the error is always nil.
func (g *Gossip) Leave(ctx context.Context) error {
	wait := time.Second
	if t, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(t))
	}
	if err := g.list.Leave(max(wait, time.Millisecond)); err != nil {
		g.opts.Log.Debug("left, and could not notify all members", "error", err)
	}
	return nil
}

// Close ends all goroutines of the Gossip, and closes its sockets.
func (g *Gossip) Close() error {
	var err error
	g.closeOnce.Do(func() {
		close(g.stop)
		err = g.list.Shutdown()
		g.running.Wait()
		err = errors.Join(err, g.transport.Shutdown())
	})
	return err
}

// forwardEvents calls the functions in [Options] after events from memberlist, and publishes
// changes of this node.
func (g *Gossip) forwardEvents() {
	defer g.running.Done()
	for {
		select {
		case e := <-g.events:
			if e.gone != nil && g.opts.OnGone != nil {
				g.opts.OnGone(*e.gone)
			}
			if g.opts.OnChange != nil {
				g.opts.OnChange()
			}
		case <-g.selfChanged:
			if err := g.list.UpdateNode(time.Second); err != nil {
				g.opts.Log.Debug("could not publish a change of this node", "error", err)
			}
		case <-g.stop:
			return
		}
	}
}

// joinAbsent connects to absent seeds and peers: to all of them while no other member is present,
// and afterwards to one at a time.
func (g *Gossip) joinAbsent() {
	defer g.running.Done()
	wait := 100 * time.Millisecond
	next := 0
	var loggedAt time.Time
	for {
		absent := g.absentAddresses()
		switch {
		case len(absent) == 0:
			wait = g.opts.RejoinInterval
		case g.list.NumMembers() <= 1:
			if n, err := g.list.Join(absent); n == 0 {
				wait = backoff.Next(wait, 0, max(g.opts.RejoinInterval/4, 50*time.Millisecond))
				if time.Since(loggedAt) > 5*time.Second {
					g.diagnose(absent, err)
					loggedAt = time.Now()
				}
			}
		default:
			wait = g.opts.RejoinInterval
			next++
			address := absent[next%len(absent)]
			if n, err := g.list.Join([]string{address}); n == 0 {
				g.opts.Log.Debug("could not reach an absent node", "address", address, "error", err)
			} else if slices.Contains(g.opts.Seeds, address) {
				g.mu.Lock()
				g.callSeedsUntil = time.Time{}
				g.mu.Unlock()
			}
		}
		if !g.recordPeersFor(wait) {
			return
		}
	}
}

// recordPeersFor waits, and writes each member that arrives meanwhile to PeersFile at once. A founder
// has no seeds, so after a crash it may know the cluster only from that file. It returns false if the
// Gossip was closed.
func (g *Gossip) recordPeersFor(wait time.Duration) bool {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		g.writePeers()
		select {
		case <-g.arrived:
			g.absentAddresses() // updates the peers
		case <-timer.C:
			return true
		case <-g.stop:
			return false
		}
	}
}

// diagnose logs why no node is reached. It sends hellos to find out, since the errors of memberlist
// do not distinguish another cluster or another secret from a fault of the network. The parameter
// err is memberlist's error.
func (g *Gossip) diagnose(absent []string, err error) {
	faults := make([]error, min(len(absent), maxHellos))
	var running sync.WaitGroup
	for i, a := range absent[:len(faults)] {
		running.Go(func() { faults[i] = g.checkAddress(a) })
	}
	running.Wait()
	tried := len(faults)
	refused := slices.DeleteFunc(slices.Clone(faults), func(err error) bool { return !Permanent(err) })
	for _, why := range refused {
		g.opts.Log.Warn("a node refuses this one", "reason", why)
	}
	if otherFaults := slices.DeleteFunc(faults, func(err error) bool { return err == nil || Permanent(err) }); len(otherFaults) > 0 {
		err = errors.Join(otherFaults...)
	}
	if len(refused) == tried {
		if g.opts.OnRefused != nil {
			g.opts.OnRefused(errors.Join(refused...))
		}
		return
	}
	g.opts.Log.Info("could not reach any other node; retrying", "addresses", strings.Join(absent, ", "), "error", err)
}

const (
	maxHellos    = 16              // how many addresses diagnose checks
	helloTimeout = 2 * time.Second // how long one hello may take
)

// checkAddress sends a hello to an address. It returns nil if the node there would admit this one.
func (g *Gossip) checkAddress(address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), helloTimeout)
	defer cancel()
	defer g.cancelOnClose(cancel)()
	_, err := Check(ctx, g.opts.Dial, address, g.opts.Secrets, g.self.Load().Cluster)
	return err
}

// cancelOnClose calls cancel when the Gossip is closed, unless the returned function is called
// first.
func (g *Gossip) cancelOnClose(cancel func()) func() {
	done := make(chan struct{})
	g.running.Add(1)
	go func() {
		defer g.running.Done()
		select {
		case <-g.stop:
			cancel()
		case <-done:
		}
	}()
	return func() { close(done) }
}

// absentAddresses brings the list of peers up to date, and returns the addresses of peers at which
// no member is present. While this node is the only member, or has not reached any seed, it also
// returns the addresses of the seeds.
func (g *Gossip) absentAddresses() []string {
	members := g.Members()
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	present := map[string]bool{g.self.Load().Gossip: true}
	alive := map[wire.UUID]bool{}
	for _, m := range members {
		if m.Directory != g.self.Load().Directory {
			g.peers[m.Gossip] = &peer{m.Directory, m.Gossip, now}
			if slices.Contains(g.opts.Seeds, m.Gossip) {
				g.callSeedsUntil = time.Time{}
			}
		}
		present[m.Gossip], alive[m.Directory] = true, true
	}
	var out []string
	for a, p := range g.peers {
		switch {
		// Remove a peer that has been absent for too long, is present at another address, or was
		// removed.
		case now.Sub(p.Seen) > g.opts.ForgetAfter, alive[p.Directory] && !present[a], g.opts.IsRemoved != nil && g.opts.IsRemoved(p.Directory):
			delete(g.peers, a)
		case !present[a]:
			out = append(out, a)
		}
	}
	for _, s := range g.opts.Seeds {
		if !present[s] && g.peers[s] == nil && (len(present) == 1 || now.Before(g.callSeedsUntil)) {
			out = append(out, s)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// readPeers reads the peers that were known before a restart.
func (g *Gossip) readPeers() {
	if g.opts.PeersFile == "" {
		return
	}
	b, err := os.ReadFile(g.opts.PeersFile)
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	var list []*peer
	if err == nil {
		err = json.Unmarshal(b, &list)
	}
	if err != nil {
		g.opts.Log.Warn("could not read the file of known peers; ignoring it", "file", g.opts.PeersFile, "error", err)
		return
	}
	for _, p := range list {
		if p == nil {
			continue
		}
		if _, _, err := hostPort(p.Address); err == nil {
			// The time in the file does not count, since this node, or all nodes, may have been off
			// for days. So ForgetAfter begins now.
			p.Seen = time.Now()
			g.peers[p.Address] = p
		}
	}
}

// writePeers writes the known peers to PeersFile. If that fails it only logs a warning, since the
// file is only needed after a restart.
func (g *Gossip) writePeers() {
	if g.opts.PeersFile == "" {
		return
	}
	g.mu.Lock()
	list := make([]peer, 0, len(g.peers))
	content := ""
	for _, p := range g.peers {
		list = append(list, *p)
	}
	slices.SortFunc(list, func(a, b peer) int { return strings.Compare(a.Address, b.Address) })
	// The file is written only if this text has changed. In the text, the time at which a peer was
	// last seen is rounded down to hours, so that a change of the time alone causes only one write
	// an hour.
	for _, p := range list {
		content += fmt.Sprint(p.Address, p.Directory, p.Seen.Truncate(time.Hour).Unix(), ";")
	}
	g.mu.Unlock()
	if content == g.writtenPeers {
		return
	}
	b, err := json.MarshalIndent(list, "", "  ")
	if err == nil {
		err = vfs.WritePrivateFile(g.opts.PeersFile, b)
	}
	if err != nil {
		g.opts.Log.Warn("could not write the file of known peers", "file", g.opts.PeersFile, "error", err)
		return
	}
	g.writtenPeers = content
}

// memberTable has the members that are present, as memberlist reported them. memberlist's own list
// must not be read while memberlist runs.
type memberTable struct {
	mu        sync.Mutex
	lastOrder int
	byName    map[string]tableEntry
}

type tableEntry struct {
	Member
	order int // rises with every new entry: of several processes of a directory, the newest has the highest
}

func (r *memberTable) put(name string, m Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l, known := r.byName[name]
	if !known {
		r.lastOrder++
		l.order = r.lastOrder
	}
	l.Member = m
	if r.byName == nil {
		r.byName = map[string]tableEntry{}
	}
	r.byName[name] = l
}

func (r *memberTable) remove(name string) (Member, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l, known := r.byName[name]
	delete(r.byName, name)
	return l.Member, known
}

// newestExcept returns the newest process of every directory except self.
func (r *memberTable) newestExcept(self wire.UUID) []Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	newest := map[wire.UUID]tableEntry{}
	for _, l := range r.byName {
		if have, ok := newest[l.Directory]; l.Directory != self && (!ok || l.order > have.order) {
			newest[l.Directory] = l
		}
	}
	out := make([]Member, 0, len(newest)+1)
	for _, l := range newest {
		out = append(out, l.Member)
	}
	return out
}

// otherIncarnations returns the members that have the directory of self, but are other processes.
func (r *memberTable) otherIncarnations(self Member) (out []Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.byName {
		if l.Directory == self.Directory && l.Nonce != self.Nonce {
			out = append(out, l.Member)
		}
	}
	return out
}

// delegate has the methods that memberlist calls with its mutex locked. So they never block.
type delegate Gossip

func (d *delegate) queueEvent(e event) {
	select {
	case d.events <- e:
	// The queue is full, and this event is dropped. This does no harm. OnChange is still called for
	// the events in the queue. OnGone is not called if this event says that a member has gone, but
	// OnGone is only a hint, which may be missing.
	default:
	}
}

// NodeMeta implements [memberlist.Delegate].
func (d *delegate) NodeMeta(limit int) []byte {
	b := d.self.Load().appendTo(nil)
	if len(b) > limit {
		return nil
	}
	return b
}

// NotifyMsg implements [memberlist.Delegate].
func (d *delegate) NotifyMsg([]byte) {}

// GetBroadcasts implements [memberlist.Delegate].
func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements [memberlist.Delegate].
func (d *delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState implements [memberlist.Delegate].
func (d *delegate) MergeRemoteState([]byte, bool) {}

// NotifyJoin implements [memberlist.EventDelegate].
func (d *delegate) NotifyJoin(n *memberlist.Node) { d.NotifyUpdate(n) }

// NotifyUpdate implements [memberlist.EventDelegate].
func (d *delegate) NotifyUpdate(n *memberlist.Node) {
	if m, err := decodeMember(n.Meta); err == nil {
		d.members.put(n.Name, m)
		select {
		case d.arrived <- struct{}{}:
		default:
		}
	}
	d.queueEvent(event{})
}

// NotifyLeave implements [memberlist.EventDelegate].
func (d *delegate) NotifyLeave(n *memberlist.Node) {
	if m, ok := d.members.remove(n.Name); ok && m.Directory != d.self.Load().Directory {
		d.queueEvent(event{gone: &m})
	}
}

// NotifyAlive implements [memberlist.AliveDelegate].
func (d *delegate) NotifyAlive(n *memberlist.Node) error { return d.admit(n) }

// NotifyMerge implements [memberlist.MergeDelegate].
func (d *delegate) NotifyMerge(nodes []*memberlist.Node) error {
	for _, n := range nodes {
		if err := d.admit(n); err != nil {
			return err
		}
	}
	return nil
}

// admit returns an error if a node must be refused, and logs the reason. A node is refused if it is
// of another cluster, or if its metadata is of another history (see [Member]).
func (d *delegate) admit(n *memberlist.Node) error {
	m, err := decodeMember(n.Meta)
	ours := d.self.Load()
	switch {
	case err == nil && m.Cluster != ours.Cluster:
		err = fmt.Errorf("node %s is of cluster %s, this is cluster %s", n.Address(), m.Cluster, ours.Cluster)
	case err == nil && m.HistoryID != ours.HistoryID:
		err = fmt.Errorf("node %s has the metadata of recovery %q, and this node has the metadata of recovery %q (\"\" means that there was no recovery); run 'kraftgo cluster recover --follow' on the node that missed the newer recovery", n.Address(), m.HistoryID, ours.HistoryID)
	case err == nil:
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := time.Now(); now.Sub(d.refusalLoggedAt[n.Address()]) > time.Minute {
		if len(d.refusalLoggedAt) > 1000 {
			clear(d.refusalLoggedAt)
		}
		d.refusalLoggedAt[n.Address()] = now
		d.opts.Log.Warn("refused a node", "reason", err)
	}
	return err
}

// slogWriter passes memberlist's log lines to slog.
type slogWriter struct{ log *slog.Logger }

func (w slogWriter) Write(p []byte) (int, error) {
	if line := strings.TrimSpace(string(p)); !strings.Contains(line, "[DEBUG]") {
		w.log.Debug("memberlist", "line", line)
	}
	return len(p), nil
}
