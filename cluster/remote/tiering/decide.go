package tiering

import (
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// This file decides which files may go. It reads no disk, no bucket and no clock.

// pressure is how much a disk needs room.
type pressure int

const (
	relaxed pressure = iota
	crowded          // it is above its limit, so files go before their local retention has passed
	short            // its tiered partitions take no records
)

// replicaState is what the decisions know of a replica.
type replicaState struct {
	localStart, stable, highWatermark, end wire.Offset

	bytes    int64
	epochAt  func(wire.Offset) wire.LeaderEpoch
	isSound  bool // the log is not suspect, and is the leader's or known to agree with it
	follows  bool
	pressure pressure
}

// match says whether the chain of the newest point has a replica's records, or why not.
type match string

const (
	agrees match = "the chain agrees with the log up to its own end"
	// With isAhead, the piece at the end of each file must show that it agrees with the log.
	isAhead match = "the chain is ahead of a follower that needs free space to catch up"

	noPieces     match = "the chain has no pieces, or the newest point cannot be read"
	ofCompacted  match = "the pieces may lack aborted transactions, since the log was compacted"
	unsoundLog   match = "the log may differ from the leader's"
	endsInTier   match = "the chain ends before the log's files begin"
	notReached   match = "the chain has records that the log has not committed"
	otherHistory match = "the chain ends in another leader epoch than the log has there"
)

func (m match) isUsable() bool { return m == agrees || m == isAhead }

func matchChain(c *bucket.Chain, r replicaState) match {
	switch end := c.End.Offset; {
	case !c.HasPieces():
		return noPieces
	case c.IsOfCompacted:
		return ofCompacted
	case !r.isSound:
		return unsoundLog
	case end < r.localStart:
		return endsInTier
	case end > r.highWatermark && r.follows && r.pressure != relaxed:
		return isAhead
	case end > r.highWatermark:
		return notReached
	case r.epochAt(end-1) != c.End.LastEpoch:
		return otherHistory
	}
	return agrees
}

// verdict says whether a file that is due may go, or why not.
type verdict string

const (
	mayGo verdict = "a committed point has its records in pieces"

	notStable    verdict = "it has records that are not committed, or of an open transaction"
	noChain      verdict = "no chain is known to have the log's records"
	notProtected verdict = "the point does not know that the topic is tiered, so the backup may drop the chain"
	notUploaded  verdict = "the pieces end before the file does"
)

// judgeFile decides about the file that ends at an offset. The caller still reads its pieces back.
func judgeFile(end wire.Offset, row *bucket.Row, r replicaState) verdict {
	switch {
	case end > r.stable:
		return notStable
	case !matchChain(&row.Chain, r).isUsable():
		return noChain
	case !row.IsTiered:
		return notProtected
	case end > row.Chain.End.Offset && !mutant.DeleteBeforeCommit.On():
		return notUploaded
	}
	return mayGo
}

// minSealedBytes keeps a disk that other files have crowded from making many small segments and pieces.
const minSealedBytes = 16 << 20

// activeStep is what happens to an active segment that the local retention still wants.
type activeStep string

const (
	keepActive   activeStep = "it stays"
	sealActive   activeStep = "it is sealed, since the pieces never reach the end of a file that grows"
	giveUpActive activeStep = "it is due as it is: it has stopped growing, and a new file would need free space"
)

// judgeActive decides about a replica that has no other file to give up.
func judgeActive(r replicaState) activeStep {
	switch {
	case r.pressure == short && r.bytes > 0:
		return giveUpActive
	case r.pressure == crowded && r.bytes >= minSealedBytes:
		return sealActive
	}
	return keepActive
}

// mustCopyToMakeRoom reports whether a follower on a short disk goes on copying. Its oldest file
// waits for a marker or for the high watermark, and neither comes to a follower that lags. While the
// bucket is away, no file could go afterwards either, so the headroom stays for other topics.
func mustCopyToMakeRoom(due []wire.Offset, r replicaState, hasBucket bool) bool {
	return hasBucket && r.pressure == short && len(due) > 0 && due[0] > r.stable
}
