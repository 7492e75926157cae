package backups

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/wire"
)

// ErrNoBackups is the reason of an [operate.Error] if the cluster does not know backups.
var ErrNoBackups = errors.New("this cluster has no backup: that needs kraftgo 0.4 or newer")

func requestBackup(ctx context.Context, c *operate.Client, doing string, q backupstatus.Request) (out backupstatus.Response, err error) {
	out, isKnown, err := operate.CallController(ctx, c, doing, admincall.Backup, q.Action == backupstatus.ActionList, q)
	switch {
	case err != nil:
	case !isKnown:
		err = operate.Refuse("%w", ErrNoBackups)
	case out.Refusal != "":
		err = operate.Refuse("%s", out.Refusal)
	}
	return out, err
}

// TakePoint takes a point of the backup now, and returns when it is in the bucket. The point may be loose.
func TakePoint(ctx context.Context, c *operate.Client) (backupstatus.Point, error) {
	a, err := requestBackup(ctx, c, "take a point", backupstatus.Request{Action: backupstatus.ActionPoint})
	if err != nil || a.Point == nil {
		return backupstatus.Point{}, err
	}
	return *a.Point, nil
}

// MarkPoint takes an exact point of the backup now, and keeps it and all later ones until [UnmarkPoint].
func MarkPoint(ctx context.Context, c *operate.Client, name string) (backupstatus.Mark, error) {
	a, err := requestBackup(ctx, c, "mark a point", backupstatus.Request{Action: backupstatus.ActionMark, Name: name})
	if err != nil || a.Mark == nil {
		return backupstatus.Mark{}, err
	}
	return *a.Mark, nil
}

// AdoptBucket makes the cluster go on with its backup after points that it does not know, as after a recovery of its
// metadata. Any other cluster that writes there stops doing so.
func AdoptBucket(ctx context.Context, c *operate.Client) error {
	_, err := requestBackup(ctx, c, "adopt the bucket", backupstatus.Request{Action: backupstatus.ActionAdopt})
	return err
}

// TakeBucketBack is [AdoptBucket] also for a backup that another cluster has taken over, if the tiered records of
// this one are still there. It returns the other cluster's newest point, which is nil if the controller does not tell it.
func TakeBucketBack(ctx context.Context, c *operate.Client) (*backupstatus.Point, error) {
	a, err := requestBackup(ctx, c, "take the bucket back", backupstatus.Request{Action: backupstatus.ActionAdopt, IsForced: true})
	return a.Adopted, err
}

// UnmarkPoint removes a mark.
func UnmarkPoint(ctx context.Context, c *operate.Client, name string) error {
	_, err := requestBackup(ctx, c, "remove a mark", backupstatus.Request{Action: backupstatus.ActionUnmark, Name: name})
	return err
}

// Topics returns the deleted topics that can be undeleted, and the running and the last restores of topics. Unless
// name is empty, it returns only those with this name.
func Topics(ctx context.Context, c *operate.Client, name string) ([]backupstatus.DeletedTopic, []backupstatus.TopicRestore, error) {
	a, err := requestBackup(ctx, c, "list deleted topics", backupstatus.Request{Action: backupstatus.ActionList, Name: name})
	return append([]backupstatus.DeletedTopic{}, a.Deleted...), append([]backupstatus.TopicRestore{}, a.Restores...), err
}

// UndeleteTopic begins to bring a deleted topic back, with its settings and the offsets of groups. The cluster does the
// work, and [TopicRestore] follows it.
func UndeleteTopic(ctx context.Context, c *operate.Client, name string, o backupstatus.TopicOptions) (backupstatus.TopicRestore, error) {
	return requestRestore(ctx, c, "undelete topic "+name, backupstatus.Request{Action: backupstatus.ActionUndelete, Name: name, ID: newTopicID(), TopicOptions: o})
}

// RestoreTopic is like [UndeleteTopic] for a topic as a point of the backup has it. Groups get their offsets only
// if the topic keeps its name.
func RestoreTopic(ctx context.Context, c *operate.Client, name string, o backupstatus.TopicOptions) (backupstatus.TopicRestore, error) {
	return requestRestore(ctx, c, "restore topic "+name, backupstatus.Request{Action: backupstatus.ActionRestore, Name: name, ID: newTopicID(), TopicOptions: o})
}

// CheckUndelete returns the error with which [UndeleteTopic] would be refused now, or nil.
func CheckUndelete(ctx context.Context, c *operate.Client, name string, o backupstatus.TopicOptions) error {
	_, err := requestBackup(ctx, c, "undelete topic "+name, backupstatus.Request{Action: backupstatus.ActionCheckUndelete, Name: name, TopicOptions: o})
	return err
}

// CheckRestore returns the error with which [RestoreTopic] would be refused now, or nil.
func CheckRestore(ctx context.Context, c *operate.Client, name string, o backupstatus.TopicOptions) error {
	_, err := requestBackup(ctx, c, "restore topic "+name, backupstatus.Request{Action: backupstatus.ActionCheckRestore, Name: name, TopicOptions: o})
	return err
}

// TopicRestore returns the state of the restore with an id.
func TopicRestore(ctx context.Context, c *operate.Client, id string) (backupstatus.TopicRestore, error) {
	return requestRestore(ctx, c, "ask for a restore", backupstatus.Request{Action: backupstatus.ActionList, ID: id})
}

// CancelTopicRestore ends the restore that is to make a topic, and deletes what that has copied.
func CancelTopicRestore(ctx context.Context, c *operate.Client, name string) error {
	_, err := requestBackup(ctx, c, "cancel the restore of topic "+name, backupstatus.Request{Action: backupstatus.ActionCancel, Name: name})
	return err
}

func requestRestore(ctx context.Context, c *operate.Client, doing string, q backupstatus.Request) (backupstatus.TopicRestore, error) {
	a, err := requestBackup(ctx, c, doing, q)
	if err == nil && len(a.Restores) != 1 {
		err = operate.Refuse("the cluster does not know the restore %s", q.ID)
	}
	if err != nil {
		return backupstatus.TopicRestore{}, err
	}
	return a.Restores[0], nil
}

// newTopicID returns a random id that does not begin with a dash, like those of Kafka.
func newTopicID() string {
	var id wire.TopicID
	rand.Read(id[:]) // never fails
	id[0] &= 0x7f
	return id.String()
}
