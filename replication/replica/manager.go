package replica

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/wire"
)

// Assignment is a replica of this broker, with its partition's metadata.
type Assignment struct {
	disk.Replica
	Leader wire.BrokerID // or NoBroker
	replication.Assignment
	// MayLackRecords says that the metadata lists this replica in LastKnownELR: it was in sync or
	// eligible, and may have lost records since. If the log directory does not have the replica,
	// its records are lost, and its new log is suspect.
	MayLackRecords bool
	// Rebuilt says that the cluster itself added this replica, to replace one on a broker that does
	// not come back. Copying such replicas has a separate limit (see [Rates]).
	Rebuilt bool
	// Eligible says that this replica may be elected though it is not in sync (KIP-966).
	Eligible bool
	// AwaitsTier says that Leader must not lead before it has compared its log with the bucket.
	AwaitsTier bool
}

// TopicSettings has a topic's settings for its logs and for its requests.
type TopicSettings struct {
	Log     storage.Options
	Request Settings
}

// Observer is notified of the partitions that this broker leads. Its methods are called whenever
// the metadata of a partition was applied, so the role may be the same as before. For each
// partition the calls are in order. They are made on the goroutine that calls the Manager.
type Observer interface {
	// Added is called for each partition when the broker starts, and when it gets a new one. The
	// call comes before the first append to the partition's log.
	Added(p *Partition)
	// Leads is called if this broker leads the partition, in this leader epoch.
	Leads(p *Partition, epoch wire.LeaderEpoch)
	// DoesNotLead is called if this broker does not lead the partition, or does not have it any
	// more.
	DoesNotLead(p *Partition)
}

// Options has the settings of a Manager, and the things that it uses.
type Options struct {
	Env  Env // NewManager sets ProposeISR and ReportSynced
	Disk *logdirs.Set
	// Links reaches the partition leaders, and Alter sends proposed ISRs to the controller. Both
	// are nil if there are no other brokers.
	Links Links
	Alter func(context.Context, []Alteration) ([]AlterationResult, error)
	// JudgeCuts asks the controller about cuts, and returns a verdict for each.
	JudgeCuts func(context.Context, []Cut) ([]Verdict, error)
	Fetch     FetchOptions
	Log       *slog.Logger
	// Observer may be nil.
	Observer Observer
	// OnDelete is called for each partition of a deleted topic that this broker has led, with its last leader epoch. The
	// partition acknowledges nothing any more, and its log is still open. OnDelete may be nil.
	OnDelete func(*Partition, wire.LeaderEpoch)
}

// Manager has the partitions of this broker, and gives each the role that the metadata says. One
// goroutine at a time may add, change and remove partitions. Any goroutine may look them up.
type Manager struct {
	env      *Env
	disk     *logdirs.Set
	log      *slog.Logger
	observer Observer
	onDelete func(*Partition, wire.LeaderEpoch)
	fetchers *fetcherSet
	alterer  *alterer
	stop     context.CancelFunc
	running  sync.WaitGroup
	// lagMaxChanged has a token when reconsiderLoop must change its period.
	lagMaxChanged chan struct{}

	mu         sync.RWMutex // a leaf lock
	partitions map[wire.TopicIDPartition]*Partition
	byTopic    map[wire.TopicID]map[wire.Partition]*Partition // the same partitions
	topics     map[string]wire.TopicID                        // ids by topic name
	offline    bool                                           // the main log directory has failed: see MainDirectoryFailed
	traffic    map[wire.TopicID]*Traffic                      // of topics that have or had replicas here
	// trafficOfDeleted is the sum of the traffic of topics that were deleted.
	trafficOfDeleted Traffic
}

// NewManager returns a manager without partitions.
func NewManager(o Options) *Manager {
	m := &Manager{
		env: &o.Env, disk: o.Disk, log: o.Log, observer: o.Observer, onDelete: o.OnDelete,
		partitions: map[wire.TopicIDPartition]*Partition{}, byTopic: map[wire.TopicID]map[wire.Partition]*Partition{}, topics: map[string]wire.TopicID{},
		traffic: map[wire.TopicID]*Traffic{}, lagMaxChanged: make(chan struct{}, 1),
	}
	var ctx context.Context
	ctx, m.stop = context.WithCancel(context.Background())
	m.env.prepare()
	m.fetchers = newFetcherSet(ctx, m.env, o.Links, o.Fetch, o.Log)
	m.alterer = newAlterer(o.Alter, o.Log)
	m.env.ProposeISR, m.env.ReportSynced = m.alterer.propose, m.fetchers.reportSynced
	m.running.Go(func() { m.alterer.run(ctx) })
	m.running.Go(func() { m.askAboutCuts(ctx, o.JudgeCuts) })
	m.running.Go(func() { m.reconsiderLoop(ctx) })
	return m
}

// Close stops the fetches from leaders and the requests to the controller. The partitions continue
// to serve requests.
func (m *Manager) Close() {
	m.stop()
	m.fetchers.close()
	m.running.Wait()
}

// SetTimings changes [Env.LagMax], and the times and sizes of [Options.Fetch].
func (m *Manager) SetTimings(lagMax time.Duration, o FetchOptions) {
	m.fetchers.changed.Store(new(o.withDefaults()))
	if lagMax == m.env.lagMax() {
		return
	}
	m.env.changedLagMax.Store(int64(lagMax))
	select {
	case m.lagMaxChanged <- struct{}{}:
	default:
	}
}

// reconsiderLoop calls Reconsider twice in each period of LagMax, as Kafka does, to find followers
// that lag.
func (m *Manager) reconsiderLoop(ctx context.Context) {
	period := func() time.Duration { return max(m.env.lagMax()/2, 10*time.Millisecond) }
	tick := time.NewTicker(period())
	defer tick.Stop()
	for {
		select {
		case <-m.lagMaxChanged:
			tick.Reset(period())
			m.Reconsider()
		case <-tick.C:
			m.Reconsider()
		case <-ctx.Done():
			return
		}
	}
}

// Reconsider makes every partition check again what depends on the time or on the state of brokers:
// whether the ISR must change, and whether a follower must repeat its report (see
// [Partition.Reconsider]). It must be called when the state of a broker has changed. The Manager
// itself calls it periodically.
func (m *Manager) Reconsider() {
	for _, p := range m.All() {
		p.Reconsider()
	}
}

// Summary counts the replicas of this broker by their state.
type Summary struct {
	Leading, Following int
	// The following fields are about the partitions that this broker leads.

	// UnderReplicated is the number of partitions with a replica outside the ISR. Replicas that a
	// reassignment adds do not count.
	UnderReplicated int
	UnderMinInSync  int // number of partitions whose ISR has fewer members than min.insync.replicas
	AtMinInSync     int // number of partitions whose ISR has exactly min.insync.replicas members
	// LargestLag is the number of records that the slowest follower of all partitions lacks.
	LargestLag wire.Offset
	// Shrinks is how often an ISR became smaller since the start of the broker, and Expands is how
	// often one became larger.
	Shrinks, Expands int64
	// UnderReplicatedIn has UnderReplicated by topic. It has all topics with a partition that this
	// broker leads.
	UnderReplicatedIn map[string]int
}

// LargestLagBytes returns approximately how many bytes the slowest follower lacks. It compares the
// followers of all partitions that this broker leads. The number is not part of Summary, since
// LargestLagBytes has to read indexes.
func (m *Manager) LargestLagBytes() (n int64) {
	for _, p := range m.All() {
		status, _ := p.LeaderStatus()
		for _, f := range status.Followers {
			if f.Marks.End < p.log.End() {
				n = max(n, p.log.BytesFrom(f.Marks.End))
			}
		}
	}
	return n
}

// Summary returns the summary of all partitions.
func (m *Manager) Summary() (s Summary) {
	s.UnderReplicatedIn = map[string]int{}
	for _, p := range m.All() {
		status, leads := p.LeaderStatus()
		if !leads {
			if leader, _ := p.Leader(); leader != wire.NoBroker {
				s.Following++
			}
			continue
		}
		s.Leading++
		underReplicated := 0
		if status.InSync < status.WantedInSync {
			underReplicated = 1
		}
		s.UnderReplicated += underReplicated
		s.UnderReplicatedIn[p.Name.Topic] += underReplicated
		switch {
		case status.InSync < status.MinInSync:
			s.UnderMinInSync++
		case status.InSync == status.MinInSync:
			s.AtMinInSync++
		}
		for _, f := range status.Followers {
			s.LargestLag = max(s.LargestLag, p.log.End()-f.Marks.End)
		}
	}
	s.Shrinks, s.Expands = m.env.shrinks.Load(), m.env.expands.Load()
	return s
}

// Partition returns the partition with this id, or nil if this broker does not have it.
func (m *Manager) Partition(id wire.TopicIDPartition) *Partition {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.partitions[id]
}

// PartitionByName returns a partition of the topic with this name, or nil if this broker does not
// have it.
func (m *Manager) PartitionByName(topic string, p wire.Partition) *Partition {
	m.mu.RLock()
	defer m.mu.RUnlock()
	id, ok := m.topics[topic]
	if !ok {
		return nil
	}
	return m.partitions[wire.TopicIDPartition{Topic: id, Partition: p}]
}

// All returns all partitions, in no particular order.
func (m *Manager) All() []*Partition {
	m.mu.RLock()
	defer m.mu.RUnlock()
	out := make([]*Partition, 0, len(m.partitions))
	for _, p := range m.partitions {
		out = append(out, p)
	}
	return out
}

// LogSynced must be called after a log was synced ([disk.Options]).
func (m *Manager) LogSynced(id wire.TopicIDPartition, offset wire.Offset) {
	if p := m.Partition(id); p != nil {
		p.LogSynced(offset)
	}
}

// MainDirectoryFailed must be called when the main log directory has failed. This is the directory
// in the field First of [logdirs.Options]. All partitions refuse requests from then on, also those
// in other directories.
func (m *Manager) MainDirectoryFailed(err error) {
	m.log.Error("main log directory failed; all partitions refuse requests", "error", err)
	m.mu.Lock()
	m.offline = true
	m.mu.Unlock()
	for _, p := range m.All() {
		p.Retire(wire.ErrKafkaStorageError)
	}
}

// DirectoryFailed must be called when a log directory other than the main one has failed. The
// partitions in it refuse requests from then on.
func (m *Manager) DirectoryFailed(dir string) {
	for _, p := range m.All() {
		if path.Dir(p.log.Dir()) == dir {
			p.Retire(wire.ErrKafkaStorageError)
		}
	}
}

// WakeFetches ends the waits of all fetches, as if their time were up.
func (m *Manager) WakeFetches() {
	for _, p := range m.All() {
		p.mu.Lock()
		woken := wakeups{partition: p}
		for _, set := range []map[*FetchWait]struct{}{p.mu.watermarkWaits, p.mu.logEndWaits} {
			for f := range set {
				woken.fetches = append(woken.fetches, f)
			}
		}
		for _, t := range slices.Concat(p.mu.parkedFollowers, p.mu.parkedConsumers) {
			p.unparkLocked(t, &woken)
		}
		p.mu.Unlock()
		woken.run()
	}
}

// Assign adds the listed replicas to this broker, if it does not have them yet, and gives each the
// role that the metadata says. The function settings returns the settings of a topic. If all logs
// can be opened, the manifest of a log directory is written once for all its new replicas. Replicas
// whose logs cannot be opened are left out, and the error names them. Replicas in a directory that
// is offline are left out too, without an error.
func (m *Manager) Assign(list []Assignment, settings func(topic string) TopicSettings) error {
	list = slices.DeleteFunc(list, func(a Assignment) bool { return m.disk.IsOffline(a.Key()) })
	var replicas, lost []disk.Replica
	for _, a := range list {
		if a.MayLackRecords {
			lost = append(lost, a.Replica)
		} else {
			replicas = append(replicas, a.Replica)
		}
	}
	var faults []error
	addErr := errors.Join(m.disk.Add(replicas...), m.disk.AddLost(lost...))
	for _, a := range list {
		// If one replica could not be opened, add the others one by one.
		if addErr != nil {
			add := m.disk.Add
			if a.MayLackRecords {
				add = m.disk.AddLost
			}
			if err := add(a.Replica); err != nil {
				faults = append(faults, err)
				continue
			}
		}
		faults = append(faults, m.assign(a, settings))
	}
	m.confirmUnopened(list)
	return errors.Join(faults...)
}

func (m *Manager) assign(a Assignment, settings func(topic string) TopicSettings) error {
	p := m.Partition(a.Key())
	if p == nil {
		var err error
		if p, err = m.addPartition(a.Replica, settings); err != nil {
			return err
		}
		if m.observer != nil {
			m.observer.Added(p)
		}
	}
	p.assignRoom(&a)
	p.isLeaderAlone.Store(len(a.InSync) == 1)
	p.rebuilt.Store(a.Rebuilt)
	p.added.Store(slices.Contains(a.Adding, m.env.Broker))
	if a.AwaitsTier {
		if w := p.TierWait(); w != nil && w.Epoch == a.Epoch {
			return nil
		}
		if a.Leader == m.env.Broker {
			defer p.awaitTier(a.Epoch) // when the former role has ended
		}
		a.Leader = wire.NoBroker
	}
	if a.Leader == m.env.Broker {
		m.fetchers.drop(p)
		p.Lead(a.Assignment)
		if m.observer != nil {
			m.observer.Leads(p, a.Epoch)
		}
		return nil
	}
	if a.Leader == wire.NoBroker {
		m.fetchers.drop(p)
		p.Resign()
	} else {
		p.Follow(a.Leader, a.Epoch, slices.Contains(a.InSync, m.env.Broker), a.Eligible)
		m.fetchers.assign(p)
	}
	if m.observer != nil {
		m.observer.DoesNotLead(p)
	}
	return nil
}

// addPartition adds a partition for a replica on this broker. The log of the replica must be open
// already.
func (m *Manager) addPartition(r disk.Replica, settings func(topic string) TopicSettings) (*Partition, error) {
	log := m.disk.Log(r.Key())
	if log == nil {
		return nil, errors.New("the log directory has no open log for " + r.DirName())
	}
	s := settings(r.Topic)
	if err := log.SetOptions(s.Log); err != nil {
		return nil, err
	}
	name := wire.TopicPartition{Topic: r.Topic, Partition: r.Partition}
	p := NewPartition(name, r.Key(), m.env, log, s.Request, m.disk.Watermark(r.Key()))
	p.room.guard = m.disk.Room(r.Key())
	m.mu.Lock()
	p.traffic = m.trafficOfLocked(r.TopicID)
	m.partitions[r.Key()] = p
	if m.byTopic[r.TopicID] == nil {
		m.byTopic[r.TopicID] = map[wire.Partition]*Partition{}
	}
	m.byTopic[r.TopicID][r.Partition] = p
	m.topics[r.Topic] = r.TopicID
	offline := m.offline
	m.mu.Unlock()
	if offline {
		p.Retire(wire.ErrKafkaStorageError)
	}
	return p, nil
}

// Configure applies new settings to a topic's partitions.
func (m *Manager) Configure(topic string, s TopicSettings) error {
	m.mu.RLock()
	list := slices.Collect(maps.Values(m.byTopic[m.topics[topic]]))
	m.mu.RUnlock()
	var faults []error
	for _, p := range list {
		faults = append(faults, p.log.SetOptions(s.Log))
		changesFetcher := p.Settings().ViaBucket != s.Request.ViaBucket
		p.Configure(s.Request)
		if changesFetcher {
			m.fetchers.reassign(p)
		}
	}
	m.fetchers.signal() // some partitions may not be throttled any more
	return errors.Join(faults...)
}

// Topics returns the names of the topics that have partitions on this broker, sorted.
func (m *Manager) Topics() []string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	out := make([]string, 0, len(m.topics))
	for name := range m.topics {
		out = append(out, name)
	}
	slices.Sort(out)
	return out
}

// Delete removes the replicas of a topic that a committed record has deleted. All waiting requests
// are completed with an error.
func (m *Manager) Delete(topic wire.TopicID) error {
	m.mu.Lock()
	removed := slices.Collect(maps.Values(m.byTopic[topic]))
	for _, p := range removed {
		m.forgetLocked(p)
	}
	m.endTrafficLocked(topic)
	m.mu.Unlock()
	for _, p := range removed {
		p.mu.Lock()
		epoch := wire.NoLeaderEpoch
		if l := p.mu.leader; l != nil {
			epoch = l.Epoch()
		}
		p.mu.Unlock()
		if epoch != wire.NoLeaderEpoch && m.onDelete != nil {
			p.Retire(wire.ErrUnknownTopicOrPartition)
			m.onDelete(p, epoch)
		}
	}
	return m.remove(removed)
}

// Remove removes replicas that committed records have moved to other brokers.
func (m *Manager) Remove(keys ...wire.TopicIDPartition) error {
	m.disk.ForgetOffline(keys...)
	return m.remove(m.forget(keys))
}

// Unload closes partitions, and keeps their replicas on the disk. Waiting requests get the error
// code.
func (m *Manager) Unload(code wire.ErrorCode, keys ...wire.TopicIDPartition) {
	m.retire(m.forget(keys), code)
}

// forget removes partitions from the maps, and returns those that were there.
func (m *Manager) forget(keys []wire.TopicIDPartition) (removed []*Partition) {
	m.mu.Lock()
	for _, key := range keys {
		if p := m.partitions[key]; p != nil {
			removed = append(removed, p)
			m.forgetLocked(p)
		}
	}
	m.mu.Unlock()
	return removed
}

func (m *Manager) forgetLocked(p *Partition) {
	delete(m.partitions, p.ID)
	delete(m.byTopic[p.ID.Topic], p.ID.Partition)
	if len(m.byTopic[p.ID.Topic]) == 0 {
		delete(m.byTopic, p.ID.Topic)
		if m.topics[p.Name.Topic] == p.ID.Topic {
			delete(m.topics, p.Name.Topic)
		}
	}
}

func (m *Manager) remove(removed []*Partition) error {
	if len(removed) == 0 {
		return nil // most metadata records remove no replica: then the log directory need not be called
	}
	m.retire(removed, wire.ErrUnknownTopicOrPartition)
	keys := make([]wire.TopicIDPartition, 0, len(removed))
	for _, p := range removed {
		keys = append(keys, p.ID)
	}
	return m.disk.Delete(keys...)
}

// retire ends the roles of partitions that were removed from the maps. Requests get the error code.
func (m *Manager) retire(removed []*Partition, code wire.ErrorCode) {
	for _, p := range removed {
		m.fetchers.drop(p)
		p.Retire(code)
		if m.observer != nil {
			m.observer.DoesNotLead(p)
		}
	}
}

// FollowerSynced handles a follower's reports of synced offsets. It returns the number of reports
// that the follower must repeat, since it has not fetched the partition with this broker epoch yet.
func (m *Manager) FollowerSynced(follower wire.BrokerID, epoch wire.BrokerEpoch, reports []Report) (early int) {
	var later []outcomeWait
	settled := 0
	for _, r := range reports {
		p := m.Partition(r.Partition)
		if p == nil {
			continue
		}
		woken, isEarly := p.noteFollowerSynced(follower, epoch, r.LeaderEpoch, r.Durable)
		if isEarly {
			early++
		}
		if settled += len(woken.produces); settled > maxSettledByReport {
			later, woken.produces = append(later, woken.produces...), nil
		}
		woken.runBrief()
	}
	for part := range slices.Chunk(later, 8*maxSettledByReport) {
		go (&wakeups{produces: part}).run()
	}
	return early
}

// One goroutine handles all reports of a follower. If it also built all responses, it would limit the
// rate of requests. So it settles at most maxSettledByReport outcomes for one message, and leaves the rest to others.
const maxSettledByReport = 8
