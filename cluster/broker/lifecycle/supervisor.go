package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// SupervisorOptions has what a [Supervisor] needs from its node.
type SupervisorOptions struct {
	Controller     *Controller
	Quorum         *quorum.Quorum
	Self           wire.UUID // the id of this node's data directory
	SessionTimeout time.Duration
	UsesLeases     bool // no operator has set the session of this node's broker
	// Probe dials a broker, and reports whether the process that registered as b is alive. That
	// process is certainly dead if no process listens at the broker's address, or if another
	// process listens there. An error means that the result is not clear.
	Probe func(ctx context.Context, b *metadata.BrokerInfo) (lives bool, err error)
	// Reach has the caller call the target, for at most the timeout, and returns why that has failed, or
	// "". An error means that the caller has not answered.
	Reach func(ctx context.Context, caller, target *metadata.BrokerInfo, timeout time.Duration) (failure string, err error)
	// ReplicaStates gets the states of replicas from a broker. The result is in the order of
	// partitions. The call fails if the broker has registered again since b was read from the
	// metadata.
	ReplicaStates func(ctx context.Context, b *metadata.BrokerInfo, partitions []wire.TopicIDPartition) ([]control.ReplicaState, error)
	// AwaitMetadata waits until the metadata up to an index has taken effect on a broker.
	AwaitMetadata func(ctx context.Context, b *metadata.BrokerInfo, index wire.Index) error
	// Vitals gets what a broker has measured of itself. With wantsSyncs, it begins to measure idle disks.
	Vitals func(ctx context.Context, b *metadata.BrokerInfo, lane int, wantsSyncs bool) (control.Latencies, error)
	// CheckDisks returns nil if a sync has just ended on each disk of a broker.
	CheckDisks func(ctx context.Context, b *metadata.BrokerInfo) error
	// Load gets a broker's report for the balancer. It has the effects of the metadata up to the index. If Load
	// is nil, the balancer does not run.
	Load func(ctx context.Context, b *metadata.BrokerInfo, index wire.Index) (control.LoadReport, error)
	// CheckMigration returns why metadata of an older release may not be migrated now, or nil.
	CheckMigration func(context.Context, *metadata.Image) error
	Absences       *Absences // noted by this node since it started
	Settings       control.Settings
	Log            *slog.Logger
	Duties         *background.TaskStatuses // may be nil
	Now            func() time.Time
	// AgreedTime returns the time by which delegation tokens are removed.
	AgreedTime func() (now time.Time, isAgreed bool)
}

// Supervisor does the controller's own work: it keeps the brokers' sessions, fences brokers that
// died, repairs partitions, and chooses the voters of the quorum. It exists on every node, but
// works only while the node is the controller.
type Supervisor struct {
	opts     SupervisorOptions
	settings settings.Live // the parsed opts.Settings

	mu       sync.Mutex // protects sessions; not locked while a change of the metadata is committed
	sessions *sessions  // nil: this node is not the controller

	stopLoops     context.CancelFunc // nil: the loops do not run; only SetTerm uses this and the next field
	loopsEnded    chan struct{}
	wakeFencing   chan struct{}  // a token: a session may have ended
	wakeQuorum    chan struct{}  // a token: a change of the quorum may be due
	wakeElections chan struct{}  // a token: a partition may wait for its leader
	probeQueue    chan wire.UUID // directory ids of brokers that may have died

	// The next three fields are for confirmLeadership. A controller that was suspended may have
	// been replaced. It must not report to brokers, itself included, that they are not fenced,
	// since the new controller may have fenced them.
	start       time.Time
	suspensions suspensionDetector
	// confirmedAt is when this node was last known to be the controller, in nanoseconds since
	// start.
	confirmedAt atomic.Int64

	// These count the heartbeats in which the broker's hash of the metadata was equal to the
	// controller's hash at the same index, and those in which the two differed.
	equalHashes, differentHashes atomic.Int64

	balancerStatus atomic.Pointer[control.BalancerStatus]
	clocks         atomic.Pointer[clockWatch]           // each call of SetTerm replaces it
	slowBrokers    atomic.Pointer[[]control.SlowBroker] // those that are not set aside
	stuckSince     atomic.Pointer[time.Time]            // nil: the controller makes progress
	resignations   resignations
}

// NewSupervisor returns a Supervisor that does nothing until [Supervisor.SetTerm] is called.
func NewSupervisor(o SupervisorOptions) *Supervisor {
	l := &Supervisor{opts: o, wakeFencing: make(chan struct{}, 1), wakeQuorum: make(chan struct{}, 1), probeQueue: make(chan wire.UUID, 64), start: time.Now()}
	l.wakeElections = make(chan struct{}, 1)
	l.suspensions.limit = 500 * time.Millisecond
	return l
}

// SetTerm starts the controller's work for a new term. Term 0 means that this node is not the
// controller any more. SetTerm first ends the work of the last term, and waits until its goroutines
// have returned. Only one goroutine may call it.
func (l *Supervisor) SetTerm(term wire.Term) {
	if l.stopLoops != nil {
		l.stopLoops()
		<-l.loopsEnded
		l.stopLoops = nil
	}
	l.clocks.Store(newClockWatch(l.opts.SessionTimeout))
	l.mu.Lock()
	l.sessions = nil
	if term != 0 {
		l.sessions = newSessions(l.opts.Now(), l.opts.SessionTimeout, l.opts.Quorum.Image(), l.opts.Absences)
		if l.opts.UsesLeases {
			l.sessions.assumeLeases(l.opts.Now())
			l.shortenLeaseOfPredecessor(term)
		}
	}
	l.mu.Unlock()
	if term == 0 {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	l.stopLoops, l.loopsEnded = cancel, make(chan struct{})
	go l.run(ctx, l.loopsEnded)
	// A broker that died together with the last controller has a full session in the new term. A
	// probe finds out now that it is dead.
	l.opts.Quorum.Image().Brokers(func(b *metadata.BrokerInfo) bool {
		if !b.Fenced && b.Directory != l.opts.Self {
			l.ProbeSoon(b.Directory)
		}
		return true
	})
}

// ProbeSoon queues a probe of a broker, and does not wait for it. It is called when a connection to
// the broker broke, or gossip reports that the broker has gone. If the queue is full, the probe is
// dropped. Then the broker is fenced when its session ends.
func (l *Supervisor) ProbeSoon(directory wire.UUID) {
	select {
	case l.probeQueue <- directory:
	default:
	}
}

func (l *Supervisor) run(ctx context.Context, ended chan struct{}) {
	defer close(ended)
	l.migrate(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	// These loops have their own goroutines. They may take seconds while a broker does not answer,
	// and fencing must not wait for them.
	running.Go(func() { l.maintainQuorum(ctx) })
	running.Go(func() { l.repairPartitions(ctx) })
	running.Go(func() { l.electEligible(ctx) })
	running.Go(func() { l.watchTransfers(ctx) })
	running.Go(func() { l.dropOutdated(ctx) })
	running.Go(func() { l.rebuild(ctx) })
	running.Go(func() { l.removeExpiredTokens(ctx) })
	running.Go(func() { l.callFenced(ctx) })
	running.Go(func() { l.watchReach(ctx) })
	running.Go(func() { l.noteClocks(ctx, l.clocks.Load()) })
	running.Go(func() { l.watchVitals(ctx) })
	running.Go(func() { l.watchProgress(ctx) })
	if l.opts.Load != nil {
		running.Go(func() { l.balance(ctx) })
	}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		l.suspensions.tick(time.Since(l.start))
		select {
		case <-ctx.Done():
			return
		case directory := <-l.probeQueue:
			running.Go(func() { l.probeBroker(ctx, directory) })
			continue
		case <-l.wakeFencing:
		case <-tick.C:
		}
		l.probeSilent(ctx, &running)
		l.fenceExpired(ctx)
	}
}

// callFenced calls every fenced broker once a second, until ctx ends. A node that has lost its
// directory learns from these calls that it must not found a cluster at its address.
func (l *Supervisor) callFenced(ctx context.Context) {
	for {
		round, cancel := context.WithTimeout(ctx, time.Second)
		var running sync.WaitGroup
		l.opts.Quorum.Image().Brokers(func(b *metadata.BrokerInfo) bool {
			if b.Fenced && b.Directory != l.opts.Self {
				running.Go(func() { _, _ = l.opts.Probe(round, b) }) // only the call matters
			}
			return true
		})
		<-round.Done()
		cancel()
		running.Wait()
		if ctx.Err() != nil {
			return
		}
	}
}

// maintainQuorum changes the members of the quorum whenever a change is due, until ctx ends.
func (l *Supervisor) maintainQuorum(ctx context.Context) {
	stagedAt := l.opts.Quorum.LastIndex() // the last controller may have staged a member at its very end
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.wakeQuorum:
		case <-tick.C:
		}
		if l.takeQuorumStep(ctx, stagedAt) {
			stagedAt = l.opts.Quorum.LastIndex()
		}
	}
}

// wakeLoops makes the loops in run, maintainQuorum and electEligible do their next check now.
func (l *Supervisor) wakeLoops() {
	for _, c := range []chan struct{}{l.wakeFencing, l.wakeQuorum, l.wakeElections} {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// probeBroker probes a broker that may have died, and ends its session if it is dead.
func (l *Supervisor) probeBroker(ctx context.Context, directory wire.UUID) {
	b := l.opts.Quorum.Image().BrokerByDirectory(directory)
	if b == nil || b.Fenced || b.Directory == l.opts.Self {
		return
	}
	if !l.isCertainlyDead(ctx, b) {
		return
	}
	l.mu.Lock()
	if s := l.currentSessionsLocked(); s != nil {
		s.markDead(l.opts.Now(), b.Broker, b.Epoch)
	}
	l.mu.Unlock()
	l.opts.Log.Info("broker is dead", "broker", b.Broker, "address", b.Internal)
	l.wakeLoops()
}

// maxProbes is how many times a broker is probed if the result stays unclear. The result is
// unclear, for example, while the broker's process is being killed. Such a process closes its
// connections before its listener, so the listener may still accept the connection of a probe, and
// reset it.
const maxProbes = 6

// isCertainlyDead probes a broker until the result is clear, at most maxProbes times. It returns
// false if the broker is alive, or if the result stays unclear.
func (l *Supervisor) isCertainlyDead(ctx context.Context, b *metadata.BrokerInfo) bool {
	for try := range maxProbes {
		lives, err := l.opts.Probe(ctx, b)
		if err == nil {
			return !lives
		}
		l.opts.Log.Debug("could not find out whether a broker is alive", "broker", b.Broker, "address", b.Internal, "error", err)
		if !backoff.Sleep(ctx, 20*time.Millisecond<<try) {
			return false
		}
	}
	return false
}

// currentSessionsLocked returns the sessions, corrected for a time in which this process was
// suspended. It returns nil if this node is not the controller.
func (l *Supervisor) currentSessionsLocked() *sessions {
	if l.sessions != nil {
		l.sessions.correctForSuspension(l.opts.Now(), l.suspensions.limit)
	}
	return l.sessions
}

// fenceExpired fences the brokers whose sessions have ended.
func (l *Supervisor) fenceExpired(ctx context.Context) {
	l.mu.Lock()
	var expired []wire.BrokerID
	if s := l.currentSessionsLocked(); s != nil {
		expired = s.update(l.opts.Now(), l.opts.Quorum.Image())
	}
	l.mu.Unlock()
	for _, id := range expired {
		silent := l.silentHeirs(ctx, id)
		isFenced := false
		err := l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
			if isFenced = l.beginFencing(id, m); !isFenced {
				return nil
			}
			return afterKeepingEligible(m, id, silent, func(m *metadata.Image) []metadata.Record { return control.Fence(m, id, false) })
		})
		l.mu.Lock()
		if l.sessions != nil {
			l.sessions.endFencing(id)
		}
		l.mu.Unlock()
		if err != nil {
			if ctx.Err() == nil {
				l.opts.Log.Warn("could not fence a broker", "broker", id, "error", err)
			}
			return
		}
		if isFenced {
			l.opts.Log.Info("broker fenced", "broker", id, "reason", "its session ended")
		}
	}
}

// beginFencing is called when the change that fences a broker is decided. It returns false if the
// broker must not be fenced after all, for example because a heartbeat has arrived meanwhile. After
// it has returned true, a heartbeat does not extend the session any more.
func (l *Supervisor) beginFencing(id wire.BrokerID, m *metadata.Image) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sessions == nil {
		return false
	}
	b := m.Broker(id)
	return b != nil && l.sessions.beginFencing(l.opts.Now(), id, b.Epoch)
}

// Register serves a broker's registration. If the controller refuses the broker, the error is a
// [*control.Refusal]. After any other error, the broker can try again.
func (l *Supervisor) Register(ctx context.Context, r RegisterRequest) (RegisterResponse, error) {
	image := l.opts.Quorum.Image()
	if have := image.ClusterID(); r.Cluster != have {
		return RegisterResponse{}, &control.Refusal{Code: wire.ErrInconsistentClusterID, Message: fmt.Sprintf("This is cluster %s, the node's directory is of cluster %s. Give the node a seed of its own cluster, or join with a new directory.", have, r.Cluster)}
	}
	if image.NeedsMigration() {
		return RegisterResponse{}, errors.New("the controller has not migrated the cluster yet; its log says why")
	}
	// A broker that is alive keeps its registration. Otherwise a second process, which runs from a
	// copy of its directory, would take the registration over.
	if previous := image.BrokerByDirectory(r.Registration.Directory); previous != nil && !previous.Fenced && previous.Nonce != r.Registration.Nonce && previous.Directory != l.opts.Self {
		switch lives, err := l.opts.Probe(ctx, previous); {
		case err != nil:
			return RegisterResponse{}, fmt.Errorf("could not find out whether the previous process of this directory still runs at %s: %w", previous.Internal, err)
		case lives:
			return RegisterResponse{}, &control.Refusal{Code: wire.ErrDuplicateBrokerRegistration, Message: fmt.Sprintf("Broker %d runs from this directory already, at %s. So the refused node runs from a copy of the directory. Stop the refused node, and remove the copy. If you need this node, let it join with a new directory.", previous.Broker, previous.Internal)}
		}
	}
	// The id of a founder looks free until the founder has registered.
	if r.PreferredID != nil && r.Registration.Directory != l.opts.Self && len(image.Unfenced()) == 0 && image.BrokerByDirectory(l.opts.Self) == nil {
		return RegisterResponse{}, errors.New("the controller's own broker has not registered yet; try again")
	}
	restarted := wire.NoBroker
	var silent []wire.BrokerID
	if previous := image.BrokerByDirectory(r.Registration.Directory); previous != nil && !previous.Fenced {
		restarted = previous.Broker
		silent = l.silentHeirs(ctx, restarted)
	}
	var refusal *control.Refusal
	var id wire.BrokerID
	err := l.opts.Controller.Change(ctx, func(m *metadata.Image) (records []metadata.Record) {
		registration, mayReturn := r.Registration, r.Readmit
		var cleanup, readmission []metadata.Record
		if r.Rejoin && !mayReturn {
			cleanup, mayReturn = control.PlanRejoin(m, registration.Directory)
		}
		if readmission, refusal = control.CheckReadmission(m, registration.Directory, mayReturn); refusal != nil {
			return nil
		}
		if r.PreferredID != nil {
			cleanup = append(cleanup, control.TakePreferredID(m, &registration, *r.PreferredID)...)
		}
		mayReplace := r.Replace || r.ReplaceIfCopied && len(control.SoleCopies(m, r.Registration.Broker)) == 0
		if refusal = control.CheckReplace(m, &r.Registration, mayReplace); refusal != nil {
			return nil
		}
		records = afterKeepingEligible(m, restarted, silent, func(m *metadata.Image) (records []metadata.Record) {
			records, id, refusal = control.Register(m, registration, control.Damage{Lossy: r.Lossy, Suspects: r.Suspects})
			return records
		})
		if refusal != nil {
			return nil
		}
		records = slices.Concat(cleanup, readmission, records)
		if control.RepeatsRegistration(m, records) {
			return nil
		}
		return records
	})
	if refusal != nil {
		return RegisterResponse{}, refusal
	}
	if err != nil {
		return RegisterResponse{}, err
	}
	b := l.opts.Quorum.Image().Broker(id)
	if b == nil || b.Directory != r.Registration.Directory {
		return RegisterResponse{}, errors.New("another registration of this broker came in between; try again")
	}
	return RegisterResponse{Broker: id, Epoch: b.Epoch}, nil
}

// AlterPartition serves a partition leader's request to change ISRs, in one change of the metadata.
func (l *Supervisor) AlterPartition(ctx context.Context, r AlterPartitionRequest) (response AlterPartitionResponse, err error) {
	var refusal *control.Refusal
	err = l.opts.Controller.Change(ctx, func(m *metadata.Image) (records []metadata.Record) {
		records, response.Partitions, refusal = control.AlterPartition(m, r.Broker, r.Epoch, r.Partitions)
		return records
	})
	switch {
	case refusal != nil:
		return AlterPartitionResponse{}, refusal
	case err != nil:
		return AlterPartitionResponse{}, err
	}
	response.Applied = l.opts.Quorum.Image().Index()
	return response, nil
}

// TakeOffline serves a broker's report of replicas that it cannot use. It returns the index of the
// metadata in which the broker neither leads these partitions nor is in sync. If the controller
// refuses the request, the error is a [*control.Refusal].
func (l *Supervisor) TakeOffline(ctx context.Context, r TakeOfflineRequest) (wire.Index, error) {
	var refusal *control.Refusal
	err := l.opts.Controller.Change(ctx, func(m *metadata.Image) (records []metadata.Record) {
		records, refusal = control.TakeOffline(m, r.Broker, r.Epoch, r.Replicas)
		return records
	})
	if refusal != nil {
		return 0, refusal
	}
	return l.opts.Quorum.Image().Index(), err
}

// confirmLeadership makes sure that this node is still the controller, after a suspension or while the
// voters are silent. Without this check, the node would go on answering heartbeats until raft notices that there is a new
// leader.
func (l *Supervisor) confirmLeadership(ctx context.Context) error {
	now := time.Since(l.start)
	if !l.suspensions.suspendedAfter(time.Duration(l.confirmedAt.Load()), now) && l.opts.Quorum.IsHeard() {
		return nil
	}
	if err := l.opts.Quorum.Barrier(ctx); err != nil {
		return err
	}
	l.confirmedAt.Store(int64(now))
	return nil
}

// Heartbeat serves a broker's heartbeat. It extends the broker's session. At the broker's request,
// Heartbeat also unfences the broker, or moves its leaderships away for a shutdown.
func (l *Supervisor) Heartbeat(ctx context.Context, r HeartbeatRequest) (HeartbeatResponse, error) {
	if err := l.confirmLeadership(ctx); err != nil {
		return HeartbeatResponse{}, err
	}
	image := l.opts.Quorum.Image()
	b := image.Broker(r.Broker)
	switch {
	case b == nil && !image.WasRemoved(r.Broker):
		// After this refusal, the broker registers again.
		return HeartbeatResponse{}, &control.Refusal{Code: wire.ErrStaleBrokerEpoch, Message: fmt.Sprintf("Broker %d was away, and a successor has taken over its replicas.", r.Broker)}
	case b == nil:
		return HeartbeatResponse{}, &control.Refusal{Code: wire.ErrBrokerIDNotRegistered, Message: fmt.Sprintf("Broker %d is not registered.", r.Broker)}
	case b.Epoch != r.Epoch:
		return HeartbeatResponse{}, &control.Refusal{Code: wire.ErrStaleBrokerEpoch, Message: fmt.Sprintf("Broker %d has epoch %d, the heartbeat has %d.", r.Broker, b.Epoch, r.Epoch)}
	}
	if ours := l.compareHash(r); ours != nil {
		return HeartbeatResponse{Fenced: b.Fenced, Differs: ours}, nil
	}
	l.mu.Lock()
	s := l.currentSessionsLocked()
	inTime := s != nil && s.heartbeat(l.opts.Now(), r.Broker, r.Epoch, r.LogEnd)
	if inTime && l.opts.UsesLeases {
		s.noteLease(l.opts.Now(), r.Broker, time.Duration(r.LeaseMs)*time.Millisecond)
	}
	l.mu.Unlock()
	if s == nil {
		return HeartbeatResponse{}, quorum.ErrNotLeader
	}
	if !inTime {
		return HeartbeatResponse{Fenced: true, Applied: image.Index()}, nil // the broker retries soon
	}
	clocks := l.clocks.Load()
	if !clocks.add(image, b, r.Clock) {
		r.WantUnfence = false // the broker asks again soon
	}
	var err error
	if !r.WantShutdown {
		err = l.endSuccession(ctx, image, b)
	}
	switch {
	case err != nil:
	case r.WantShutdown && r.MayWait && b.Live() && l.awaitsRecall(ctx, b): // the broker asks again soon
	case r.WantShutdown && !b.Fenced:
		err = l.retireBroker(ctx, r.Broker, r.Epoch, r.Failure)
	case r.WantUnfence && b.Fenced && !b.ShuttingDown && r.Applied >= wire.Index(b.Epoch):
		err = l.unfence(ctx, image, b)
		l.wakeLoops() // the broker may become a voter now
	}
	if err != nil {
		return HeartbeatResponse{}, err
	}
	image = l.opts.Quorum.Image()
	response := HeartbeatResponse{Applied: image.Index(), Fenced: true, Soon: l.needsLogEnd(r.Broker, r.LogEnd, image), WantsLease: l.opts.UsesLeases}
	response.Time = clocks.verdict()
	if b = image.Broker(r.Broker); b != nil && b.Epoch == r.Epoch {
		response.Fenced = b.Fenced
		response.ShouldShutdown = b.Fenced && r.WantShutdown
		if b.Directory == l.opts.Self {
			response.OwnLeaseMs = l.ownLease().Milliseconds()
		}
	}
	return response, nil
}

// needsLogEnd reports whether a change of the quorum waits for the end of a broker's raft log. That
// is so if the broker is a member of the quorum, and either has no vote yet, or has not sent the
// end of its log yet.
func (l *Supervisor) needsLogEnd(id wire.BrokerID, logEnd wire.Index, image *metadata.Image) bool {
	status, err := l.opts.Quorum.Status()
	b := image.Broker(id)
	return err == nil && b != nil && slices.ContainsFunc(status.Members, func(m quorum.Member) bool { return m.ID == b.Directory && (!m.Votes || logEnd == 0) })
}

// LogEnd is the end of a broker's raft log at its last heartbeat.
type LogEnd struct {
	Index wire.Index
	At    time.Time // when the heartbeat arrived
}

// LogEnds returns the ends of the brokers' raft logs at their last heartbeats. It is empty on a
// node that is not the controller.
func (l *Supervisor) LogEnds() map[wire.BrokerID]LogEnd {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := map[wire.BrokerID]LogEnd{}
	if l.sessions == nil {
		return out
	}
	for id, n := range l.sessions.byBroker {
		if !n.lastHeartbeat.IsZero() {
			out[id] = LogEnd{n.logEnd, n.lastHeartbeat}
		}
	}
	return out
}
