package lifecycle

import (
	"github.com/kraftgo/kraftgo/cluster/broker/clock"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// RegisterRequest registers a broker after a start of its process. Brokers send it to the
// controller.
type RegisterRequest struct {
	Cluster      string                  `json:"Cluster"`
	Registration metadata.RegisterBroker `json:"Registration"` // Broker -1: the controller chooses the id
	// Lossy is true if unsynced records are lost, because the machine went down after they were
	// written.
	Lossy    bool                    `json:"Lossy"`
	Suspects []wire.TopicIDPartition `json:"Suspects"` // replicas that are damaged, or missing
	// The broker was removed from the cluster, and an operator lets it in again.
	Readmit bool `json:"Readmit"`
	// An operator lets the directory take over the id of a broker that is down.
	Replace bool `json:"Replace"`
	// The directory may take over that id if other brokers have all records of the broker.
	ReplaceIfCopied bool `json:"ReplaceIfCopied,omitempty"`
	// The broker may come back if it was decommissioned: see [control.PlanRejoin].
	Rejoin bool `json:"Rejoin,omitempty"`
	// PreferredID is for a new broker without an id: see [control.TakePreferredID].
	PreferredID *wire.BrokerID `json:"PreferredID,omitempty"`
}

// RegisterResponse has the broker's id and its epoch.
type RegisterResponse struct {
	Broker wire.BrokerID    `json:"Broker"`
	Epoch  wire.BrokerEpoch `json:"Epoch"`
}

// HeartbeatRequest extends a broker's session.
type HeartbeatRequest struct {
	Broker  wire.BrokerID    `json:"Broker"`
	Epoch   wire.BrokerEpoch `json:"Epoch"`
	Applied wire.Index       `json:"Applied"` // index of the metadata that has taken effect on the broker
	State   StateHash        `json:"State"`   // of the broker's newest metadata
	LogEnd  wire.Index       `json:"LogEnd"`  // the end of the broker's raft log
	// The broker is ready to serve once its metadata is new enough.
	WantUnfence bool `json:"WantUnfence"`
	// The broker shuts down as soon as its leaderships have moved to other brokers.
	WantShutdown bool `json:"WantShutdown"`
	// MayWait says that the shutdown still has time for [control.BeginRecall].
	MayWait bool `json:"MayWait,omitempty"`
	// LeaseMs is set if the broker counts itself as alive only for that long after each heartbeat.
	LeaseMs int64          `json:"LeaseMs,omitempty"`
	Clock   *clock.Reading `json:"Clock,omitempty"`
	// Failure is the error for which the broker shuts down.
	Failure string `json:"Failure,omitempty"`
}

// HeartbeatResponse has the state of the broker as the controller sees it.
type HeartbeatResponse struct {
	Fenced         bool       `json:"Fenced"`
	ShouldShutdown bool       `json:"ShouldShutdown"` // the broker wants to shut down, and can do so now
	Applied        wire.Index `json:"Applied"`        // index of the controller's metadata
	// The next heartbeat should follow soon, because a change of the quorum waits for a new LogEnd
	// of this broker.
	Soon bool `json:"Soon"`
	// Differs is set if the broker's hash of the metadata (State in the request) is not the
	// controller's at the same index. It has the controller's hash. The broker must not serve clients.
	Differs *StateHash `json:"Differs"`
	// WantsLease says that the broker is to use [shortLease] from now on, unless an operator has set its
	// session.
	WantsLease bool `json:"WantsLease,omitempty"`
	// OwnLeaseMs is set only for the controller's own broker, and replaces its lease: see [controllerLease].
	OwnLeaseMs int64 `json:"OwnLeaseMs,omitempty"`
	// Time is the cluster's time. It is set once brokers report their clocks.
	Time *clock.Verdict `json:"Time,omitempty"`
}

// StateHash is the hash of the metadata at an index.
type StateHash struct {
	Index wire.Index    `json:"Index"`
	Hash  metadata.Hash `json:"Hash"`
}

// AlterPartitionRequest requests changes of the ISRs of partitions that the broker leads. Partition
// leaders send it to the controller.
type AlterPartitionRequest struct {
	Broker     wire.BrokerID      `json:"Broker"`
	Epoch      wire.BrokerEpoch   `json:"Epoch"`
	Partitions []control.AlterISR `json:"Partitions"`
}

// AlterPartitionResponse has the result for each partition, in the order of the request. If the
// request has an old epoch of the broker, the response is a [*control.Refusal] with
// STALE_BROKER_EPOCH instead.
type AlterPartitionResponse struct {
	Partitions []control.AlteredISR `json:"Partitions"`
	Applied    wire.Index           `json:"Applied"` // index of the metadata that has the changes
}

// TakeOfflineRequest reports replicas that the broker cannot use, since the disk with their log
// directory has failed or is missing. Brokers send it to the controller.
type TakeOfflineRequest struct {
	Broker   wire.BrokerID           `json:"Broker"`
	Epoch    wire.BrokerEpoch        `json:"Epoch"`
	Replicas []wire.TopicIDPartition `json:"Replicas"`
}
