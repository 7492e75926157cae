package replication

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// Transfer is a planned change of the leader, as the metadata announces it. The zero value says that
// none is pending.
type Transfer struct {
	IsPending bool
	To        wire.BrokerID // the next leader, which is in the ISR
}

// AcknowledgeOne reports whether the records below end may be acknowledged to a producer with acks=1.
// If so, they count as acknowledged from now on. The leader must have them, and during a transfer
// the next leader too.
func (l *Leader) AcknowledgeOne(end wire.Offset) bool {
	if end > l.AcksOneOffset() {
		return false
	}
	if l.assigned.Transfer.IsPending && !l.nextLeaderHas(end) && !(mutant.AckAfterConfirming.On() && l.proposed != nil) {
		return false
	}
	l.acksOneEnd = max(l.acksOneEnd, end)
	return true
}

// nextLeaderHas reports whether the target of the pending transfer has the records below end.
func (l *Leader) nextLeaderHas(end wire.Offset) bool {
	f := l.followers[l.assigned.Transfer.To]
	// A member of the ISR has all committed records, even if it has not fetched in this epoch.
	return end <= l.highWatermark || f != nil && end <= f.marks.counted(l.durability)
}

// confirmedTransfer returns the pending transfer if the next leader is in isr and has every
// acknowledged record, and otherwise the zero value.
func (l *Leader) confirmedTransfer(now time.Duration, isr []wire.BrokerID) Transfer {
	t := l.assigned.Transfer
	if t.IsPending && !l.awaitsDrain(now) && slices.Contains(isr, t.To) && (l.nextLeaderHas(l.acksOneEnd) || mutant.TransferBeforeCatchUp.On()) {
		return t
	}
	return Transfer{}
}

// maxDrainTime is well within the controller's timeout for a transfer. The next leader catches up meanwhile.
const maxDrainTime = 2 * time.Second

// awaitsDrain reports whether the pending transfer waits for [LeaderConfig.IsDraining]. That of a slow leader does
// not, since its producers wait for the change.
func (l *Leader) awaitsDrain(now time.Duration) bool {
	return l.isDraining != nil && l.isDraining() && now-l.transferSince < maxDrainTime && !slices.Contains(l.assigned.Slow, l.id)
}

// GainsByTransfer reports whether this leader has producers with acks=1, and a successor in sync.
func (l *Leader) GainsByTransfer() bool {
	return l.acksOneEnd > l.epochStart && len(l.assigned.InSync) > 1
}
