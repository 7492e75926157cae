package room

// MaxReserve is the largest reserve, unless an operator sets one.
const MaxReserve = 1 << 30

const (
	// minBasisBytes gives a directory without records the reserve for a start and for its coordinators.
	minBasisBytes = 2 << 30
	// minSetReserve lets a deletion succeed whatever an operator has set.
	minSetReserve = 1 << 20
)

// Thresholds are the amounts of free space, in bytes, below which writers stop.
type Thresholds struct {
	// Reserve is where the disk is full for all producers.
	Reserve int64
	// TierHeadroom is where tiered topics stop. It is larger, so that an outage of the bucket does not
	// stop the other topics.
	TierHeadroom int64
}

// sizing is what the thresholds depend on, apart from the disk.
type sizing struct {
	maxReserve  int64
	setReserve  int64 // by an operator; 0: none
	recordBytes int64 // of the log directory
}

// thresholds returns those for a disk of a capacity. They grow with the records and not with the disk,
// since other programs may use most of a large one.
func (s sizing) thresholds(capacity int64) Thresholds {
	basis := min(max(s.recordBytes, minBasisBytes), capacity)
	reserve := min(max(basis/100, min(basis/16, 128<<20)), s.maxReserve)
	if s.setReserve > 0 {
		// A value for all brokers must not make a small disk full for good.
		reserve = min(max(s.setReserve, minSetReserve), capacity/4)
	}
	headroom := min(max(basis/20, min(basis/8, 256<<20)), 8<<30)
	return Thresholds{Reserve: reserve, TierHeadroom: max(headroom, reserve+headroom/2)}
}
