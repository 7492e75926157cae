package lag

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

// Lag is how far a group is behind in one topic. Records and Behind count only the partitions for
// which the group has committed offsets.
type Lag struct {
	Group, Topic string
	Records      int64          // that the group has not read
	Behind       backlog.Oldest // age of the oldest record among them; 0: there is none
	// Uncommitted counts all records of the other partitions that are assigned to members. How many of
	// them the members have read or skipped is not known.
	Uncommitted  int64
	HasNoOffsets bool // no partition counts for Records and Behind
}

// Options are what a [Monitor] needs of its node.
type Options struct {
	Broker wire.BrokerID // this one
	Image  func() *metadata.Image
	// Committed returns the committed offsets of the groups that this broker coordinates. In this
	// list, all offsets of one group in one topic follow each other.
	Committed func(context.Context) ([]groups.CommittedOffset, error)
	// Assignments returns what is assigned to the members of these groups. It may be nil.
	Assignments func() []groups.Assignment
	// Local returns what is unread in partitions that this broker leads. Remote asks another broker
	// for the same, in partitions that the other broker leads.
	Local  func([]replica.PartitionOffset) []replica.Unread
	Remote func(context.Context, *metadata.BrokerInfo, []replica.PartitionOffset) ([]replica.Unread, error)
	// Stopping is a context that ends when the node begins to stop. A measurement ends then too.
	Stopping context.Context
	Now      func() time.Time // nil: time.Now

	Duties *background.TaskStatuses // may be nil
}

const (
	// After a measurement, a Monitor rests for restFactor times as long as the measurement took. So
	// it is busy for at most 1/restFactor of the time.
	restFactor = 100
	// workPerOffset is the processor time for one offset, as measured with 100 groups that lag in 1,000
	// partitions. A measurement that takes longer has waited, for a paused broker or a disk. Waiting
	// earns no rest.
	workPerOffset = 5 * time.Microsecond
	// slowResultGrace is how long the result of a slow measurement is used after the next one is due.
	// Where all measurements are slow, no scrape would get a result otherwise.
	slowResultGrace = time.Minute
	// minInterval is the shortest time between two measurements. Several Prometheus servers may ask
	// for the lags at about the same time.
	minInterval = time.Second
	// maxWait bounds how long Lags waits for a measurement.
	maxWait = 2 * time.Second
	// maxMeasurement bounds a measurement. A broker that does not respond delays it.
	maxMeasurement = 15 * time.Second
)

// Monitor measures the lags of the groups that this broker coordinates. Any goroutine may use it.
type Monitor struct {
	opts      Options
	worker    *background.Worker
	hasFailed atomic.Bool // a part of the present measurement

	mu struct {
		sync.Mutex
		lags    []Lag
		begun   time.Time     // when the measurement of lags began
		expiry  time.Time     // from when lags are too old to be returned
		nextDue time.Time     // when the next measurement may begin
		running chan struct{} // closed when the running measurement has ended; nil: none runs
		retry   *time.Timer   // nil: no measurement has failed
	}
}

// New returns a monitor that has not measured yet.
func New(o Options) *Monitor {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Monitor{opts: o, worker: o.Duties.Start(o.Stopping, background.Lag, "")}
}

// Lags returns the lags of the last measurement. If that was long enough ago, it measures again,
// and waits a moment for the result. It returns nothing rather than lags that are out of date.
func (m *Monitor) Lags() []Lag {
	lags, _ := m.LagsWithAge()
	return lags
}

// LagsWithAge is like Lags, and also returns how long ago their measurement began.
func (m *Monitor) LagsWithAge() ([]Lag, time.Duration) {
	calledAt := m.opts.Now()
	m.mu.Lock()
	if m.mu.running == nil && !calledAt.Before(m.mu.nextDue) {
		m.mu.running = make(chan struct{})
		go m.run() // ends after maxMeasurement at the latest
	}
	running := m.mu.running
	m.mu.Unlock()
	if running != nil {
		select {
		case <-running:
		case <-time.After(maxWait):
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !calledAt.Before(m.mu.expiry) {
		return nil, 0
	}
	return m.mu.lags, m.opts.Now().Sub(m.mu.begun)
}

// run measures once.
func (m *Monitor) run() {
	ctx, cancel := context.WithTimeout(m.opts.Stopping, maxMeasurement)
	defer cancel()
	begun := m.opts.Now()
	m.worker.Expect(maxMeasurement)
	lags, offsets, err := m.measure(ctx)
	m.report("", err != nil, errOffsets)
	m.worker.Rest()
	ended := m.opts.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		lags = nil // old lags would look as if the groups stood still
	}
	due, expiry := schedule(ended.Sub(begun), offsets)
	m.mu.lags, m.mu.begun = lags, begun
	m.mu.nextDue, m.mu.expiry = begun.Add(due), begun.Add(expiry)
	m.retryAfterFailureLocked(m.mu.nextDue.Sub(ended))
	close(m.mu.running)
	m.mu.running = nil
}

// schedule returns how long after the beginning of a measurement the next one is due, and how long
// after it the result expires.
func schedule(took time.Duration, offsets int) (due, expiry time.Duration) {
	busy := min(took, time.Duration(offsets)*workPerOffset)
	// A measurement that has outlasted its limit was suspended, and its result is old already.
	due = min(took, maxMeasurement) + max(restFactor*busy, minInterval)
	if took > maxWait/2 {
		return due, due + slowResultGrace
	}
	return due, due
}

// Measure returns the present lags. Unlike Lags, it measures each time.
func (m *Monitor) Measure(ctx context.Context) ([]Lag, error) {
	lags, _, err := m.measure(ctx)
	return lags, err
}

// measure is Measure, and also returns how many offsets it has looked at.
func (m *Monitor) measure(ctx context.Context) (_ []Lag, offsets int, _ error) {
	image := m.opts.Image()
	var assignments []groups.Assignment
	if m.opts.Assignments != nil {
		assignments = m.opts.Assignments()
	}
	committed, err := m.opts.Committed(ctx)
	if err != nil {
		return nil, len(committed), err
	}
	committed = slices.DeleteFunc(committed, func(c groups.CommittedOffset) bool { return strings.HasSuffix(c.Group, admincall.SentLettersSuffix) })
	uncommitted := uncommittedPartitions(image, assignments, committed)
	unread := m.askLeaders(ctx, image, append(slices.Clip(committed), uncommitted...))
	now := m.opts.Now()
	var out []Lag
	for i, c := range committed {
		if unread[i].Records < 0 {
			continue
		}
		if n := len(out); n == 0 || out[n-1].Group != c.Group || out[n-1].Topic != c.Topic {
			out = append(out, Lag{Group: c.Group, Topic: c.Topic})
		}
		l := &out[len(out)-1]
		l.Records += unread[i].Records
		if unread[i].Records > 0 {
			l.Behind.Add(backlog.Age(unread[i].Since, now))
		}
	}
	return addUncommitted(out, uncommitted, unread[len(committed):]), len(unread), nil
}

// askLeaders returns what there is to read after each committed offset. Records is -1 if that is
// not known.
func (m *Monitor) askLeaders(ctx context.Context, image *metadata.Image, committed []groups.CommittedOffset) []replica.Unread {
	out := make([]replica.Unread, len(committed))
	type question struct {
		offsets []replica.PartitionOffset
		indexes []int // for each element of offsets, its index in the parameter committed
	}
	questions := map[wire.BrokerID]*question{}
	var topic *metadata.Topic
	for i, c := range committed {
		out[i].Records = -1
		if topic == nil || topic.Name != c.Topic {
			topic = image.Topic(c.Topic)
		}
		if topic == nil || int(c.Partition) >= len(topic.Partitions) {
			continue
		}
		leader := topic.Partitions[c.Partition].Leader
		q := questions[leader]
		if q == nil {
			q = &question{}
			questions[leader] = q
		}
		q.offsets = append(q.offsets, replica.PartitionOffset{Partition: wire.TopicIDPartition{Topic: topic.ID, Partition: c.Partition}, Offset: c.Offset})
		q.indexes = append(q.indexes, i)
	}
	var asking sync.WaitGroup
	parts := map[string]bool{}
	for leader, q := range questions {
		b := image.Broker(leader)
		if b == nil || b.Fenced {
			continue
		}
		part := fmt.Sprint("broker ", leader)
		parts[part] = true
		asking.Go(func() {
			answer := m.ask(ctx, b, q.offsets)
			m.report(part, answer == nil, errLeader)
			for j, u := range answer {
				out[q.indexes[j]] = u
			}
		})
	}
	asking.Wait()
	m.worker.KeepOnly(parts)
	return out
}

// ask asks one leader. It returns nothing if the leader does not answer.
func (m *Monitor) ask(ctx context.Context, b *metadata.BrokerInfo, offsets []replica.PartitionOffset) []replica.Unread {
	if b.Broker == m.opts.Broker {
		return m.opts.Local(offsets)
	}
	answer, err := m.opts.Remote(ctx, b, offsets)
	if err != nil || len(answer) != len(offsets) {
		return nil
	}
	return answer
}
