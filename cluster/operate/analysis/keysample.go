package analysis

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/scan"
	"github.com/kraftgo/kraftgo/cluster/schemas"
)

// A sample delays a command's first record, so it is small.
const (
	samplePartitions = 32
	sampleOffsets    = 100 // at each end of a partition
	sampleFetchBytes = 64 << 10
	sampleRounds     = 4               // of fetches; a partition with large batches needs several
	sampleTimeout    = 2 * time.Second // of each step, so that a hung broker does not hide the others
	// enoughKeys is how many distinct keys fit a wrong hash with a chance of 2^-32 at most.
	enoughKeys = 32
)

// keySample has some keys of a topic with their partitions. The newest records show how producers hash
// now. The oldest show whether that has changed, and are read only on demand, since they may be tiered.
type keySample struct {
	scanner    scan.Scanner
	partitions int
	unread     []*scan.Span // the oldest records, until readOldest
	keys       []occurrence // distinct
	seen       map[sampleEntry]bool

	isWhole    bool  // with unread, the sample covers all records
	hasSchemas bool  // a key seems to be encoded with a schema
	err        error // the first reason why records are missing
}

type sampleEntry struct {
	hash        uint64
	partition   int32
	isTombstone bool
}

// sampleNewest reads the newest records of a topic. It reads none if the topic has one partition.
func sampleNewest(ctx context.Context, client *kgo.Client, topic string) *keySample {
	s := &keySample{seen: map[sampleEntry]bool{}, isWhole: true}
	cluster := operate.NewClient(client)
	lookup, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	detail, err := cluster.Topic(lookup, topic)
	s.noteError(err)
	s.partitions = len(detail.Partitions)
	if s.partitions < 2 {
		return s
	}
	s.scanner = scan.Scanner{Client: client, Topic: detail, Timeout: sampleTimeout}
	find := func(p operate.Position) offsets {
		ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
		defer cancel()
		found, err := cluster.FindOffsets(ctx, p, topic)
		s.noteError(err)
		return found[topic]
	}
	starts := find(operate.Position{Kind: operate.AtStart})
	ends := find(operate.Position{Kind: operate.AtEnd})
	filled := slices.DeleteFunc(detail.Partitions.Numbers(), func(p int32) bool { return !isInAll(p, starts, ends) || starts[p] >= ends[p] })
	slices.Sort(filled)
	count := min(len(filled), samplePartitions)
	s.isWhole = s.isWhole && count == len(filled)
	var newest []*scan.Span
	for i := range count {
		p := filled[i*len(filled)/count]
		newestStart := max(starts[p], ends[p]-sampleOffsets)
		oldestEnd := min(starts[p]+sampleOffsets, newestStart)
		newest = append(newest, s.newSpan(p, newestStart, ends[p]))
		// After compaction, the first offsets may have no record. So this span ends by a count.
		s.unread = append(s.unread, s.newSpan(p, starts[p], newestStart))
		s.isWhole = s.isWhole && oldestEnd == newestStart
	}
	s.read(ctx, newest)
	return s
}

// readOldest adds the oldest records of the same partitions, unless the sample has them.
func (s *keySample) readOldest(ctx context.Context) {
	spans := s.unread
	s.unread = nil
	s.read(ctx, spans)
}

// newSpan returns a span that adds the keys of its first sampleOffsets records.
func (s *keySample) newSpan(partition int32, start, end int64) *scan.Span {
	span := &scan.Span{Partition: partition, Leader: s.scanner.Topic.Partitions[partition].Leader, Next: start, Floor: start, End: end, Limit: sampleFetchBytes}
	visited := 0
	span.Visit = func(r *kgo.Record) bool {
		s.add(r)
		visited++
		if visited == sampleOffsets {
			span.End = r.Offset + 1
		}
		return visited < sampleOffsets
	}
	return span
}

func (s *keySample) read(ctx context.Context, spans []*scan.Span) {
	before := len(s.keys)
	for round := 0; ; round++ {
		spans = slices.DeleteFunc(spans, func(span *scan.Span) bool {
			s.noteError(span.Err)
			return span.Err != nil || span.Next >= span.End
		})
		if len(spans) == 0 || round == sampleRounds || len(s.keys)-before >= enoughKeys {
			break
		}
		s.scanner.Fetch(ctx, spans)
	}
	s.noteError(s.scanner.Skipped)
	if len(spans) > 0 && len(s.keys) == 0 && !slices.ContainsFunc(spans, func(span *scan.Span) bool { return span.Bytes > 0 }) {
		s.noteError(errors.New("the brokers sent no records in time"))
	}
	s.isWhole = s.isWhole && len(spans) == 0
}

func (s *keySample) add(r *kgo.Record) {
	// Clients differ in whether they hash an empty key.
	if len(r.Key) == 0 || len(r.Key) > maxMissKeyBytes {
		return
	}
	hasSchemaHeader := slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == schemas.KeySchemaHeader })
	s.hasSchemas = s.hasSchemas || hasSchemaHeader || records.BeginsWithSchemaID(r.Key)
	entry := sampleEntry{hashKey(r.Key), r.Partition, r.Value == nil}
	if !s.seen[entry] {
		s.seen[entry] = true
		s.keys = append(s.keys, occurrence{hash: entry.hash, key: slices.Clone(r.Key), partition: r.Partition, isTombstone: entry.isTombstone})
	}
}

func (s *keySample) noteError(err error) {
	s.err = cmp.Or(s.err, err)
	s.isWhole = s.isWhole && err == nil
}

// isForbidden reports whether the client may not read the topic.
func (s *keySample) isForbidden() bool { return errors.Is(s.err, kerr.TopicAuthorizationFailed) }

// evidence returns the keys by which a writer judges. Tombstones count only if there is nothing else: one
// in the wrong partition has deleted nothing, and must not keep the right one out.
func (s *keySample) evidence() []occurrence {
	live := slices.DeleteFunc(slices.Clone(s.keys), func(o occurrence) bool { return o.isTombstone })
	if len(live) == 0 {
		return s.keys
	}
	return live
}

// placement says which partitioners explain the evidence.
func (s *keySample) placement() Placement {
	t := newPlacementTally(s.partitions)
	for _, o := range s.evidence() {
		t.add(o)
	}
	return t.result()
}
