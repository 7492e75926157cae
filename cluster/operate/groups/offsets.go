package groups

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// Reading has all that was read about a group. Its err is that of the members.
type Reading struct {
	describedGroup
	OffsetsErr error
}

// Read returns some groups with their offsets and lags in records, in their order. Its number of
// requests grows only with the brokers, and with each MaxGroupsPerRequest groups. It describes the members
// of those groups for which needsMembers returns true.
func Read(ctx context.Context, c *operate.Client, groups []Group, needsMembers func(Group) bool) []Reading {
	var asked []Group
	var shareNames, otherNames []string
	for _, g := range groups {
		if needsMembers(g) {
			asked = append(asked, g)
		}
		if g.Type == ShareGroup {
			shareNames = append(shareNames, g.Group)
		} else {
			otherNames = append(otherNames, g.Group)
		}
	}
	var described []describedGroup
	var shares map[string]ShareOffsets
	var calls sync.WaitGroup
	calls.Go(func() { described = describeMembers(ctx, c, asked) })
	calls.Go(func() {
		shares = FetchShareOffsets(ctx, c, slices.Compact(slices.Sorted(slices.Values(shareNames)))...)
	})
	committed := kadm.FetchOffsetsResponses{}
	for batch := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(otherNames))), MaxGroupsPerRequest) {
		maps.Copy(committed, c.Admin.FetchManyOffsets(ctx, batch...))
	}
	calls.Wait()

	out := make([]Reading, len(groups))
	withOffsets := make([]*GroupDescription, 0, len(groups))
	for i, g := range groups {
		r := &out[i]
		if r.describedGroup = newDescribedGroup(g); needsMembers(g) {
			r.describedGroup, described = described[0], described[1:]
		}
		var partitions []GroupPartition
		var err error
		if g.Type == ShareGroup {
			partitions, err = slices.Clone(shares[g.Group].Partitions), shares[g.Group].Err
		} else if err = checkCommitted(committed, g.Group); err == nil {
			partitions = GroupPartitions(committed[g.Group].Fetched, r.Members)
		}
		if r.OffsetsErr = operate.WrapError("look up the offsets of group "+g.Group, err); err == nil {
			r.Offsets, withOffsets = partitions, append(withOffsets, &r.GroupDescription)
		}
	}
	addLags(ctx, c, withOffsets)
	return out
}

// checkCommitted returns an error unless a response has all offsets of a group.
func checkCommitted(responses kadm.FetchOffsetsResponses, group string) error {
	response, ok := responses[group]
	if !ok {
		return operate.ErrNoAnswer
	}
	// The client library finds no name for a topic that was deleted after the coordinator's response.
	delete(response.Fetched, "")
	if errors.Is(response.Err, kerr.GroupIDNotFound) { // it was deleted with its offsets
		return nil
	}
	return cmp.Or(response.Err, response.Fetched.Error())
}

// GroupPartitions returns the partitions for which a group has committed an offset or that are
// assigned to its members, sorted by topic and partition.
func GroupPartitions(committed kadm.OffsetResponses, members []GroupMember) []GroupPartition {
	byPartition := map[operate.TopicPartition]*GroupPartition{}
	entry := func(topic string, partition int32) *GroupPartition {
		at := operate.TopicPartition{Topic: topic, Partition: partition}
		if byPartition[at] == nil {
			byPartition[at] = &GroupPartition{Topic: topic, Partition: partition}
		}
		return byPartition[at]
	}
	committed.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 {
			entry(o.Topic, o.Partition).Committed = &o.At
		}
	})
	for _, m := range members {
		for topic, partitions := range m.Target {
			for _, p := range partitions {
				if m.Tasks != nil { // a member that has died before it got its tasks leaves them without an owner
					entry(topic, p)
				}
			}
		}
		for topic, partitions := range m.Assignment {
			for _, p := range partitions {
				entry(topic, p).Owner = m.Member
			}
		}
	}
	out := []GroupPartition{}
	for _, at := range slices.SortedFunc(maps.Keys(byPartition), operate.TopicPartition.Compare) {
		out = append(out, *byPartition[at])
	}
	return out
}
