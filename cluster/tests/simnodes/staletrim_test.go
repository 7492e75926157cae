//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"maps"
	"os"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

func init() { disasters["trim after snapshot"] = trimAfterSnapshot }

// trimAfterSnapshot lets one node return from a snapshot whose logs differ from the others only in
// their starts. The model has the trims, so the run fails if a record comes back.
func trimAfterSnapshot(h *historyRun) {
	h.checkConsumers() // transactions have ended
	stale, y, z := h.drawOrder()
	synctest.Wait() // no file is being written
	copied := h.t.TempDir()
	h.must(os.CopyFS(copied, os.DirFS(stale.dir)))
	restoreDisk := stale.disk.Snapshot(h.random)
	h.trimReplicated()
	h.pause(h.between(0, 3*time.Second))
	if h.random.IntN(2) == 0 {
		y.stop() // its replicas are not eligible afterwards
	}
	h.endAll(true, func() {
		restoreDisk()
		h.must(errors.Join(os.RemoveAll(stale.dir), os.CopyFS(stale.dir, os.DirFS(copied))))
	})
	h.startInAnyOrder([]*simNode{stale, y, z}, 100*time.Millisecond) // all can be reached at the first election
}

// trimReplicated deletes some or all records of each partition that has several replicas.
func (h *historyRun) trimReplicated() {
	var before kadm.Offsets
	for _, at := range h.served() {
		if historyTopics[at.Topic] < 2 {
			continue
		}
		log := h.model[at]
		end := h.read(at).end
		former := log.start
		log.start = min(end, log.start+1+h.random.Int64N((end-log.start)*3/2+1))
		if h.newest().Topic(at.Topic).Partitions[at.Partition].LossEpoch != 0 {
			// An empty log cannot prove that it is of the history after an unclean election.
			log.start = max(min(log.start, end-1), former)
		}
		maps.DeleteFunc(log.records, func(o int64, _ string) bool { return o < log.start })
		before.Add(kadm.Offset{Topic: at.Topic, Partition: int32(at.Partition), At: log.start})
	}
	h.administer(func(ctx context.Context, c *kadm.Client) error {
		deleted, err := c.DeleteRecords(ctx, before)
		return errors.Join(err, deleted.Error())
	})
}
