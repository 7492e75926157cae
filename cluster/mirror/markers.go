package mirror

import (
	"github.com/kraftgo/kraftgo/wire"
)

// gapScanBytes is how much of a copy hasGapFrom reads at a time.
const gapScanBytes = 1 << 20

// offsetRange has the offsets [from, to).
type offsetRange struct{ from, to wire.Offset }

// checkTransactions stops the partition if it has all that the source has, and a transaction is open only here.
// It goes by the response before the last, since Kafka reads its last stable offset after its high watermark.
//
// A new leader of the source counts a transaction as ended also if the marker is above its high watermark. So a
// marker is only missing if the copy has a gap where it can have been.
func (c *partitionCopy) checkTransactions() {
	stable := c.earlierStable
	if c.earlierStable = c.sourceStable; c.end != c.sourceEnd || stable <= c.sourceStart {
		return
	}
	for _, t := range c.partition.Log().OpenTransactions() {
		// A replica of the source does not know a transaction whose records it has deleted. Its marker still comes.
		if t.TransactionStart < stable && (t.TransactionStart >= c.sourceStart || c.partition.Settings().Compact) && c.hasGapFrom(t.TransactionStart) {
			c.diverge("the source has removed the marker of the transaction that producer %d began at offset %d before it was copied", t.ID, t.TransactionStart)
			return
		}
	}
}

// hasGapFrom reports whether the copy lacks a record between the start of a batch and its end. If the copy cannot
// be read, the result is false, and the next call reads it again.
func (c *partitionCopy) hasGapFrom(from wire.Offset) bool {
	log := c.partition.Log()
	if from < log.Start() && c.partition.Settings().Compact {
		return true // retention here may have deleted the gap
	}
	from = max(from, log.Start()) // without compaction, only skipDeleted leaves a gap, and it ends all transactions
	if from < c.gapless.from || from > c.gapless.to {
		c.gapless = offsetRange{from, from}
	}
	for c.gapless.to < c.end {
		list, err := readBatches(log, c.gapless.to, c.end, gapScanBytes)
		if err != nil {
			return false
		}
		if len(list) == 0 || hasGap(list, c.gapless.to) {
			return true
		}
		c.gapless.to = list[len(list)-1].NextOffset()
	}
	return false
}
