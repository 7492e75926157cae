package admincall

import (
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
)

// The structs of wire/message that carry the calls.
const (
	clusterRequest  = "DescribeClusterRequest"
	clusterResponse = "DescribeClusterResponse"
	listRequest     = "ListPartitionReassignmentsRequest"
	listResponse    = "ListPartitionReassignmentsResponse"
	alterRequest    = "AlterPartitionReassignmentsRequest"
	alterResponse   = "AlterPartitionReassignmentsResponse"
	sharesRequest   = "DescribeShareGroupOffsetsRequest"
	sharesPartition = "DescribeShareGroupOffsetsResponsePartition"
	dirsRequest     = "DescribeLogDirsRequest"
	dirsDirectory   = "DescribeLogDirsResponseResult"
	dirsPartition   = "DescribeLogDirsResponsePartition"
)

// The calls in DescribeCluster, which every broker serves.
var (
	// History asks for the broker's figures of the last hour. LargestLag comes with them.
	History    = query[[][6]float64](field(10_000, "WithHistory", clusterRequest), field(10_000, "History", clusterResponse))
	LargestLag = asJSON[GroupLag](field(10_004, "LargestLag", clusterResponse))

	// BrokerNotes asks what the controller has noted about brokers, for the cluster's health.
	BrokerNotes = query[[]BrokerNote](field(10_001, "WithNotes", clusterRequest), field(10_001, "Notes", clusterResponse))

	// Registry carries a request of the schema registry's REST API.
	Registry = Call[RegistryRequest, RegistryResponse]{
		Text[RegistryRequest]{field(10_002, "Registry", clusterRequest), RegistryRequest.encode, decodeRegistryRequest},
		Text[RegistryResponse]{field(10_002, "Registry", clusterResponse), RegistryResponse.encode, decodeRegistryResponse},
	}

	// Clients asks a broker for its clients.
	Clients = call[clientreport.Query, clientreport.Report](field(10_003, "Clients", clusterRequest), field(10_003, "Clients", clusterResponse))

	// CheckRecord asks a partition's leader why it would refuse a record for its schemas; "": it would not.
	CheckRecord = call[TrialRecord, string](field(10_005, "CheckRecord", clusterRequest), field(10_005, "CheckRecord", clusterResponse))

	// Schedules asks a broker for the state of some topics' timers, in the partitions that it leads.
	Schedules = call[[]string, []Schedule](field(10_006, "Schedules", clusterRequest), field(10_006, "Schedules", clusterResponse))
	// Timers asks a partition's leader for pending timers. OFFSET_NOT_AVAILABLE says that it still loads them.
	Timers = call[TimerQuery, TimerPage](field(10_007, "Timers", clusterRequest), field(10_007, "Timers", clusterResponse))
)

// The calls that the controller serves. One that only describes is in ListPartitionReassignments,
// and all others are in AlterPartitionReassignments, since these need the fitting rights.
var (
	// Balancer asks for the status of the balancer.
	Balancer = query[control.BalancerStatus](field(10_000, "WithBalancer", listRequest), field(10_000, "Balancer", listResponse))

	// IsPlanned says that a planner has chosen the replicas of a reassignment.
	IsPlanned = Flag{field(10_000, "IsPlanned", alterRequest)}
	// IsRepair exempts a reassignment from the topic policy.
	IsRepair = Flag{field(10_003, "IsRepair", alterRequest)}

	mirrorRequest  = field(10_001, "Mirror", listRequest, alterRequest)
	mirrorResponse = field(10_001, "Mirror", listResponse, alterResponse)

	// Backup carries marks, adoptions and restores of topics.
	Backup = call[backupstatus.Request, backupstatus.Response](
		field(10_002, "Backup", listRequest, alterRequest), field(10_002, "Backup", listResponse, alterResponse))
)

// Mirror returns the call about mirrors. Q and A are mirrors.Request and
// mirrors.Response. They are parameters because package operate imports this one.
func Mirror[Q, A any]() Call[Q, A] { return call[Q, A](mirrorRequest, mirrorResponse) }

// ShareDetails asks for the state of a share group's records in each partition.
var ShareDetails = query[SharePartition](field(10_000, "WithDetails", sharesRequest), field(10_000, "Details", sharesPartition))

// QueueRecord shows, skips or retries one record of a share group. Its request has no topics, and so changes nothing
// on a broker that does not know the call.
var QueueRecord = call[QueueRecordRequest, share.Standing](
	field(10_000, "Record", "AlterShareGroupOffsetsRequest"), field(10_000, "Record", "AlterShareGroupOffsetsResponse"))

// Unread asks the leader of a partition for the timestamp of the first record that a consumer gets at each
// of some offsets, as package backlog defines it. A timestamp is nil if only a fetch can find it. The
// response may end early, and the client then asks again for the other offsets.
var Unread = call[[]wire.Offset, []*wire.Timestamp](
	field(10_001, "Unread", "ListOffsetsRequestPartition"), field(10_001, "Unread", "ListOffsetsResponsePartition"))

// WithOffsetsIn names a topic, and lets a broker leave groups out of its list that have no offset there.
var WithOffsetsIn = asString(field(10_001, "WithOffsetsIn", "ListGroupsRequest"))

// The fields of DescribeLogDirs.
var (
	// WithDisks asks for the next three, which describe the disk of a directory.
	WithDisks    = Flag{field(10_000, "WithDisks", dirsRequest)}
	FileSystem   = asString(field(10_000, "FileSystem", dirsDirectory))
	Capacity     = Number{field(10_001, "Capacity", dirsDirectory)}
	FreeingBytes = Number{field(10_002, "FreeingBytes", dirsDirectory)}

	// Fault says why clients cannot write a partition, or cannot read it.
	Fault = asString(field(10_000, "Fault", dirsPartition))
	// CompactionFault says why the broker cannot compact a partition.
	CompactionFault = asString(field(10_001, "CompactionFault", dirsPartition))
	// RemovalDelay says why the leader keeps expired tombstones and markers.
	RemovalDelay = asString(field(10_002, "RemovalDelay", dirsPartition))
)
