package backup

import (
	"bytes"
	"context"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/operate/backupstatus"
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/record"
)

// replay reads the committed records of an internal topic from the bucket, in the order of each partition.
type replay struct {
	isWanted func(*batch.Record) bool
	// visit is called for one record at a time. mayFollowDeletion says that the record is newer than the last
	// point before the deletion of the restored topic.
	visit func(r *batch.Record, mayFollowDeletion bool)

	mu         sync.Mutex
	partitions map[wire.Partition]*replayedLog
}

type replayedLog struct {
	end     wire.Offset // of the last point that was read
	pending map[wire.ProducerID][]batch.Record
}

// replay reads an internal topic up to the point of a restore. For a deleted topic it begins with the point before the
// deletion, since a later copy of the log may be cleaned of that topic's records.
func (j *topicJob) replay(ctx context.Context, topic string, r *replay) error {
	t := j.Controller.Image().Topic(topic)
	r.partitions = map[wire.Partition]*replayedLog{}
	for _, name := range []bucket.PointName{j.note.Before, j.note.Point} {
		if t == nil || name.Number == 0 {
			continue
		}
		b, p, err := j.openPoint(ctx, name)
		if err != nil {
			return err
		}
		if err := r.read(ctx, b, p, t.ID, name == j.note.Point && j.note.IsDeleted); err != nil {
			return err
		}
	}
	return nil
}

func (r *replay) read(ctx context.Context, b *bucket.Bucket, p *bucket.Point, topic wire.TopicID, mayFollowDeletion bool) error {
	rows, err := b.Table(ctx, p)
	if err != nil {
		return err
	}
	var logs []bucket.Log
	for i := range rows {
		row := &rows[i]
		if row.Partition.Topic != topic {
			continue
		}
		l := r.partitions[row.Partition.Partition]
		if l == nil {
			l = &replayedLog{pending: map[wire.ProducerID][]batch.Record{}}
			r.partitions[row.Partition.Partition] = l
		}
		logs = append(logs, bucket.Log{Row: row, From: l.end, Visit: func(batches []byte) (err error) {
			r.mu.Lock()
			defer r.mu.Unlock()
			for h := batch.Header(nil); len(batches) > 0 && err == nil; {
				if h, batches, err = batch.Next(batches); err == nil {
					err = r.add(l, h, row.End.CleanedTo, mayFollowDeletion)
				}
			}
			return err
		}})
		l.end = row.End.Offset
	}
	return b.Read(ctx, p, logs, nil)
}

func (r *replay) add(l *replayedLog, h batch.Header, cleanedTo wire.Offset, mayFollowDeletion bool) error {
	producer := h.ProducerID()
	if h.Control() {
		if marker, err := batch.ParseMarker(h); err == nil { // compaction may have emptied the batch
			for i := 0; marker.Commit && i < len(l.pending[producer]); i++ {
				r.visit(&l.pending[producer][i], mayFollowDeletion)
			}
			delete(l.pending, producer)
		}
		return nil
	}
	return h.EachRecord(batch.Selection{NeedsContent: func(wire.Offset) bool { return true }, MaxRecordBytes: 1 << 30}, func(x *batch.Record) bool {
		switch {
		case !r.isWanted(x):
		case h.Transactional() && h.BaseOffset() >= cleanedTo: // below it, only committed records are left
			l.pending[producer] = append(l.pending[producer], x.Clone())
		default:
			r.visit(x, mayFollowDeletion)
		}
		return true
	})
}

// readCommits returns those of the open transactions whose coordinators had decided to commit them.
func (j *topicJob) readCommits(ctx context.Context, open map[backupstatus.Transaction]bool) (commits []backupstatus.Transaction, err error) {
	isCommitted, name := map[backupstatus.Transaction]bool{}, []byte(j.note.From)
	for t := range open {
		t.FirstOffset = 0
		isCommitted[t] = false
	}
	err = j.replay(ctx, control.TransactionTopic, &replay{
		isWanted: func(r *batch.Record) bool { return bytes.Contains(r.Value, name) },
		visit: func(r *batch.Record, _ bool) {
			var v record.TransactionLogValue
			if _, err := record.Decode(&v, r.Value); err != nil {
				return
			}
			for _, topic := range v.TransactionPartitions {
				for _, p := range topic.PartitionIDs {
					t := backupstatus.Transaction{Partition: int32(p), ProducerID: int64(v.ProducerID)}
					if _, isOpen := isCommitted[t]; isOpen && topic.Topic == j.note.From {
						isCommitted[t] = txn.State(v.TransactionStatus) == txn.PrepareCommit
					}
				}
			}
		},
	})
	for t := range open {
		if isCommitted[backupstatus.Transaction{Partition: t.Partition, ProducerID: t.ProducerID}] {
			commits = append(commits, t)
		}
	}
	return commits, err
}
