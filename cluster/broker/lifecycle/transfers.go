package lifecycle

import (
	"context"
	"fmt"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// watchTransfers bounds the leader transfers, until ctx ends. One that succeeds needs nothing from it.
func (l *Supervisor) watchTransfers(ctx context.Context) {
	worker := l.opts.Duties.Start(ctx, background.Transfers, "")
	var watch control.TransferWatch
	for backoff.Sleep(ctx, repairInterval) {
		m := l.opts.Quorum.Image()
		records := watch.Plan(l.opts.Now(), m)
		postponed := map[string]bool{}
		for _, id := range watch.Postponed() {
			postponed[partitionName(m.TopicByID(id.Topic), id.Partition)] = true
		}
		worker.KeepOnly(postponed)
		if len(records) == 0 {
			continue
		}
		err := l.opts.Controller.Change(ctx, func(newest *metadata.Image) []metadata.Record {
			m = newest
			records = watch.Plan(l.opts.Now(), m)
			return records
		})
		if err == nil {
			l.reportTimeouts(worker, m, records)
		} else if ctx.Err() == nil {
			l.opts.Log.Warn("could not end or resume leader transfers", "error", err)
		}
	}
}

func partitionName(t *metadata.Topic, i wire.Partition) string {
	return fmt.Sprintf("%s-%d", t.Name, i)
}

// reportTimeouts logs the transfers that were pending in m, and that the records have ended.
func (l *Supervisor) reportTimeouts(worker *background.Worker, m *metadata.Image, records []metadata.Record) {
	var forced, postponed []string
	for _, r := range records {
		c := r.(*metadata.PartitionChange)
		t := m.TopicByID(c.Topic)
		name := partitionName(t, c.Partition)
		switch p := &t.Partitions[c.Partition]; {
		case !p.Transfer.IsPending: // a reassignment is resumed
		case c.Leader != p.Leader:
			forced = append(forced, name)
		default:
			postponed = append(postponed, name)
			worker.Report(name, fmt.Errorf("broker %d has not confirmed within %s that broker %d has caught up", p.Leader, control.TransferTimeout, p.Transfer.To))
		}
	}
	warn := func(message string, names []string) {
		const maxNames = 20
		if len(names) > 0 {
			l.opts.Log.Warn(message, "partitions", len(names), "first", names[:min(len(names), maxNames)], "waited", control.TransferTimeout)
		}
	}
	warn("leader transfer timed out; the shutdown or demotion proceeds, and records with acks=1 may be lost", forced)
	warn("leader transfer timed out; the election or reassignment is postponed", postponed)
}

// awaitElections waits for the transfers that a preferred election has begun, and updates its results.
// They also end if another node becomes the controller meanwhile.
func (l *Supervisor) awaitElections(ctx context.Context, results []control.ElectionResult) error {
	for !control.SettleElections(l.opts.Quorum.Image(), results) {
		if !backoff.Sleep(ctx, minRetryInterval) {
			return fmt.Errorf("wait until the preferred leaders have caught up: %w", ctx.Err())
		}
	}
	return nil
}
