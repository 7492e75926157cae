package backupstatus

import "time"

// Action is what a [Request] asks for.
type Action string

// The actions. All but ActionList need the right Alter on the cluster.
const (
	ActionList     Action = "list"
	ActionPoint    Action = "point"
	ActionMark     Action = "mark"
	ActionUnmark   Action = "unmark"
	ActionAdopt    Action = "adopt"
	ActionUndelete Action = "undelete"
	ActionRestore  Action = "restore"
	ActionCancel   Action = "cancel"

	// These only return the refusal of ActionUndelete or ActionRestore. They are no flag of those, which a
	// controller without them would ignore.
	ActionCheckUndelete Action = "check-undelete"
	ActionCheckRestore  Action = "check-restore"
)

// Request is a request to the controller about the backup.
type Request struct {
	Action Action `json:"action"`
	// Name is that of the mark or the topic. With ActionList, it may be empty for all topics.
	Name string `json:"name,omitempty"`
	// ID is drawn by the client, and becomes the id of the restored topic. A repeated request has no further effect.
	// With ActionList, it asks for this restore alone.
	ID string `json:"id,omitempty"`
	// IsForced lets ActionAdopt take the backup back from a cluster that has taken it over.
	IsForced bool `json:"force,omitempty"`

	TopicOptions
}

// TopicOptions says how a topic is brought back.
type TopicOptions struct {
	As       string            `json:"as,omitempty"`       // the new name; "": the old one
	Settings map[string]string `json:"settings,omitempty"` // replace those that the topic had
	// DeletedID chooses one of several deleted topics with the name.
	DeletedID string `json:"deletedId,omitempty"`
	// At or Point, which is a number or a mark, chooses the point of a restore. Without them, it is the newest one.
	At    time.Time `json:"at,omitzero"`
	Point string    `json:"point,omitempty"`
	// SkipsDamage makes the topic also if the backup has lost some of its records. The outcome lists them.
	SkipsDamage bool `json:"skipDamage,omitempty"`
}

// Response is the answer to a [Request].
type Response struct {
	Refusal  string         `json:"refusal,omitempty"`
	Deleted  []DeletedTopic `json:"deleted,omitempty"`  // the newest first
	Restores []TopicRestore `json:"restores,omitempty"` // the newest first
	Mark     *Mark          `json:"mark,omitempty"`
	Point    *Point         `json:"point,omitempty"`
	Adopted  *Point         `json:"adopted,omitempty"` // the newest point of the other history
}

// Mark is a point with a name. It is kept, with all later points, until the mark is removed.
type Mark struct {
	Name string `json:"name"`
	Point
}

// DeletedState says how much of a deleted topic the backup has.
type DeletedState string

// The states of a deleted topic.
const (
	Saving     DeletedState = "saving" // the next point takes its last records
	Complete   DeletedState = "complete"
	Incomplete DeletedState = "incomplete" // its last records are lost
)

// DeletedTopic is a topic that can be undeleted.
type DeletedTopic struct {
	Topic      string       `json:"topic"`
	ID         string       `json:"id"`
	DeletedAt  time.Time    `json:"deletedAt"`
	KeptUntil  time.Time    `json:"keptUntil"` // at least
	Partitions int          `json:"partitions"`
	Offsets    int64        `json:"offsets"` // between the starts and the ends; 0 while it is saving
	State      DeletedState `json:"state"`
}

// RestoreState is how far a [TopicRestore] has come.
type RestoreState string

// The states of a restore.
const (
	Running RestoreState = "running"
	Done    RestoreState = "done"
	Failed  RestoreState = "failed" // or cancelled
)

// TopicRestore is the undeletion of a topic, or its restore from a point. The topic exists only when that is done.
type TopicRestore struct {
	ID      string       `json:"id"`
	Topic   string       `json:"topic"`
	From    string       `json:"from"` // the name in the backup
	Point   Point        `json:"point"`
	BeganAt time.Time    `json:"beganAt"`
	State   RestoreState `json:"state"`
	// Problem is why it has failed, or what it waits for.
	Problem string `json:"problem,omitempty"`
	// IsIncomplete says that the deleted topic's last records are lost.
	IsIncomplete bool `json:"incomplete,omitempty"`
	// Changed has the settings that differ from the original's, though the request has not asked for that.
	Changed map[string]string `json:"changedSettings,omitempty"`
	// PausedTarget is the target of a schedule topic that is restored in the state paused.
	PausedTarget string `json:"pausedTarget,omitempty"`
	// Schedules has the schedule topics whose target the topic is.
	Schedules []string `json:"schedules,omitempty"`

	// These are the bytes that all replicas read, while it runs.
	DoneBytes  int64 `json:"doneBytes,omitempty"`
	TotalBytes int64 `json:"totalBytes,omitempty"`

	Outcome
}

// Outcome is what a restore has done. The lists have at most 100 entries.
type Outcome struct {
	Partitions int   `json:"partitions"`
	Offsets    int64 `json:"offsets"` // between the starts and the ends
	Groups     int   `json:"groups"`  // that got their positions back
	// HasOldPositions says that some of them may have been further.
	HasOldPositions bool `json:"oldPositions,omitempty"`
	// SkippedGroups could not take their positions, since they have another type by now.
	SkippedGroups []string `json:"skippedGroups,omitempty"`
	// Aborted are the transactions that were open in a partition, at its end or before missing offsets.
	Aborted      []Transaction `json:"aborted,omitempty"`
	AbortedCount int           `json:"abortedCount,omitempty"`
	// Missing is what a restore that skips damage has left out.
	Missing      []Gap `json:"missing,omitempty"`
	MissingCount int   `json:"missingCount,omitempty"`
}

// Transaction is a transaction in one partition.
type Transaction struct {
	Partition     int32 `json:"partition"`
	ProducerID    int64 `json:"producerId"`
	ProducerEpoch int16 `json:"producerEpoch"`
	FirstOffset   int64 `json:"firstOffset"`
}
