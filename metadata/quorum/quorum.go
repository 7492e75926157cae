package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/wire"
)

var (
	// ErrNotLeader is the result of a proposal that was certainly not applied, usually because this
	// node does not lead.
	ErrNotLeader = errors.New("this node does not lead the metadata quorum")
	// ErrOutcomeUnknown is the result of a proposal if it is not known whether the command was
	// applied.
	ErrOutcomeUnknown = errors.New("it is not known whether the change of the metadata took effect")
	// ErrLocked is the result of Open if another process has the directory open.
	ErrLocked = errors.New("another process has the metadata log open")
)

// Options are the options of a Quorum. The zero value of a field takes the default in brackets.
type Options struct {
	Dir       string          // the metadata directory; it must exist
	ID        wire.UUID       // the id of the metadata directory, which is this node's raft server id
	Address   string          // host:port of this node's internal listener, for the other members
	Bootstrap bool            // create a new quorum with this node as its only voter; Open fails if the log is not empty
	Metadata  *feed.LocalCopy // raft's state machine: committed commands are applied to it
	Streams   Streams         // the connections between the members
	// MakeRoom gets the error of a write, and reports whether it has made room on the disk. It may be nil.
	MakeRoom func(error) bool
	// Resolve returns the present address of a member. If ok is false, raft uses the address in the
	// quorum's configuration.
	Resolve func(id wire.UUID) (address string, ok bool)
	// OnLeadership is called with the term when this node has become the leader and has applied all
	// earlier commands, and with 0 when it ceases to lead. One goroutine makes all calls, in order.
	OnLeadership func(wire.Term)
	// OnFollowing is called by the same goroutine when another node has begun to lead. It may be
	// nil.
	OnFollowing func()
	// Fatal is called when raft cannot continue and was shut down: the node must stop.
	// It may be nil.
	Fatal  func(error)
	Logger *slog.Logger

	ElectionTimeout   time.Duration // how long a member waits for a first leader, and half of how long a leader may be silent [750 ms]
	WriteDeadline     time.Duration // how long a write to the log may take before the disk counts as failed [5 s]
	SnapshotThreshold uint64        // log entries between snapshots [8192]
	SnapshotInterval  time.Duration // the time between two checks whether a snapshot is due [120 s]
	TrailingLogs      uint64        // log entries that are kept although the newest snapshot includes them [10240]

	// Store and Snapshots are set by simulations, and Close does not close them. If they are nil,
	// Open opens both in Dir.
	Store     Store
	Snapshots raft.SnapshotStore
	// OnElected is set by simulations. raft's main loop calls it as soon as this node takes itself for the winner of a term.
	OnElected func(wire.Term)
	// WrapStore is set by tests and simulations. It returns a store that can fail.
	WrapStore func(Store) Store
}

// Quorum is this node's part in the metadata quorum. A node that is not a member of the quorum has
// a Quorum too, whose raft is idle.
type Quorum struct {
	opts         Options
	raft         *raft.Raft
	storeCloser  io.Closer     // closes the store if Open has opened it, and does nothing if it was given in Options
	guarded      *guardedStore // the store that raft uses
	snapshots    raft.SnapshotStore
	trans        *transport
	edge         snapshotEdge
	requests     requestTracker // the requests to raft
	indexAtOpen  wire.Index     // the last index of the log when Open read it
	shutdownRaft func()         // begins to shut raft down; later calls do nothing
	raftEnded    chan struct{}  // closed when all of raft's goroutines have ended
	stop         chan struct{}  // closed by Close
	isClosing    atomic.Bool    // Close was called
	isStale      atomic.Bool    // see stalevoter.go
	watchEnded   chan struct{}  // closed when the goroutines that Open starts have ended

	placementAtOpen raft.Log // see lastPlacement

	followed atomic.Pointer[followedLeader] // the last one; nil: none

	mu struct {
		sync.Mutex
		leaderTerm wire.Term     // 0: this node does not lead, or has not applied all earlier commands yet
		changed    chan struct{} // closed and replaced when leaderTerm changes
	}
}

// Open opens the log and the snapshots in [Options.Dir], and starts raft. It returns ErrLocked if
// another process has the directory open. The caller must close the Quorum.
func Open(opts Options) (*Quorum, error) {
	if opts.ElectionTimeout == 0 {
		opts.ElectionTimeout = 750 * time.Millisecond
	}
	if opts.WriteDeadline == 0 {
		opts.WriteDeadline = 5 * time.Second
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if err := checkNotStale(opts.Dir); err != nil {
		return nil, err
	}
	raftLogger := hclog.New(&hclog.LoggerOptions{Name: "raft", Level: hclog.Warn, Output: &slogWriter{log: opts.Logger, lastWarned: map[string]time.Time{}}, DisableTime: true})
	q := &Quorum{opts: opts, storeCloser: io.NopCloser(nil), snapshots: opts.Snapshots, raftEnded: make(chan struct{}), stop: make(chan struct{}), watchEnded: make(chan struct{})}
	inner := opts.Store
	var lastUnchecked uint64
	if inner == nil {
		file, snapshots, err := openFiles(opts.Dir, opts.Logger, raftLogger)
		if err != nil {
			return nil, err
		}
		inner, q.storeCloser, q.snapshots = file, file, snapshots
		lastUnchecked = file.atOpen.lastUnchecked
	}
	if opts.WrapStore != nil {
		inner = opts.WrapStore(inner)
	}
	if opts.MakeRoom != nil {
		inner = roomyStore{inner, opts.MakeRoom}
	}
	q.guarded = newGuardedStore(&voteStore{Store: inner}, opts.WriteDeadline, opts.Logger, q.stopRaft)
	q.mu.changed = make(chan struct{})
	q.placementAtOpen = lastPlacement(inner, opts.Metadata.Image().Index())
	cached, err := raft.NewLogCache(512, raftLog{q.guarded})
	if err == nil {
		err = q.startRaft(cached, raftLogger)
	}
	if err != nil {
		return nil, errors.Join(err, q.guarded.close(), q.storeCloser.Close())
	}
	go func() {
		defer close(q.watchEnded)
		var watching sync.WaitGroup
		watching.Go(q.watchLeader)
		if lastUnchecked > 0 {
			watching.Go(func() { q.replaceUncheckedEntries(cached, lastUnchecked) })
		}
		q.watchLeadership()
		watching.Wait()
	}()
	return q, nil
}

// openFiles opens and verifies the log and the snapshots in a directory.
func openFiles(dir string, log *slog.Logger, raftLogger hclog.Logger) (*logFile, *snapshotFiles, error) {
	file, err := openLogFile(dir)
	if err != nil {
		return nil, nil, err
	}
	snapshots, err := openSnapshotFiles(dir, raftLogger)
	if err == nil {
		err = verifyFiles(file, snapshots, log)
	}
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return file, snapshots, nil
}

func (q *Quorum) startRaft(cached raft.LogStore, logger hclog.Logger) (err error) {
	address := memberAddress(q.opts.ID, q.opts.Address)
	q.trans = newTransport(q.opts, address, logger)
	cfg := raft.DefaultConfig()
	cfg.LocalID = raft.ServerID(q.opts.ID.String())
	cfg.Logger = logger
	cfg.NoLegacyTelemetry = true
	cfg.ShutdownOnRemove = false
	cfg.HeartbeatTimeout, cfg.ElectionTimeout = q.opts.patience(), q.opts.patience()
	cfg.LeaderLeaseTimeout = q.opts.patience()
	// A follower gets a new commit index together with the next entries. If there are none, it gets
	// the index alone after this time. Brokers do not depend on this, since they fetch commands
	// from the leader as soon as they are committed. With a shorter time, the leader would send
	// more messages that have only the commit index.
	cfg.CommitTimeout = q.opts.ElectionTimeout * 2 / 3
	cfg.MaxAppendEntries = 256
	if q.opts.SnapshotThreshold > 0 {
		cfg.SnapshotThreshold = q.opts.SnapshotThreshold
	}
	if q.opts.SnapshotInterval > 0 {
		cfg.SnapshotInterval = q.opts.SnapshotInterval
	}
	if q.opts.TrailingLogs > 0 {
		cfg.TrailingLogs = q.opts.TrailingLogs
	}
	if q.opts.Bootstrap {
		err := raft.BootstrapCluster(cfg, cached, q.guarded, q.snapshots, q.trans, raft.Configuration{
			Servers: []raft.Server{{Suffrage: raft.Voter, ID: cfg.LocalID, Address: address}},
		})
		if err != nil {
			return errors.Join(fmt.Errorf("create the metadata quorum: %w", err), q.trans.Close())
		}
	}
	q.raft, err = raft.NewRaft(cfg, (*fsm)(q.opts.Metadata), cached, q.guarded, q.snapshots, q.trans)
	if err != nil {
		// raft does not return why it could not restore a snapshot.
		return errors.Join(fmt.Errorf("start raft: %w", cmp.Or(q.opts.Metadata.FatalError(), err)), q.trans.Close())
	}
	if q.opts.OnElected != nil {
		q.raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
			if state, ok := o.Data.(raft.RaftState); ok && state == raft.Leader {
				q.opts.OnElected(wire.Term(o.Raft.CurrentTerm()))
			}
			return false
		}))
	}
	q.shutdownRaft = sync.OnceFunc(func() {
		ended := q.raft.Shutdown()
		go func() {
			_ = ended.Error() // always nil
			close(q.raftEnded)
		}()
	})
	started := q.guarded.markRaftStarted()
	q.indexAtOpen = q.LastIndex() // raft has added no entry yet: even a sole voter must win an election first
	q.edge = snapshotEdge{log: cached, snapshots: q.snapshots, applied: q.raft.AppliedIndex, term: q.raft.CurrentTerm, discard: q.discardBeforeSnapshot}
	q.trans.firstVote.quorum.Store(q)
	close(q.trans.started)
	servers := q.raft.GetConfiguration()
	if err := errors.Join(started, servers.Error()); err != nil {
		q.shutdownRaft()
		<-q.raftEnded
		return errors.Join(fmt.Errorf("start raft: %w", err), q.trans.Close())
	}
	if s := servers.Configuration().Servers; len(s) == 1 && s[0].ID == cfg.LocalID {
		q.trans.campaign()
	}
	return nil
}

// stopRaft shuts raft down after an error with which it must not continue, and calls
// [Options.Fatal]. Such an error means that the term could not be written, or that the log has
// other entries than raft assumes. If raft continued with such a log, it might vote for a candidate
// that lacks committed entries.
func (q *Quorum) stopRaft(why error) {
	q.shutdownRaft()
	if q.opts.Fatal != nil {
		q.opts.Fatal(fmt.Errorf("raft was shut down on this node, and %w: %w", ErrRestartNeeded, why))
	}
}

// watchLeadership runs in a goroutine of its own until Close is called. It keeps leaderTerm up to
// date, and calls [Options.OnLeadership] and [Options.OnFollowing].
func (q *Quorum) watchLeadership() {
	// LeaderCh alone is not enough. It does not report that another node begins to lead. And if
	// this node loses the leadership and soon gets it again, LeaderCh may report only the latter.
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	setLeaderTerm := func(term wire.Term) {
		q.mu.Lock()
		old := q.mu.leaderTerm
		q.mu.leaderTerm = term
		if old != term {
			close(q.mu.changed)
			q.mu.changed = make(chan struct{})
		}
		q.mu.Unlock()
		if old != term && q.opts.OnLeadership != nil {
			q.opts.OnLeadership(term)
		}
	}
	var followedTerm wire.Term // the last term for which OnFollowing was called
	for {
		term := q.Term()
		switch leading := q.raft.State() == raft.Leader; {
		case !leading || q.LeaderTerm() != 0 && q.LeaderTerm() != term:
			setLeaderTerm(0)
		case q.LeaderTerm() == 0 && q.waitCaughtUp() && q.Term() == term:
			setLeaderTerm(term)
			continue
		}
		if id, _, err := q.Leader(); err == nil && !id.IsZero() && id != q.opts.ID && term != followedTerm {
			followedTerm = term
			if q.opts.OnFollowing != nil {
				q.opts.OnFollowing()
			}
		}
		select {
		case <-q.stop:
			setLeaderTerm(0)
			return
		case <-q.raft.LeaderCh():
		case <-tick.C:
		}
	}
}

// waitCaughtUp waits until this node has applied all commands that were committed before it became
// the leader. It returns false if this fails or takes more than 10 s.
func (q *Quorum) waitCaughtUp() bool {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return q.raftBarrier(ctx) == nil
}

// raftBarrier waits until raft has applied all earlier entries of the log. Unlike Barrier, it does
// not wait for the listener. It fails if this node does not lead.
func (q *Quorum) raftBarrier(ctx context.Context) error {
	return q.sendToRaft(ctx, func() raft.Future { return q.raft.Barrier(timeLeft(ctx)) })
}

// timeLeft returns the time until ctx ends; 30 s if it has no deadline.
func timeLeft(ctx context.Context) time.Duration {
	if t, ok := ctx.Deadline(); ok {
		return max(time.Until(t), 1) // for raft, 0 means no limit
	}
	return 30 * time.Second
}

// LeaderTerm returns the present term if this node leads and has applied all commands of earlier
// terms. Otherwise it returns 0.
func (q *Quorum) LeaderTerm() wire.Term {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.leaderTerm
}

// WaitUntilLeader waits until this node leads and has applied all commands of earlier terms, and
// the listener of [Options.Metadata] has returned for them. It returns [ErrNotLeader] if the Quorum
// is closed meanwhile.
func (q *Quorum) WaitUntilLeader(ctx context.Context) error {
	for {
		q.mu.Lock()
		term, changed := q.mu.leaderTerm, q.mu.changed
		q.mu.Unlock()
		if term != 0 {
			return q.opts.Metadata.WaitPublished(ctx, q.Image().Index())
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for leadership of the metadata quorum: %w", ctx.Err())
		case <-q.stop:
			return ErrNotLeader
		case <-changed:
		}
	}
}

// Barrier waits until this node has applied all commands that were proposed before the call, and
// the listener has returned for them. It returns [ErrNotLeader] if this node does not lead.
func (q *Quorum) Barrier(ctx context.Context) error {
	if err := q.raftBarrier(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return q.opts.Metadata.WaitPublished(ctx, q.Image().Index())
}

// Term returns the present raft term. A command takes effect only if it is committed in the term in
// which it was decided.
func (q *Quorum) Term() wire.Term { return wire.Term(q.raft.CurrentTerm()) }

// Image returns the newest applied metadata.
func (q *Quorum) Image() *metadata.Image { return q.opts.Metadata.Image() }

// Propose commits a command, and waits until it is applied and the listener has returned for it. It
// returns the command's index. After [ErrNotLeader] the command was not applied; after
// [ErrOutcomeUnknown] it may have been. Any other error is that of the command itself, such as
// [metadata.ErrStaleTerm].
func (q *Quorum) Propose(ctx context.Context, c metadata.Command) (wire.Index, error) {
	data := c.AppendTo(nil)
	if len(data) > metadata.MaxCommandBytes {
		return 0, fmt.Errorf("%w: a command has %d bytes, at most %d are allowed", metadata.ErrTooLarge, len(data), metadata.MaxCommandBytes)
	}
	var f raft.ApplyFuture
	err := q.sendToRaft(ctx, func() raft.Future {
		f = q.raft.Apply(data, timeLeft(ctx))
		return f
	})
	switch {
	case err == nil:
	case errors.Is(err, ErrNotLeader):
		return 0, err
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout):
		return 0, fmt.Errorf("%w: %w", ErrNotLeader, err)
	default:
		return 0, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	if err, ok := f.Response().(error); ok && err != nil {
		return 0, err
	}
	index := wire.Index(f.Index())
	if err := q.opts.Metadata.WaitPublished(ctx, index); err != nil {
		return index, fmt.Errorf("%w: committed at %d: %w", ErrOutcomeUnknown, index, err)
	}
	return index, nil
}

// slogWriter writes raft's own log lines to the node's logger. It logs an error as a warning, but
// each kind of error at most once in repeatedWarningInterval, since raft repeats the error with
// every attempt. All other lines are logged at the debug level, and so are the errors in
// connectionErrors.
type slogWriter struct {
	log        *slog.Logger
	mu         sync.Mutex
	lastWarned map[string]time.Time // by the kind of error, which is its text up to the first colon
}

const repeatedWarningInterval = 10 * time.Second

// connectionErrors are the kinds of errors that are expected when another member cannot be reached,
// is stopped, or has a newer term. They are no warnings: the node itself logs which brokers are
// dead.
var connectionErrors = map[string]bool{
	"failed to heartbeat to": true, "failed to appendEntries to": true, "failed to make requestVote RPC": true,
	"failed to decode incoming command": true, "failed to flush response": true, "peer has newer term, stopping replication": true,
}

func (w *slogWriter) Write(p []byte) (int, error) {
	line := strings.TrimSpace(string(p))
	level := slog.LevelDebug
	if _, text, isError := strings.Cut(line, "[ERROR]"); isError {
		kind, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(text), "raft: "), ":")
		w.mu.Lock()
		if now := time.Now(); now.Sub(w.lastWarned[kind]) > repeatedWarningInterval && !connectionErrors[kind] {
			w.lastWarned[kind] = now
			level = slog.LevelWarn
		}
		w.mu.Unlock()
	}
	w.log.Log(context.Background(), level, "raft", "line", line)
	return len(p), nil
}

// Exists reports whether there is a metadata log in the directory.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, logFileName))
	return err == nil
}
