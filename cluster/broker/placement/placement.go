package placement

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/wire"
)

// Options has what a [Placement] needs from its node.
type Options struct {
	Broker     wire.BrokerID // the id of this broker
	Settings   control.Settings
	Image      func() *metadata.Image // the newest metadata
	Disk       *logdirs.Set
	Partitions *replica.Manager
	// MemoryBytes is the memory that the node may use; 0: not known.
	MemoryBytes int64
	// KeepUnknown is true if Begin must rename, and not delete, the replicas that the metadata does
	// not assign to this broker.
	KeepUnknown bool
	// RecentRecords returns the last records that led to the newest image. It may be nil.
	RecentRecords func() []metadata.Record
	// Begin calls AfterDiscard once: after it has deleted or renamed the replicas that are not
	// assigned to this broker, and before it opens the others. It calls AfterDiscard also if there
	// were no such replicas.
	AfterDiscard func() error
	// ReportOffline reports to the controller which replicas this broker cannot use. It returns
	// when this is in the metadata, and has taken effect on this broker.
	ReportOffline func([]wire.TopicIDPartition) error
	// OnSettings is called when a setting of the broker may have changed.
	OnSettings func(*settings.Broker)
	// OnTopicsDeleted is called when topics were deleted. It is also called for every image that
	// came as a snapshot, since topics may have been deleted before that image.
	OnTopicsDeleted func()
	// Fail stops the node.
	Fail func(error)
	Log  *slog.Logger

	Duties *background.TaskStatuses // may be nil
}

// Placement keeps the partitions of this broker in line with the metadata.
type Placement struct {
	opts      Options
	elections elections

	// mu stays locked while files are opened and removed, so that images take effect one after the
	// other.
	mu          sync.Mutex
	last        *metadata.Image // the last image that has taken effect; nil: Begin was not called yet
	retryQueued bool            // the timer of retryLater is running
	ended       bool            // End was called

	// placing is the newest image by which replicas are added. The log directories read it without mu.
	placing atomic.Pointer[metadata.Image]

	opening *background.Worker // gets the results of openRemaining
}

// New returns a Placement that ignores images until Begin.
func New(o Options) *Placement {
	return &Placement{opening: o.Duties.Start(context.Background(), background.Opening, ""), opts: o}
}

// Elections returns how many partition leaders were elected in the whole cluster since Begin, and
// how many of these elections were unclean.
func (p *Placement) Elections() (all, unclean int64) {
	return p.elections.all.Load(), p.elections.unclean.Load()
}

// Begin opens the replicas that the newest image assigns to this broker. It deletes all others, or
// renames them (see unassigned.go).
func (p *Placement) Begin() error {
	// reportMissing is called before mu is locked. If it reports replicas that are missing on this
	// broker, it returns only when newer metadata has taken effect, and Apply has to lock mu for
	// that.
	if err := p.reportMissing(p.opts.Image()); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	image := p.opts.Image()
	p.last = image
	if err := p.discard(image, p.unassigned(image)); err != nil {
		return err
	}
	if err := p.opts.AfterDiscard(); err != nil {
		return err
	}
	p.configureBroker(image)
	err := p.opts.Partitions.Assign(p.assignments(image), p.topicSettings(image))
	if errors.Is(err, disk.ErrCaseCollision) {
		// The node must run, so that one of the two topics can be deleted or moved. The retries reach the health.
		p.retryLater()
		return nil
	}
	return err
}

// End ends the attempts to open the replicas that could not be opened. After End, the caller must
// not call Apply any more.
func (p *Placement) End() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = true
}

// fitCleaner gives the keys of the cleaners at most a quarter of the node's memory. A log with more
// keys takes several cleanings. Otherwise it would end a small node again after each start.
func fitCleaner(o disk.CleanerOptions, memoryBytes int64) disk.CleanerOptions {
	if memoryBytes > 0 {
		o.MapBytes = min(o.MapBytes, memoryBytes/4)
	}
	return o
}

// configureBroker applies those settings of this broker that may change while it runs.
func (p *Placement) configureBroker(image *metadata.Image) {
	s := settings.Of(p.opts.Settings, image)
	r := &s.Replication
	p.opts.Partitions.SetRates(replica.Rates{Sending: r.LeaderThrottledRate, Fetching: r.FollowerThrottledRate, Rebuilding: r.RebuildRate, MoveShare: r.MoveShare})
	p.opts.Partitions.SetFetchers(r.Fetchers)
	p.opts.Disk.SetCleaner(fitCleaner(disk.CleanerOptions(s.Cleaner), p.opts.MemoryBytes))
	p.opts.Disk.SetScrubber(disk.ScrubberOptions(s.Scrubber))
	p.opts.Disk.SetMoveRate(s.Replication.DirectoryMoveRate)
	p.opts.OnSettings(s)
}

func (p *Placement) topicSettings(image *metadata.Image) func(string) replica.TopicSettings {
	return func(topic string) replica.TopicSettings { return TopicSettings(p.opts.Settings, image, topic) }
}

// assignments returns all replicas that are assigned to this broker.
func (p *Placement) assignments(image *metadata.Image) (all []replica.Assignment) {
	image.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			all = p.addAssigned(all, image, t, wire.Partition(i))
		}
		return true
	})
	return all
}

// addAssigned appends the replica of a partition to list if it is assigned to this broker.
func (p *Placement) addAssigned(list []replica.Assignment, image *metadata.Image, t *metadata.Topic, i wire.Partition) []replica.Assignment {
	info, self := &t.Partitions[i], p.opts.Broker
	if !slices.Contains(info.Replicas, self) {
		return list
	}
	slow, full := control.SpareReplicas(image, t, i), control.FullReplicas(image, t, i)
	return append(list, replica.Assignment{
		Replica: disk.Replica{TopicID: t.ID, Topic: t.Name, Partition: i}, Leader: info.Leader,
		Assignment: replication.Assignment{
			Epoch: info.LeaderEpoch, PartitionEpoch: info.Epoch, Replicas: info.Replicas, Adding: info.Adding, InSync: info.ISR, Slow: slow, Full: full,
			Unconfirmed: len(info.LastKnownELR) > 0, Unsynced: info.Unsynced, MinInSync: p.opts.Settings.MinInSync(image, t.Name, info),
			Transfer: replication.Transfer(info.Transfer),
		},
		MayLackRecords: len(info.Replicas) > 1 && slices.Contains(info.LastKnownELR, self),
		AwaitsTier:     info.AwaitsTier,
		Eligible:       slices.Contains(info.ELR, self),
		Rebuilt:        slices.Contains(info.Adding, self) && control.IsReplacingLost(image, info),
	})
}

// addRemoved appends a partition to list if it is not assigned to this broker.
func (p *Placement) addRemoved(list []wire.TopicIDPartition, t *metadata.Topic, i wire.Partition) []wire.TopicIDPartition {
	if slices.Contains(t.Partitions[i].Replicas, p.opts.Broker) {
		return list
	}
	return append(list, wire.TopicIDPartition{Topic: t.ID, Partition: i})
}

// Apply applies a new image. The parameter records has the changes since the last image; nil: they
// are not known. Apply ignores images until Begin was called.
func (p *Placement) Apply(image *metadata.Image, records []metadata.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// Begin has applied the newest image as a whole. The caller may still pass an older one, which
	// must not undo newer changes.
	if p.last == nil || image.Index() <= p.last.Index() {
		return
	}
	defer func() { p.last = image }()
	if records == nil {
		p.applyWhole(image)
		return
	}
	p.placing.Store(image)
	c := changes{placement: p, image: image}
	for _, r := range records {
		c.add(r)
	}
	p.remove(c.removed)
	p.assign(image, c.assigned)
	if c.brokersChanged { // only live brokers may be in an ISR
		p.opts.Partitions.Reconsider()
	}
	if c.settingsChanged {
		p.configureBroker(image)
		c.topics = p.opts.Partitions.Topics()
	}
	p.configureTopics(image, c.topics)
	if c.membersChanged || c.slowChanged {
		c.topics = p.opts.Partitions.Topics()
	}
	p.assign(image, p.withNewRules(image, c.topics))
}

// changes collects what Apply has to do when it has passed all records of an image to the method
// add. Three things are not collected, since add does them at once: it counts elections, accepts a
// suspect replica that was elected, and deletes the replicas of a deleted topic.
type changes struct {
	placement       *Placement
	image           *metadata.Image
	assigned        []replica.Assignment
	removed         []wire.TopicIDPartition // the replicas that are not assigned to this broker any more
	topics          []string                // the topics with new settings
	settingsChanged bool                    // a setting of brokers has changed
	brokersChanged  bool                    // a broker has changed its state
	membersChanged  bool                    // a broker has registered, or was removed
	slowChanged     bool                    // a slow or full broker was set aside, or has returned
}

func (c *changes) add(r metadata.Record) {
	p := c.placement
	switch r := r.(type) {
	case *metadata.PartitionRecord:
		if t := c.image.TopicByID(r.Topic); t != nil {
			c.assigned = p.addAssigned(c.assigned, c.image, t, r.Partition)
		}
	case *metadata.PartitionChange:
		if r.BumpLeaderEpoch {
			p.acceptElected(wire.TopicIDPartition{Topic: r.Topic, Partition: r.Partition}, r.Leader)
		}
		p.elections.count(p.last, r)
		if t := c.image.TopicByID(r.Topic); t != nil {
			c.assigned = p.addAssigned(c.assigned, c.image, t, r.Partition)
			c.removed = p.addRemoved(c.removed, t, r.Partition)
		}
	case *metadata.RegisterBroker, *metadata.UnregisterBroker:
		c.brokersChanged, c.membersChanged = true, true
	case *metadata.BrokerState:
		c.brokersChanged = true
	case *metadata.RemoveTopic:
		p.deleteTopic(r.Topic)
		p.opts.OnTopicsDeleted()
	case *metadata.ConfigRecord:
		switch r.Resource.Type {
		case metadata.ResourceTopic, metadata.ResourceMirroredTopic:
			c.topics = append(c.topics, r.Resource.Name)
		case metadata.ResourceBroker, metadata.ResourceCluster:
			c.settingsChanged = true
		case metadata.ResourceBrokerNotes:
			c.slowChanged = c.slowChanged || control.ChangesReplicaConditions(r.Name)
		}
	}
}

// applyWhole applies an image that came as a snapshot, because this broker was too far behind. The
// records between the last image and this one are not known.
func (p *Placement) applyWhole(image *metadata.Image) {
	if _, err := p.setAsideUnproven(image, p.leftovers(image)); err != nil {
		p.opts.Log.Error("could not quarantine replicas that the metadata does not know", "error", err)
	}
	m := p.opts.Partitions
	deleted := map[wire.TopicID]bool{}
	var removed []wire.TopicIDPartition
	for _, r := range m.All() {
		if t := image.TopicByID(r.ID.Topic); t == nil {
			deleted[r.ID.Topic] = true
		} else {
			removed = p.addRemoved(removed, t, r.ID.Partition)
		}
	}
	p.remove(removed)
	for id := range deleted {
		p.deleteTopic(id)
	}
	p.opts.OnTopicsDeleted()
	list := p.assignments(image)
	for _, a := range list {
		t := p.last.TopicByID(a.TopicID)
		if t == nil || int(a.Partition) >= len(t.Partitions) || t.Partitions[a.Partition].LeaderEpoch < a.Epoch {
			p.acceptElected(a.Key(), a.Leader)
		}
	}
	p.configureTopics(image, m.Topics())
	p.assign(image, list)
	m.Reconsider()
	p.configureBroker(image)
}

// withNewRules returns the partitions of these topics that this broker leads with another minimum
// of in-sync replicas, or other slow replicas, than the image gives. Both also depend on settings and
// brokers, so they can change without a record about the partition.
func (p *Placement) withNewRules(image *metadata.Image, topics []string) (list []replica.Assignment) {
	for _, name := range topics {
		t, before := image.Topic(name), p.last.Topic(name)
		if t == nil || before == nil {
			continue
		}
		for i := range wire.Partition(min(len(t.Partitions), len(before.Partitions))) {
			now, then := &t.Partitions[i], &before.Partitions[i]
			if !slices.Contains(now.Replicas, p.opts.Broker) {
				continue
			}
			// Followers need to know of full disks too.
			if !slices.Equal(control.FullReplicas(image, t, i), control.FullReplicas(p.last, before, i)) {
				list = p.addAssigned(list, image, t, i)
				continue
			}
			if now.Leader != p.opts.Broker {
				continue
			}
			isSameMinimum := p.opts.Settings.MinInSync(image, name, now) == p.opts.Settings.MinInSync(p.last, name, then)
			if !isSameMinimum || !slices.Equal(control.SpareReplicas(image, t, i), control.SpareReplicas(p.last, before, i)) {
				list = p.addAssigned(list, image, t, i)
			}
		}
	}
	return list
}

func (p *Placement) configure(topic string, s replica.TopicSettings) {
	if err := p.opts.Partitions.Configure(topic, s); err != nil {
		p.opts.Log.Error("could not apply the settings of a topic", "topic", topic, "error", err)
	}
}

// configureTopics applies the settings of topics.
func (p *Placement) configureTopics(image *metadata.Image, names []string) {
	if len(names) > 0 { // a schedule topic takes a default from its target
		for _, t := range control.Schedules(image) {
			if slices.Contains(names, control.TargetOf(image, t.Name)) {
				names = append(names, t.Name)
			}
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		p.configure(name, TopicSettings(p.opts.Settings, image, name))
	}
}

func (p *Placement) deleteTopic(topic wire.TopicID) {
	if err := p.opts.Partitions.Delete(topic); err != nil {
		p.opts.Log.Error("could not remove a deleted topic from the disk", "topic", topic, "error", err)
	}
}

// remove deletes the replicas that have moved to other brokers.
func (p *Placement) remove(replicas []wire.TopicIDPartition) {
	if err := p.opts.Partitions.Remove(replicas...); err != nil {
		p.opts.Log.Error("could not remove replicas that have moved to other brokers", "error", err)
	}
}

func (p *Placement) assign(image *metadata.Image, list []replica.Assignment) {
	if len(list) == 0 {
		return
	}
	if err := p.opts.Partitions.Assign(list, p.topicSettings(image)); err != nil {
		p.opts.Log.Error("could not open partitions; trying again", "error", err)
		p.retryLater()
	}
}

// retryInterval is the time between two attempts to open replicas.
const retryInterval = time.Second

// retryLater starts a timer to open replicas that could not be opened, for example because the disk
// was full. Without it, they would stay closed until their partitions are changed again. p.mu must
// be locked.
func (p *Placement) retryLater() {
	if p.retryQueued {
		return
	}
	p.retryQueued = true
	time.AfterFunc(retryInterval, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.retryQueued = false
		if !p.ended {
			p.openRemaining()
		}
	})
}

// openRemaining opens the replicas that are assigned to this broker and are not open. p.mu must be
// locked.
func (p *Placement) openRemaining() {
	if p.opts.Disk.Err() != nil {
		p.opening.Forget("")
		return
	}
	var missing []replica.Assignment
	p.last.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			if p.opts.Partitions.Partition(wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)}) == nil {
				missing = p.addAssigned(missing, p.last, t, wire.Partition(i))
			}
		}
		return true
	})
	err := p.opts.Partitions.Assign(missing, p.topicSettings(p.last))
	p.opening.Report("", err)
	if err != nil {
		p.opts.Log.Warn("could not open partitions; trying again", "error", err)
		p.retryLater()
	}
}
