package backup

import (
	"context"
	"sync"

	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// replay reads the committed records of an internal topic from the bucket, in the order of each partition.
type replay struct {
	isWanted func(*batch.Record) bool
	visit    func(*batch.Record, place) // is called for one record at a time

	skipsDamage bool

	mu         sync.Mutex
	partitions map[wire.Partition]*replayedLog
	hasSkipped bool // lost records
}

// place says where a record is in its log.
type place struct {
	mayFollowDeletion bool // it is newer than the last point before the deletion of the restored topic
	gaps              int  // how many batches since that point, or since the start, lack records or follow missing ones
}

type replayedLog struct {
	place
	next    wire.Offset // after the last batch
	end     wire.Offset // of the last point that was read
	pending map[wire.ProducerID][]batch.Record
}

// replay reads an internal topic up to the point of a restore. For a deleted topic it begins with the point before the
// deletion, since a later copy of the log may be cleaned of that topic's records.
func (j *topicJob) replay(ctx context.Context, topic string, r *replay) error {
	t := j.Controller.Image().Topic(topic)
	r.skipsDamage = j.note.SkipsDamage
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
					err = r.add(l, h, row.End.CleanedTo)
				}
			}
			return err
		}})
		if r.skipsDamage {
			logs[len(logs)-1].Skip = func(_, _ wire.Offset) error {
				r.mu.Lock()
				defer r.mu.Unlock()
				r.hasSkipped = true
				clear(l.pending) // their markers may be lost
				return nil
			}
		}
		l.end, l.place = row.End.Offset, place{mayFollowDeletion: mayFollowDeletion}
	}
	_, err = b.ReadAround(ctx, p, logs, nil)
	return err
}

func (r *replay) add(l *replayedLog, h batch.Header, cleanedTo wire.Offset) error {
	if h.BaseOffset() > l.next || h.Count() <= h.LastOffsetDelta() {
		l.gaps++
	}
	l.next = h.NextOffset()
	producer := h.ProducerID()
	if h.Control() {
		if marker, err := batch.ParseMarker(h); err == nil { // compaction may have emptied the batch
			for i := 0; marker.Commit && i < len(l.pending[producer]); i++ {
				r.visit(&l.pending[producer][i], l.place)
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
			r.visit(x, l.place)
		}
		return true
	})
}
