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
func (r *Restore) fill(ctx context.Context, b *bucket.Bucket, p *bucket.Point) error {
	rows, err := b.Table(ctx, p)
	if err != nil {
		return err
	}
	m := r.Controller.Image()
	var replicas []disk.Replica
	rows = slices.DeleteFunc(rows, func(row bucket.Row) bool {
		t := m.TopicByID(row.Partition.Topic)
		if t == nil || !slices.Contains(t.Partitions[row.Partition.Partition].Replicas, r.Settings.Broker) {
			return true
		}
		replicas = append(replicas, disk.Replica{TopicID: t.ID, Topic: t.Name, Partition: row.Partition.Partition})
		return false
	})
	if err := r.openReplicas(replicas); err != nil {
		return ofDisk(err)
	}
	logs, wanted := make([]*storage.Log, len(rows)), make([]bucket.Log, len(rows))
	for i := range rows {
		log, row := r.Disk.Log(rows[i].Partition), &rows[i]
		if log == nil {
			return ofDisk(fmt.Errorf("the log directory of %s does not work", replicas[i].DirName()))
		}
		options := placement.TopicSettings(r.Settings, m, replicas[i].Topic).Log
		options.Replicated, options.FlushRecords, options.FlushInterval = true, 0, 0 // one sync at the end is enough
		if err := log.SetOptions(options); err != nil {
			return ofDisk(err)
		}
		logs[i], wanted[i] = log, bucket.Log{Row: row, Visit: func(batches []byte) error { return ofDisk(Receive(log, row, batches)) }}
		if log.Size() > 0 {
			wanted[i].From = log.End()
		}
	}
	if err := b.Read(ctx, p, wanted, r.newReport()); err != nil {
		return err
	}
	for i, log := range logs {
		if err := Complete(log, &rows[i]); err != nil {
			return ofDisk(err)
		}
		log.RequestSync() // all at once, so that the loop below waits for few
	}
	for _, log := range logs {
		if err := log.Sync(); err != nil {
			return ofDisk(err)
		}
	}
	return nil
}

// openReplicas adds replicas to the disks. Those that a crash has damaged begin again.
func (r *Restore) openReplicas(replicas []disk.Replica) error {
	for _, replica := range replicas {
		if log := r.Disk.Log(replica.Key()); log != nil && log.Suspect() != "" {
			if err := r.Disk.Delete(replica.Key()); err != nil {
				return err
			}
		}
	}
	return r.Disk.Add(replicas...)
}

// Receive appends batches that were read for a row to a log.
func Receive(log *storage.Log, row *bucket.Row, batches []byte) error {
	for len(batches) > 0 {
		size := batch.Header(batches).Size()
		for size < len(batches) && size < portionBytes { // the batches of one append go into one segment
			size += batch.Header(batches[size:]).Size()
		}
		decision := logcopy.Decision{Kind: logcopy.Continue}
		if log.Size() == 0 {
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
		_, err := log.SetLogStart(start)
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
