// Package scan reads ranges of a topic's partitions with fetch requests of its own, and commits nothing.
// A consumer of the client library would need further connections, read ahead, and decompress
// without a limit. That matters for the console, which runs inside a broker.
package scan

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

const (
	// RoundBytes is what one round of fetches asks of all brokers together.
	RoundBytes = 16 << 20
	// MaxPlainBytes limits the records of a batch, after decompression.
	MaxPlainBytes = 64 << 20

	maxPartBytes      = 16 << 20 // of the records of a compressed batch that a scanner has at a time
	copiedRecordBytes = 128      // what such a record takes beside its content
	maxHeaders        = 10_000   // of a record; each costs far more memory than its two bytes

	maxEmptyAnswers  = 30
	emptyAnswerPause = 50 * time.Millisecond
)

// Span is a range of a partition that a scanner reads from its beginning to its end.
type Span struct {
	Partition, Leader int32
	Next, End         int64 // what is left of the range
	// The first batch may begin before Next. Its records from Floor on are visited too, and Begin is
	// lowered to them. So the range before this one need not read that batch again.
	Begin, Floor int64
	Limit        int   // bytes of the next fetch
	Bytes        int64 // of the batches that were read
	Err          error // why the rest cannot be read
	// Visit gets each record, which is valid until it returns. If it returns false, the fetch ends after that record.
	Visit func(*kgo.Record) bool
	// VisitBatch, if set, gets each batch in place of Visit, also markers and aborted batches. A batch
	// may have records outside of [Floor, End). Messages of the formats 0 and 1 still go to Visit.
	VisitBatch func(batch.Header)

	emptyAnswers int   // in a row, without a throttle
	stableOffset int64 // the last stable offset, if hasStable is set
	hasStable    bool
}

// Outcome says what has become of a record's transaction. It is empty for a record that is committed, or in no transaction.
type Outcome string

// The outcomes.
const (
	Aborted   Outcome = "aborted"
	Undecided Outcome = "undecided" // the record is not below the last stable offset
)

// Scanner fetches the records of one topic, for one goroutine.
type Scanner struct {
	Client      *kgo.Client
	Topic       kadm.TopicDetail
	Timeout     time.Duration // of a round of fetches
	IsCommitted bool
	// FindsOutcomes makes a scanner without IsCommitted set Outcome. Brokers name aborted transactions only
	// to fetches with read_committed, so it uses such fetches up to the last stable offset.
	FindsOutcomes bool
	Outcome       Outcome // of the record that is being visited
	Skipped       error   // the first batch that could not be shown

	record  kgo.Record
	headers []batch.RecordHeader
}

func (sc *Scanner) fetchesCommitted(s *Span) bool {
	return sc.IsCommitted || sc.FindsOutcomes && (!s.hasStable || s.Next < s.stableOffset)
}

// fetchTarget is what the spans of one request have in common.
type fetchTarget struct {
	leader      int32
	isCommitted bool
}

// Fetch reads once from each span, and returns when all leaders have answered or failed.
func (sc *Scanner) Fetch(ctx context.Context, spans []*Span) {
	byTarget := map[fetchTarget][]*Span{}
	for _, s := range spans {
		target := fetchTarget{s.Leader, sc.fetchesCommitted(s)}
		byTarget[target] = append(byTarget[target], s)
	}
	type answer struct {
		fetchTarget
		response kmsg.Response
		err      error
	}
	waiting, cancel := context.WithTimeout(ctx, sc.Timeout)
	defer cancel()
	answers := make(chan answer, len(byTarget))
	for target, list := range byTarget {
		request := sc.newFetch(list, max(RoundBytes/len(byTarget), 1<<20), target.isCommitted)
		go func() {
			response, err := sc.Client.Broker(int(target.leader)).RetriableRequest(waiting, request)
			answers <- answer{target, response, err}
		}()
	}
	for range byTarget {
		a := <-answers
		if a.err == nil {
			a.err = sc.readResponse(ctx, a.response.(*kmsg.FetchResponse), byTarget[a.fetchTarget])
		}
		for _, s := range byTarget[a.fetchTarget] {
			s.Err = cmp.Or(s.Err, operate.WrapError(fmt.Sprintf("fetch from broker %d", a.leader), a.err))
		}
	}
}

// CheckRead returns nil only if a leader has confirmed that the client may read the topic. It asks for
// an offset that cannot exist, which a broker checks after the permission, and so gets no records.
func (sc *Scanner) CheckRead(ctx context.Context, partition, leader int32) error {
	ctx, cancel := context.WithTimeout(ctx, sc.Timeout/2)
	defer cancel()
	request := sc.newFetch([]*Span{{Partition: partition, Next: math.MaxInt64, Limit: 1}}, 1, false)
	response, err := sc.Client.Broker(int(leader)).RetriableRequest(ctx, request)
	if err != nil {
		return operate.WrapError("fetch", err)
	}
	answer := response.(*kmsg.FetchResponse)
	if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
		return errors.New("fetch: the response does not have the partition")
	}
	if code := answer.Topics[0].Partitions[0].ErrorCode; code != kerr.OffsetOutOfRange.Code {
		return operate.WrapError("fetch", kerr.ErrorForCode(code))
	}
	return nil
}

func (sc *Scanner) newFetch(spans []*Span, limit int, isCommitted bool) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	if request.MaxBytes, request.SessionEpoch = int32(limit), -1; isCommitted {
		request.IsolationLevel = 1
	}
	topic := kmsg.FetchRequestTopic{Topic: sc.Topic.Topic, TopicID: sc.Topic.ID}
	for _, s := range spans {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = s.Partition, s.Next, int32(min(s.Limit, limit))
		topic.Partitions = append(topic.Partitions, p)
	}
	request.Topics = []kmsg.FetchRequestTopic{topic}
	return request
}

func (sc *Scanner) readResponse(ctx context.Context, response *kmsg.FetchResponse, spans []*Span) error {
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return err
	}
	answers := map[int32]*kmsg.FetchResponseTopicPartition{}
	for _, t := range response.Topics {
		for i := range t.Partitions {
			answers[t.Partitions[i].Partition] = &t.Partitions[i]
		}
	}
	hasProgress := false
	var starts kadm.ListedOffsets
	for _, s := range spans {
		before := s.Next
		switch p := answers[s.Partition]; {
		case p == nil:
		case p.ErrorCode == kerr.OffsetOutOfRange.Code:
			if starts == nil {
				starts = sc.logStarts(ctx)
			}
			if start, _ := starts.Lookup(sc.Topic.Topic, s.Partition); start.Offset > s.Next { // retention has passed the range
				s.Next, s.Floor = min(start.Offset, s.End), start.Offset
			} else {
				s.Err = operate.WrapError("fetch", kerr.OffsetOutOfRange)
			}
		case p.ErrorCode != 0:
			s.Err = operate.WrapError("fetch", kerr.ErrorForCode(p.ErrorCode))
		case !sc.IsCommitted && sc.fetchesCommitted(s) && p.LastStableOffset <= s.Next:
			s.stableOffset, s.hasStable, hasProgress = p.LastStableOffset, true, true
		default:
			if sc.readBatches(ctx, s, p); s.Next == before {
				s.Limit = min(s.Limit*4, RoundBytes) // its next batch is larger
			}
		}
		hasProgress = hasProgress || s.Next > before || s.Err != nil
	}
	// A broker sends at least one batch if it has any, unless a quota holds that back, or it has just become the
	// leader. So an empty answer does not show that the range is empty.
	for _, s := range spans {
		if s.emptyAnswers++; hasProgress || response.ThrottleMillis > 0 {
			s.emptyAnswers = 0
		} else if s.emptyAnswers == maxEmptyAnswers {
			s.Err = fmt.Errorf("its leader sends nothing from offset %d on; try again", s.Next)
		}
	}
	if !hasProgress {
		backoff.Sleep(ctx, emptyAnswerPause)
	}
	return nil
}

// logStarts returns the first offsets of the partitions whose leaders answer in time.
func (sc *Scanner) logStarts(ctx context.Context) kadm.ListedOffsets {
	ctx, cancel := context.WithTimeout(ctx, sc.Timeout/2)
	defer cancel()
	starts, _ := kadm.NewClient(sc.Client).ListStartOffsets(ctx, sc.Topic.Topic) // the error of the fetch stands in
	return starts
}

// readBatches visits the records of all whole batches in a response.
func (sc *Scanner) readBatches(ctx context.Context, s *Span, p *kmsg.FetchResponseTopicPartition) {
	transactions, isStable := p.AbortedTransactions, sc.fetchesCommitted(s)
	slices.SortFunc(transactions, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	aborting := map[int64]bool{} // by producer
	for rest := p.RecordBatches; len(rest) > 16 && s.Next < s.End; {
		if s.Err = ctx.Err(); s.Err != nil {
			return
		}
		size := batch.Overhead + int(binary.BigEndian.Uint32(rest[8:]))
		if size > len(rest) {
			return
		}
		data := rest[:size]
		rest = rest[size:]
		sc.Outcome = ""
		h, err := batch.Parse(data)
		if errors.Is(err, batch.ErrMagic) {
			if !sc.readOldFormat(s, data) {
				return
			}
			continue
		}
		if err == nil {
			err = h.CheckCRC()
		}
		if err != nil {
			s.Err = fmt.Errorf("offset %d is corrupt: %w", s.Next, err)
			return
		}
		for ; len(transactions) > 0 && transactions[0].FirstOffset <= int64(h.LastOffset()); transactions = transactions[1:] {
			aborting[transactions[0].ProducerID] = true
		}
		if h.Transactional() && !isStable {
			sc.Outcome = Undecided
		} else if h.Transactional() && aborting[int64(h.ProducerID())] {
			sc.Outcome = Aborted
		}
		s.Begin, s.Bytes = min(s.Begin, max(s.Floor, int64(h.BaseOffset()))), s.Bytes+int64(size)
		if h.Control() {
			if m, err := batch.ParseMarker(h); err == nil && !m.Commit {
				delete(aborting, int64(h.ProducerID()))
			}
		}
		switch {
		case s.VisitBatch != nil:
			s.VisitBatch(h)
		case h.Control(), sc.IsCommitted && sc.Outcome == Aborted:
		case !sc.readRecords(s, h):
			return
		}
		s.Next = max(s.Next, min(int64(h.NextOffset()), s.End))
		s.Floor = s.Next
	}
}

// readRecords returns false if the span's Visit has.
func (sc *Scanner) readRecords(s *Span, h batch.Header) (goesOn bool) {
	goesOn = true
	err := eachRecord(h, wire.Offset(s.Floor), wire.Offset(s.End), func(r *batch.Record) bool {
		out := &sc.record
		out.Topic, out.Partition, out.Offset, out.Timestamp = sc.Topic.Topic, s.Partition, int64(r.Offset), time.UnixMilli(int64(r.Timestamp))
		out.Key, out.Value, out.Headers = r.Key, r.Value, out.Headers[:0]
		sc.headers = r.Headers(sc.headers[:0])
		for _, header := range sc.headers {
			out.Headers = append(out.Headers, kgo.RecordHeader{Key: string(header.Key), Value: header.Value})
		}
		goesOn = s.offer(out)
		return goesOn
	})
	if err != nil && goesOn && sc.Skipped == nil {
		sc.Skipped = fmt.Errorf("records at offset %d of partition %d are left out (%w); try 'kraftgo consume'", h.BaseOffset(), s.Partition, err)
	}
	return goesOn
}

// eachRecord calls visit with the records of a batch in [from, end), until it returns false. The error
// says why some are left out.
//
// A large batch takes memory that producers need too, and visit may wait for a slow browser. So such
// records are copied, maxPartBytes at a time, and visited after the batch was released.
func eachRecord(h batch.Header, from, end wire.Offset, visit func(*batch.Record) bool) (leftOut error) {
	for done, hasMore := 0, true; hasMore; { // done counts records, since their offsets may be in any order
		expanded, err := h.Expand(MaxPlainBytes)
		if err != nil {
			return err
		}
		var part []batch.Record
		var r batch.Record
		records, room := h.Iterate(expanded.Records), maxPartBytes
		for i := 0; ; i++ {
			if hasMore = records.Next(&r) && r.Offset < end; !hasMore {
				break
			}
			switch size := r.ContentBytes() + copiedRecordBytes; {
			case i < done || r.Offset < from:
				continue
			case r.HeaderCount() > maxHeaders:
				leftOut = fmt.Errorf("a record has %d headers", r.HeaderCount())
				continue
			case !expanded.HoldsUpOthers():
				if visit(&r) {
					continue
				}
				hasMore = false
			case size > maxPartBytes:
				leftOut = fmt.Errorf("a compressed record has %d bytes", r.ContentBytes())
				continue
			case size <= room:
				part, room = append(part, r.Clone()), room-size
				continue
			}
			done = i
			break
		}
		leftOut = cmp.Or(leftOut, records.Err())
		expanded.Release()
		for i := range part {
			if !visit(&part[i]) {
				return leftOut
			}
		}
	}
	return leftOut
}

// offer visits a record, and moves the span past it if that ends the fetch.
func (s *Span) offer(r *kgo.Record) bool {
	offset := r.Offset
	if s.Visit(r) {
		return true
	}
	s.Next, s.Floor = offset+1, offset+1
	return false
}

// readOldFormat is readRecords for a message of format 0 or 1, which only old logs of Apache Kafka have.
func (sc *Scanner) readOldFormat(s *Span, message []byte) bool {
	p, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: s.Floor, Topic: sc.Topic.Topic, Partition: s.Partition},
		&kmsg.FetchResponseTopicPartition{Partition: s.Partition, RecordBatches: message}, kgo.DefaultDecompressor(), nil)
	if s.Err, s.Bytes = p.Err, s.Bytes+int64(len(message)); s.Err != nil {
		return false
	}
	for _, r := range p.Records {
		if s.Begin = min(s.Begin, r.Offset); r.Offset < s.End && !s.offer(r) {
			return false
		}
	}
	s.Next = max(s.Next, min(next, s.End))
	s.Floor = s.Next
	return true
}
