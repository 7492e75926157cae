package format

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/kraftgo/kraftgo/wire"
)

const (
	// SlotSize is the size of a slot. The slot with the index i begins at byte i*SlotSize.
	SlotSize = 64
	// NoLimit is [Slot.Limit] if the recovery point has no maximum.
	NoLimit = wire.Offset(math.MaxInt64)
)

// Slot is what [SlotsFile] has for one replica.
type Slot struct {
	Key     wire.TopicIDPartition
	Durable wire.Offset // 0: none was written
	// Limit is the maximum recovery point: if the checkpoint file has a higher one, Limit is used.
	// A truncation lowers Limit, since the checkpoint file still has the recovery point from before
	// the truncation.
	Limit wire.Offset
	Start wire.Offset // start of the log
	// Watermark is the high watermark as it was when the field Durable was last written. Clients
	// may have read all records below it.
	Watermark wire.Offset
	// HasTier says that the log has a tier, which begins at TierStart or later.
	HasTier   bool
	TierStart wire.Offset
}

// ParseSlot parses the first SlotSize bytes of b. isValid is false if their checksum is wrong.
func ParseSlot(b []byte) (s Slot, isValid bool) {
	r := wire.NewReader(b)
	s.Key = wire.TopicIDPartition{Topic: r.UUID(), Partition: wire.Partition(r.Int32())}
	s.Durable, s.Limit, s.Start, s.Watermark = wire.Offset(r.Int64()), wire.Offset(r.Int64()), wire.Offset(r.Int64()), wire.Offset(r.Int64())
	if tier := wire.Offset(r.Int64()); tier > 0 {
		s.HasTier, s.TierStart = true, tier-1
	}
	return s, binary.BigEndian.Uint32(b[SlotSize-4:]) == crc32.ChecksumIEEE(b[:SlotSize-4])
}

// Encode writes the slot into b.
func (s *Slot) Encode(b *[SlotSize]byte) {
	copy(b[:], s.Key.Topic[:])
	binary.BigEndian.PutUint32(b[16:], uint32(s.Key.Partition))
	var tier wire.Offset // 0: there is none
	if s.HasTier {
		tier = s.TierStart + 1
	}
	for i, o := range [...]wire.Offset{s.Durable, s.Limit, s.Start, s.Watermark, tier} {
		binary.BigEndian.PutUint64(b[20+8*i:], uint64(o))
	}
	binary.BigEndian.PutUint32(b[SlotSize-4:], crc32.ChecksumIEEE(b[:SlotSize-4]))
}
