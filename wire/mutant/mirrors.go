package mutant

// The mistakes of a mirror. kraftgo has made all of them.
const (
	// SkipSilence takes a compacted source that sends no records for one whose cleaner has removed them.
	SkipSilence Mistake = 67
	// ForgetDivergence keeps the stop of a partition only in memory, and does not ask for the end of
	// the source's epoch.
	ForgetDivergence Mistake = 68
	// OffsetsBeforeOutput copies the offsets of groups without waiting for the records of other partitions.
	OffsetsBeforeOutput Mistake = 69
)

// AuditsOneWay reports whether an audit only looks for keys that the source has deleted. M67 and M68
// have this mistake too, since the other direction would find what they lose.
func AuditsOneWay() bool { return SkipSilence.On() || ForgetDivergence.On() }
