package recordcmd

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// shareFetchRecords is the most records that a member takes at a time. Other members cannot get them
	// meanwhile, and each delivery counts toward a record's limit.
	shareFetchRecords = 100
	// paceStep is the factor by which fetches grow. Each step costs a new member.
	paceStep = 10
	// maxSharePatience is below the time after which the client closes an idle connection, and so loses its locks.
	maxSharePatience = 10 * time.Second
)

// sharePatience returns for how long the records of a fetch may wait for the reader, before their locks need care.
func sharePatience(fetched *kgo.Record) time.Duration {
	return max(min(time.Until(fetched.AcquisitionDeadline())/3, maxSharePatience), 100*time.Millisecond)
}

// sharePace decides how many records a member fetches at a time: no more than its reader takes well within a lock.
type sharePace struct {
	size  int
	since time.Time // when the measurement began; zero: it begins with the next record
	taken int       // records since then
}

// newSharePace returns the pace of a new run. Only the reader of a pipe has to prove itself.
func newSharePace(isPiped bool) sharePace {
	if isPiped {
		return sharePace{size: 1}
	}
	return sharePace{size: shareFetchRecords}
}

// noteTaken counts a record that the reader has taken. The time includes the waits for records: with few
// jobs, even a slow reader takes each one at once.
func (p *sharePace) noteTaken(now time.Time, patience time.Duration) {
	if p.since.IsZero() {
		p.since = now
		return
	}
	p.taken++
	if p.taken < paceStep {
		return
	}
	perRecord := now.Sub(p.since) / paceStep
	for p.size < shareFetchRecords && perRecord*time.Duration(p.size*paceStep) <= patience/2 {
		p.size *= paceStep
	}
	p.since = now
	p.taken = 0
}

// slowDown is called when the reader has not taken the records of a fetch in time.
func (p *sharePace) slowDown() { *p = sharePace{size: 1} }
