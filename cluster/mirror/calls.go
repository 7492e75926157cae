package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// callKind is what the controller asks of a broker.
type callKind string

const (
	// callStatus returns the status of the partitions that the broker leads.
	callStatus callKind = "status"
	// callAudits is callStatus for the partitions whose audit is due or has passed, and for others that need a note.
	callAudits callKind = "audits"
	// callConfirm has the partitions verify their ends again, and waits until they have all that the source has.
	callConfirm callKind = "confirm"
	// callSettle waits until the replicas of frozen topics have all that the leader has. If a topic's note says so,
	// it first aborts the open transactions.
	callSettle callKind = "settle"
	// callCompare begins or continues a comparison with the source, and waits for its end.
	callCompare callKind = "compare"
	callOffsets callKind = "offsets"
	// callGroups returns the offsets that the broker's groups have in the topics, whose names are sorted.
	callGroups callKind = "groups"
	// callTrim tells the leaders of repartition topics up to where the offsets of groups are copied.
	callTrim callKind = "trim"
)

const (
	// callWait bounds the waits of the calls, and callTimeout the rest of a call.
	callWait    = 3 * time.Second
	callTimeout = 3 * time.Second
)

// call is a request of the controller to a broker. The leader of a schedule topic sends callStatus too.
type call struct {
	Kind       callKind                 `json:"Kind"`
	Index      wire.Index               `json:"Index"` // of the metadata that the broker must have
	Mirror     string                   `json:"Mirror"`
	Topics     []string                 `json:"Topics,omitempty"` // for callStatus, also topics that the mirror does not have
	Comparison string                   `json:"Comparison,omitempty"`
	Groups     []groupOffsets           `json:"Groups,omitempty"`
	IsTrial    bool                     `json:"IsTrial,omitempty"` // for callOffsets: see [groups.CopyMode]
	Carried    map[string][]wire.Offset `json:"Carried,omitempty"` // for callTrim, by topic and partition
}

type groupOffsets struct {
	Group   string                  `json:"Group"`
	Offsets []groups.MirroredOffset `json:"Offsets"`
}

// reply is the response to a call.
type reply struct {
	Problem    string                   `json:"Problem,omitempty"` // why the broker cannot connect to the source
	Partitions []partitionStatus        `json:"Partitions,omitempty"`
	Codes      []wire.ErrorCode         `json:"Codes,omitempty"` // for each of Groups
	Committed  []groups.CommittedOffset `json:"Committed,omitempty"`
}

// partitionStatus is a partition as its leader reports it.
type partitionStatus struct {
	Topic        string                `json:"Topic"`
	Partition    wire.Partition        `json:"Partition,omitempty"`
	Epoch        wire.LeaderEpoch      `json:"Epoch,omitempty"`
	Start        wire.Offset           `json:"Start,omitempty"`
	End          wire.Offset           `json:"End,omitempty"`
	Watermark    wire.Offset           `json:"Watermark,omitempty"`
	Stable       wire.Offset           `json:"Stable,omitempty"`
	IsSettled    bool                  `json:"IsSettled,omitempty"` // no earlier leader had a higher watermark
	Open         []mirrors.Transaction `json:"Open,omitempty"`
	SourceEnd    wire.Offset           `json:"SourceEnd,omitempty"`
	OffsetBytes  int64                 `json:"OffsetBytes,omitempty"` // the average size of a record
	MillisBehind int64                 `json:"MillisBehind,omitempty"`
	IsVerified   bool                  `json:"IsVerified,omitempty"`
	Problem      string                `json:"Problem,omitempty"`
	IsStopped    bool                  `json:"IsStopped,omitempty"`
	IsAuditDue   bool                  `json:"IsAuditDue,omitempty"`
	IsAudited    bool                  `json:"IsAudited,omitempty"`
	Comparison   comparison            `json:"Comparison,omitzero"`
	AuditFailure string                `json:"AuditFailure,omitempty"`
	IsDiverged   bool                  `json:"IsDiverged,omitempty"`
	SourceEpoch  *wire.LeaderEpoch     `json:"SourceEpoch,omitempty"` // for whose note the partition waits
	// MillisSinceGap is the time since this leader last passed records that the source had deleted; 0: never.
	MillisSinceGap int64 `json:"MillisSinceGap,omitempty"`
}

// stableOffset returns the offset below which the replicas have all records, and the ends of their transactions.
func (p *partitionStatus) stableOffset() wire.Offset {
	stable := p.Stable
	for _, t := range p.Open {
		stable = min(stable, wire.Offset(t.FirstOffset))
	}
	return stable
}

// ServeBroker serves a call of the controller.
func (s *Service) ServeBroker(ctx context.Context, request []byte) ([]byte, error) {
	var q call
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	if err := s.opts.Await(ctx, q.Index); err != nil {
		return nil, err
	}
	if q.Kind == callOffsets {
		return json.Marshal(reply{Codes: s.commitOffsets(ctx, &q)})
	}
	if q.Kind == callGroups {
		all, err := s.opts.Groups.Committed(ctx)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply{Committed: slices.DeleteFunc(all, func(o groups.CommittedOffset) bool { _, ok := slices.BinarySearch(q.Topics, o.Topic); return !ok })})
	}
	if q.Kind == callSettle || q.Kind == callConfirm {
		s.retryLater()
	}
	if s.reconcile(); s.ctx.Err() != nil {
		return nil, errors.New("the broker stops")
	}
	f := s.follower(q.Mirror)
	if q.Kind == callConfirm && f != nil {
		f.verifyAgain(q.Topics)
	}
	for deadline, pause := time.Now().Add(callWait), holdPause; ; pause = backoff.Double(pause, holdPause, 10*holdPause) {
		a, isDone := s.describe(&q, f)
		if isDone || time.Now().After(deadline) || !sleep(ctx, pause, nil) {
			return json.Marshal(a)
		}
	}
}

// describe returns the reply to a call, and whether the call has nothing to wait for. f may be nil.
func (s *Service) describe(q *call, f *follower) (a reply, isDone bool) {
	m := s.image()
	d := s.workingDefinition(m, q.Mirror)
	if isDone = true; f != nil {
		f.mu.Lock()
		a.Problem = f.problem
		f.mu.Unlock()
	}
	for _, name := range q.Topics {
		t, isOwn := topicOf(m, q.Mirror, name)
		if isOwn = isOwn && f != nil && d != nil && d.unreadable == nil; t.Topic == nil || !isOwn && q.Kind != callStatus {
			continue
		}
		ends := readList[wire.Offset](t, endsKey)
		for i := range t.Partitions {
			info := &t.Partitions[i]
			if info.Leader != s.opts.Broker {
				continue
			}
			key := wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)}
			if q.Kind == callAudits && !f.copyOf(key).needsNote() {
				continue
			}
			p := s.opts.Partitions.Partition(key)
			if p == nil || p.CheckLeads(info.LeaderEpoch) != wire.ErrNone {
				continue
			}
			if q.Kind == callSettle && t.note[switchKey] == aborting {
				abortTransactions(p, info.LeaderEpoch)
			}
			status := describePartition(p, info.LeaderEpoch)
			if isOwn {
				if c := f.copyOf(p.ID); c != nil {
					c.describe(&status)
				}
			}
			switch q.Kind {
			case callTrim:
				if carried := q.Carried[name]; i < len(carried) {
					f.copyOf(key).setCarried(carried[i])
				}
			case callConfirm:
				isDone = isDone && (status.Problem != "" || status.IsVerified && status.Watermark >= status.SourceEnd && !status.IsAuditDue)
			case callSettle:
				isDone = isDone && status.Watermark == status.End
			case callCompare:
				upTo := status.Watermark
				if i < len(ends) {
					upTo = min(upTo, ends[i])
				} else if t.isWritable() {
					upTo = 0 // it was added after the cut-over
				}
				status.Comparison = f.compare(q.Comparison, d, t, p, upTo)
				isDone = isDone && status.Comparison.IsDone
			}
			a.Partitions = append(a.Partitions, status)
		}
	}
	return a, isDone
}

func describePartition(p *replica.Partition, epoch wire.LeaderEpoch) partitionStatus {
	s := partitionStatus{Topic: p.Name.Topic, Partition: p.Name.Partition, Epoch: epoch, Start: p.Log().Start(), IsSettled: p.HasSettledWatermark(), Stable: p.LastStableOffset(), Watermark: p.HighWatermark()}
	for _, t := range p.Log().OpenTransactions() {
		s.Open = append(s.Open, mirrors.Transaction{Partition: int32(s.Partition), ProducerID: int64(t.ID), FirstOffset: int64(t.TransactionStart)})
	}
	s.End = p.Log().End() // last, so that it covers the marker of a transaction that is not listed
	return s
}

// abortTransactions appends a marker for each open transaction. After an error the transaction stays open, and
// the controller calls again.
func abortTransactions(p *replica.Partition, epoch wire.LeaderEpoch) {
	end := p.Log().End()
	if markers, err := abortMarkers(p.Log(), end); err == nil && len(markers) > 0 {
		_ = p.AppendMirrored(replica.Mirrored{Epoch: epoch, End: end, Batches: slices.Concat(markers...)})
	}
}

// confirmationLifetime is the longest pause between two attempts of one cut-over.
const confirmationLifetime = time.Minute

// verifyAgain makes the partitions of topics, whose names are sorted, compare their last batches with the source.
// They do that once for all attempts of a cut-over, since it can take longer than an attempt.
func (f *follower) verifyAgain(topics []string) {
	pullers := map[*puller]bool{}
	for _, c := range f.allCopies() {
		if _, ok := slices.BinarySearch(topics, c.partition.Name.Topic); ok {
			c.mu.Lock()
			if c.puller != nil && c.isVerified && c.end >= c.sourceEnd && (c.confirmedEnd != c.end || time.Since(c.confirmedAt) > confirmationLifetime) {
				c.distrust()
				pullers[c.puller] = true
			}
			if !c.isVerified || c.confirmedEnd == c.end {
				c.confirmedAt, c.confirmedEnd = time.Now(), c.end
			}
			c.mu.Unlock()
		}
	}
	for p := range pullers {
		p.wake()
	}
}

// commitOffsets serves callOffsets.
func (s *Service) commitOffsets(ctx context.Context, q *call) []wire.ErrorCode {
	type result struct {
		index int
		code  wire.ErrorCode
	}
	m, codes, results := s.image(), slices.Repeat([]wire.ErrorCode{wire.ErrRequestTimedOut}, len(q.Groups)), make(chan result, len(q.Groups))
	for i, g := range q.Groups {
		// The call may be late, from a controller that has been replaced since.
		offsets := slices.DeleteFunc(g.Offsets, func(o groups.MirroredOffset) bool {
			t, ok := topicOf(m, q.Mirror, o.Topic)
			return !ok || t.ID != o.TopicID || t.isWritable()
		})
		s.opts.Groups.CopyOffsets(g.Group, offsets, q.IsTrial, func(code wire.ErrorCode) { results <- result{i, code} })
	}
	for range q.Groups {
		select {
		case r := <-results:
			codes[r.index] = r.code
		case <-ctx.Done():
			return codes
		}
	}
	return codes
}

// callBrokers sends calls to brokers at the same time. It returns the replies, and the error of one that is missing.
func (s *Service) callBrokers(ctx context.Context, m *metadata.Image, calls map[wire.BrokerID]*call) (replies map[wire.BrokerID]reply, first error) {
	replies = map[wire.BrokerID]reply{}
	var mu sync.Mutex
	var running sync.WaitGroup
	for id, q := range calls {
		running.Go(func() {
			a, err := s.callBroker(ctx, m, id, *q)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				first = fmt.Errorf("broker %d here: %w", id, err)
			} else {
				replies[id] = a
			}
		})
	}
	running.Wait()
	return replies, first
}

func (s *Service) callBroker(ctx context.Context, m *metadata.Image, id wire.BrokerID, q call) (a reply, err error) {
	b, timeout := m.Broker(id), callTimeout
	if b == nil {
		return a, wire.ErrLeaderNotAvailable
	}
	if q.Kind == callConfirm || q.Kind == callSettle || q.Kind == callCompare {
		timeout += callWait
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	q.Index = m.Index()
	response, err := s.opts.Call(ctx, b, []byte(toJSON(q)))
	if err == nil {
		err = json.Unmarshal(response, &a)
	}
	return a, err
}

// leaderStatuses has what the leaders of partitions have reported.
type leaderStatuses struct {
	partitions map[wire.TopicPartition]*partitionStatus
	problems   []string
}

// of returns the status of a partition, or nil if its leader has reported none.
func (l leaderStatuses) of(topic string, i int) *partitionStatus {
	return l.partitions[wire.TopicPartition{Topic: topic, Partition: wire.Partition(i)}]
}

// askLeaders sends a call to the leaders of the partitions of topics, which are those of the image m, sorted by name.
func (s *Service) askLeaders(ctx context.Context, m *metadata.Image, q call, topics []topic) leaderStatuses {
	calls := map[wire.BrokerID]*call{}
	for _, t := range topics {
		for i := range t.Partitions {
			leader := t.Partitions[i].Leader
			if leader == wire.NoBroker {
				continue
			}
			if calls[leader] == nil {
				calls[leader] = new(q)
			}
			if c := calls[leader]; len(c.Topics) == 0 || c.Topics[len(c.Topics)-1] != t.Name {
				c.Topics = append(c.Topics, t.Name)
			}
		}
	}
	replies, _ := s.callBrokers(ctx, m, calls) // the caller finds that partitions are missing
	out := leaderStatuses{partitions: map[wire.TopicPartition]*partitionStatus{}}
	for id, a := range replies {
		if a.Problem != "" {
			out.problems = append(out.problems, fmt.Sprintf("broker %d: %s", id, a.Problem))
		}
		for i := range a.Partitions {
			p := &a.Partitions[i]
			if t := m.Topic(p.Topic); t != nil && p.Partition >= 0 && int(p.Partition) < len(t.Partitions) && t.Partitions[p.Partition].LeaderEpoch == p.Epoch {
				out.partitions[wire.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = p
			}
		}
	}
	slices.Sort(out.problems)
	return out
}
