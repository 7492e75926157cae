package mutant

// Mistakes after a restart of many nodes.
const (
	// SilentHeirs leaves a partition to the remaining members of its ISR, even if none of them has
	// answered. After a power cut, only a broker that stays off may then be eligible.
	SilentHeirs Mistake = 84
	// TrustRestarted elects an eligible replica without a look at the other logs, and lets
	// followers cut whatever it lacks. A node that returns from an older disk then erases records.
	TrustRestarted Mistake = 85
)
