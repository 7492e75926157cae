package replica

import (
	"github.com/kraftgo/kraftgo/wire"
)

// PartitionOffset is an offset, with the partition that it belongs to.
type PartitionOffset struct {
	Partition wire.TopicIDPartition
	Offset    wire.Offset
}

// Unread says what is left to read for a consumer that continues at a [PartitionOffset].
type Unread struct {
	// Records is the number of offsets from the consumer's [PartitionOffset] up to the high
	// watermark. Offsets whose records were removed by compaction count too. -1: this broker does
	// not lead the partition, and does not know the number.
	Records int64
	// Since is the result of [Partition.UnreadSince], or wire.NoTimestamp if Records is not positive.
	Since wire.Timestamp
}

// Unread returns what there is to read from each of the offsets on. The results are in the order of
// the offsets.
func (m *Manager) Unread(offsets []PartitionOffset) []Unread {
	out := make([]Unread, len(offsets))
	for i, at := range offsets {
		out[i] = Unread{Records: -1, Since: wire.NoTimestamp}
		if p := m.Partition(at.Partition); p != nil && p.CheckLeads(wire.NoLeaderEpoch) == wire.ErrNone {
			out[i] = p.unread(at.Offset)
		}
	}
	return out
}

// unread implements [Manager.Unread] for a partition that this broker leads. Offsets below the
// log's start do not count, since their records were deleted.
func (p *Partition) unread(from wire.Offset) Unread {
	end := p.HighWatermark()
	from = max(from, p.log.Start())
	if from >= end {
		return Unread{Since: wire.NoTimestamp}
	}
	return Unread{Records: int64(end - from), Since: p.UnreadSince(from)}
}
