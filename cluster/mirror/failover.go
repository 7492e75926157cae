package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// failOver makes the topics writable with what they have.
func (a *attempt) failOver() bool {
	a.warnOfRepeatedTimers()
	if a.warnOfOldSchemas(); a.request.DryRun {
		statuses, ok := a.ask(callStatus)
		ok = ok && a.settleOffsets(statuses)
		for _, t := range a.topics {
			if ok {
				t.note = failoverNote(t, statuses)
				t.note[control.MirrorWritableKey] = string(mirrors.StateFailedOver)
				a.result.Topics = append(a.result.Topics, describeTopic(t, statuses, nil))
			}
		}
		return false
	}
	if !a.freeze() {
		return false
	}
	statuses, ok := a.settle()
	if !ok {
		return false
	}
	if !a.settleOffsets(statuses) {
		return false
	}
	if !a.changeNotes(func(t topic) (map[string]string, error) {
		if t.isFollowing() {
			return nil, errChanged
		}
		return failoverNote(t, statuses), nil
	}) {
		return false
	}
	if statuses, ok = a.settle(); !ok {
		return false
	}
	for name, p := range statuses.partitions {
		if len(p.Open) > 0 {
			return a.wait("the transactions in %s are being aborted", name)
		}
	}
	return a.makeWritable(mirrors.StateFailedOver, func(topic) map[string]string { return map[string]string{} })
}

// failoverNote returns what the note of a topic must have before its transactions are aborted.
func failoverNote(t topic, statuses leaderStatuses) map[string]string {
	if t.note[switchKey] == aborting { // some may be aborted already
		return maps.Clone(t.note)
	}
	var ends []wire.Offset
	var open []mirrors.Transaction
	for i := range t.Partitions {
		p := statuses.of(t.Name, i)
		ends, open = append(ends, p.End), append(open, p.Open...)
	}
	return addList(addList(map[string]string{switchKey: aborting}, endsKey, ends), abortedKey, open)
}

// settle waits until the replicas of the frozen topics have all that their leaders have.
func (a *attempt) settle() (leaderStatuses, bool) {
	statuses, ok := a.ask(callSettle)
	var behind []string
	for name, p := range statuses.partitions {
		if p.Watermark != p.End {
			behind = append(behind, name.String())
		}
	}
	if slices.Sort(behind); ok && len(behind) > 0 {
		return statuses, a.wait("too few replicas here have the last records of %s; 'kraftgo cluster health' says why", listed(behind))
	}
	return statuses, ok
}

// settleOffsets gives the groups the last offsets that are safe, and the start of the log where they have none.
// It warns of all that a group may skip. In a dry run it only copies what the mirror would copy anyway.
func (a *attempt) settleOffsets(statuses leaderStatuses) bool {
	// If this fails, the offsets stay lower.
	ctx, cancel := context.WithTimeout(a.ctx, 2*callTimeout)
	defer cancel()
	if !slices.ContainsFunc(a.topics, func(t topic) bool { return t.note[switchKey] == aborting }) {
		_, _ = a.releaseSnapshot(ctx, a.definition, nil)
		_, _, _ = a.copyOffsets(ctx, &a.offsets, false, func(topic string, k *knownOffset) bool {
			return a.hasTopic(topic) && !k.isCopied && k.position != deleted
		})
	}
	a.warnOfUnawaited(statuses)
	a.warnOfUnawaitedTopics()
	unusable, err := a.findUnusableOffsets(statuses)
	if err == nil && !a.request.DryRun {
		_, err = a.raiseToStarts(a.ctx, unusable, statuses)
	}
	byGroup := map[string][]string{}
	for p := range unusable {
		if status := statuses.partitions[p.TopicPartition]; status.End > status.Start && a.by.MayDescribe(auth.Group, p.group) {
			byGroup[p.group] = append(byGroup[p.group], p.TopicPartition.String())
		}
	}
	for _, group := range slices.Sorted(maps.Keys(byGroup)) {
		slices.Sort(byGroup[group])
		a.warn("group %s has no offset past the start of %s, so it begins at the start", group, listed(byGroup[group]))
	}
	return a.check(err)
}

// findUnusableOffsets returns the partitions of the topics in which a group that reads them has no offset past the start.
func (a *attempt) findUnusableOffsets(statuses leaderStatuses) (map[groupPartition]position, error) {
	committed, err := a.committedHere(a.ctx, namesOf(a.topics))
	here, isShare := map[groupPartition]wire.Offset{}, map[groupPartition]bool{} // the latter by partition 0
	reads := func(p groupPartition, at position) {
		if p.Partition = 0; at != deleted && a.hasTopic(p.Topic) {
			isShare[p] = at.isShare
		}
	}
	chosen := a.definition.groupChoice()
	for _, o := range committed {
		if p := (groupPartition{o.Group, wire.TopicPartition{Topic: o.Topic, Partition: o.Partition}}); chosen.takes(o.Group) {
			here[p] = o.Offset
			reads(p, position{})
		}
	}
	for p, k := range a.offsets.known {
		if reads(p, k.position); k.isShare {
			here[p] = k.here
		}
	}
	if a.waiting != nil {
		for p, at := range a.waiting.positions {
			reads(p, at)
		}
	}
	unusable := map[groupPartition]position{}
	for p, isShare := range isShare {
		for ; statuses.partitions[p.TopicPartition] != nil; p.Partition++ {
			if here[p] <= statuses.partitions[p.TopicPartition].Start {
				unusable[p] = position{isShare: isShare}
			}
		}
	}
	return unusable, err
}

// warnOfUnawaited names the partitions whose records the offsets of groups have not waited for.
func (a *attempt) warnOfUnawaited(statuses leaderStatuses) {
	byTopic := maps.Clone(a.unawaited)
	if byTopic == nil {
		byTopic = map[string][]wire.Partition{}
	}
	for _, t := range topicsOf(a.service.image(), a.name) {
		list := slices.Concat(byTopic[t.Name], readList[wire.Partition](t, unawaitedKey))
		for i := range t.Partitions {
			if p := statuses.of(t.Name, i); p != nil && p.IsStopped || t.stopOf(wire.Partition(i)) != "" {
				list = append(list, wire.Partition(i))
			}
		}
		if byTopic[t.Name] = list; t.isWritable() {
			delete(byTopic, t.Name)
		}
		if t.note[control.MirrorWritableKey] == string(mirrors.StateFailedOver) && a.by.MayDescribe(auth.Topic, t.Name) {
			a.warn("the offsets of groups have gone on since topic %s was failed over; a group may skip records whose results it had written there", t.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		var names []string
		for _, p := range slices.Compact(slices.Sorted(slices.Values(byTopic[name]))) {
			names = append(names, fmt.Sprint(name, "-", p))
		}
		if len(names) > 0 && a.by.MayDescribe(auth.Topic, name) {
			a.warn("the offsets of groups have not waited for %s, which had stopped or could not be read; a group may skip records whose results it had written there", listed(names))
		}
	}
}
