package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/placement"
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
func (r *Restore) fill(ctx context.Context, b *bucket.Bucket, p *bucket.Point, takesOver bool) error {
	rows, err := b.Table(ctx, p)
	if err != nil {
		return err
	}
	m := r.Controller.Image()
	f := filling{disk: r.Disk, loadsTails: takesOver, options: func(topic string) storage.Options { return placement.TopicSettings(r.Settings, m, topic).Log }}
	for _, row := range rows {
		if t := m.TopicByID(row.Partition.Topic); t != nil && slices.Contains(t.Partitions[row.Partition.Partition].Replicas, r.Settings.Broker) {
			f.rows, f.replicas = append(f.rows, row), append(f.replicas, disk.Replica{TopicID: t.ID, Topic: t.Name, Partition: row.Partition.Partition})
		}
	}
	_, err = f.run(ctx, b, p, r.newReport())
	return err
}

// filling copies the rows of a point to replicas on this broker.
type filling struct {
	disk       *logdirs.Set
	replicas   []disk.Replica
	rows       []bucket.Row // one for each replica
	options    func(topic string) storage.Options
	epoch      wire.LeaderEpoch // is written into all batches, unless it is 0
	loadsTails bool             // tiered records stay in the bucket
}

// run goes on from the ends of the logs, and returns them when they are complete and durable.
func (f *filling) run(ctx context.Context, b *bucket.Bucket, p *bucket.Point, report func(bucket.Progress)) ([]*storage.Log, error) {
	if err := f.openReplicas(); err != nil {
		return nil, ofDisk(err)
	}
	logs, wanted := make([]*storage.Log, len(f.rows)), make([]bucket.Log, len(f.rows))
	for i, replica := range f.replicas {
		log, row := f.disk.Log(replica.Key()), &f.rows[i]
		if log == nil {
			return nil, ofDisk(fmt.Errorf("the log directory of %s does not work", replica.DirName()))
		}
		options := f.options(replica.Topic)
		options.Replicated, options.FlushRecords, options.FlushInterval = true, 0, 0 // one sync at the end is enough
		if err := log.SetOptions(options); err != nil {
			return nil, ofDisk(err)
		}
		if f.loadsTails {
			if err := beginAtTail(ctx, b, log, row); err != nil {
				return nil, err
			}
		}
		logs[i], wanted[i] = log, bucket.Log{Row: row, Visit: func(batches []byte) error {
			if !f.disk.Room(replica.Key()).Fits(int64(len(batches))) {
				return ofDisk(room.ErrReserved)
			}
			for rest := batches; f.epoch != 0 && len(rest) > 0; rest = rest[batch.Header(rest).Size():] {
				batch.Header(rest).SetLeaderEpoch(f.epoch)
			}
			return ofDisk(Receive(log, row, batches))
		}}
		if log.Size() > 0 || log.Tiers().Remote() != nil {
			wanted[i].From = log.End()
		}
	}
	if err := b.Read(ctx, p, wanted, report); err != nil {
		return nil, err
	}
	for i, log := range logs {
		if err := Complete(log, &f.rows[i]); err != nil {
			return nil, ofDisk(err)
		}
	}
	return logs, syncAll(ctx, logs)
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

// openReplicas adds the replicas to the disks. Those that a crash has damaged begin again.
func (f *filling) openReplicas() error {
	for _, replica := range f.replicas {
		if log := f.disk.Log(replica.Key()); log != nil && log.Suspect() != "" {
			if err := f.disk.Delete(replica.Key()); err != nil {
				return err
			}
		}
	}
	return f.disk.Add(f.replicas...)
}

// Receive appends batches that were read for a row to a log.
func Receive(log *storage.Log, row *bucket.Row, batches []byte) error {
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
		if err := (storage.Receiver{Log: log}).Apply(decision, batches[:size], nil); err != nil {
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
