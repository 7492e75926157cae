package mirror

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// scanBytes is how much a scan reads at a time.
const scanBytes = 4 << 20

// part is what a scan has read from a log.
type part struct {
	batches []batch.Header
	aborted []segment.AbortedTransaction
}

// A scanner reads a log from an offset on, or from its start if that is higher. An empty part is the last.
type scanner interface {
	next(ctx context.Context) (part, error)
}

// localScan reads the acknowledged records of a log of this broker below upTo.
type localScan struct {
	log        *storage.Log
	from, upTo wire.Offset
}

func (s *localScan) next(ctx context.Context) (p part, err error) {
	for ctx.Err() == nil {
		if s.from = max(s.from, s.log.Start()); s.from >= s.upTo {
			return p, nil
		}
		read, code, err := s.log.Tiers().AwaitAny(ctx, storage.Request{From: s.from, UpTo: s.upTo, MaxBytes: scanBytes, MinOneBatch: true, IsCommitted: true})
		switch {
		case code == wire.ErrOffsetOutOfRange && s.from < s.log.Start():
			continue
		case code != wire.ErrNone:
			return p, code
		case err != nil:
			return p, err
		}
		p.aborted = read.Aborted
		p.batches, err = batchesOf(&read.Slice, s.from)
		if len(p.batches) > 0 {
			s.from = p.batches[len(p.batches)-1].NextOffset()
		}
		return p, err
	}
	return p, ctx.Err()
}

// sourceScan reads a partition of the source, until it has reached the end that a response reports.
type sourceScan struct {
	source    *source
	pace      func(ctx context.Context, size int)
	name      wire.TopicPartition
	id        wire.TopicID
	committed bool // the end is the last stable offset, and parts have the aborted transactions

	from       wire.Offset
	route      *route      // nil: not known
	start, end wire.Offset // of the source's log, in the last response
	isAtEnd    bool
}

func (s *sourceScan) next(ctx context.Context) (p part, err error) {
	for begin := time.Now(); !s.isAtEnd; {
		if p, err = s.fetch(ctx); err == nil {
			break
		}
		if s.route = nil; time.Since(begin) > SilenceDelay+sourceTimeout/2 || !sleep(ctx, 5*minRetryPause, nil) {
			break
		}
	}
	return p, err
}

func (s *sourceScan) fetch(ctx context.Context) (p part, err error) {
	if s.route == nil {
		if err := s.locate(ctx); err != nil {
			return p, err
		}
	}
	request := newFetch(0, scanBytes)
	request.SessionEpoch = -1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: s.name.Topic, TopicID: s.id, Partitions: []kmsg.FetchRequestTopicPartition{newFetchPartition(s.name.Partition, s.route.epoch, s.from, scanBytes)}}}
	if s.committed {
		request.IsolationLevel = 1
	}
	response, err := s.source.fetch(ctx, s.route.leader, request, !s.id.IsZero())
	if err != nil {
		return p, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return p, sourceError("read the partition", cmp.Or(kerr.ErrorForCode(response.ErrorCode), error(kerr.ThrottlingQuotaExceeded)))
	}
	a := &response.Topics[0].Partitions[0]
	if a.ErrorCode != 0 {
		return p, sourceError("read the partition", kerr.ErrorForCode(a.ErrorCode))
	}
	if s.start, s.end = max(s.start, wire.Offset(a.LogStartOffset)), wire.Offset(a.HighWatermark); s.committed {
		s.end = wire.Offset(a.LastStableOffset)
	}
	if p.batches, _, err = wholeBatches(a.RecordBatches, s.from); err != nil {
		return p, err
	}
	if len(p.batches) > 0 {
		s.from = p.batches[len(p.batches)-1].NextOffset()
	} else if s.from < s.end {
		return p, errors.New(silenceText(s.from, s.end, true))
	}
	for _, t := range a.AbortedTransactions {
		p.aborted = append(p.aborted, segment.AbortedTransaction{ProducerID: wire.ProducerID(t.ProducerID), FirstOffset: wire.Offset(t.FirstOffset)})
	}
	s.isAtEnd = s.from >= s.end
	s.pace(ctx, len(a.RecordBatches))
	return p, nil
}

// locate finds the leader and the start of the partition.
func (s *sourceScan) locate(ctx context.Context) error {
	found, err := s.source.topics(ctx, []string{s.name.Topic})
	if err != nil {
		return err
	}
	t, gone, problem := found.of(s.name.Topic, s.id)
	if t == nil || int(s.name.Partition) >= len(t.partitions) {
		return errors.New(cmp.Or(gone, problem, "the source does not have this partition"))
	}
	r := t.partitions[s.name.Partition]
	starts, err := s.source.offsets(ctx, map[wire.TopicPartition]route{s.name: r}, logStart)
	if err == nil {
		s.route, s.start, s.from = &r, starts[s.name], max(s.from, starts[s.name])
	}
	return err
}

// maxRecordBytes bounds a record of a compressed batch. Compaction takes no longer one either.
const maxRecordBytes = 64 << 20

// visitCommitted calls visit with each record of a scan that is not aborted. visit must not wait.
func visitCommitted(ctx context.Context, s scanner, visit func(h batch.Header, r *batch.Record)) error {
	all := batch.Selection{NeedsContent: func(wire.Offset) bool { return true }, MaxRecordBytes: maxRecordBytes}
	for {
		p, err := s.next(ctx)
		if err != nil || len(p.batches) == 0 {
			return err
		}
		slices.SortFunc(p.aborted, func(a, b segment.AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
		isAborted := map[wire.ProducerID]bool{}
		for _, h := range p.batches {
			for ; len(p.aborted) > 0 && p.aborted[0].FirstOffset <= h.LastOffset(); p.aborted = p.aborted[1:] {
				isAborted[p.aborted[0].ProducerID] = true
			}
			if h.Control() {
				if m, err := batch.ParseMarker(h); err == nil && !m.Commit {
					delete(isAborted, h.ProducerID())
				}
				continue
			}
			if h.Count() == 0 || h.Transactional() && isAborted[h.ProducerID()] {
				continue
			}
			if err := h.EachRecord(all, func(r *batch.Record) bool { visit(h, r); return ctx.Err() == nil }); cmp.Or(err, ctx.Err()) != nil {
				return cmp.Or(err, ctx.Err())
			}
		}
	}
}
