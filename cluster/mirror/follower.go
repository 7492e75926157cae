package mirror

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/pace"
	"github.com/kraftgo/kraftgo/wire"
)

// follower has the partitions of one mirror that this broker leads.
type follower struct {
	service     *Service
	name        string
	copiedBytes atomic.Int64
	comparisons comparisons
	limiter     pace.Limiter // of fetches, audits and comparisons together

	// definition and link are changed with Service.reconciling and mu locked.
	mu         sync.Mutex
	definition *definition
	link       *link  // nil: the mirror is paused, has no partitions here, or cannot connect
	problem    string // why it cannot connect
	copies     map[wire.TopicIDPartition]*partitionCopy
}

// reconcile makes the follower copy the partitions that this broker leads in an image. Nothing is appended to
// other partitions after it has returned. It returns false if some partitions are not ready yet.
func (f *follower) reconcile(m *metadata.Image, d *definition) (isComplete bool) {
	o := &f.service.opts
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.copies
	f.copies, isComplete = make(map[wire.TopicIDPartition]*partitionCopy, len(before)), true
	var topics []topic
	if d != nil && d.unreadable == nil {
		topics = topicsOf(m, f.name)
	}
	for _, t := range topics {
		sourceID, audits := t.sourceID(), readList[wire.Partition](t, auditKey)
		epochs := readList[wire.LeaderEpoch](t, sourceEpochsKey)
		for i := range t.Partitions {
			info, key := &t.Partitions[i], wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)}
			if info.Leader != o.Broker || !t.isFollowing() {
				continue
			}
			p, c := o.Partitions.Partition(key), before[key]
			if p == nil || p.CheckLeads(info.LeaderEpoch) != wire.ErrNone {
				isComplete = false
				continue
			}
			if c != nil && c.partition == p && c.epoch == info.LeaderEpoch {
				delete(before, key)
			} else {
				c = newPartitionCopy(p, info.LeaderEpoch, sourceID)
			}
			f.copies[key] = c
			c.mu.Lock()
			_, isNoted := slices.BinarySearch(audits, key.Partition)
			c.audit.setNoted(isNoted)
			// Without compaction, the last batch of the copy shows whether the logs fit.
			if c.epochs.isNoting = len(epochs) > 0 || p.Settings().Compact; i < len(epochs) {
				c.epochs.noted = epochs[i]
			}
			if reason := t.stopOf(key.Partition); reason != "" && !c.isDiverged {
				c.diverge("%s", reason)
			}
			c.mu.Unlock()
		}
	}
	for _, c := range before {
		c.mu.Lock()
		c.isReleased = true
		c.mu.Unlock()
	}
	isChanged := f.definition == nil || d == nil || f.definition.text != d.text || f.definition.login != d.login
	if isChanged && d != nil {
		f.limiter.SetRate(float64(d.BytesPerSecond))
	}
	if f.definition = d; f.link != nil && (isChanged || len(f.copies) == 0) {
		f.closeLink()
	}
	if f.problem = ""; f.link == nil && len(f.copies) > 0 && !d.IsPaused {
		source, err := f.service.connect(d)
		if err != nil {
			f.problem = err.Error()
			return false
		}
		f.link = startLink(f, d, source)
	}
	if f.link != nil {
		signal(f.link.unrouted)
	}
	return isComplete
}

// closeLink ends the fetches. The partitions begin anew with the next link, unless they have diverged.
func (f *follower) closeLink() {
	f.link.cancel()
	f.link = nil
	for _, c := range f.copies {
		c.mu.Lock()
		if c.puller = nil; !c.isDiverged {
			c.retryAt, c.trouble, c.isStopped, c.isFinal = time.Time{}, trouble{}, false, false
		}
		c.distrust()
		c.mu.Unlock()
	}
}

func (f *follower) allCopies() []*partitionCopy {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.copies))
}

func (f *follower) copyOf(key wire.TopicIDPartition) *partitionCopy {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.copies[key]
}

// link has the connections of a follower with the source, while the mirror's definition stays the same.
type link struct {
	follower   *follower
	definition *definition
	source     *source
	ctx        context.Context
	cancel     context.CancelFunc
	unrouted   chan struct{} // signalled when a partition may need a route
	heldAtStep chan struct{} // signalled while a partition waits for its target; see stepGate
	running    sync.WaitGroup
}

func startLink(f *follower, d *definition, s *source) *link {
	l := &link{follower: f, definition: d, source: s, unrouted: make(chan struct{}, 1), heldAtStep: make(chan struct{}, 1)}
	l.ctx, l.cancel = context.WithCancel(f.service.ctx)
	f.service.running.Go(func() {
		l.running.Go(l.releaseSteps)
		pullers := map[int32]*puller{}
		for l.ctx.Err() == nil {
			sleep(l.ctx, l.route(pullers), l.unrouted)
		}
		l.running.Wait()
		s.client.Close()
	})
	return l
}

// route gives the partitions without a puller to those of their leaders at the source. It returns the time until
// the next one is due.
func (l *link) route(pullers map[int32]*puller) (pause time.Duration) {
	pause = math.MaxInt64
	var due []*partitionCopy
	names := map[string]bool{}
	for _, c := range l.follower.allCopies() {
		c.mu.Lock()
		switch wait := time.Until(c.retryAt); {
		case c.puller != nil || c.isFinal:
		case wait > minRetryPause/2:
			pause = min(pause, wait)
		default:
			due, names[c.partition.Name.Topic] = append(due, c), true
		}
		c.mu.Unlock()
	}
	if len(due) == 0 {
		return pause
	}
	found, err := l.source.topics(l.ctx, slices.Collect(maps.Keys(names)))
	added := map[*puller][]*partitionCopy{}
	for _, c := range due {
		if c.partition.CheckLeads(c.epoch) != wire.ErrNone {
			l.follower.service.retryLater() // its log was opened again, or a newer image is on its way
		}
		c.mu.Lock()
		if l.ctx.Err() == nil && !c.isFinal && c.findRoute(found, err) {
			p := pullers[c.route.leader]
			if p == nil {
				p = newPuller(l, c.route.leader)
				pullers[p.broker] = p
				l.running.Go(func() { p.run(l.ctx) })
			}
			c.puller, added[p] = p, append(added[p], c)
			c.followsDeletes = l.definition.FollowDeletes
			c.distrust()
		}
		c.mu.Unlock()
	}
	for p, list := range added {
		p.wake(list...)
	}
	return 0
}

// findRoute sets the route from the source's metadata, or from the error of the request for it.
func (c *partitionCopy) findRoute(found sourceTopics, err error) bool {
	name := c.partition.Name
	switch t, gone, problem := found.of(name.Topic, c.sourceID); {
	case err != nil:
		c.fail(err.Error())
	case gone != "":
		c.stop(false, "%s", gone)
	case problem != "":
		c.fail(problem)
	case int(name.Partition) >= len(t.partitions):
		c.stop(false, "the source does not have this partition any more")
	case t.partitions[name.Partition].leader < 0:
		c.fail("the partition has no leader at the source")
	default:
		if c.route.leader >= 0 && c.route != t.partitions[name.Partition] {
			c.electedAt = time.Now()
		}
		c.route = t.partitions[name.Partition]
		return true
	}
	return false
}

// afterResponse is called for each partition of a fetch, with its lock.
func (l *link) afterResponse(c *partitionCopy, sentAt time.Time) {
	if c.isVerified {
		c.checkTransactions()
	}
	if !c.isVerified {
		return
	}
	c.noteProgress(sentAt)
	c.followStart()
	if c.audit.mayBegin(c) {
		c.audit.isRunning = true
		l.running.Go(func() { l.runAudit(c) })
	}
}

// limitBytes returns the size of a response: at most what the rate allows in half a second.
func (l *link) limitBytes(most int) int {
	if rate := l.definition.BytesPerSecond; rate > 0 {
		return int(min(int64(most), rate/2))
	}
	return most
}

// pace waits until the mirror's rate allows more after a response of this size.
func (f *follower) pace(ctx context.Context, size int) {
	if size > 0 {
		f.limiter.Wait(size, 0, ctx.Done())
	}
}
