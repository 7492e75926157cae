package recordcmd

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
)

// endOffsets has, for each partition, the offset at which a run with --until or --last stops. This
// offset comes from --until, but it is never after the end that the partition had when the run
// began. For example, --until offset:100 lets the run stop at offset 80 if the partition ended
// there. A partition is removed from endOffsets when the run has read it up to this offset.
type endOffsets struct {
	at         map[string]map[int32]int64
	next       map[operate.TopicPartition]int64 // where the run is in each partition
	emptyPolls int                              // in a row
	// throttledUntil is when the last throttle of a broker ends, in nanoseconds since 1970.
	throttledUntil atomic.Int64
	// lookAhead has the offsets right after those at which a time stops the run.
	lookAhead map[operate.TopicPartition]offsetRange
}

func newEndOffsets() *endOffsets {
	return &endOffsets{at: map[string]map[int32]int64{}, next: map[operate.TopicPartition]int64{}, lookAhead: map[operate.TopicPartition]offsetRange{}}
}

// findEndOffsets looks up the offset at which the run stops in each partition. It leaves out
// partitions in which the run has nothing to read, since it would begin at this offset or after it.
func findEndOffsets(s *connection.Session, r *consumeRun) (*endOffsets, error) {
	out := newEndOffsets()
	if len(r.readable) == 0 {
		return out, nil
	}
	topics := r.readable.Topics()
	// These look up the offsets of whole topics, and return an error if any partition has no leader.
	// That does not matter if the run does not read this partition.
	ends, err := s.Cluster.EndOffsets(s.Ctx, r.readCommitted, topics...)
	if err != nil && !hasAll(ends, r.readable) {
		return nil, err
	}
	places := ends
	if r.until.Kind != operate.AtEnd {
		if places, err = s.Cluster.FindOffsets(s.Ctx, *r.until, topics...); err != nil && !hasAll(places, r.readable) {
			return nil, err
		}
	}
	begins, err := s.Cluster.FindOffsets(s.Ctx, r.from, topics...)
	if err != nil && !hasAll(begins, r.readable) {
		return nil, err
	}
	if r.group != "" {
		committed, err := s.Admin.FetchOffsetsForTopics(s.Ctx, r.group, topics...)
		if err != nil {
			return nil, operate.WrapError("look up the offsets of group "+r.group, err)
		}
		for _, o := range committed.Sorted() {
			if o.Err != nil {
				return nil, operate.WrapError("look up the offsets of group "+r.group, o.Err)
			}
			if o.At >= 0 {
				begins[o.Topic][o.Partition] = o.At
			}
		}
	}
	for topic, partitions := range r.readable {
		out.at[topic] = map[int32]int64{}
		for p := range partitions {
			if stop := places[topic][p]; r.until.Kind == operate.AtTime && stop+1 < ends[topic][p] {
				out.lookAhead[operate.TopicPartition{Topic: topic, Partition: p}] = offsetRange{stop, min(stop+records.TimeLookAhead, ends[topic][p])}
			}
			if end := min(ends[topic][p], places[topic][p]); begins[topic][p] < end {
				out.at[topic][p], out.next[operate.TopicPartition{Topic: topic, Partition: p}] = end, begins[topic][p]
			}
		}
	}
	return out, nil
}

// hasAll reports whether offsets has an offset for each of the wanted partitions.
func hasAll[V any](offsets operate.PartitionOffsets, wanted map[string]map[int32]V) bool {
	for topic, partitions := range wanted {
		for p := range partitions {
			if _, ok := offsets[topic][p]; !ok {
				return false
			}
		}
	}
	return true
}

// countUnfinished returns how many partitions the run has not read to their ends.
func (e *endOffsets) countUnfinished() int {
	n := 0
	for _, partitions := range e.at {
		n += len(partitions)
	}
	return n
}

// noteRecord reports whether a record lies before the offset at which the run stops in its
// partition. If it is the last such record, noteRecord removes the partition.
func (e *endOffsets) noteRecord(r *kgo.Record) bool {
	end, ok := e.at[r.Topic][r.Partition]
	if !ok {
		return false
	}
	e.emptyPolls, e.next[operate.TopicPartition{Topic: r.Topic, Partition: r.Partition}] = 0, r.Offset+1
	if r.Offset+1 >= end {
		delete(e.at[r.Topic], r.Partition)
	}
	return r.Offset < end
}

// A run with --until end must not end at the first poll without a record, since there may still be
// records to read. For example, if the leader of a partition is gone, the client may wait ten
// seconds for the old leader before it sends requests to the new one. So after pollsBeforeCheck
// polls without a record, the run asks the leaders of the remaining partitions for their end
// offsets. If the leaders answer, the run ends after pollsAfterCheck more polls without a record.
// Silence alone proves nothing, so it then looks for the records that it has not got.
const (
	pollsBeforeCheck = 2
	pollsAfterCheck  = 4
)

// OnBrokerThrottle implements [kgo.HookBrokerThrottle].
func (e *endOffsets) OnBrokerThrottle(_ kgo.BrokerMetadata, interval time.Duration, _ bool) {
	until := time.Now().Add(interval).UnixNano()
	e.throttledUntil.Store(max(until, e.throttledUntil.Load()))
}

// countEmptyPoll reports whether the leaders must be asked after this poll, and whether it is the last one.
func (e *endOffsets) countEmptyPoll() (mustAsk, isLast bool) {
	// A client that is over its quota gets no records, although there are some.
	if time.Now().Add(-pollTimeout).UnixNano() < e.throttledUntil.Load() {
		e.emptyPolls = 0
		return false, false
	}
	e.emptyPolls++
	isLast = e.emptyPolls >= pollsBeforeCheck+pollsAfterCheck
	return e.emptyPolls == pollsBeforeCheck || isLast, isLast
}

// handleEmptyPoll is called after each poll without a record. It reports whether the run is over
// because no records are left to read. It returns an error if the leaders of the remaining
// partitions do not answer.
func (e *endOffsets) handleEmptyPoll(c *cli.Context, r *consumeRun) (bool, error) {
	if r.group != "" && !r.assigned.Load() {
		return false, nil // the group has not assigned partitions yet
	}
	mustAsk, isLast := e.countEmptyPoll()
	if !mustAsk {
		return false, nil
	}
	s, err := connection.Open(c)
	if err != nil {
		return false, err
	}
	defer s.Close()
	if isLast {
		if err := e.checkNoneTiered(s); err != nil {
			return true, err
		}
		return true, e.checkNoneLeft(c, s, r)
	}
	topics := []string{}
	for topic, partitions := range e.at {
		if len(partitions) > 0 {
			topics = append(topics, topic)
		}
	}
	if ends, err := s.Cluster.EndOffsets(s.Ctx, false, topics...); err != nil && !hasAll(ends, e.at) {
		return false, err
	}
	return false, nil
}

// checkNoneTiered returns an error if the run has stopped at records that only the bucket has.
func (e *endOffsets) checkNoneTiered(s *connection.Session) error {
	for topic, partitions := range e.at {
		for p := range partitions {
			at := operate.TopicPartition{Topic: topic, Partition: p}
			start, err := s.Cluster.LocalStart(s.Ctx, at)
			if err != nil {
				return err
			}
			if e.next[at] < start {
				return exit.Refuse("%s-%d is not read to its end: the records from offset %d on are in the bucket, and do not come. 'kraftgo bucket status' and the broker's log have the reason", topic, p, e.next[at])
			}
		}
	}
	return nil
}

// checkNoneLeft returns an error if a partition has a record that the run has not got, as over a link
// that is too slow for a fetch.
func (e *endOffsets) checkNoneLeft(c *cli.Context, s *connection.Session, r *consumeRun) error {
	var committed kadm.OffsetResponses
	if r.group != "" {
		members, err := groups.FindMembers(s.Ctx, s.Cluster, r.group)
		if err != nil || len(members) > 1 { // the other members read the rest
			return err
		}
		if committed, err = s.Admin.FetchOffsets(s.Ctx, r.group); err != nil {
			return operate.WrapError("look up the offsets of group "+r.group, err)
		}
	}
	for topic, partitions := range e.at {
		for p, end := range partitions {
			at := operate.TopicPartition{Topic: topic, Partition: p}
			byGroup, _ := committed.Lookup(topic, p) // an earlier member may have read on
			offset, err := fetch.NextRecordOffset(c.Context, s.Cluster, at, max(e.next[at], byGroup.At), end, r.readCommitted)
			if err != nil {
				return err
			}
			if offset < end {
				return exit.Refuse("%s-%d is not read to its end: the records from offset %d on do not come. The link may be too slow; --verbose shows the requests", topic, p, offset)
			}
		}
	}
	return nil
}
