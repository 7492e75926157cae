// Package offset has the rules for committed offsets: in which version an offset is written, and
// when it expires. It is pure.
//
// The rules for expiry are Kafka's (KIP-211, class OffsetExpirationConditionImpl):
//
//   - an offset with an expiry time of its own expires at that time, if the group is empty;
//   - while a group has members, offsets of topics to which no member subscribes expire when they
//     are older than the retention;
//   - in a group that had members, and is empty now, an offset expires when it is older than the
//     retention and the group has also been empty for that long;
//   - in a group that never had members, each offset expires when it is older than the retention.
package offset

import (
	"iter"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Version returns the version that Kafka 4.4 uses for the record of an offset. It is 1 if the
// offset has an expiry time of its own. Otherwise it is 4, which has the leader epoch and the topic
// id.
func Version(v *record.OffsetCommitValue) int16 {
	if v.ExpireTimestamp >= 0 {
		return 1
	}
	return 4
}

// Stale reports whether an offset was committed for a topic that does not exist any more. The
// parameter existingID is the id of the existing topic with the same name; zero if there is none.
//
// An offset has no topic id if it has an expiry time of its own, which only older clients request,
// or if an older version of the broker wrote it. As in Kafka, such an offset counts as an offset of
// the existing topic.
func Stale(v *record.OffsetCommitValue, existingID wire.TopicID) bool {
	return existingID.IsZero() || !v.TopicID.IsZero() && v.TopicID != existingID
}

// GroupInfo describes the group that has committed an offset, as far as the rules for expiry need
// it.
type GroupInfo struct {
	HadMembers   bool           // the group has or had members
	Empty        bool           // the group has no members now
	StateChanged wire.Timestamp // when the group's state last changed; NoTimestamp: not known
	IsSubscribed bool           // a member subscribes to the offset's topic, or may do so
}

// Expired reports whether an offset has expired at the time now. The parameter retention is
// offsets.retention.minutes.
func Expired(v *record.OffsetCommitValue, o GroupInfo, now wire.Timestamp, retention time.Duration) bool {
	if v.ExpireTimestamp >= 0 {
		return o.Empty && int64(now) >= v.ExpireTimestamp
	}
	since := v.CommitTimestamp
	switch {
	case o.HadMembers && !o.Empty:
		if o.IsSubscribed {
			return false
		}
	case o.HadMembers && o.StateChanged > wire.NoTimestamp:
		since = max(since, int64(o.StateChanged))
	}
	return int64(now)-since >= int64(retention/time.Millisecond)
}

// Commit describes a request that commits offsets, as far as a group needs it to allow the request.
type Commit struct {
	Member   string
	Instance *string
	Epoch    int32 // the member's epoch, or its generation; below 0: the client is no member
	Version  int16 // of the request
	// InTransaction says that the request is a TxnOffsetCommit.
	InTransaction bool
	Partitions    iter.Seq[wire.TopicIDPartition]
}
