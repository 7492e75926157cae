package backup

// base is what the batches that a point packs for a log may follow.
type base uint8

const (
	// noBase leaves the row as it is, so the point is loose. Pieces must catch up first.
	noBase base = iota
	// nextChain is the chain that is being uploaded to replace the present one.
	nextChain
	// presentEnd is the end of the present chain: of its packs, or of a piece that was written since.
	presentEnd
	// lastPoint is the row of the last point, without the pieces that were written since.
	lastPoint
	// presentPieces is the end of the pieces of the present chain. The packs after it are dropped.
	presentPieces
	// newChain is a chain that begins with this point, at the start of the log or with its tier.
	newChain
)

// chainState is what the choice of a base depends on.
type chainState struct {
	// isLost says that the present chain has lost a piece whose records the log still has.
	isLost bool
	// isCheapToRenew says that the present chain is outdated, and that one pack can take the whole log.
	isCheapToRenew bool
	// isDeleted says that the partition is deleted, so only the end of its log is left.
	isDeleted bool
}

// chooseBase returns the best base that fits. A base fits if the log continues it, and one point can
// pack the rest.
func chooseBase(s chainState, fits func(base) bool) base {
	switch {
	case fits(nextChain):
		// It was begun because the present chain must go, and is nearly complete.
		return nextChain
	case (s.isLost || s.isCheapToRenew) && fits(newChain):
		return newChain
	case s.isLost:
		// An exact point must not build on what cannot be restored.
		return noBase
	case fits(presentEnd):
		// This is the usual case, and uploads least.
		return presentEnd
	case s.isDeleted && fits(lastPoint):
		// A new piece may end before the records that are left, and the last packs do not.
		return lastPoint
	case fits(presentPieces):
		// An unclean election has replaced records that only packs have.
		return presentPieces
	case fits(newChain):
		return newChain
	}
	return noBase
}
