package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/wire"
)

// addShareGroups adds the start offsets of share groups, in the topics for which wanted is true. No request
// tells which records after these offsets are finished.
func (s *source) addShareGroups(ctx context.Context, out *sourceGroups, names []string, wanted func(topic string) bool) {
	slices.Sort(names)
	for chunk := range slices.Chunk(slices.Compact(names), groupsPerRequest) {
		request := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		for _, name := range chunk {
			request.Groups = append(request.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
		}
		answered := 0
		for _, a := range s.client.RequestSharded(ctx, request) {
			if a.Err != nil {
				out.err = sourceError("read the offsets of share groups", a.Err)
				continue
			}
			for _, g := range a.Resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
				answered++
				out.addShareGroup(&g, wanted)
			}
		}
		if answered < len(chunk) && out.err == nil {
			out.err = errors.New("the source has not returned the offsets of all share groups")
		}
	}
}

func (out *sourceGroups) addShareGroup(g *kmsg.DescribeShareGroupOffsetsResponseGroup, wanted func(topic string) bool) {
	switch err := kerr.ErrorForCode(g.ErrorCode); {
	case errors.Is(err, kerr.GroupIDNotFound):
	case isDenial(err):
		out.problems = append(out.problems, problem{text: sourceError("read the offsets of group "+g.GroupID, err).Error(), group: g.GroupID})
	case err != nil:
		out.err = sourceError("read the offsets of share groups", err)
	}
	var unstarted []string
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			name := wire.TopicPartition{Topic: t.Topic, Partition: wire.Partition(p.Partition)}
			switch err := kerr.ErrorForCode(p.ErrorCode); {
			case !wanted(t.Topic):
			case err != nil:
				out.err = sourceError("read the offsets of share groups", err)
			case p.StartOffset < 0:
				unstarted = append(unstarted, name.String())
			default:
				out.positions[groupPartition{g.GroupID, name}] = position{offset: wire.Offset(p.StartOffset), epoch: wire.NoLeaderEpoch, isShare: true}
			}
		}
	}
	if len(unstarted) > 0 {
		out.unstarted = append(out.unstarted, g.GroupID)
		out.notCarried = append(out.notCarried, mirrors.Omitted{Kind: "group", Name: g.GroupID,
			Reason: fmt.Sprintf("the source has stored no start offset for %s; unless you reset the group here, its share.auto.offset.reset decides", listed(unstarted))})
	}
}

// findRepeatedRecords reports the share groups whose start offsets lie before the ends of a sample. They get all
// records from there on, though they may have finished some. Kafka's start offset can lie there even if a group
// has finished all records, since it can be one acknowledgement behind.
func (a *attempt) findRepeatedRecords(s *sample) {
	ranges := map[string][]string{}
	for p, at := range s.positions {
		if first, end := max(at.offset, s.starts[p.TopicPartition]), s.ends[p.TopicPartition]; at.isShare && first < end && a.by.MayDescribe(auth.Group, p.group) {
			ranges[p.group] = append(ranges[p.group], fmt.Sprintf("%d to %d of %s", first, end-1, p.TopicPartition))
		}
	}
	for _, group := range slices.Sorted(maps.Keys(ranges)) {
		slices.Sort(ranges[group])
		a.repeated = append(a.repeated, mirrors.Omitted{Kind: "group", Name: group,
			Reason: fmt.Sprintf("it gets the offsets %s here, also those that it has finished at the source; if it has finished all, reset it here with 'kraftgo group reset' after the cut-over, before any producer writes here", listed(ranges[group]))})
	}
}
