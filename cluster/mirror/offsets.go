package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	groupsPerRequest = 500
	// offsetsPerCall bounds a call to a coordinator, unless one group has more.
	offsetsPerCall = 2000
	// resendInterval is the time after which all offsets are compared again. They may have expired here.
	resendInterval = 5 * time.Minute
	// deletionDelay is how long an offset must be gone before it is deleted here. By then the source's metadata shows
	// whether it went with its topic, whose copy keeps its offsets.
	deletionDelay = 5 * time.Second
)

// groupPartition names a committed offset.
type groupPartition struct {
	group string
	wire.TopicPartition
}

// position is a committed offset.
type position struct {
	offset   wire.Offset
	epoch    wire.LeaderEpoch
	metadata string
	isShare  bool // it is the start offset of a share group
}

// deleted is the position of an offset that the source had, and has no more.
var deleted = position{offset: -1, epoch: wire.NoLeaderEpoch}

// sourceGroups has the groups of a source that a mirror follows.
type sourceGroups struct {
	groups     []operate.Group // sorted by name, without Members
	positions  map[groupPartition]position
	unstable   map[string]bool // groups with offsets in an open transaction
	problems   []problem
	notCarried []operate.MirrorOmitted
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

// groups returns the groups that a mirror follows, with their offsets in the topics for which wanted is true. With
// stable, it also finds those that are in an open transaction. A known offset that the source no longer has gets the
// position deleted.
func (s *source) groups(ctx context.Context, d *definition, wanted func(topic string) bool, memory *offsetMemory, stable bool) sourceGroups {
	out := sourceGroups{positions: map[groupPartition]position{}, unstable: map[string]bool{}}
	matches := matcher(d.Groups)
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
			if !matches(g.Group) {
				continue
			}
			kind := cmp.Or(operate.GroupType(strings.ToLower(g.GroupType)), operate.ClassicGroup)
			if out.groups = append(out.groups, operate.Group{Group: g.Group, Type: kind, State: g.GroupState, Protocol: g.ProtocolType}); kind == operate.ShareGroup {
				shareGroups = append(shareGroups, g.Group)
			} else {
				names = append(names, g.Group)
			}
		}
	}
	slices.SortFunc(out.groups, func(a, b operate.Group) int { return strings.Compare(a.Group, b.Group) })
	for p, k := range memory.known { // a group whose coordinator is down is not listed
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
	for p := range memory.known {
		_, ok := out.positions[p]
		if !ok && out.err == nil && wanted(p.Topic) && matches(p.group) && !out.unstable[p.group] && !slices.ContainsFunc(out.problems, func(x problem) bool { return x.group == p.group }) {
			out.positions[p] = deleted
		}
	}
	return out
}

// offsetMemory is what a steward knows of the offsets that it has seen at the source.
type offsetMemory struct {
	known    map[groupPartition]*knownOffset
	resentAt time.Time
}

type knownOffset struct {
	position
	topic          wire.TopicID // here
	isChanged      bool         // at the source, and that has not been copied
	isCopied       bool
	changedAt      time.Time
	isOfShareGroup bool // also when the position is deleted
}

// update takes the offsets that were just read. isComplete says that they are all that the source has.
func (o *offsetMemory) update(m *metadata.Image, positions map[groupPartition]position, isComplete bool) {
	if o.known == nil {
		o.known = map[groupPartition]*knownOffset{}
	}
	if isComplete {
		maps.DeleteFunc(o.known, func(p groupPartition, k *knownOffset) bool {
			now, ok := positions[p]
			isDone := now == deleted && k.position == deleted && k.isCopied
			if isDone {
				delete(positions, p)
			}
			return !ok || isDone
		})
	}
	for p, now := range positions {
		if t, k := m.Topic(p.Topic), o.known[p]; t != nil && (k == nil || k.topic != t.ID) {
			o.known[p] = &knownOffset{position: now, topic: t.ID, isOfShareGroup: now.isShare}
		} else if t != nil && k.position != now {
			k.position, k.isChanged, k.isCopied = now, k.isChanged || k.offset != now.offset, false
			k.changedAt, k.isOfShareGroup = time.Now(), now.isShare || now == deleted && k.isOfShareGroup
		}
	}
}

// followOffsets copies the offsets that have changed at the source.
func (w *steward) followOffsets(ctx context.Context, d *definition, src *source) (finding, error) {
	m := w.service.image()
	isMirrored := map[string]bool{}
	for _, t := range readOnlyTopics(m, w.name) {
		isMirrored[t.Name] = true
	}
	// A broker of the source that hangs must not keep the groups of the others back for long.
	reading, cancel := context.WithTimeout(ctx, 2*sourceTimeout)
	found := src.groups(reading, d, func(topic string) bool { return isMirrored[topic] }, &w.offsets, false)
	cancel()
	f := finding{problems: found.problems, notCarried: found.notCarried, names: found.names(), pause: time.Second + time.Duration(len(found.positions)+len(found.groups))*200*time.Microsecond}
	if len(found.groups) == 0 {
		f.pause = 5 * time.Second
	}
	if err := w.keepOwnPositions(ctx, m, src, found.positions); err != nil {
		return f, err
	}
	if w.offsets.update(m, found.positions, found.err == nil); time.Since(w.offsets.resentAt) > resendInterval {
		w.offsets.resentAt = time.Now()
		for _, k := range w.offsets.known {
			k.isCopied = false
		}
	}
	began := time.Now()
	busy, _, err := w.copyOffsets(ctx, func(_ string, k *knownOffset) bool {
		return !k.isCopied && (k.position != deleted || began.Sub(k.changedAt) > deletionDelay)
	})
	for _, name := range busy {
		f.notCarried = append(f.notCarried, operate.MirrorOmitted{Kind: "group", Name: name, Reason: "it has members here, so its offsets stay as they are"})
	}
	return f, cmp.Or(found.err, err)
}

// keepOwnPositions removes new positions that are not those of the mirror's topics: the source may have another
// topic with the name by now, or be another cluster.
func (w *steward) keepOwnPositions(ctx context.Context, m *metadata.Image, src *source, positions map[groupPartition]position) error {
	topics := map[string]bool{}
	for p, now := range positions {
		if k := w.offsets.known[p]; k == nil || k.position != now || now == deleted {
			topics[p.Topic] = true
		}
	}
	if len(topics) == 0 {
		return nil
	}
	found, err := src.topics(ctx, slices.Collect(maps.Keys(topics)))
	if err != nil {
		return err
	}
	for name := range topics {
		t, _ := topicOf(m, w.name, name)
		there, _, _ := found.of(name, t.sourceID())
		topics[name] = there == nil
	}
	maps.DeleteFunc(positions, func(p groupPartition, _ position) bool { return topics[p.Topic] })
	return nil
}

// copyOffsets commits the known offsets for which wanted is true, as far as their records are copied. It returns
// the groups that have other offsets and members here, and those without members that keep higher offsets.
func (w *steward) copyOffsets(ctx context.Context, wanted func(topic string, k *knownOffset) bool) (busy, ahead []string, err error) {
	s := w.service
	isWanted := map[string]bool{}
	for p, k := range w.offsets.known {
		if wanted(p.Topic, k) {
			isWanted[p.Topic] = true
		}
	}
	if len(isWanted) == 0 {
		return nil, nil, nil
	}
	if s.image().Topic(control.OffsetsTopic) == nil {
		if err := s.opts.CreateTopics(ctx, control.OffsetsTopic); err != nil {
			return nil, nil, err
		}
	}
	m := s.image()
	coordinators := m.Topic(control.OffsetsTopic)
	if coordinators == nil {
		return nil, nil, fmt.Errorf("could not create the topic %s here; the controller's log says why", control.OffsetsTopic)
	}
	statuses := s.askLeaders(ctx, m, call{Kind: callStatus, Mirror: w.name}, slices.DeleteFunc(readOnlyTopics(m, w.name), func(t topic) bool { return !isWanted[t.Name] }))
	byGroup := map[string][]groups.MirroredOffset{}
	for p, k := range w.offsets.known {
		status := statuses.of(p.Topic, int(p.Partition))
		if !wanted(p.Topic, k) || status == nil || !status.IsSettled || status.IsStopped || m.Topic(p.Topic).ID != k.topic {
			continue
		}
		o := groups.MirroredOffset{Topic: p.Topic, TopicID: k.topic, Partition: p.Partition, Offset: k.offset, LeaderEpoch: k.epoch, Metadata: k.metadata, IsChanged: k.isChanged, IsShare: k.isOfShareGroup}
		if o.Offset > status.Watermark {
			o.Offset, o.LeaderEpoch, o.IsChanged = status.Watermark, wire.NoLeaderEpoch, false
		}
		if o.LeaderEpoch >= status.Epoch { // clients would wait for metadata with that epoch
			o.LeaderEpoch = wire.NoLeaderEpoch
		}
		byGroup[p.group] = append(byGroup[p.group], o)
	}
	for names := slices.Sorted(maps.Keys(byGroup)); len(names) > 0; {
		calls := map[wire.BrokerID]*call{}
		for count := 0; len(names) > 0 && count < offsetsPerCall; names = names[1:] {
			leader := coordinators.Partitions[shard.PartitionOf(names[0], len(coordinators.Partitions))].Leader
			if calls[leader] == nil {
				calls[leader] = &call{Kind: callOffsets, Mirror: w.name}
			}
			calls[leader].Groups, count = append(calls[leader].Groups, groupOffsets{names[0], byGroup[names[0]]}), count+len(byGroup[names[0]])
		}
		replies, callErr := s.callBrokers(ctx, m, calls)
		err = cmp.Or(err, callErr)
		for id, a := range replies {
			for i, code := range a.Codes {
				g := calls[id].Groups[i]
				if code == wire.ErrNonEmptyGroup {
					busy = append(busy, g.Group)
					continue
				} else if code == groups.ErrAhead {
					ahead = append(ahead, g.Group)
				} else if code == wire.ErrInconsistentGroupProtocol {
					err = fmt.Errorf("group %s is a share group in only one of the two clusters; delete it here", g.Group)
					continue
				} else if code != wire.ErrNone {
					err = code
					continue
				}
				for _, o := range g.Offsets {
					if k := w.offsets.known[groupPartition{g.Group, wire.TopicPartition{Topic: o.Topic, Partition: o.Partition}}]; k.offset == o.Offset {
						k.isChanged, k.isCopied = false, true
					}
				}
			}
		}
	}
	if slices.Sort(busy); err != nil {
		err = fmt.Errorf("commit the offsets of groups here: %w", err)
	}
	slices.Sort(ahead)
	return busy, ahead, err
}
