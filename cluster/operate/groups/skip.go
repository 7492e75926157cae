package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// SkipQuery says at which record a consumer group is stuck.
type SkipQuery struct {
	Topic     string // "": the only topic in which the group has records to read
	Partition *int32 // nil: the only such partition
	// Offset is the record's offset; nil: the next record that a read_committed consumer gets. The
	// record of a given offset may also be in an aborted or open transaction.
	Offset *int64
	// IsRetry asks to deliver the record of a share group now, and not to skip it.
	IsRetry bool
}

// Skip is the plan to move a group's committed offset behind one record. New is Offset + 1. If the
// group has not committed in the partition yet, Committed is nil, and the plan counts from the log start.
type Skip struct {
	Group string `json:"group"`
	OffsetChange
	Offset int64 `json:"offset"` // of the record
	// Before counts the records from the committed offset up to Offset, which are skipped too.
	// It leaves out the aborted ones, which only a read_uncommitted consumer gets.
	Before  int64 `json:"before"`
	Aborted int64 `json:"aborted"`
	// IsEstimate says that not all these records were read. Before is then an upper bound.
	IsEstimate bool `json:"estimated"`
	Members    int  `json:"members"` // any member blocks the change
	// Queue is set for a share group, which skips only the record at Offset, and may have members.
	Queue *QueueSkip `json:"queue,omitempty"`
	// Record is nil if the user may not read the topic. Offset may then have no record.
	Record *kgo.Record `json:"-"`

	logStart int64
}

// ErrGroupHasMembers is the reason why [SkipRecord] refuses a group that is not empty.
var ErrGroupHasMembers = errors.New("its offsets can change only while it has no members")

// PlanSkip finds the record at which a consumer group is stuck. It changes nothing:
// [SkipRecord] carries out the plan.
func PlanSkip(ctx context.Context, c *operate.Client, group string, q SkipQuery) (Skip, error) {
	groups, err := DescribeMany(ctx, c, group)
	if err != nil {
		return Skip{}, err
	}
	if groups[0].Type == ShareGroup {
		return planQueueSkip(ctx, c, groups[0], q)
	}
	if q.IsRetry {
		return Skip{}, operate.Refuse("group %s is no share group, and its consumers retry a record themselves", escape.Name(group))
	}
	p, err := findStuckPartition(ctx, c, groups[0], q)
	if err != nil {
		return Skip{}, err
	}
	s := Skip{Group: group, OffsetChange: OffsetChange{Topic: p.Topic, Partition: p.Partition, Committed: p.Committed}, Members: len(groups[0].Members)}
	if q.Offset != nil && p.Committed != nil && *q.Offset < *p.Committed {
		return Skip{}, s.refusePassed(*q.Offset, *p.Committed)
	}
	bounds, err := findLogBounds(ctx, c, s.at())
	if err != nil {
		return Skip{}, err
	}
	from := max(*cmp.Or(p.Committed, &bounds.start), bounds.start)
	s.logStart = bounds.start
	s.Offset = *cmp.Or(q.Offset, &from)
	switch {
	case from >= bounds.end:
		return Skip{}, operate.Refuse("group %s has no lag in %s: there is no record to skip", escape.Name(group), s.at())
	case s.Offset < bounds.start || s.Offset >= bounds.end:
		return Skip{}, bounds.refuseOffset(s.at(), s.Offset)
	}

	r := skipReader{at: s.at(), logBounds: bounds, committed: fetch.NewRecordReader(c), uncommitted: fetch.NewRecordReaderAt(c, fetch.Uncommitted)}
	if q.Offset != nil {
		s.Record, err = r.recordAt(ctx, s.Offset)
	} else {
		s.Record, err = r.nextRecord(ctx, from)
	}
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		s.Before, s.IsEstimate = s.Offset-from, true
	case err != nil:
		return Skip{}, err
	default:
		s.Offset = s.Record.Offset
		if err := r.countPassed(ctx, from, &s); err != nil {
			return Skip{}, err
		}
	}
	s.New = s.Offset + 1
	return s, nil
}

func (s Skip) at() operate.TopicPartition {
	return operate.TopicPartition{Topic: s.Topic, Partition: s.Partition}
}

func (s Skip) refusePassed(offset, committed int64) error {
	return operate.Refuse("group %s is already past offset %d of %s: it has committed %d. Nothing was skipped", escape.Name(s.Group), offset, s.at(), committed)
}

// Warnings returns what a user should know before the plan is carried out, other than its Members.
func (s Skip) Warnings() []string {
	warnings := []string{}
	add := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	if s.Queue != nil {
		return s.Queue.warnings()
	}
	if s.Record == nil {
		add("this user may not read topic %s, so the record is not shown, and offset %d may have none. The skip itself needs that permission too", s.Topic, s.Offset)
	}
	if s.Committed == nil {
		add("the group has no committed offset in %s, so its consumers begin where their auto.offset.reset says. This plan assumes that this is the log start, %d", s.at(), s.logStart)
	} else if *s.Committed < s.logStart {
		add("the committed offset %d is below the log start %d, so a consumer begins where its auto.offset.reset says", *s.Committed, s.logStart)
	}
	if s.Before > 0 {
		add("%s. The group has not committed %s, and may not have processed %[2]s", s.DescribeBefore(), plural.Pick(s.Before, "it", "them"))
	}
	if s.Aborted > 0 {
		add("the skip also passes %s. A consumer with isolation.level=read_uncommitted, the default in Java, gets aborted records, and may be stuck at one: then name its offset",
			plural.Count(s.Aborted, "aborted record"))
	}
	return warnings
}

// DescribeBefore says how many other records the plan skips.
func (s Skip) DescribeBefore() string {
	count := plural.Count(s.Before, "record")
	if s.IsEstimate {
		count = "up to " + count
	}
	return fmt.Sprintf("the skip also drops %s before offset %d", count, s.Offset)
}

// CommandLine returns the arguments and flags of the 'kraftgo group skip' that carries out the plan. They
// pin the record and the count, so that the command skips no others, whenever it runs.
func (s Skip) CommandLine() (arguments, flags []string) {
	flags = []string{fmt.Sprint("--offset ", s.Offset)}
	if s.Queue != nil && s.Queue.IsRetry {
		flags = append(flags, "--retry")
	}
	if s.Before > 0 {
		flags = append(flags, fmt.Sprint("--max-records ", s.Before+1))
	}
	return []string{s.Group, s.at().String()}, append(flags, "--yes")
}

// SkipRecord commits the new offset of a plan. It refuses if the group has members, or has moved
// since the plan, other than towards the record. So it may be called again, and much later.
func SkipRecord(ctx context.Context, c *operate.Client, s Skip) error {
	if s.Queue != nil {
		return skipInQueue(ctx, c, s)
	}
	if s.Record == nil { // the plan is a guess, and a commit needs the same permission
		return operate.WrapError("read "+s.at().LogName(), kerr.TopicAuthorizationFailed)
	}
	// The members come first: one that leaves may commit until then.
	members, err := FindMembers(ctx, c, s.Group)
	if err != nil {
		return err
	}
	offsets, err := committedOffsets(ctx, c, s.Group)
	if err != nil {
		return err
	}
	blocked := s.refuseMembers()
	switch now, ok := offsets.Lookup(s.Topic, s.Partition); {
	case now.Err != nil:
		return operate.WrapError("look up the offsets of group "+s.Group, now.Err)
	case s.Committed != nil && (!ok || now.At < *s.Committed):
		return operate.Refuse("the offset of group %s in %s was moved back or deleted meanwhile. Nothing was skipped; preview the skip again", escape.Name(s.Group), s.at())
	case ok && now.At > s.Offset:
		return s.refusePassed(s.Offset, now.At)
	case len(members) > 0:
		return blocked
	}
	err = commitOffsets(ctx, c, s.Group, []OffsetChange{s.OffsetChange})
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.RebalanceInProgress) { // a member has just joined
		return blocked
	}
	return err
}

// findStuckPartition returns the only partition of a query in which a group has records to read, or
// the only one in which it has an offset. A consumer group needs no offset in a partition that the query names.
func findStuckPartition(ctx context.Context, c *operate.Client, g GroupDescription, q SkipQuery) (GroupPartition, error) {
	where := ""
	if q.Topic != "" {
		var partitions []int32
		where = " in " + q.Topic
		if q.Partition != nil {
			partitions = []int32{*q.Partition}
			where = " in " + operate.TopicPartition{Topic: q.Topic, Partition: *q.Partition}.String()
		}
		if err := c.CheckPartitions(ctx, []string{q.Topic}, partitions); err != nil {
			return GroupPartition{}, err
		}
	}
	if q.Partition == nil {
		if err := checkAllCommitted(g, q.Topic); err != nil {
			return GroupPartition{}, err
		}
	}
	chosen := slices.DeleteFunc(g.Offsets, func(p GroupPartition) bool {
		return p.Committed == nil || q.Topic != "" && p.Topic != q.Topic || q.Partition != nil && p.Partition != *q.Partition
	})
	if len(chosen) == 0 && g.Type != ShareGroup && q.Topic != "" && q.Partition != nil {
		return GroupPartition{Topic: q.Topic, Partition: *q.Partition}, nil
	}
	if len(chosen) == 0 {
		next := "Name the partition in the consumer's error, as TOPIC:PARTITION after the group"
		if g.Type == ShareGroup {
			next = "'kraftgo group reset' with --to offset:N sets the offset at which it goes on"
		}
		return GroupPartition{}, operate.Refuse("group %s has no committed offset%s, so its place is not known. %s",
			escape.Name(g.Group), cmp.Or(where, access.IfRestricted(ctx, c, inVisibleTopics)), next)
	}
	if len(chosen) == 1 {
		return chosen[0], nil
	}
	lagging := keepUnread(ctx, c, g.Type, chosen)
	switch {
	case len(lagging) == 0:
		return GroupPartition{}, operate.Refuse("group %s has no lag%s: there is no record to skip", escape.Name(g.Group), where)
	case len(lagging) == 1:
		return lagging[0], nil
	}
	return GroupPartition{}, operate.Refuse("which partition? Group %s lags in %d: %s. Name the one in the consumer's error, as in 'kraftgo group skip %s'",
		escape.Name(g.Group), len(lagging), listLagging(lagging), escape.Arguments([]string{g.Group, operate.TopicPartition{Topic: lagging[0].Topic, Partition: lagging[0].Partition}.String()}))
}

// checkAllCommitted refuses to choose a partition if a group has no offset in one with records, in a topic
// that it reads. A consumer that fails in its first batch has committed nothing there. The topic may be "".
func checkAllCommitted(g GroupDescription, topic string) error {
	for _, p := range g.Offsets {
		if p.Uncommitted > 0 && (topic == "" || p.Topic == topic) {
			return operate.Refuse("which partition? Group %s has no committed offset in %s, and may be stuck there. Name the one in the consumer's error, as TOPIC:PARTITION after the group", escape.Name(g.Group), p.At())
		}
	}
	return nil
}

// keepUnread drops the partitions that are known to have no unread record, and sets BehindMillis of the
// others. The lag does not suffice: a transaction marker at the end counts for ever.
func keepUnread(ctx context.Context, c *operate.Client, kind GroupType, partitions []GroupPartition) (unread []GroupPartition) {
	if kind == ShareGroup { // the broker finishes its markers
		return slices.DeleteFunc(partitions, func(p GroupPartition) bool { return p.Lag != nil && *p.Lag == 0 })
	}
	searches := unreadSearches{}
	searches.add(partitions)
	searchUnread(ctx, c, searches)
	for _, p := range partitions {
		s := searches[partitionOffset{p.At(), *p.Committed}]
		if p.Lag == nil { // its leader does not answer, and it may be the stuck one
			unread = append(unread, p)
		} else if s != nil && s.since != backlog.CaughtUp {
			p.setBehind(s.since, time.Now())
			unread = append(unread, p)
		}
	}
	return unread
}

// listLagging sorts partitions by the age of their unread records, and lists the first ones. A stuck
// partition is likely the one that is furthest behind.
func listLagging(partitions []GroupPartition) string {
	const maxListed = 10
	slices.SortStableFunc(partitions, func(a, b GroupPartition) int {
		return cmp.Compare(*cmp.Or(b.BehindMillis, new(int64)), *cmp.Or(a.BehindMillis, new(int64)))
	})
	var texts []string
	for _, p := range partitions[:min(len(partitions), maxListed)] {
		text := fmt.Sprintf("%s (at offset %d", operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}, *p.Committed)
		if p.Lag != nil {
			text += fmt.Sprint(", lag ", *p.Lag)
		}
		if p.BehindMillis != nil {
			text += ", " + operate.FormatDuration((time.Duration(*p.BehindMillis) * time.Millisecond).Round(time.Second)) + " behind"
		}
		texts = append(texts, text+")")
	}
	if more := len(partitions) - maxListed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(texts, ", "), more)
	}
	return strings.Join(texts, ", ")
}
