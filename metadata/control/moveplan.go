package control

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
)

// BrokerInPlan describes a broker to [PlanMoves].
type BrokerInPlan struct {
	Broker wire.BrokerID
	Rack   string // "": no rack; all brokers without a rack count as one rack
	Usable bool   // the broker may get replicas, unless Drain is set
	Drain  bool   // all replicas of the broker are to move away
	// Removed says that the broker is not registered any more, so its replicas are lost. They are
	// replaced only if Drain is set too.
	Removed bool
	// IsDemoted says that the broker becomes the preferred leader of no further partition.
	IsDemoted bool
	// IsFull says that it takes no records. Its replicas then protect no rack, and may move to any.
	IsFull bool
	Disk   DiskInPlan
}

// PartitionInPlan is a partition with the brokers of its replicas, and the size of one replica.
type PartitionInPlan struct {
	Topic     string
	Partition wire.Partition
	Replicas  []wire.BrokerID // the first is the preferred leader
	Bytes     int64
	Rate      int64 // bytes a second that are written to it
	Fixed     bool  // it counts, but does not change
	// Left has brokers that the partition has left recently. It returns there only for the sake of
	// racks or a full disk. Likewise the brokers in Led do not become its preferred leader again.
	Left, Led []wire.BrokerID
	// Count is the number of replicas that it shall have; 0: as many as now. The replicas in Behind
	// are dropped first.
	Count  int
	Behind []wire.BrokerID
}

// MoveGoals are the goals of a plan, besides moving replicas off the brokers that are to be
// drained.
type MoveGoals struct {
	Racks bool // the replicas of each partition are on as many racks as possible
	Room  bool // no disk is too full
	// Spread is Room, and then, in this order: each broker has bytes in proportion to its disk, and
	// its share of each topic's replicas, of all replicas, of the write load, and of the leaders.
	Spread bool
	Limits BalanceLimits // the zero value stands for the defaults
}

// BalanceLimits say when a cluster is not in balance.
type BalanceLimits struct {
	// TolerancePercent is how far a broker may be from its share. A plan aims at half of that.
	TolerancePercent int
	DiskPercent      int // a disk is too full if more of it is used
}

// Move replaces replicas of one partition, or changes their order.
type Move struct {
	PartitionInPlan                 // as it is before the move
	To              []wire.BrokerID // the replicas after the move
	Why             []string        // a reason for each replaced replica and each change of the order
	BytesToCopy     int64           // for all new replicas together
	MendsRacks      bool
	MakesRoom       bool // it takes a replica off a disk that is too full
}

// MovePlan has the moves in the order of their partitions, and a text for each goal that cannot be
// reached.
type MovePlan struct {
	Moves    []Move
	Problems []string
	Brokers  []BrokerLoad // sorted by id
}

// BrokerLoad is what a broker holds before and after a plan. Target is its share; it is set only
// for the goal Spread, and only if the broker may get replicas.
type BrokerLoad struct {
	Broker                wire.BrokerID
	Before, After, Target Load
}

// Load is what a broker holds.
type Load struct {
	Bytes, Rate       int64
	Replicas, Leaders int64
}

// PlanMoves plans the moves that reach the goals, as far as possible. A replica moves only if a
// goal needs it, and no move sets an earlier goal back. So the planning ends, and a second plan
// after the first has no moves. Where another order of the replicas is enough, no replica moves.
//
// Without Count, the number of replicas stays the same, with one exception. If a cluster has few
// brokers, each of them has a replica of every partition of an internal topic.
// Then the replica on a broker that is
// to be drained cannot move, since all other brokers have the partition already. This replica is
// dropped without a replacement. But at least two replicas of the partition remain, or one if all
// brokers but one are to be drained or were removed.
//
// When the plan is carried out, [Reassign] keeps the old number of replicas in
// [metadata.Topic.TargetReplicas]. So [AddMissingReplicas] gives the topic another replica when
// there is a broker for it.
func PlanMoves(brokers []BrokerInPlan, partitions []PartitionInPlan, goals MoveGoals) MovePlan {
	p := newMovePlanner(brokers, partitions, goals.Limits)
	p.changeCounts()
	p.drain()
	for last := -1; last != p.steps; {
		isFirst := last < 0
		last = p.steps
		if goals.Racks {
			p.restoreRacks()
		}
		if goals.Room || goals.Spread {
			p.makeRoom()
		}
		if goals.Spread {
			p.spreadReplicas(isFirst)
		}
	}
	if goals.Spread {
		p.spreadLeaders()
	}
	if n := len(p.rackless); n > 0 {
		p.problems = append(p.problems, fmt.Sprintf("%s of %s %s replicas that share a rack: the disks in the other racks have no free space",
			plural.Count(n, "partition"), listTopics(slices.Compact(p.rackless)), plural.Pick(n, "keeps", "keep")))
	}
	if goals.Room || goals.Spread {
		p.noteFullDisks()
	}
	return p.result()
}
