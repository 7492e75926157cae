package operate

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/wire"
)

// GroupLag is how far a group is behind the ends of the partitions for which it has committed
// offsets.
type GroupLag struct {
	Records int64 `json:"lag"` // that the group has not read, in all partitions together
	// BehindMillis is the age of the oldest record that the group has not read. It is 0 if the
	// group has read all records, or if the age is not known.
	BehindMillis int64 `json:"behindMillis"`
	// IsBehindUnknown says that BehindMillis is 0 because the age is not known.
	IsBehindUnknown bool `json:"behindUnknown,omitempty"`
	// Uncommitted counts all records in the partitions that are assigned to members, and for which the
	// group has never committed. How many of them the members have read or skipped is not known.
	Uncommitted int64 `json:"uncommitted,omitempty"`
	// Share is set only for a share group of kraftgo.
	Share *ShareRecords `json:"share,omitempty"`
}

// GroupLags returns the lags of some groups, by name. Groups whose offsets cannot be read are left
// out.
func (c *Client) GroupLags(ctx context.Context, groups ...string) (map[string]GroupLag, error) {
	var all []GroupPartition
	lengths := map[string]int{}
	var names []string
	for batch := range slices.Chunk(groups, maxGroupsPerRequest) {
		members := c.groupMembers(ctx, batch)
		for name, answer := range c.admin.FetchManyOffsets(ctx, batch...) {
			if answer.Err != nil {
				continue
			}
			partitions := groupPartitions(answer.Fetched, members[name])
			names, lengths[name], all = append(names, name), len(partitions), append(all, partitions...)
		}
	}
	if err := c.addLag(ctx, all); err != nil {
		return nil, err
	}
	if err := c.addBehindMillis(ctx, all); err != nil {
		return nil, err
	}
	out := map[string]GroupLag{}
	for _, name := range names {
		out[name] = sumLag(all[:lengths[name]])
		all = all[lengths[name]:]
	}
	return out, nil
}

// Lag returns the lag of the group in all its partitions.
func (g GroupDescription) Lag() GroupLag { return sumLag(g.Offsets) }

// sumLag returns the lag of a group in these partitions together.
func sumLag(partitions []GroupPartition) (sum GroupLag) {
	var oldest backlog.Oldest
	for _, p := range partitions {
		sum.Uncommitted += p.Uncommitted
		if p.Share != nil {
			sum.Share = cmp.Or(sum.Share, &ShareRecords{})
			sum.Share.add(*p.Share)
		}
		if p.Lag != nil {
			sum.Records += *p.Lag
		}
		if p.BehindMillis != nil {
			oldest.Add(time.Duration(*p.BehindMillis)*time.Millisecond, true)
		} else if p.Lag != nil && *p.Lag > 0 {
			oldest.HasUnknown = true
		}
	}
	sum.BehindMillis, sum.IsBehindUnknown = oldest.Age.Milliseconds(), !oldest.IsKnown()
	return sum
}

// AddBehindMillis sets the field BehindMillis of each partition in the Offsets of the groups.
func (c *Client) AddBehindMillis(ctx context.Context, groups []GroupDescription) error {
	for _, g := range groups {
		if err := c.addBehindMillis(ctx, g.Offsets); err != nil {
			return err
		}
	}
	return nil
}

// addLag sets the fields End, Lag and Uncommitted of partitions.
func (c *Client) addLag(ctx context.Context, partitions []GroupPartition) error {
	if len(partitions) == 0 {
		return nil
	}
	topics := map[string]bool{}
	for _, p := range partitions {
		topics[p.Topic] = true
	}
	ends, err := c.admin.ListEndOffsets(ctx, slices.Sorted(maps.Keys(topics))...)
	if err != nil && len(ends) == 0 {
		return WrapError("look up ends", err)
	}
	addEnds(partitions, ends)
	c.addUncommitted(ctx, partitions)
	return nil
}

// addUncommitted sets the field Uncommitted of partitions. It stays 0 if the leader does not answer.
func (c *Client) addUncommitted(ctx context.Context, partitions []GroupPartition) {
	topics := map[string]bool{}
	for _, p := range partitions {
		if p.Committed == nil && p.End != nil && *p.End > 0 {
			topics[p.Topic] = true
		}
	}
	if len(topics) == 0 {
		return
	}
	starts, _ := c.admin.ListStartOffsets(ctx, slices.Sorted(maps.Keys(topics))...) // has the answers of the other leaders after an error
	for i, p := range partitions {
		if start, ok := starts.Lookup(p.Topic, p.Partition); ok && start.Err == nil && p.Committed == nil && p.End != nil {
			partitions[i].Uncommitted = max(0, *p.End-start.Offset)
		}
	}
}

// addBehindMillis sets the field BehindMillis of partitions. It needs the Lag that addLag sets.
func (c *Client) addBehindMillis(ctx context.Context, partitions []GroupPartition) error {
	searches := newUnreadSearches(partitions)
	if err := c.searchUnread(ctx, searches); err != nil {
		return err
	}
	now := time.Now()
	for i := range partitions {
		p := &partitions[i]
		if p.Committed == nil || p.hasReportedAge() {
			continue
		}
		if p.Lag != nil && *p.Lag == 0 {
			p.BehindMillis = new(int64)
		} else if s := searches[partitionOffset{TopicPartition{p.Topic, p.Partition}, *p.Committed}]; s != nil {
			p.setBehind(s.Since(s.end), now)
		}
	}
	return nil
}

// newUnreadSearches returns a search for each partition that has a lag of unknown age.
func newUnreadSearches(partitions []GroupPartition) map[partitionOffset]*unreadSearch {
	searches := map[partitionOffset]*unreadSearch{}
	for _, p := range partitions {
		if p.Lag != nil && *p.Lag > 0 && p.End != nil && !p.hasReportedAge() {
			from := partitionOffset{TopicPartition{p.Topic, p.Partition}, *p.Committed}
			searches[from] = &unreadSearch{backlog.Search{Next: wire.Offset(from.offset)}, from, wire.Offset(*p.End)}
		}
	}
	return searches
}

// hasReportedAge reports whether BehindMillis comes from the coordinator of a share group.
func (p GroupPartition) hasReportedAge() bool { return p.Share != nil && p.BehindMillis != nil }

// setBehind sets BehindMillis from the timestamp of the first unread record, if that gives an age.
func (p *GroupPartition) setBehind(since wire.Timestamp, now time.Time) {
	if age, isKnown := backlog.Age(since, now); isKnown {
		p.BehindMillis = new(age.Milliseconds())
	}
}
