// Package mutant can switch a known mistake on, to prove that the tests find it. There are three
// such tests: the explorer in package replication, which tries all orders of events within some
// bounds, the simulation of a cluster in cluster/tests/sim, and the simulation of real nodes in package
// cluster. Each mistake was once made in a real replicated log. The mistakes have numbers: M1 is
// the [Mistake] with the value 1. M21 and M31 to M35 were made in kraftgo itself.
//
// In a normal build all mistakes are off, and the compiler removes their code. In a build with the
// tag mutant, the environment variable MUTANT selects one: MUTANT=1 is M1.
//
// For each mistake, `just scenario mutants` runs the tests that can find it quickly. The tests check rules,
// for example that at most one broker leads a partition in a leader epoch. .ci/mutants names the rules
// that may catch each mistake, and repeats the run without it.
//
//   - The simulation of a cluster finds M1, M2, M6, M7 and M12 within 200 seeds. It finds M3, M4,
//     M5, M8 and M22 within 1,500 seeds if all runs have the faults that .ci/mutants names for them.
//     It needed 20,000 seeds for M21.
//   - The explorer finds M1, M4, M5, M6, M7 and M21 within the bounds that CI uses. M2 and M3 need
//     more leaders or more delays than those bounds allow. M22 needs a leader whose log changes
//     while it sends a response, and the explorer has none.
//   - The simulation of real nodes finds M1 with the fault "successor", and M7 with one seed in several
//     hundred. It finds most mistakes from M31 on too. The explorer of package
//     storage/logcopy finds M34.
//
// If records must be on disk before they are acknowledged (durability=fsync), two of the mistakes
// do no harm to records, because of another mechanism:
//
//   - M3 (UnfencedFetch): the leader counts only the records that a follower has reported as
//     synced, and it ignores reports of another leader epoch.
//   - M5 (WatermarkBeforeTruncate): a follower whose log diverges below the leader's high watermark
//     is not in the ISR, and gets the right high watermark before it is in the ISR again. But
//     meanwhile that follower may return wrong records to consumers, which breaks another rule.
package mutant

// Mistake is one of the known mistakes, by its number.
type Mistake int

// On reports whether this process makes the mistake. At most one mistake is on.
func (m Mistake) On() bool { return m == active }

// These are the known mistakes.
const (
	// TruncateToWatermark makes a new follower cut its log to its own high watermark, as Kafka did
	// before KIP-101. That also cuts records that were acknowledged before the follower got the
	// new high watermark.
	TruncateToWatermark Mistake = 1
	// PlainEpochLookup makes a follower truncate its log after it has looked up only one leader
	// epoch in the leader's log: the last one of its own log. It truncates to the offset where this
	// epoch ends in the leader's log. The follower and the leader do not search for the largest
	// leader epoch that both logs have (KIP-101 without KIP-279). The logs then stay different
	// after elections in quick succession.
	PlainEpochLookup Mistake = 2
	// UnfencedFetch makes the leader accept fetches of any leader epoch, as Kafka did before
	// KIP-320.
	UnfencedFetch Mistake = 3
	// NoEpochStart lets a follower join the ISR although it lacks records from before the leader's
	// epoch (KAFKA-7128).
	NoEpochStart Mistake = 4
	// WatermarkBeforeTruncate makes a follower take the high watermark from a response that says
	// that the logs diverge (KAFKA-14704).
	WatermarkBeforeTruncate Mistake = 5
	// NoMaximalISR makes the leader advance the high watermark without waiting for the followers
	// that it has asked the controller to add to the ISR. The controller may have added them
	// already (KIP-497).
	NoMaximalISR Mistake = 6
	// AckBeforeSync counts appended records as if they were synced.
	AckBeforeSync Mistake = 7
	// AckOutOfOrder counts a group of the write-ahead log as durable while an earlier one is in flight.
	AckOutOfOrder Mistake = 93
	// CutDamage makes recovery treat all damage as a torn tail: it cuts the log, and does not mark
	// the replica as suspect (as in NATS and in Kafka). A suspect replica may lack acknowledged
	// records, so it must not be elected leader.
	CutDamage Mistake = 8
	// DeleteOrphans makes a broker delete the replicas that its metadata does not have, although
	// this metadata is still older than the broker's registration. The cluster may still need these
	// replicas, since no committed record of the metadata has deleted them. NATS did this with
	// streams.
	DeleteOrphans Mistake = 12
	// AnswersByOffset makes a follower accept a response if the follower's log ends now at the
	// offset where the fetch began. The follower does not check that the last record before that
	// offset still has the same leader epoch. But since the fetch was sent, the log may have been
	// truncated, and may have grown to the same offset again with other records. A late response
	// can then still report that the old records differ from the leader's: a duplicate of a
	// response, or the response to the second of two fetches. So the follower truncates the new
	// records, which the leader already counts as replicated.
	AnswersByOffset Mistake = 21
	// NewerEpochs makes a follower append all records of a response, even if their leader epoch is
	// newer than that of the fetch request. Such records come from a leader that was replaced while
	// it sent the response. Its log may then already have records of the new leader (KAFKA-18723).
	NewerEpochs Mistake = 22
)
