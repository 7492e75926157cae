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

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/wire"
)

// GroupLag is how far a group is behind the ends of its partitions.
type GroupLag struct {
	Records int64 `json:"lag"` // that the group has not read, in all partitions with a committed offset
	// IsPartial says that the lag of some partitions is not known, so that Records is a lower bound.
	IsPartial bool `json:"partial,omitempty"`
	// HasNoOffsets says that the group has no partition at all, as after a consumer that has failed at its first record.
	HasNoOffsets bool `json:"noOffsets,omitempty"`
	// BehindMillis is the age of the oldest record that the group has not read. It is 0 if the
	// group has read all records, or if the age is not known.
	BehindMillis int64 `json:"behindMillis"`
	// IsBehindUnknown says that BehindMillis is 0 because the age is not known.
	IsBehindUnknown bool `json:"behindUnknown,omitempty"`
	// IsBehindPartial says that the age in some partitions is not known, so that BehindMillis is a lower bound.
	IsBehindPartial bool `json:"behindPartial,omitempty"`
	// Failure is the first of the failures that have left the lag or its age incomplete.
	Failure string `json:"failure,omitempty"`
	// Uncommitted counts all records in the group's partitions without a committed offset. How many of
	// them its consumers have read or skipped is not known. So the lag is up to that much above Records.
	Uncommitted int64 `json:"uncommitted,omitempty"`
	// Deleted is the part of Records that is below the starts of the logs, and so cannot be read any more.
	Deleted int64 `json:"deleted,omitempty"`
	// Share is set only for a share group of kraftgo.
	Share *ShareRecords `json:"share,omitempty"`
}

// Lags returns the lags of some listed groups, by name. A group whose offsets cannot be read has an
// error instead.
func Lags(ctx context.Context, c *operate.Client, groups ...Group) (map[string]GroupLag, map[string]error) {
	// Members matter only for their partitions without an offset, which a share group does not have.
	readings := Read(ctx, c, groups, func(g Group) bool { return g.mayHaveMembers() && g.Type != ShareGroup })
	described := make([]GroupDescription, len(readings))
	for i, r := range readings {
		described[i] = r.GroupDescription
	}
	addBehindMillis(ctx, c, described)
	lags, errs := map[string]GroupLag{}, map[string]error{}
	for _, r := range readings {
		if r.OffsetsErr != nil {
			errs[r.Group] = r.OffsetsErr
			continue
		}
		partitions := r.Offsets
		if r.err != nil && !r.isMissing() { // this stands for the partitions that only the members know
			partitions = append(partitions, GroupPartition{Failure: failureText(r.err)})
		}
		lags[r.Group] = sumLag(partitions)
	}
	return lags, errs
}

// GroupLags returns the lags of some groups, by name. Groups whose offsets cannot be read are left
// out.
func GroupLags(ctx context.Context, c *operate.Client, groups ...string) (map[string]GroupLag, error) {
	return readableLags(ctx, c, groupsNamed(groups, ""))
}

func readableLags(ctx context.Context, c *operate.Client, groups []Group) (map[string]GroupLag, error) {
	lags, _ := Lags(ctx, c, groups...)
	return lags, operate.WrapError("look up lags", ctx.Err())
}

// Lag returns the lag of the group in all its partitions.
func (g GroupDescription) Lag() GroupLag { return sumLag(g.Offsets) }

// sumLag returns the lag of a group in these partitions together.
func sumLag(partitions []GroupPartition) (sum GroupLag) {
	sum.HasNoOffsets = len(partitions) == 0
	var oldest backlog.Oldest
	for _, p := range partitions {
		sum.Uncommitted += p.Uncommitted
		sum.Deleted += p.Deleted
		sum.Failure = cmp.Or(sum.Failure, p.Failure)
		if p.Share != nil {
			sum.Share = cmp.Or(sum.Share, &ShareRecords{})
			sum.Share.add(*p.Share)
		}
		isLagUnknown := p.Lag == nil && !p.isDeleted && (p.End == nil || p.Failure != "")
		sum.IsPartial = sum.IsPartial || isLagUnknown
		if p.Lag != nil {
			sum.Records += *p.Lag
		}
		if p.BehindMillis != nil {
			oldest.Add(time.Duration(*p.BehindMillis)*time.Millisecond, true)
		} else if isLagUnknown || p.Uncommitted > 0 || p.Lag != nil && *p.Lag > 0 {
			oldest.HasUnknown = true
		}
	}
	sum.BehindMillis = oldest.Age.Milliseconds()
	sum.IsBehindUnknown, sum.IsBehindPartial = !oldest.IsKnown(), oldest.HasUnknown
	return sum
}

// At returns the topic and the number of the partition.
func (p GroupPartition) At() operate.TopicPartition {
	return operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}
}

// noteFailure sets Failure, unless err is nil. The parameter doing lacks the partition's name at its end.
func (p *GroupPartition) noteFailure(doing string, err error) {
	if err != nil {
		p.Failure = cmp.Or(p.Failure, failureText(operate.WrapError(doing+" "+p.At().LogName(), err)))
	}
}

// failureText returns "" for a missing permission. What a user may not see is unknown, but nothing has failed.
func failureText(err error) string {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return ""
	}
	return err.Error()
}

// addLags sets End, Lag, Deleted and Uncommitted in the Offsets of groups. It adds the partitions in which a group
// may be stuck before its first commit.
func addLags(ctx context.Context, c *operate.Client, groups []*GroupDescription) {
	var names []string
	for _, g := range groups {
		for _, p := range g.Offsets {
			names = append(names, p.Topic)
		}
	}
	topics, topicsErr := c.LookUpTopics(ctx, slices.Compact(names))
	ends := listEnds(ctx, c, topics)
	unread := map[operate.TopicPartition]bool{}
	for _, g := range groups {
		if g.Type != ShareGroup {
			g.Offsets = withOtherPartitions(g.Offsets, topics)
		}
		for i := range g.Offsets {
			p := &g.Offsets[i]
			end, exists := ends[p.At()]
			if !exists {
				end.Err = cmp.Or(topicsErr, topics[p.Topic].Err, error(kerr.UnknownTopicOrPartition))
				p.isDeleted = errors.Is(end.Err, kerr.UnknownTopicOrPartition)
			}
			p.setEnd(end)
			if g.Type != ShareGroup && p.End != nil && *p.End > 0 && (p.Committed == nil || *p.Lag > 0) {
				unread[p.At()] = true
			}
		}
	}
	starts := c.ListOffsets(ctx, slices.Collect(maps.Keys(unread)), operate.AtLogStart)
	for _, g := range groups {
		if g.Type != ShareGroup {
			g.Offsets = withStarts(g.Offsets, starts)
		}
	}
}

// listEnds does not ask about partitions without a leader. The client library would retry them for seconds, and
// leave no time for the ages in the others.
func listEnds(ctx context.Context, c *operate.Client, topics kadm.TopicDetails) map[operate.TopicPartition]operate.ListedOffset {
	var led, leaderless []operate.TopicPartition
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if at := (operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}); p.Leader >= 0 {
			led = append(led, at)
		} else {
			leaderless = append(leaderless, at)
		}
	})
	ends := c.ListOffsets(ctx, led, operate.AtLogEnd)
	for _, at := range leaderless {
		ends[at] = operate.ListedOffset{Err: kerr.LeaderNotAvailable}
	}
	return ends
}

// withOtherPartitions adds all partitions of the topics in which a group has an offset. A consumer that fails
// at its first record commits nothing there, and between its restarts it has no assignment either.
func withOtherPartitions(partitions []GroupPartition, topics kadm.TopicDetails) []GroupPartition {
	isListed, isRead := map[operate.TopicPartition]bool{}, kadm.TopicDetails{}
	for _, p := range partitions {
		isListed[p.At()] = true
		if p.Committed != nil {
			isRead[p.Topic] = topics[p.Topic]
		}
	}
	for _, at := range operate.PartitionsOf(isRead) {
		if !isListed[at] {
			partitions = append(partitions, GroupPartition{Topic: at.Topic, Partition: at.Partition, isInferred: true})
		}
	}
	slices.SortFunc(partitions, func(a, b GroupPartition) int { return a.At().Compare(b.At()) })
	return partitions
}

// setEnd sets End, and Lag if there is an offset.
func (p *GroupPartition) setEnd(end operate.ListedOffset) {
	if end.Err != nil {
		if !p.isDeleted {
			p.noteFailure("look up the end of", end.Err)
		}
		return
	}
	p.End = &end.Offset
	// The coordinator of a share group reports a lag without the records that are finished.
	if p.Committed != nil && p.Lag == nil {
		p.Lag = new(max(0, end.Offset-*p.Committed))
	}
}

// withStarts sets Deleted and Uncommitted, and removes the partitions of withOtherPartitions that have no records.
func withStarts(partitions []GroupPartition, starts map[operate.TopicPartition]operate.ListedOffset) []GroupPartition {
	for i := range partitions {
		p := &partitions[i]
		start, ok := starts[p.At()]
		switch {
		case !ok || p.End == nil:
		case start.Err != nil:
			p.noteFailure("look up the start of", start.Err)
		case p.Committed != nil:
			p.Deleted = min(max(0, start.Offset-*p.Committed), *p.Lag)
		default:
			p.Uncommitted = max(0, *p.End-start.Offset)
		}
	}
	return slices.DeleteFunc(partitions, func(p GroupPartition) bool {
		return p.isInferred && p.End != nil && p.Failure == "" && p.Uncommitted == 0
	})
}

// AddBehindMillis sets the field BehindMillis of each partition in the Offsets of the groups, or Failure if
// its leader does not answer. The error is always nil.
func AddBehindMillis(ctx context.Context, c *operate.Client, groups []GroupDescription) error {
	addBehindMillis(ctx, c, groups)
	return nil
}

func addBehindMillis(ctx context.Context, c *operate.Client, groups []GroupDescription) {
	searches := unreadSearches{}
	for _, g := range groups {
		searches.add(g.Offsets)
	}
	searchUnread(ctx, c, searches)
	now := time.Now()
	for _, g := range groups {
		for i := range g.Offsets {
			p := &g.Offsets[i]
			if p.Committed == nil || p.hasReportedAge() {
				continue
			}
			if p.Lag != nil && *p.Lag == 0 {
				p.BehindMillis = new(int64)
			} else if s := searches[partitionOffset{p.At(), *p.Committed}]; s != nil {
				p.setBehind(s.since, now)
				p.noteFailure("look up the first unread record of", s.err)
			}
		}
	}
}

// hasReportedAge reports whether BehindMillis comes from the coordinator of a share group.
func (p GroupPartition) hasReportedAge() bool { return p.Share != nil && p.BehindMillis != nil }

// setBehind sets BehindMillis from the timestamp of the first unread record, if that gives an age.
func (p *GroupPartition) setBehind(since wire.Timestamp, now time.Time) {
	if age, isKnown := backlog.Age(since, now); isKnown {
		p.BehindMillis = new(age.Milliseconds())
	}
}
