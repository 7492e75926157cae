package mirror

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/wire"
)

// sourceGroups has the groups of a source that a mirror follows.
type sourceGroups struct {
	groups     []groups.Group // sorted by name, without Members
	positions  map[groupPartition]position
	unstable   map[string]bool // groups with offsets in an open transaction
	unstarted  []string        // share groups that have no start offset in a partition of theirs
	problems   []problem
	notCarried []mirrors.Omitted
	err        error // why groups or offsets may be missing
}

// names returns the groups that have a position.
func (g *sourceGroups) names() []string {
	names := map[string]bool{}
	for p, at := range g.positions {
		if at != deleted {
			names[p.group] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// namesWithSettings returns the groups whose settings are copied. Those of a share group without a position say
// where it begins.
func (g *sourceGroups) namesWithSettings() []string {
	return slices.Compact(slices.Sorted(slices.Values(append(g.names(), g.unstarted...))))
}

// groups returns the groups that a mirror follows, with their offsets in the topics for which wanted is true. With
// stable, it also finds those that are in an open transaction. A known offset that the source no longer has gets the
// position deleted.
func (s *source) groups(ctx context.Context, d *definition, wanted func(topic string) bool, memory *offsetMemory, stable bool) sourceGroups {
	out := sourceGroups{positions: map[groupPartition]position{}, unstable: map[string]bool{}}
	chosen := d.groupChoice()
	matches := chosen.takes
	var names, shareGroups []string
	for _, a := range s.client.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		response, _ := a.Resp.(*kmsg.ListGroupsResponse)
		if a.Err == nil {
			a.Err = kerr.ErrorForCode(response.ErrorCode)
		}
		if a.Err != nil {
			out.err = sourceError("list the groups", a.Err)
			continue
		}
		for _, g := range response.Groups {
			if chosen.isOfVendor(g.Group) {
				out.omit(g.Group, "it belongs to the source's vendor; --groups takes it")
			}
			if !matches(g.Group) {
				continue
			}
			kind := cmp.Or(groups.GroupType(strings.ToLower(g.GroupType)), groups.ClassicGroup)
			if out.groups = append(out.groups, groups.Group{Group: g.Group, Type: kind, State: g.GroupState, Protocol: g.ProtocolType}); kind == groups.ShareGroup {
				shareGroups = append(shareGroups, g.Group)
			} else {
				names = append(names, g.Group)
			}
		}
	}
	slices.SortFunc(out.groups, func(a, b groups.Group) int { return strings.Compare(a.Group, b.Group) })
	out.findOtherUsers(s.hasStreamsGroups())
	// A group is not listed if its coordinator is down, or without a right. Some services list none without members.
	named, _ := d.namedGroups()
	for _, name := range slices.Concat(named, memory.groupsHere) {
		if !out.isListed(name) && matches(name) {
			names = append(names, name)
		}
	}
	for p, k := range memory.known {
		switch {
		case !wanted(p.Topic) || !matches(p.group):
		case k.isOfShareGroup:
			shareGroups = append(shareGroups, p.group)
		default:
			names = append(names, p.group)
		}
	}
	s.addShareGroups(ctx, &out, shareGroups, wanted)
	slices.Sort(names)
	if stable {
		ctx = kadm.RequireStable(ctx)
	}
	for chunk := range slices.Chunk(slices.Compact(names), groupsPerRequest) {
		answers := s.admin.FetchManyOffsets(ctx, chunk...)
		for _, name := range chunk {
			a, ok := answers[name]
			switch {
			case !ok:
				out.err = errors.New("the source has not returned the offsets of all groups")
			case errors.Is(a.Err, kerr.GroupIDNotFound):
			case errors.Is(a.Err, kerr.UnstableOffsetCommit):
				out.unstable[name] = true
			case isDenial(a.Err) && !out.isListed(name) && !slices.Contains(named, name) && !memory.hasGroup(name): // it may exist only here
			case isDenial(a.Err):
				out.problems = append(out.problems, problem{text: sourceError("read the offsets of group "+name, a.Err).Error(), group: name})
			case a.Err != nil:
				out.err = sourceError("read the offsets of groups", a.Err)
			}
			a.Fetched.Each(func(o kadm.OffsetResponse) {
				switch {
				case !wanted(o.Topic):
				case errors.Is(o.Err, kerr.UnstableOffsetCommit):
					out.unstable[name] = true
				case o.Err != nil:
					out.err = sourceError("read the offsets of groups", o.Err)
				case o.At >= 0:
					out.positions[groupPartition{name, wire.TopicPartition{Topic: o.Topic, Partition: wire.Partition(o.Partition)}}] = position{offset: wire.Offset(o.At), epoch: wire.LeaderEpoch(o.LeaderEpoch), metadata: o.Metadata}
				}
			})
		}
	}
	if len(out.groups)+len(out.positions)+len(named) == 0 && out.err == nil {
		out.omit("", "the source lists none. If it lists only groups with members, name the others with --groups 'a|b'")
	}
	for p := range memory.known {
		_, ok := out.positions[p]
		if !ok && out.err == nil && wanted(p.Topic) && matches(p.group) && !out.unstable[p.group] && !slices.ContainsFunc(out.problems, func(x problem) bool { return x.group == p.group }) {
			out.positions[p] = deleted
		}
	}
	return out
}

func (g *sourceGroups) isListed(name string) bool {
	_, ok := slices.BinarySearchFunc(g.groups, name, func(g groups.Group, name string) int { return strings.Compare(g.Group, name) })
	return ok
}

func (g *sourceGroups) omit(group, reason string) {
	g.notCarried = append(g.notCarried, mirrors.Omitted{Kind: "group", Name: group, Reason: reason})
}

func hasMembers(g groups.Group) bool {
	return !strings.EqualFold(g.State, "empty") && !strings.EqualFold(g.State, "dead")
}

// findOtherUsers names the groups that are not those of consumers.
func (g *sourceGroups) findOtherUsers(hasStreamsGroups bool) {
	for _, group := range g.groups {
		switch {
		case group.Type == groups.StreamsGroup && !hasStreamsGroups:
			g.omit(group.Group, "it is a streams group, and the feature streams.version is 0 here; its offsets are copied, and its application needs group.protocol=classic")
		case group.Protocol == "connect" && hasMembers(group):
			g.omit(group.Group, "workers of Kafka Connect run at the source, and write there too rarely to be noticed; stop them before the cut-over")
		case group.Protocol == "sr" && hasMembers(group):
			g.omit(group.Group, "a schema registry runs at the source, and writes there too rarely to be noticed; stop it before the cut-over of its topic")
		}
	}
}

// findHiddenGroups asks for a group that nobody has. If the source refuses that, it may have groups that it does not list.
func (s *source) findHiddenGroups(ctx context.Context, d *definition) ([]mirrors.Omitted, error) {
	if _, isAll := d.namedGroups(); isAll {
		return nil, nil
	}
	// Any broker checks the right first. A search for the coordinator could create the source's topic for offsets.
	brokers, err := s.admin.BrokerMetadata(ctx)
	if err != nil || len(brokers.Brokers) == 0 {
		return nil, sourceError("list the brokers", err)
	}
	request := &kmsg.DescribeGroupsRequest{Groups: []string{"kraftgo-mirror-" + d.name + "-probe"}}
	response, err := request.RequestWith(ctx, s.client.Broker(int(brokers.Brokers[rand.IntN(len(brokers.Brokers))].NodeID)))
	if err != nil || len(response.Groups) == 0 || response.Groups[0].ErrorCode != kerr.GroupAuthorizationFailed.Code {
		return nil, sourceError("check the permission to describe groups", err)
	}
	return []mirrors.Omitted{{Kind: "group", Reason: "the mirror's user lacks Describe on some or all groups, so the source may have some that it does not list, and that get no offsets here; " +
		"grant Describe on all groups, or name those that matter with --groups 'a|b'"}}, nil
}
