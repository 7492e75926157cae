package simnodes

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/storage/disk"
)

// runMaintenance deletes old segments, and does the other periodic work of the disk, as long as the
// process runs.
func (d *simDisk) runMaintenance(n *simProcess) {
	d.eachTick(n, 200*time.Millisecond, func(dirs []*disk.Disk) {
		for _, dir := range dirs {
			dir.RunMaintenance()
		}
	})
}

// runCleanerAndScrubber cleans, scrubs and repairs logs as often as the settings of the broker say,
// as long as the process runs. One goroutine does all of that: a repair holds a lock that a
// cleaning needs while it waits for another broker, and a wait for a lock would stop the clock.
func (d *simDisk) runCleanerAndScrubber(n *simProcess) {
	// Under a rate limit, records can come faster than they are cleaned, and CleanNow does not
	// return. A real node ends the cleaning when it closes the directory. Here the node is closed only
	// after this function has returned, so the limit is lifted.
	defer context.AfterFunc(n.Context(), func() {
		for _, dir := range n.Storage().Disks() {
			dir.SetCleaner(disk.CleanerOptions{})
		}
	})()
	cleanedAt, scrubbedAt := time.Now(), time.Now()
	var live settings.Live
	d.eachTick(n, 100*time.Millisecond, func(dirs []*disk.Disk) {
		if !n.HasPartitions() {
			return
		}
		s := live.In(n.Settings(), n.Metadata().Image())
		if s.Cleaner.Threads > 0 && time.Since(cleanedAt) >= s.Cleaner.Backoff {
			for _, dir := range dirs {
				dir.CleanNow()
			}
			cleanedAt = time.Now()
		}
		if time.Since(scrubbedAt) >= s.Scrubber.Interval {
			for _, dir := range dirs {
				dir.ScrubNow()
			}
			scrubbedAt = time.Now()
		}
		for _, dir := range dirs {
			dir.RepairNow()
		}
	})
}

// eachTick calls work with the open log directories of a process, until it ends. It skips the calls
// while syncs hang.
func (d *simDisk) eachTick(n *simProcess, interval time.Duration, work func([]*disk.Disk)) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-n.Context().Done():
			return
		}
		if !d.IsHung() {
			work(n.Storage().Disks())
		}
	}
}
