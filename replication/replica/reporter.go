package replica

import (
	"context"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/burst"
	"github.com/kraftgo/kraftgo/wire"
)

// reporter sends reports to one leader: the synced offsets of the replicas on this broker that
// follow this leader. The goroutine that has synced a log normally sends the report itself. If
// there are many reports, or if the connection cannot take one at once, the reporter's own
// goroutine sends them, with many reports in one message.
//
// The leader sends no response to a report. But the reporter is notified (reportAll) when the
// connection breaks, since reports may then be lost, and when the leader rejects a report. For
// example, a leader rejects a report if it does not have the newest metadata yet. The reporter then
// sends the reports of all partitions again. Otherwise a producer could wait for ever for records
// that this follower has synced.
type reporter struct {
	owner     *fetcherSet
	leader    wire.BrokerID
	wake      chan struct{}
	immediate burst.Limiter // limits the reports that are sent by the goroutines that sync logs

	mu          sync.Mutex              // a leaf lock
	pending     map[*Partition]struct{} // the partitions that the reporter's goroutine must report
	mayHaveLost bool                    // since the last takePending, reports may have been lost or rejected
}

func newReporter(s *fetcherSet, leader wire.BrokerID) *reporter {
	return &reporter{owner: s, leader: leader, wake: make(chan struct{}, 1), pending: map[*Partition]struct{}{}}
}

// report sends a partition's synced offset to the leader, now or later. It does not block, since
// goroutines that sync logs call it.
func (r *reporter) report(p *Partition) {
	if !r.reportNow(p) {
		r.reportLater(p)
	}
}

// reportNow sends a report on the calling goroutine, if the limit and the connection allow it. It
// returns false if the reporter's goroutine must send the report instead.
func (r *reporter) reportNow(p *Partition) bool {
	if !r.immediate.Allow(r.owner.env.Now()) {
		return false
	}
	to, report, ok := p.NextReport()
	if !ok || to != r.leader {
		return true
	}
	return r.owner.links.ReportNow(r.leader, r.owner.opts.BrokerEpoch(), []Report{report}, r.reportAll)
}

// reportLater leaves a partition to the reporter's goroutine.
func (r *reporter) reportLater(p *Partition) {
	r.mu.Lock()
	r.pending[p] = struct{}{}
	r.mu.Unlock()
	r.signal()
}

func (r *reporter) signal() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// reportAll schedules a report for every partition that follows this leader.
func (r *reporter) reportAll() {
	r.owner.mu.Lock()
	var all []*Partition
	for p, f := range r.owner.fetcherOf {
		if f.leader == r.leader {
			all = append(all, p)
		}
	}
	r.owner.mu.Unlock()
	r.mu.Lock()
	for _, p := range all {
		r.pending[p] = struct{}{}
	}
	r.mayHaveLost = true
	r.mu.Unlock()
	r.signal()
}

// takePending removes and returns the partitions that must be reported. The result lost says that
// reports may have been lost or rejected since the last call.
func (r *reporter) takePending() (pending map[*Partition]struct{}, lost bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	pending, lost = r.pending, r.mayHaveLost
	r.pending, r.mayHaveLost = map[*Partition]struct{}{}, false
	return pending, lost
}

// run sends the pending reports until the context of the fetchers ends.
func (r *reporter) run() {
	ctx := r.owner.ctx
	pause := time.Duration(0)
	var reports []Report
	for {
		pending, lost := r.takePending()
		if len(pending) == 0 && !lost {
			select {
			case <-r.wake:
				continue
			case <-ctx.Done():
				return
			}
		}
		// The leader may have rejected a report because it does not have the newest metadata yet.
		// The pause gives the leader time to get the metadata before the reports are sent again.
		if lost {
			if pause = r.nextPause(pause); !backoff.Sleep(ctx, pause) {
				return
			}
		}
		reports = reports[:0]
		for p := range pending {
			if to, report, ok := p.NextReport(); ok && to == r.leader {
				reports = append(reports, report)
			}
		}
		if len(reports) == 0 {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, r.owner.limits().Timeout)
		err := r.owner.links.Report(bounded, r.leader, r.owner.opts.BrokerEpoch(), reports, r.reportAll)
		cancel()
		if err == nil {
			if !lost {
				pause = 0
			}
			continue
		}
		for p := range pending {
			r.reportLater(p) // if it follows another leader by then, this reporter skips it
		}
		if pause = r.nextPause(pause); !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

// nextPause returns the pause after another failure.
func (r *reporter) nextPause(pause time.Duration) time.Duration {
	return backoff.Next(pause, 5*time.Millisecond, r.owner.limits().Backoff)
}
