package lag

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// Lag is how far a group is behind in one topic. Records and Behind count only the partitions for
// which the group has committed offsets.
type Lag struct {
	Group, Topic string
	Records      int64         // that the group has not read
	Behind       time.Duration // age of the oldest record among them; 0: there is none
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
}

const (
	// After a measurement, a Monitor rests for restFactor times as long as the measurement took. So
	// it is busy for at most 1/restFactor of the time.
	restFactor = 100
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
	opts Options
	mu   struct {
		sync.Mutex
		lags    []Lag
		nextDue time.Time     // when the next measurement may begin
		running chan struct{} // closed when the running measurement has ended; nil: none runs
	}
}

// New returns a monitor that has not measured yet.
func New(o Options) *Monitor {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Monitor{opts: o}
}

// Lags returns the lags of the last measurement. If that was long enough ago, it measures again,
// and waits a moment for the result.
func (m *Monitor) Lags() []Lag {
	m.mu.Lock()
	if m.mu.running == nil && !m.opts.Now().Before(m.mu.nextDue) {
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
	return m.mu.lags
}

// run measures once.
func (m *Monitor) run() {
	ctx, cancel := context.WithTimeout(m.opts.Stopping, maxMeasurement)
	defer cancel()
	begun := m.opts.Now()
	lags, err := m.Measure(ctx)
	ended := m.opts.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		lags = nil // old lags would look as if the groups stood still
	}
	m.mu.lags, m.mu.nextDue = lags, ended.Add(max(restFactor*ended.Sub(begun), minInterval))
	close(m.mu.running)
	m.mu.running = nil
}

// Measure returns the present lags. Unlike Lags, it measures each time.
func (m *Monitor) Measure(ctx context.Context) ([]Lag, error) {
	image := m.opts.Image()
	if image.Level() < metadata.LevelOfLag {
		return nil, nil
	}
	var assignments []groups.Assignment
	if m.opts.Assignments != nil {
		assignments = m.opts.Assignments()
	}
	committed, err := m.opts.Committed(ctx)
	if err != nil {
		return nil, err
	}
	uncommitted := uncommittedPartitions(image, assignments, committed)
	unread := m.askLeaders(ctx, image, append(slices.Clip(committed), uncommitted...))
	now := m.opts.Now().UnixMilli()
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
		if since := unread[i].Since; since != wire.NoTimestamp {
			l.Behind = max(l.Behind, time.Duration(now-int64(since))*time.Millisecond)
		}
	}
	return addUncommitted(out, uncommitted, unread[len(committed):]), nil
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
	for leader, q := range questions {
		b := image.Broker(leader)
		if b == nil || b.Fenced {
			continue
		}
		asking.Go(func() {
			for j, u := range m.ask(ctx, b, q.offsets) {
				out[q.indexes[j]] = u
			}
		})
	}
	asking.Wait()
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
