package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/record"
)

// lossesFileName is the file in the data directory that says what the restored replicas of a node lack.
const lossesFileName = "restore-losses.json"

// partitionLoss is what a restore that goes on past damage has left out of a replica.
type partitionLoss struct {
	Topic     string                     `json:"topic"`
	Partition int32                      `json:"partition"`
	Gaps      []backupstatus.Gap         `json:"missing,omitempty"`
	Aborted   []backupstatus.Transaction `json:"aborted,omitempty"` // since their outcome is unknown
	// Unreadable has the offsets of lost pieces that a take-over has left in the tier.
	Unreadable []backupstatus.Gap `json:"unreadable,omitempty"`
}

func (l partitionLoss) compare(other partitionLoss) int {
	return cmp.Or(cmp.Compare(l.Topic, other.Topic), cmp.Compare(l.Partition, other.Partition))
}

// agreeOnLosses returns the losses of all partitions, from the sorted ones of each broker. It fails if two replicas differ,
// which replication would never notice: their offsets and epochs are the same.
func agreeOnLosses(byBroker map[wire.BrokerID][]partitionLoss, replicasOf func(partitionLoss) []wire.BrokerID) (all []partitionLoss, _ error) {
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		for _, loss := range byBroker[id] {
			for _, other := range replicasOf(loss) {
				its, hasAnswered := byBroker[other]
				if !hasAnswered { // it will copy from a leader
					continue
				}
				i, ok := slices.BinarySearchFunc(its, loss, partitionLoss.compare)
				if !ok || !slices.Equal(its[i].Gaps, loss.Gaps) || !slices.Equal(its[i].Aborted, loss.Aborted) {
					return nil, fmt.Errorf("the brokers %d and %d lack different records of %s:%d, so the bucket has changed while they read it", id, other, loss.Topic, loss.Partition)
				}
			}
			all = append(all, loss)
		}
	}
	slices.SortFunc(all, partitionLoss.compare)
	return slices.CompactFunc(all, func(a, b partitionLoss) bool { return a.compare(b) == 0 }), nil
}

func logLosses(log *slog.Logger, losses []partitionLoss) {
	for _, l := range losses {
		for _, gap := range l.Gaps {
			log.Warn("the restore has skipped corruption: " + gap.String())
		}
		for _, gap := range l.Unreadable {
			log.Warn("a lost piece is too old to be skipped: " + gap.String() + ". Consumers wait there, until the object is back or 'kraftgo topic trim' has passed it")
		}
		for _, t := range l.Aborted {
			log.Warn("the restore has aborted a transaction whose outcome is lost; it may be committed in other partitions",
				"topic", l.Topic, "partition", l.Partition, "producer", t.ProducerID, "first_offset", t.FirstOffset)
		}
	}
}

// markCompacted notes in the gaps whether their topics are compacted.
func markCompacted(losses []partitionLoss, isCompacted func(topic string) bool) {
	for _, l := range losses {
		for i := range l.Gaps {
			l.Gaps[i].IsCompacted = isCompacted(l.Topic)
		}
	}
}

// reportLosses logs what the replicas of this node lack, and keeps that in a file, which outlasts the log.
func (r *Restore) reportLosses(losses []partitionLoss) error {
	logLosses(r.Log, losses)
	name := filepath.Join(r.DataDir, lossesFileName)
	text, _ := json.MarshalIndent(append([]partitionLoss{}, losses...), "", "  ") // never fails for this type
	if err := vfs.WritePrivateFile(name, append(text, '\n')); err != nil {
		return ofDisk(err)
	}
	r.Log.Info("wrote the list of what the replicas of this node lack", "file", name, "partitions", len(losses))
	return nil
}

// findForgotten returns a function that reports whether no restored coordinator will know a producer; nil: their
// logs have no gaps. The open transactions of such a producer would never end.
func (r *Restore) findForgotten(ctx context.Context, b *bucket.Bucket, p *bucket.Point, rows []bucket.Row) (func(wire.ProducerID) bool, error) {
	topic := r.Controller.Image().Topic(control.TransactionTopic)
	var coordinators []*knownProducers
	var logs []bucket.Log
	for i := range rows {
		if topic != nil && rows[i].Partition.Topic == topic.ID {
			k := &knownProducers{ids: map[wire.ProducerID]bool{}}
			coordinators = append(coordinators, k)
			logs = append(logs, bucket.Log{Row: &rows[i], Visit: k.visit, Skip: k.skip})
		}
	}
	_, err := b.ReadAround(ctx, p, logs, nil)
	if err != nil || !slices.ContainsFunc(coordinators, func(k *knownProducers) bool { return k.hasGap }) {
		return nil, err
	}
	return func(id wire.ProducerID) bool {
		return !slices.ContainsFunc(coordinators, func(k *knownProducers) bool { return k.ids[id] })
	}, nil
}

// knownProducers has the producers in the log of one coordinator after its last gap. A [gapWriter] keeps only that part.
type knownProducers struct {
	ids    map[wire.ProducerID]bool
	hasGap bool
}

func (k *knownProducers) skip(_, _ wire.Offset) error {
	clear(k.ids)
	k.hasGap = true
	return nil
}

func (k *knownProducers) visit(batches []byte) error {
	all := batch.Selection{NeedsContent: func(wire.Offset) bool { return true }, MaxRecordBytes: 1 << 30}
	for len(batches) > 0 {
		h, rest, err := batch.Next(batches)
		if err != nil {
			return err
		}
		err = h.EachRecord(all, func(r *batch.Record) bool {
			var v record.TransactionLogValue
			if _, err := record.Decode(&v, r.Value); err == nil {
				k.ids[v.ProducerID] = true
			}
			return true
		})
		if err != nil {
			return err
		}
		batches = rest
	}
	return nil
}
