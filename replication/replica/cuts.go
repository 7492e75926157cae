package replica

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// Cut is a cut of its log that a follower makes only with the controller's consent, since the leader
// may have returned from an older copy of its disk.
type Cut struct {
	Partition   wire.TopicIDPartition
	LeaderEpoch wire.LeaderEpoch
	End         logcopy.Position // of the follower's log
	// Committed is the follower's high watermark if the leader lacks records below it, and otherwise 0.
	Committed wire.Offset
	WasKept   bool // the controller has forbidden to cut these records before
}

// Verdict is the controller's answer to a [Cut]. The zero value means that it has not decided.
type Verdict struct{ IsAllowed, IsForbidden bool }

// cutState is what a partition knows of its last doubtful cut.
type cutState struct {
	cut       Cut
	mustAsk   bool
	isAllowed bool
	isKept    bool // it was forbidden, under this leader or an earlier one
}

// lackedCommitted returns the value of [Cut.Committed] for a response that reports a divergence.
func (p *Partition) lackedCommitted(r replication.Response) wire.Offset {
	committed := min(p.HighWatermark(), p.log.End())
	if committed <= max(r.LogStart, p.log.Start()) {
		return 0 // these records are deleted anyway
	}
	if r.DivergingEnd >= committed && r.DivergingEpoch >= p.log.EpochAt(committed-1) {
		return 0
	}
	return committed
}

// mayCut reports whether the follower may cut its log as a response demands. If it may not yet, the
// controller is asked. The cut after a usual failover needs no consent.
func (p *Partition) mayCut(request FollowerFetch, r replication.Response) bool {
	if !r.Diverges || mutant.TrustRestarted.On() {
		return true
	}
	cut := Cut{Partition: p.ID, LeaderEpoch: request.Epoch, End: request.Position, Committed: p.lackedCommitted(r)}
	if cut.Committed == 0 && !p.isLeaderAlone.Load() {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.mu.cut
	if last != nil && last.cut == cut && last.isAllowed {
		return true
	}
	p.mu.cut = &cutState{cut: cut, mustAsk: true, isKept: last != nil && last.isKept && last.cut.End == cut.End}
	select {
	case p.env.cutsWaiting <- struct{}{}:
	default:
	}
	return false
}

// TakeCut returns the cut about which the controller must be asked, if there is one.
func (p *Partition) TakeCut() (_ Cut, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.mu.cut
	if s == nil || !s.mustAsk {
		return Cut{}, false
	}
	s.mustAsk = false
	cut := s.cut
	cut.WasKept = s.isKept
	return cut, true
}

// NoteVerdict takes effect with the response to the next fetch.
func (p *Partition) NoteVerdict(cut Cut, v Verdict) {
	cut.WasKept = false
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.mu.cut; s != nil && s.cut == cut && v != (Verdict{}) {
		s.isAllowed, s.isKept = v.IsAllowed, v.IsForbidden
	}
}

// KeepsCommitted reports whether this follower has committed records that its leader lacks, and
// does not follow until an operator has chosen between the two logs.
func (p *Partition) KeepsCommitted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, f := p.mu.cut, p.mu.follower
	return s != nil && s.isKept && f != nil && !f.Validated() && s.cut.End.Offset == p.log.End()
}

// cutPause is the least time between two requests about cuts.
const cutPause = 100 * time.Millisecond

// askAboutCuts sends the doubtful cuts of all partitions to the controller, until ctx ends. A
// follower repeats its fetch until it may cut, and so renews its question.
func (m *Manager) askAboutCuts(ctx context.Context, judge func(context.Context, []Cut) ([]Verdict, error)) {
	for {
		select {
		case <-m.env.cutsWaiting:
		case <-ctx.Done():
			return
		}
		var partitions []*Partition
		var cuts []Cut
		for _, p := range m.All() {
			if cut, ok := p.TakeCut(); ok && len(cuts) < maxAlterationsPerRequest {
				partitions = append(partitions, p)
				cuts = append(cuts, cut)
			}
		}
		if len(cuts) == 0 {
			continue
		}
		verdicts, err := judge(ctx, cuts)
		if err != nil && ctx.Err() == nil {
			m.log.Info("could not ask the controller whether logs may be truncated; retrying", "partitions", len(cuts), "error", err)
		}
		for i, v := range verdicts {
			partitions[i].NoteVerdict(cuts[i], v)
			if v.IsForbidden && !cuts[i].WasKept {
				m.log.Error("the partition leader lacks acknowledged records; this replica keeps them, and does not follow: see 'kraftgo cluster health'",
					"partition", partitions[i].Name, "committed", cuts[i].Committed)
			}
		}
		backoff.Sleep(ctx, cutPause)
	}
}
