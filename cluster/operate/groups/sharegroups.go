package groups

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// ShareRecords counts the records of a share group by their state. Only kraftgo reports them.
type ShareRecords struct {
	Waiting  int64 `json:"waiting"` // not delivered yet, or due again; includes Delayed
	InFlight int64 `json:"inFlight"`
	Delayed  int64 `json:"delayed"` // wait for their retry
	Dead     int64 `json:"dead"`    // ever rejected, or delivered too often
	// DeadPending counts the dead records whose dead letters are not written yet.
	DeadPending int64 `json:"deadPending"`
	// Lost counts the offsets that retention has ever deleted before their delivery or dead letter.
	Lost int64 `json:"lost"`
	// Blocked is set only in an ordered queue. It counts those of Waiting that wait for an earlier record with their
	// key, as far as the leader has looked ahead.
	Blocked *int64 `json:"blocked,omitempty"`
}

func (r *ShareRecords) add(other ShareRecords) {
	r.Waiting += other.Waiting
	r.InFlight += other.InFlight
	r.Delayed += other.Delayed
	r.Dead += other.Dead
	r.DeadPending += other.DeadPending
	r.Lost += other.Lost
	if other.Blocked != nil {
		r.Blocked = new(*cmp.Or(r.Blocked, new(int64)) + *other.Blocked)
	}
}

// readShareDetails sets Share, Problem, WithheldBy and BehindMillis from the tagged fields of a partition.
func (p *GroupPartition) readShareDetails(tags *kmsg.Tags, now time.Time) {
	d, err := admincall.ShareDetails.Response.Get(tags)
	if err != nil {
		return
	}
	p.Share = &ShareRecords{Waiting: d.Waiting, InFlight: d.InFlight, Delayed: d.Delayed, Dead: d.Dead, DeadPending: d.DeadPending, Lost: d.Lost}
	if d.IsOrdered {
		p.Share.Blocked = &d.Blocked
	}
	p.Problem, p.WithheldBy, p.hasRecentLoss = d.Problem, d.WithheldBy, d.HasRecentLoss
	p.hasLetterTopic = d.HasLetterTopic
	if len(d.Holders) > 0 {
		p.Holders = &d.Holders
	}
	p.setBehind(d.Oldest, now)
}

// ShareOffsets has the partitions of a share group, sorted, or the reason why they are not known.
type ShareOffsets struct {
	Partitions []GroupPartition // without End
	Err        error
}

// RequestShareOffsets asks a coordinator for the partitions of some of its groups. The request names
// the broker, since the client library drops tagged fields when it looks for coordinators itself.
func RequestShareOffsets(ctx context.Context, c *operate.Client, coordinator int32, groups []string) map[string]ShareOffsets {
	request := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	admincall.ShareDetails.Request.Set(&request.UnknownTags)
	for _, name := range groups {
		request.Groups = append(request.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}
	out := map[string]ShareOffsets{}
	response, err := c.Kafka.Broker(int(coordinator)).RetriableRequest(ctx, request)
	for _, name := range groups {
		out[name] = ShareOffsets{Err: cmp.Or(err, errors.New("the response does not have the group"))}
	}
	if err != nil {
		return out
	}
	now := time.Now()
	for _, g := range response.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
		o := ShareOffsets{Partitions: []GroupPartition{}, Err: kerr.ErrorForCode(g.ErrorCode)}
		for _, t := range g.Topics {
			for i := range t.Partitions {
				answer, p := &t.Partitions[i], GroupPartition{Topic: t.Topic, Partition: t.Partitions[i].Partition}
				if answer.ErrorCode == 0 && answer.StartOffset >= 0 {
					if p.Committed = &answer.StartOffset; response.GetVersion() >= 1 && answer.Lag >= 0 {
						p.Lag = &answer.Lag
					}
				}
				p.noteFailure("look up the start offset of", kerr.ErrorForCode(answer.ErrorCode))
				p.readShareDetails(&answer.UnknownTags, now)
				o.Partitions = append(o.Partitions, p)
			}
		}
		slices.SortFunc(o.Partitions, func(a, b GroupPartition) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
		out[g.GroupID] = o
	}
	return out
}

// FetchShareOffsets returns an entry for each group. It tries again while a coordinator moves or loads.
func FetchShareOffsets(ctx context.Context, c *operate.Client, groups ...string) map[string]ShareOffsets {
	out := map[string]ShareOffsets{}
	for deadline := time.Now().Add(operate.SlowResponseTimeout); len(groups) > 0; {
		byCoordinator := map[int32][]string{}
		found := c.Admin.FindGroupCoordinators(ctx, groups...)
		for _, name := range groups {
			if out[name] = (ShareOffsets{Err: found[name].Err}); found[name].Err == nil {
				byCoordinator[found[name].NodeID] = append(byCoordinator[found[name].NodeID], name)
			}
		}
		for coordinator, names := range byCoordinator {
			for batch := range slices.Chunk(names, MaxGroupsPerRequest) {
				maps.Copy(out, RequestShareOffsets(ctx, c, coordinator, batch))
			}
		}
		groups = slices.DeleteFunc(slices.Clone(groups), func(name string) bool { return !kerr.IsRetriable(out[name].Err) })
		if len(groups) > 0 && (time.Now().After(deadline) || !backoff.Sleep(ctx, operate.RetryPause)) {
			break
		}
	}
	return out
}

// SharePartitions returns the partitions of a share group, without their ends.
func SharePartitions(ctx context.Context, c *operate.Client, group string) ([]GroupPartition, error) {
	o := FetchShareOffsets(ctx, c, group)[group]
	return o.Partitions, operate.WrapError("look up the offsets of group "+group, o.Err)
}

// ShareGroupLags is [GroupLags] for share groups.
func ShareGroupLags(ctx context.Context, c *operate.Client, groups ...string) (map[string]GroupLag, error) {
	return readableLags(ctx, c, groupsNamed(groups, ShareGroup))
}

// describeShareGroup returns the error code and message with which a share group is described.
func describeShareGroup(ctx context.Context, c *operate.Client, group string) (message string, _ error) {
	request := kmsg.NewPtrShareGroupDescribeRequest()
	request.GroupIDs = []string{group}
	for deadline := time.Now().Add(operate.SlowResponseTimeout); ; {
		response, err := request.RequestWith(ctx, c.Kafka)
		if err == nil && len(response.Groups) != 1 {
			err = kerr.GroupIDNotFound
		} else if err == nil {
			message, err = *cmp.Or(response.Groups[0].ErrorMessage, new("")), kerr.ErrorForCode(response.Groups[0].ErrorCode)
		}
		// A new cluster has no coordinator until the first request for one has created its topic.
		if !kerr.IsRetriable(err) || time.Now().After(deadline) || !backoff.Sleep(ctx, operate.RetryPause) {
			return message, err
		}
	}
}

// IsShareGroup reports whether a share group of this name exists. It is false if that is not known.
func IsShareGroup(ctx context.Context, c *operate.Client, group string) bool {
	_, err := describeShareGroup(ctx, c, group)
	return err == nil
}

// CheckShareGroup reports whether a share group exists. It is an error if none can be created with
// this name: a group of another type has it, or the cluster has no share groups.
func CheckShareGroup(ctx context.Context, c *operate.Client, group string) (exists bool, _ error) {
	message, err := describeShareGroup(ctx, c, group)
	if !errors.Is(err, kerr.GroupIDNotFound) {
		return err == nil, operate.WrapAnswer("look up share group "+group, err, message)
	}
	groups, _ := ListWithoutCounts(ctx, c) // fails if any broker does not answer, and the coordinator checks the type too
	for _, g := range groups {
		if g.Group == group && g.Type != ShareGroup {
			return false, operate.Refuse("group %s is a %s group, and cannot become a share group: choose another name", group, g.Type)
		}
	}
	return false, nil
}

// startOffsets returns the start offsets of a share group as if they were committed offsets. A
// partition without one has the offset -1.
func startOffsets(ctx context.Context, c *operate.Client, group string) (kadm.OffsetResponses, error) {
	partitions, err := SharePartitions(ctx, c, group)
	out := kadm.OffsetResponses{}
	for _, p := range partitions {
		out.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: p.Topic, Partition: p.Partition, At: *cmp.Or(p.Committed, new(int64(-1)))}})
	}
	return out, err
}

// ResetShareOffsets sets the start offsets of a share group, and creates the group if it does not
// exist. The partitions forget which records are finished, and their delivery counts. It is an error
// if the group has members.
func ResetShareOffsets(ctx context.Context, c *operate.Client, group string, changes []OffsetChange) error {
	request := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	request.GroupID = group
	for _, o := range changes {
		i := slices.IndexFunc(request.Topics, func(t kmsg.AlterShareGroupOffsetsRequestTopic) bool { return t.Topic == o.Topic })
		if i < 0 {
			i, request.Topics = len(request.Topics), append(request.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: o.Topic})
		}
		request.Topics[i].Partitions = append(request.Topics[i].Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: o.Partition, StartOffset: o.New})
	}
	doing := "set the start offsets of group " + group
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return operate.WrapError(doing, err)
	}
	if response.ErrorCode == kerr.NonEmptyGroup.Code {
		return operate.Refuse("%s: %w", doing, errNonEmptyGroup)
	}
	err = operate.WrapCode(doing, response.ErrorCode, response.ErrorMessage)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, operate.WrapCode(doing+" in "+operate.TopicPartition{Topic: t.Topic, Partition: p.Partition}.LogName(), p.ErrorCode, p.ErrorMessage))
		}
	}
	return err
}

// StartShareGroup gives a share group a start offset in those partitions of some topics that have
// none. It creates the group if necessary. It is an error if there are such partitions, and the group
// has members.
func StartShareGroup(ctx context.Context, c *operate.Client, group string, at operate.Position, topics ...string) error {
	offsets, err := c.FindOffsets(ctx, at, topics...)
	if err != nil {
		return err
	}
	findUnstarted := func() ([]OffsetChange, error) {
		started, err := startOffsets(ctx, c, group)
		return slices.DeleteFunc(newOffsetChanges(offsets, started, nil), func(o OffsetChange) bool { return o.Committed != nil }), err
	}
	changes, err := findUnstarted()
	if err != nil || len(changes) == 0 {
		return err
	}
	if err = ResetShareOffsets(ctx, c, group, changes); err != nil {
		// A consumer that was started at the same time may have been faster.
		if left, again := findUnstarted(); again == nil && len(left) == 0 {
			return nil
		}
	}
	return err
}

// kickShareMembers is [Kick] for a share group, which does not take LeaveGroup. It sends for
// each member the heartbeat with which that would leave.
func kickShareMembers(ctx context.Context, c *operate.Client, group string, members []GroupMember) error {
	var errs []error
	for _, m := range members {
		request := kmsg.NewPtrShareGroupHeartbeatRequest()
		request.GroupID, request.MemberID, request.MemberEpoch = group, m.Member, -1
		response, err := request.RequestWith(ctx, c.Kafka)
		if err != nil {
			return operate.WrapError("remove members from group "+group, err)
		}
		if response.ErrorCode != kerr.UnknownMemberID.Code {
			errs = append(errs, operate.WrapCode("remove member "+m.Member, response.ErrorCode, response.ErrorMessage))
		}
	}
	return errors.Join(errs...)
}

// DeadLetterTopicSetting is the setting of a share group that names its dead-letter topic.
const DeadLetterTopicSetting = "errors.deadletterqueue.topic.name"
