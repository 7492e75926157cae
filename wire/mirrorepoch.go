package wire

// Leader epochs are divided into ranges of epochsPerRange. A partition that mirrors one of another
// cluster has its epochs in an odd range, above those of its source. When it becomes writable, its epoch
// moves to the next range. So the epoch of a batch says whether a mirror has copied it, and no epoch that a
// client knows from the source is an epoch of the copy.
const epochsPerRange = 1 << 22

// IsMirrored reports whether the epoch is in a range for mirrored partitions. The partition of a mirror
// always has such an epoch. Another partition reaches one only after four million elections.
func (e LeaderEpoch) IsMirrored() bool { return e > 0 && e/epochsPerRange%2 == 1 }

// NextRange returns the first epoch of the lowest range that begins above e, and that is for mirrored
// partitions or not. The result is negative if there is no such range.
func (e LeaderEpoch) NextRange(isMirrored bool) LeaderEpoch {
	next := (max(e, 0)/epochsPerRange + 1) * epochsPerRange
	if next > 0 && next.IsMirrored() != isMirrored {
		next += epochsPerRange
	}
	return next
}

// InSameRange reports whether two epochs are in one range.
func (e LeaderEpoch) InSameRange(other LeaderEpoch) bool {
	return e/epochsPerRange == other/epochsPerRange
}
