package moves

import "time"

// Event is one step of a long operation, as the operation reports it to its caller. It is one of
// the types in this file.
type Event interface{ isEvent() }

// DrainStarted is reported when a drain begins, before it moves any replica.
type DrainStarted struct {
	Broker int32
	// NotCordoned says that the cluster cannot cordon brokers, so that new topics may still get
	// replicas on this one. Apache Kafka can cordon brokers since 4.3.
	NotCordoned bool
}

// DrainPlanned is reported when a drain has planned which replicas to move, before it moves them.
// It is reported again if the broker was given new replicas during these moves.
type DrainPlanned struct {
	Broker   int32
	Replicas int // that the broker holds
	Plan     Plan
}

// BrokerDrained says that a broker holds no replicas any more.
type BrokerDrained struct{ Broker int32 }

// BrokerDecommissioned says that a broker held no replicas any more, and was unregistered.
type BrokerDecommissioned struct{ Broker int32 }

// ThrottleSet says that replication is limited for the moves that follow.
type ThrottleSet struct {
	BytesPerSecond int64   // that each broker may send; it may receive as many
	Brokers        []int32 // that take part in the moves
}

// ThrottleRemains says that an operation ends and leaves its limit in force, since moves go on or
// could not be followed to their end.
type ThrottleRemains struct{ BytesPerSecond int64 }

// NothingToMove says that a list of moves is empty.
type NothingToMove struct{}

// MovesBegun says that all moves are under way, and that the operation does not wait for them.
type MovesBegun struct{ Partitions int }

// WaitStarted is reported by an operation that waits for its moves, before it begins the first
// move. Such an operation does not report [MovesBegun].
type WaitStarted struct{ Partitions int }

// MoveProgress is reported every few seconds while moves are under way.
type MoveProgress struct {
	Moved, Total, UnderWay int   // partitions
	Copied                 int64 // bytes that were copied so far for the moves that are under way
	TotalBytes             int64 // bytes that these moves copy in all; -1: not known
	Uncopyable             int   // partitions under way of which no live replica has all records
	// AllCopied and AllBytes are like Copied and TotalBytes, but also count the moves that are complete
	// or still wait. AllBytes is -1 if it is not known.
	AllCopied, AllBytes int64
	TimeLeft            time.Duration // at the rate of the last minute; 0: not known
}

// MovesDone says that all partitions were moved.
type MovesDone struct {
	Moved, Total int
	// Elsewhere counts the partitions that got other replicas than the caller wanted. The cluster
	// replaces brokers that are lost during a move.
	Elsewhere int
}

// CopyStarted is reported before [CopyAgain] changes anything.
type CopyStarted struct {
	Broker, Source int32
	// Restore is a command that gives the partition its replicas back, if the copy is interrupted.
	Restore string
}

// ReplicaDropped says that a broker has deleted its replica, which is copied next.
type ReplicaDropped struct{ Broker int32 }

func (CopyStarted) isEvent()          {}
func (ReplicaDropped) isEvent()       {}
func (DrainStarted) isEvent()         {}
func (DrainPlanned) isEvent()         {}
func (BrokerDrained) isEvent()        {}
func (BrokerDecommissioned) isEvent() {}
func (ThrottleSet) isEvent()          {}
func (ThrottleRemains) isEvent()      {}
func (NothingToMove) isEvent()        {}
func (MovesBegun) isEvent()           {}
func (WaitStarted) isEvent()          {}
func (MoveProgress) isEvent()         {}
func (MovesDone) isEvent()            {}
