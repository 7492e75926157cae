package mirrors

import (
	"slices"
	"time"
)

// Options says what a mirror copies, and from where.
type Options struct {
	Servers []string `json:"servers"` // brokers of the source, as HOST:PORT
	// Topics and Groups are regular expressions that must match a whole name. "": all.
	Topics string `json:"topics"`
	Groups string `json:"groups"`
	// Exclude and ExcludeGroups are expressions for topics and groups that are left out, though they match. "": none.
	Exclude       string `json:"exclude,omitempty"`
	ExcludeGroups string `json:"excludeGroups,omitempty"`
	ACLs          bool   `json:"acls"`
	Quotas        bool   `json:"quotas"`
	// FollowDeletes makes the mirror follow a trimmed log start and a shortened retention.
	FollowDeletes  bool  `json:"followDeletes"`
	BytesPerSecond int64 `json:"bytesPerSecond"` // that each broker may fetch; 0: no limit
	// Reverse makes the mirror continue the topics that exist here, if the source has taken them over
	// from this cluster in a planned cut-over.
	Reverse bool `json:"reverse"`
	// Registry has the URLs of a schema registry, with commas and without a login. All its schemas are copied. "": none.
	Registry string `json:"registry,omitempty"`
}

// Schemas says what the source's schema registry has.
type Schemas struct {
	Subjects int `json:"subjects"`
	Versions int `json:"versions"` // -1: not known
	// CopiedAt is the time up to which all are here. A plan has none.
	CopiedAt time.Time `json:"copiedAt,omitzero"`
}

// State is the state of a mirror, or of one of its topics.
type State string

// The states of mirrors and their topics.
const (
	StateFollowing  State = "following"
	StatePaused     State = "paused"
	StateStopped    State = "stopped"     // of a topic: one of its partitions cannot go on
	StateSwitching  State = "switching"   // of a topic: a cut-over or failover has begun, and has not ended
	StateCutOver    State = "cut-over"    // writable here, and nothing was missing
	StateFailedOver State = "failed-over" // writable here, with what had been copied
)

// IsWritable reports whether the state is one after a cut-over or a failover.
func (s State) IsWritable() bool { return s == StateCutOver || s == StateFailedOver }

// Mirror is the status of a mirror. It never has the login for the source.
type Mirror struct {
	Name string `json:"name"`
	Options
	State         State    `json:"state"`
	SourceCluster string   `json:"sourceCluster"`     // its id
	TopicStates   []Topic  `json:"topicStates"`       // sorted by name; only those that the client may describe
	GroupCount    int      `json:"groupCount"`        // groups whose offsets are followed
	Schemas       *Schemas `json:"schemas,omitempty"` // nil: none are copied, or not all yet
	// Problems has what keeps the mirror from working, such as a wrong password. It tries again by itself.
	Problems   []string  `json:"problems"`
	NotCarried []Omitted `json:"notCarried"`
	// MissingUsers have a password at the source, and none here.
	MissingUsers  []string  `json:"missingUsers"`
	RiskyDefaults []Default `json:"riskyDefaults,omitempty"`
}

// Default is a default of this cluster's brokers that deletes more than that of a mirror's source.
// Only overrides protect the topics from it, and a tool that manages them may remove these.
type Default struct {
	Setting string   `json:"setting"` // of the brokers
	Here    string   `json:"here"`
	Source  string   `json:"source"`
	Topics  []string `json:"topics"`
	Next    string   `json:"next"` // how to fix it
}

// Omitted is something that a mirror does not copy.
type Omitted struct {
	Kind   string `json:"kind"` // topic, setting, group, acl, quota or users
	Name   string `json:"name"` // of a setting: the name of its topic
	Reason string `json:"reason"`
}

// Topic is the status of a topic of a mirror.
type Topic struct {
	Topic      string `json:"topic"`
	State      State  `json:"state"`
	Partitions int    `json:"partitions"`
	// These say how far the topic is behind its source, as far as that is known. RecordsBehind counts
	// offsets. BytesBehind is estimated from the size of what was copied. MillisBehind is the time since the
	// partition that is furthest behind had all that the source had.
	RecordsBehind int64 `json:"recordsBehind"`
	BytesBehind   int64 `json:"bytesBehind"`
	MillisBehind  int64 `json:"millisBehind"`
	// Problems has the partitions that are stopped, or cannot be copied at the moment.
	Problems []PartitionProblem `json:"problems"`

	// The rest is set after a cut-over or failover.

	Ends        []int64       `json:"ends,omitempty"`    // by partition: the copy is complete below this offset
	Aborted     []Transaction `json:"aborted,omitempty"` // by the failover
	LateRecords int64         `json:"lateRecords"`       // that the source has past Ends
	SourceID    string        `json:"sourceId"`          // the topic's id at the source; "": it reports none
}

// PartitionProblem says why a partition is not copied, or differs from its source.
type PartitionProblem struct {
	Partition int32 `json:"partition"`
	// IsStopped means that the log no longer fits that of the source, so waiting does not help.
	IsStopped bool   `json:"stopped"`
	Reason    string `json:"reason"`
}

// Transaction is a transaction of the source that was open in the copy of a partition.
type Transaction struct {
	Partition   int32 `json:"partition"`
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
}

// Plan is what a new mirror copies.
type Plan struct {
	SourceCluster string         `json:"sourceCluster"`
	Topics        []PlannedTopic `json:"topics"`
	Groups        []string       `json:"groups"`
	ACLs          int            `json:"acls"`
	Quotas        int            `json:"quotas"`
	Schemas       *Schemas       `json:"schemas,omitempty"` // nil: the mirror has no registry
	// Bytes is the room that all replicas need here. -1: the source does not report its sizes.
	Bytes         int64     `json:"bytes"`
	MissingRights []string  `json:"missingRights"` // of the mirror's user at the source
	NotCarried    []Omitted `json:"notCarried"`
	MissingUsers  []string  `json:"missingUsers"`
	RiskyDefaults []Default `json:"riskyDefaults,omitempty"`
}

// PlannedTopic is a topic of a [Plan].
type PlannedTopic struct {
	Topic      string `json:"topic"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"` // here
	Bytes      int64  `json:"bytes"`    // of one replica of all partitions; -1: not known
}

// Switch is the result of an attempt at a cut-over or failover. It has succeeded for all its topics if
// Refusals and Waiting are empty, and otherwise for none.
type Switch struct {
	Refusals []string `json:"refusals"` // what an operator must change first
	Waiting  []string `json:"waiting"`  // what passes by itself
	// IsInUse says that all Refusals end when the clients of the source have stopped.
	IsInUse bool `json:"inUse,omitempty"`
	// Warnings say where a failover may skip records, and which rights a copied change has taken away.
	// They also have each [Default] that is not among the Refusals.
	Warnings []string `json:"warnings,omitempty"`
	Topics   []Topic  `json:"topics"` // that are writable now
	Groups   []string `json:"groups"` // whose last offsets a cut-over has copied
	// NotCarried and MissingUsers are those of [Mirror].
	NotCarried   []Omitted `json:"notCarried"`
	MissingUsers []string  `json:"missingUsers"`
}

// TopicNames returns the names of the Topics, sorted.
func (s Switch) TopicNames() (names []string) {
	for _, t := range s.Topics {
		names = append(names, t.Topic)
	}
	slices.Sort(names)
	return names
}

// Comparison is the result of comparing a topic with its source.
type Comparison struct {
	Topic       string             `json:"topic"`
	Batches     int64              `json:"batches"` // that were compared
	Bytes       int64              `json:"bytes"`
	Pending     int                `json:"pending"`     // partitions whose comparison has not ended
	Differences []PartitionProblem `json:"differences"` // IsStopped is false if the partition could not be compared
}

// Action is what a [Request] asks for.
type Action string

// The actions. ActionStatus needs the right to describe the cluster, and the others to alter it.
const (
	ActionStatus   Action = "status"
	ActionCreate   Action = "create"
	ActionAlter    Action = "alter"
	ActionPause    Action = "pause"
	ActionResume   Action = "resume"
	ActionDelete   Action = "delete"
	ActionCutOver  Action = "cutover"
	ActionFailOver Action = "failover"
	ActionVerify   Action = "verify"
)

// Request is what the methods for mirrors send to the controller, as JSON. A request may be sent twice.
type Request struct {
	Action  Action   `json:"action"`
	Name    string   `json:"name"`
	ID      string   `json:"id,omitempty"` // random; the same in all requests of one creation or comparison
	Options *Options `json:"options,omitempty"`
	// Login has Kafka's client properties for the source, with the contents of files in place of their
	// names. With ActionAlter, nil keeps the present ones.
	Login  map[string]string `json:"login"`
	Topics []string          `json:"topics,omitempty"` // none: all of the mirror
	DryRun bool              `json:"dryRun,omitempty"`
	Quiet  time.Duration     `json:"quiet,omitempty"` // see [CutOverOptions]

	AcceptDefaults bool `json:"acceptDefaults,omitempty"` // see [CutOverOptions]
}

// Response is the controller's response to a [Request].
type Response struct {
	Refusal     string       `json:"refusal,omitempty"`
	Mirrors     []Mirror     `json:"mirrors,omitempty"`
	Plan        *Plan        `json:"plan,omitempty"`
	Switch      *Switch      `json:"switch,omitempty"`
	Comparisons []Comparison `json:"comparisons,omitempty"`
	// RiskyDefaults comes with the status of all mirrors, and includes the topics of deleted ones.
	RiskyDefaults []Default `json:"riskyDefaults,omitempty"`
}
