package console

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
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
	roundBytes        = 16 << 20 // that one round of fetches asks of all brokers together
	maxPlainBytes     = 64 << 20 // of the records of a batch, after decompression
	maxPartBytes      = 16 << 20 // of the records of a compressed batch that a scanner has at a time
	copiedRecordBytes = 128      // what such a record takes beside its content
	maxHeaders        = 10_000   // of a record; each costs far more memory than its two bytes

	maxEmptyAnswers  = 30
	emptyAnswerPause = 50 * time.Millisecond
)

// span is a range of a partition that a scanner reads from its beginning to its end.
type span struct {
	partition, leader int32
	next, end         int64 // what is left of the range
	// The first batch may begin before next. Its records from floor on are visited too, and begin is
	// lowered to them. So the range before this one need not read that batch again.
	begin, floor int64
	limit        int   // bytes of the next fetch
	bytes        int64 // of the batches that were read
	emptyAnswers int   // in a row, without a throttle
	stableOffset int64 // the last stable offset, if hasStable is set
	hasStable    bool
	err          error // why the rest cannot be read
	// visit gets each record, which is valid until it returns. If it returns false, the fetch ends after that record.
	visit func(*kgo.Record) bool
}

// outcome says what has become of a record's transaction. It is empty for a record that is committed, or in no transaction.
type outcome string

const (
	aborted   outcome = "aborted"
	undecided outcome = "undecided" // the record is not below the last stable offset
)

// notes returns what a page says about a record with the outcome.
func (o outcome) notes() []string {
	return map[outcome][]string{
		aborted:   {"This record's transaction was aborted. Consumers with read_committed never get the record."},
		undecided: {"Whether this record is committed is not known yet: its transaction, or an earlier one in its partition, is open."},
	}[o]
}

// scanner fetches records with requests of its own. A consumer of the client library would need further
// connections, read ahead, and decompress without a limit.
type scanner struct {
	*session
	topic       kadm.TopicDetail
	isCommitted bool
	// findsOutcomes makes a scanner without isCommitted set outcome. Brokers name aborted transactions only
	// to fetches with read_committed, so it uses such fetches up to the last stable offset.
	findsOutcomes bool
	outcome       outcome // of the record that is being visited
	skipped       error   // the first batch that could not be shown

	record  kgo.Record
	headers []batch.RecordHeader
}

func (sc *scanner) fetchesCommitted(s *span) bool {
	return sc.isCommitted || sc.findsOutcomes && (!s.hasStable || s.next < s.stableOffset)
}

// fetchTarget is what the spans of one request have in common.
type fetchTarget struct {
	leader      int32
	isCommitted bool
}

// fetch reads once from each span, and returns when all leaders have answered or failed.
func (sc *scanner) fetch(ctx context.Context, spans []*span) {
	byTarget := map[fetchTarget][]*span{}
	for _, s := range spans {
		target := fetchTarget{s.leader, sc.fetchesCommitted(s)}
		byTarget[target] = append(byTarget[target], s)
	}
	type answer struct {
		fetchTarget
		response kmsg.Response
		err      error
	}
	waiting, cancel := context.WithTimeout(ctx, 2*brokerTimeout)
	defer cancel()
	answers := make(chan answer, len(byTarget))
	for target, list := range byTarget {
		request := sc.newFetch(list, max(roundBytes/len(byTarget), 1<<20), target.isCommitted)
		go func() {
			response, err := sc.kafka.Broker(int(target.leader)).RetriableRequest(waiting, request)
			answers <- answer{target, response, err}
		}()
	}
	for range byTarget {
		a := <-answers
		if a.err == nil {
			a.err = sc.readResponse(ctx, a.response.(*kmsg.FetchResponse), byTarget[a.fetchTarget])
		}
		for _, s := range byTarget[a.fetchTarget] {
			s.err = cmp.Or(s.err, operate.WrapError(fmt.Sprintf("fetch from broker %d", a.leader), a.err))
		}
	}
}

func (sc *scanner) newFetch(spans []*span, limit int, isCommitted bool) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	if request.MaxBytes, request.SessionEpoch = int32(limit), -1; isCommitted {
		request.IsolationLevel = 1
	}
	topic := kmsg.FetchRequestTopic{Topic: sc.topic.Topic, TopicID: sc.topic.ID}
	for _, s := range spans {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = s.partition, s.next, int32(min(s.limit, limit))
		topic.Partitions = append(topic.Partitions, p)
	}
	request.Topics = []kmsg.FetchRequestTopic{topic}
	return request
}

func (sc *scanner) readResponse(ctx context.Context, response *kmsg.FetchResponse, spans []*span) error {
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
	var starts offsets
	for _, s := range spans {
		before := s.next
		switch p := answers[s.partition]; {
		case p == nil:
		case p.ErrorCode == kerr.OffsetOutOfRange.Code:
			if starts == nil {
				starts, _ = sc.listOffsets(ctx, kadm.TopicDetails{sc.topic.Topic: sc.topic}, logStart, false) // the error below stands in for the notes
			}
			if start, _ := starts.of(sc.topic.Topic, s.partition); start > s.next { // retention has passed the range
				s.next, s.floor = min(start, s.end), start
			} else {
				s.err = operate.WrapError("fetch", kerr.OffsetOutOfRange)
			}
		case p.ErrorCode != 0:
			s.err = operate.WrapError("fetch", kerr.ErrorForCode(p.ErrorCode))
		case !sc.isCommitted && sc.fetchesCommitted(s) && p.LastStableOffset <= s.next:
			s.stableOffset, s.hasStable, hasProgress = p.LastStableOffset, true, true
		default:
			if sc.readBatches(ctx, s, p); s.next == before {
				s.limit = min(s.limit*4, roundBytes) // its next batch is larger
			}
		}
		hasProgress = hasProgress || s.next > before || s.err != nil
	}
	// A broker sends at least one batch if it has any, unless a quota holds that back, or it has just become the
	// leader. So an empty answer does not show that the range is empty.
	for _, s := range spans {
		if s.emptyAnswers++; hasProgress || response.ThrottleMillis > 0 {
			s.emptyAnswers = 0
		} else if s.emptyAnswers == maxEmptyAnswers {
			s.err = fmt.Errorf("its leader sends nothing from offset %d on; try again", s.next)
		}
	}
	if !hasProgress {
		backoff.Sleep(ctx, emptyAnswerPause)
	}
	return nil
}

// readBatches visits the records of all whole batches in a response.
func (sc *scanner) readBatches(ctx context.Context, s *span, p *kmsg.FetchResponseTopicPartition) {
	transactions, isStable := p.AbortedTransactions, sc.fetchesCommitted(s)
	slices.SortFunc(transactions, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	aborting := map[int64]bool{} // by producer
	for rest := p.RecordBatches; len(rest) > 16 && s.next < s.end; {
		if s.err = ctx.Err(); s.err != nil {
			return
		}
		size := batch.Overhead + int(binary.BigEndian.Uint32(rest[8:]))
		if size > len(rest) {
			return
		}
		data := rest[:size]
		rest = rest[size:]
		sc.outcome = ""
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
			s.err = fmt.Errorf("offset %d is damaged: %w", s.next, err)
			return
		}
		for ; len(transactions) > 0 && transactions[0].FirstOffset <= int64(h.LastOffset()); transactions = transactions[1:] {
			aborting[transactions[0].ProducerID] = true
		}
		if h.Transactional() && !isStable {
			sc.outcome = undecided
		} else if h.Transactional() && aborting[int64(h.ProducerID())] {
			sc.outcome = aborted
		}
		s.begin, s.bytes = min(s.begin, max(s.floor, int64(h.BaseOffset()))), s.bytes+int64(size)
		if h.Control() {
			if m, err := batch.ParseMarker(h); err == nil && !m.Commit {
				delete(aborting, int64(h.ProducerID()))
			}
		} else if !(sc.isCommitted && sc.outcome == aborted) && !sc.readRecords(s, h) {
			return
		}
		s.next = max(s.next, min(int64(h.NextOffset()), s.end))
		s.floor = s.next
	}
}

// readRecords returns false if the span's visit has.
func (sc *scanner) readRecords(s *span, h batch.Header) (goesOn bool) {
	goesOn = true
	err := eachRecord(h, wire.Offset(s.floor), wire.Offset(s.end), func(r *batch.Record) bool {
		out := &sc.record
		out.Topic, out.Partition, out.Offset, out.Timestamp = sc.topic.Topic, s.partition, int64(r.Offset), time.UnixMilli(int64(r.Timestamp))
		out.Key, out.Value, out.Headers = r.Key, r.Value, out.Headers[:0]
		sc.headers = r.Headers(sc.headers[:0])
		for _, header := range sc.headers {
			out.Headers = append(out.Headers, kgo.RecordHeader{Key: string(header.Key), Value: header.Value})
		}
		goesOn = s.offer(out)
		return goesOn
	})
	if err != nil && goesOn && sc.skipped == nil {
		sc.skipped = fmt.Errorf("records at offset %d of partition %d are left out (%w); try 'kraftgo consume'", h.BaseOffset(), s.partition, err)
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
		expanded, err := h.Expand(maxPlainBytes)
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
func (s *span) offer(r *kgo.Record) bool {
	offset := r.Offset
	if s.visit(r) {
		return true
	}
	s.next, s.floor = offset+1, offset+1
	return false
}

// readOldFormat is readRecords for a message of format 0 or 1, which only old logs of Apache Kafka have.
func (sc *scanner) readOldFormat(s *span, message []byte) bool {
	p, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: s.floor, Topic: sc.topic.Topic, Partition: s.partition},
		&kmsg.FetchResponseTopicPartition{Partition: s.partition, RecordBatches: message}, kgo.DefaultDecompressor(), nil)
	if s.err, s.bytes = p.Err, s.bytes+int64(len(message)); s.err != nil {
		return false
	}
	for _, r := range p.Records {
		if s.begin = min(s.begin, r.Offset); r.Offset < s.end && !s.offer(r) {
			return false
		}
	}
	s.next = max(s.next, min(next, s.end))
	s.floor = s.next
	return true
}
