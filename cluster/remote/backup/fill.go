package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/placement"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// diskError is an error of this node's disk during a restore.
type diskError struct{ error }

func (e diskError) Unwrap() error { return e.error }

func ofDisk(err error) error {
	if err == nil {
		return nil
	}
	return diskError{err}
}

// fill makes the replicas of this broker have the records of a point, durably.
func (r *Restore) fill(ctx context.Context, b *bucket.Bucket, p *bucket.Point, note *restoreNote) error {
	rows, err := b.Table(ctx, p)
	if err != nil {
		return err
	}
	m := r.Controller.Image()
	f := filling{
		disk: r.Disk, loadsTails: note.IsTakeOver, skipsDamage: note.Scope.SkipsDamage,
		options: func(topic string) storage.Options { return placement.TopicSettings(r.Settings, m, topic).Log },
	}
	for _, row := range rows {
		t := m.TopicByID(row.Partition.Topic)
		if t == nil || !slices.Contains(t.Partitions[row.Partition.Partition].Replicas, r.Settings.Broker) {
			continue
		}
		if !note.Scope.needsRecords(t.Name) {
			row = bucket.Row{Partition: row.Partition, End: bucket.EmptyAt(row.End.Offset)}
		}
		f.rows = append(f.rows, row)
		f.replicas = append(f.replicas, disk.Replica{TopicID: t.ID, Topic: t.Name, Partition: row.Partition.Partition})
	}
	if f.skipsDamage {
		f.isForgotten, err = r.findForgotten(ctx, b, p, rows)
		if err != nil {
			return err
		}
	}
	if f.skipsDamage && f.loadsTails {
		f.listedPieces, err = b.Listed(ctx, bucket.PiecesFolder)
		if err != nil {
			return err
		}
	}
	_, err = f.run(ctx, b, p, r.newReport())
	if err != nil || !f.skipsDamage {
		return err
	}
	markCompacted(f.losses, func(topic string) bool {
		return strings.Contains(r.Settings.TopicText(m, topic, "cleanup.policy"), "compact")
	})
	r.losses = f.losses
	return r.reportLosses(f.losses)
}

// filling copies the rows of a point to replicas on this broker.
type filling struct {
	disk       *logdirs.Set
	replicas   []disk.Replica
	rows       []bucket.Row // one for each replica
	options    func(topic string) storage.Options
	epoch      wire.LeaderEpoch // is written into all batches, unless it is 0
	loadsTails bool             // tiered records stay in the bucket

	skipsDamage  bool
	listedPieces map[string]bool            // is set if loadsTails is too
	isForgotten  func(wire.ProducerID) bool // see [gapWriter.finish]
	losses       []partitionLoss            // what run has left out, sorted
}

// run goes on from the ends of the logs, and returns them when they are complete and durable.
func (f *filling) run(ctx context.Context, b *bucket.Bucket, p *bucket.Point, report func(bucket.Progress)) (logs []*storage.Log, _ error) {
	if err := f.openReplicas(); err != nil {
		return nil, ofDisk(err)
	}
	var writers []*gapWriter
	var wanted []bucket.Log
	for i, replica := range f.replicas {
		w, err := f.newWriter(replica, &f.rows[i])
		if err != nil {
			return nil, ofDisk(err)
		}
		if f.loadsTails {
			if err := f.beginAtTail(ctx, b, w); err != nil {
				return nil, err
			}
		}
		l := bucket.Log{Row: w.row, Visit: w.visit}
		if f.skipsDamage {
			l.Skip = w.skip
		}
		if w.log.Size() > 0 || w.log.Tiers().Remote() != nil {
			l.From = w.log.End()
		}
		writers = append(writers, w)
		wanted = append(wanted, l)
	}
	if _, err := b.ReadAround(ctx, p, wanted, report); err != nil {
		return nil, err
	}
	for _, w := range writers {
		if err := Complete(w.log, w.row); err != nil {
			return nil, ofDisk(err)
		}
		if err := w.finish(f.isForgotten); err != nil {
			return nil, err
		}
		if w.loss.Gaps != nil || w.loss.Aborted != nil || w.loss.Unreadable != nil {
			f.losses = append(f.losses, w.loss)
		}
		logs = append(logs, w.log)
	}
	slices.SortFunc(f.losses, partitionLoss.compare)
	return logs, syncAll(ctx, logs)
}

// newWriter prepares the log of a replica for the batches of a row.
func (f *filling) newWriter(replica disk.Replica, row *bucket.Row) (*gapWriter, error) {
	log := f.disk.Log(replica.Key())
	if log == nil {
		return nil, fmt.Errorf("the log directory of %s does not work", replica.DirName())
	}
	w := &gapWriter{log: log, row: row, loss: partitionLoss{Topic: replica.Topic, Partition: int32(replica.Partition)}}
	w.write = func(batches []byte) error {
		if !f.disk.Room(replica.Key()).Fits(int64(len(batches))) {
			return ofDisk(room.ErrReserved)
		}
		if f.epoch != 0 {
			setLeaderEpochs(batches, f.epoch)
		}
		return ofDisk(Receive(log, row, batches))
	}
	options := f.options(replica.Topic)
	options.Replicated, options.FlushRecords, options.FlushInterval = true, 0, 0 // one sync at the end is enough
	return w, log.SetOptions(options)
}

func setLeaderEpochs(batches []byte, epoch wire.LeaderEpoch) {
	for len(batches) > 0 {
		h := batch.Header(batches)
		h.SetLeaderEpoch(epoch)
		batches = batches[h.Size():]
	}
}

func syncAll(ctx context.Context, logs []*storage.Log) error {
	for _, log := range logs {
		log.RequestSync() // all at once, so that the loop below waits for few
	}
	for _, log := range logs {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := log.Sync(); err != nil {
			return ofDisk(err)
		}
	}
	return nil
}

// openReplicas adds the replicas to the disks. Those that a crash has damaged begin again. So do all if damage is
// skipped, since a log does not show what an earlier run has left out.
func (f *filling) openReplicas() error {
	for _, replica := range f.replicas {
		if log := f.disk.Log(replica.Key()); log != nil && (log.Suspect() != "" || f.skipsDamage) {
			if err := f.disk.Delete(replica.Key()); err != nil {
				return err
			}
		}
	}
	return f.disk.Add(f.replicas...)
}

// Receive appends batches that were read for a row to a log.
func Receive(log *storage.Log, row *bucket.Row, batches []byte) error {
	source := &logcopy.Description{Producers: row.LiveProducers()}
	for len(batches) > 0 {
		size := batch.Header(batches).Size()
		for size < len(batches) && size < portionBytes { // the batches of one append go into one segment
			size += batch.Header(batches[size:]).Size()
		}
		decision := logcopy.Decision{Kind: logcopy.Continue}
		if log.Size() == 0 && log.Tiers().Remote() == nil {
			own := row.End.Compaction
			decision = logcopy.Decision{Kind: logcopy.Begin, Offset: min(row.Chain.Start, batch.Header(batches).BaseOffset()), Compaction: own, MustStore: max(own.CleanedTo, own.RemovedBelow) > 0}
		}
		if err := (storage.Receiver{Log: log}).Apply(decision, batches[:size], source); err != nil {
			return err
		}
		batches = batches[size:]
	}
	return nil
}

// Complete gives a log that has received all batches of a row that row's start.
func Complete(log *storage.Log, row *bucket.Row) error {
	if log.Size() == 0 && log.End() != row.End.Offset {
		return log.TruncateFullyAndStartAt(row.End.Offset)
	}
	if log.End() != row.End.Offset {
		return fmt.Errorf("the log in %s ends at offset %d, and must at %d", log.Dir(), log.End(), row.End.Offset)
	}
	if start := min(row.Chain.Start, log.End()); start > log.Start() {
		_, err := storage.Deleter{Log: log, Reason: storage.DeletedAtSource}.SetLogStart(start)
		return err
	}
	return nil
}

// newReport returns the function that logs the progress of a restore now and then.
func (r *Restore) newReport() func(bucket.Progress) {
	begin := time.Now()
	last := begin
	return func(p bucket.Progress) {
		if time.Since(last) >= reportInterval {
			last = time.Now()
			left := time.Duration(float64(last.Sub(begin)) * float64(p.Total-p.Done) / float64(p.Done))
			r.Log.Info("restoring", "percent", 100*p.Done/p.Total, "bytes", p.Done, "of", p.Total, "time_left", left.Round(time.Second))
		}
	}
}
