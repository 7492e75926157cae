package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/plural"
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

// offsetMemory has the offsets of the source that a steward may copy.
type offsetMemory struct {
	known    map[groupPartition]*knownOffset
	resentAt time.Time
	// groupsHere have offsets in the mirror's topics on this cluster. The source is asked for them too.
	groupsHere []string
}

func (o *offsetMemory) hasGroup(name string) bool {
	for p := range o.known {
		if p.group == name {
			return true
		}
	}
	return false
}

// clone returns a copy that can be changed.
func (o *offsetMemory) clone() *offsetMemory {
	c := &offsetMemory{known: make(map[groupPartition]*knownOffset, len(o.known))}
	for p, k := range o.known {
		c.known[p] = new(*k)
	}
	return c
}

// isNew reports whether the source has an offset that is not known yet.
func (o *offsetMemory) isNew(p groupPartition, now position) bool {
	k := o.known[p]
	return now != deleted && (k == nil || k.position != now)
}

type knownOffset struct {
	position
	topic          wire.TopicID // here
	isChanged      bool         // at the source, and that has not been copied
	isCopied       bool
	here           wire.Offset // that was last copied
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
func (w *reconciler) followOffsets(ctx context.Context, d *definition, src *source) (finding, error) {
	m := w.service.image()
	isMirrored := map[string]bool{}
	for _, t := range readOnlyTopics(m, w.name) {
		isMirrored[t.Name] = true
	}
	held, heldErr := w.releaseSnapshot(ctx, d, src)
	if w.offsets.groupsHere == nil && len(isMirrored) > 0 {
		_, _ = w.committedHere(ctx, slices.Sorted(maps.Keys(isMirrored))) // the next run tries again
	}
	// A broker of the source that hangs must not keep the groups of the others back for long.
	reading, cancel := context.WithTimeout(ctx, 2*sourceTimeout)
	found := src.groups(reading, d, func(topic string) bool { return isMirrored[topic] }, &w.offsets, false)
	cancel()
	f := finding{problems: found.problems, notCarried: found.notCarried, names: found.names(), pause: time.Second + time.Duration(len(found.positions)+len(found.groups))*200*time.Microsecond}
	if len(found.groups)+len(found.positions) == 0 {
		f.pause = 5 * time.Second
	}
	if names := found.namesWithSettings(); !slices.Equal(names, w.groupNames) {
		w.groupNames, w.dueAt[groupsTask] = names, time.Time{}
	}
	if err := w.keepOwnPositions(ctx, m, src, found.positions); err != nil {
		return f, err
	}
	if w.waiting == nil {
		w.takeSnapshot(m, &found)
		held, heldErr = w.releaseSnapshot(ctx, d, src)
	}
	if w.waiting != nil && time.Since(w.waiting.takenAt) > UnreadableDelay && len(held) > 0 {
		f.notCarried = append(f.notCarried, mirrors.Omitted{Kind: "group", Reason: fmt.Sprintf("the offsets of %s ago wait until the records before them are copied, and their transactions have ended, in %s",
			time.Since(w.waiting.takenAt).Round(time.Second), plural.Count(len(held), "partition"))})
	}
	if w.hasReleased {
		w.hasReleased, f.pause = false, f.pause+time.Duration(partitionCount(readOnlyTopics(m, w.name)))*200*time.Microsecond
	}
	heldErr = cmp.Or(heldErr, w.startNewGroups(ctx, found.positions))
	if time.Since(w.offsets.resentAt) > resendInterval {
		w.offsets.resentAt = time.Now()
		for _, k := range w.offsets.known {
			k.isCopied = false
		}
	}
	began := time.Now()
	busy, _, err := w.copyOffsets(ctx, &w.offsets, false, func(_ string, k *knownOffset) bool {
		return !k.isCopied && (k.position != deleted || began.Sub(k.changedAt) > deletionDelay)
	})
	for _, name := range busy {
		f.notCarried = append(f.notCarried, mirrors.Omitted{Kind: "group", Name: name, Reason: "it has members here, so its offsets stay as they are"})
	}
	if found.err == nil {
		w.trimRepartitions(ctx, found.positions)
	}
	return f, cmp.Or(found.err, heldErr, err)
}

// keepOwnPositions removes new positions that are not those of the mirror's topics: the source may have another
// topic with the name by now, or be another cluster.
func (w *reconciler) keepOwnPositions(ctx context.Context, m *metadata.Image, src *source, positions map[groupPartition]position) error {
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
func (w *reconciler) copyOffsets(ctx context.Context, memory *offsetMemory, isTrial bool, wanted func(topic string, k *knownOffset) bool) (busy, ahead []string, err error) {
	isWanted := map[string]bool{}
	for p, k := range memory.known {
		if wanted(p.Topic, k) {
			isWanted[p.Topic] = true
		}
	}
	if len(isWanted) == 0 {
		return nil, nil, nil
	}
	m := w.service.image()
	statuses := w.statusesOf(ctx, m, isWanted)
	byGroup := map[string][]groups.MirroredOffset{}
	for p, k := range memory.known {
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
	codes, err := w.commitHere(ctx, byGroup, isTrial)
	for _, group := range slices.Sorted(maps.Keys(codes)) {
		switch code := codes[group]; code {
		case wire.ErrNonEmptyGroup:
			busy = append(busy, group)
		case wire.ErrInconsistentGroupProtocol:
			err = fmt.Errorf("group %s is a share group in only one of the two clusters; delete it here", group)
		case wire.ErrNone, groups.ErrAhead:
			if code == groups.ErrAhead {
				ahead = append(ahead, group)
			}
			for _, o := range byGroup[group] {
				k := memory.known[groupPartition{group, wire.TopicPartition{Topic: o.Topic, Partition: o.Partition}}]
				if k.here = max(o.Offset, 0); k.offset == o.Offset {
					k.isChanged, k.isCopied = false, true
				}
			}
		default:
			err = code
		}
	}
	if err != nil {
		err = fmt.Errorf("commit the offsets of groups here: %w", err)
	}
	return busy, ahead, err
}

// statusesOf returns the statuses of those of the mirror's read-only topics that are in a set.
func (w *reconciler) statusesOf(ctx context.Context, m *metadata.Image, isWanted map[string]bool) leaderStatuses {
	return w.service.askLeaders(ctx, m, call{Kind: callStatus, Mirror: w.name}, slices.DeleteFunc(readOnlyTopics(m, w.name), func(t topic) bool { return !isWanted[t.Name] }))
}

// commitHere sends offsets to the coordinators of their groups. A group without a result has caused the error.
func (w *reconciler) commitHere(ctx context.Context, byGroup map[string][]groups.MirroredOffset, isTrial bool) (codes map[string]wire.ErrorCode, err error) {
	s := w.service
	if len(byGroup) == 0 {
		return nil, nil
	}
	if s.image().Topic(control.OffsetsTopic) == nil {
		if err := s.opts.CreateTopics(ctx, control.OffsetsTopic); err != nil {
			return nil, err
		}
	}
	m := s.image()
	coordinators := m.Topic(control.OffsetsTopic)
	if coordinators == nil {
		return nil, fmt.Errorf("could not create the topic %s here; the controller's log says why", control.OffsetsTopic)
	}
	codes = map[string]wire.ErrorCode{}
	for names := slices.Sorted(maps.Keys(byGroup)); len(names) > 0; {
		calls := map[wire.BrokerID]*call{}
		for count := 0; len(names) > 0 && count < offsetsPerCall; names = names[1:] {
			leader := coordinators.Partitions[shard.PartitionOf(names[0], len(coordinators.Partitions))].Leader
			if calls[leader] == nil {
				calls[leader] = &call{Kind: callOffsets, Mirror: w.name, IsTrial: isTrial}
			}
			calls[leader].Groups, count = append(calls[leader].Groups, groupOffsets{names[0], byGroup[names[0]]}), count+len(byGroup[names[0]])
		}
		replies, callErr := s.callBrokers(ctx, m, calls)
		err = cmp.Or(err, callErr)
		for id, a := range replies {
			for i, code := range a.Codes {
				codes[calls[id].Groups[i].Group] = code
			}
		}
	}
	return codes, err
}

// committedHere returns the offsets that groups of this cluster have in topics, whose names are sorted.
func (w *reconciler) committedHere(ctx context.Context, topics []string) (list []groups.CommittedOffset, _ error) {
	m, calls := w.service.image(), map[wire.BrokerID]*call{}
	for _, b := range m.Unfenced() {
		calls[b.Broker] = &call{Kind: callGroups, Topics: topics}
	}
	replies, err := w.service.callBrokers(ctx, m, calls)
	names := append([]string{}, w.offsets.groupsHere...)
	for _, r := range replies {
		for _, o := range r.Committed {
			list, names = append(list, o), append(names, o.Group)
		}
	}
	if slices.Sort(names); err == nil {
		w.offsets.groupsHere = slices.Clip(slices.Compact(names))
	}
	return list, err
}
