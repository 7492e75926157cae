package lifecycle

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// outdatedInterval is long enough that most eligible followers are in sync before they are asked.
const outdatedInterval = 2 * time.Second

// dropOutdated compares eligible followers with their leaders, until ctx ends: see
// [control.DropOutdated]. It has its own goroutine, so that no election waits for these reports.
func (l *Supervisor) dropOutdated(ctx context.Context) {
	var settledIndex wire.Index // no follower was eligible at this index
	for backoff.Sleep(ctx, outdatedInterval) {
		if m := l.opts.Quorum.Image(); m.Index() != settledIndex && !l.compareFollowers(ctx, m) {
			settledIndex = m.Index()
		}
	}
}

// compareFollowers is one round of dropOutdated. It reports whether any follower is eligible.
func (l *Supervisor) compareFollowers(ctx context.Context, surveyed *metadata.Image) bool {
	questions := control.FindEligibleFollowers(surveyed)
	if len(questions) == 0 {
		return false
	}
	survey := control.SurveyResults{}
	for _, r := range l.askBrokers(ctx, surveyed, byBroker(questions)) {
		r.addTo(survey)
	}
	var records []metadata.Record
	err := l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		records = control.DropOutdated(m, surveyed, survey)
		return records
	})
	if err == nil && len(records) > 0 { // after an error, the next round tries again
		l.opts.Log.Warn("followers lack committed records, and are not eligible until they have caught up; a broker may have returned from a stale snapshot of its disk", "partitions", len(records))
	}
	return true
}
