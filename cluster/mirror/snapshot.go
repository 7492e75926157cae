package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// A group that has committed an offset may have written its results to any topic before. If the offset were here
// and the results were not, a failover would skip their input. So offsets are copied only when the replicas here
// have all that the source had after the offsets were read, with the ends of the transactions among it.

// UnreadableDelay is how long a partition that cannot be read holds the offsets back. Tests lower it.
var UnreadableDelay = 30 * time.Second

// snapshot has offsets of the source that wait for records.
type snapshot struct {
	positions  map[groupPartition]position
	isComplete bool // they are all that the source had
	takenAt    time.Time
	// ends has the high watermarks of the source at some time after takenAt, by topic and partition. What is not
	// known yet is nil or negative.
	ends map[string][]wire.Offset
	// renewedAt is when the ends were dropped because of a gap, so that they are read again; zero: they were not.
	renewedAt time.Time
	// overdue has the partitions that have been awaited for long. Their ends are read again, since the source may
	// have lost records in an unclean election before they were copied.
	overdue []wire.TopicPartition
}

// hasGap reports whether a partition has passed deleted records since the ends were asked for. A group may have
// processed these after that, so their results can lie past the ends.
func (s *snapshot) hasGap(p *partitionStatus) bool {
	return p != nil && p.MillisSinceGap > 0 && p.MillisSinceGap <= time.Since(cmp.Or(s.renewedAt, s.takenAt)).Milliseconds()
}

// takeSnapshot lets the offsets that were just read wait, if any of them is new, or may be ahead of a topic.
func (w *reconciler) takeSnapshot(m *metadata.Image, found *sourceGroups) {
	mustWait := len(w.unawaitedTopics(m)) > 0
	for p, now := range found.positions {
		mustWait = mustWait || w.offsets.isNew(p, now) && !mutant.OffsetsBeforeOutput.On()
	}
	if mustWait {
		w.waiting = &snapshot{positions: maps.Clone(found.positions), isComplete: found.err == nil, takenAt: time.Now()}
		return
	}
	w.offsets.update(m, found.positions, found.err == nil)
}

// lacksEnds returns the topics of which the snapshot lacks an end.
func (s *snapshot) lacksEnds() (names []string) {
	for name, ends := range s.ends {
		if len(ends) == 0 || slices.Min(ends) < 0 {
			names = append(names, name)
		}
	}
	return names
}

// readEnds asks the source for the ends that the waiting snapshot lacks. It fails only if the source gives no metadata.
func (w *reconciler) readEnds(ctx context.Context, d *definition, src *source) error {
	s, m := w.waiting, w.service.image()
	names, isOverdue := s.lacksEnds(), map[wire.TopicPartition]bool{}
	for _, p := range s.overdue {
		names, isOverdue[p] = append(names, p.Topic), true
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if s.ends != nil && len(names) == 0 {
		return nil
	}
	all, err := src.topics(ctx, names)
	if err != nil {
		return err
	}
	if s.ends == nil {
		forward := *d
		forward.Reverse = false // then it asks the source only about new schedule topics
		chosen, err := w.service.selectTopics(ctx, m, &forward, src, all)
		if err != nil {
			return err
		}
		s.ends, names = map[string][]wire.Offset{}, namesOf(readOnlyTopics(m, w.name))
		for _, t := range slices.Concat(chosen.fresh, chosen.incomplete) {
			names = append(names, t.name)
		}
	}
	routes := map[wire.TopicPartition]route{}
	for _, name := range names {
		there, _, _ := all.of(name, topic{note: control.MirrorNote(m, name)}.sourceID())
		if there == nil {
			s.ends[name] = nil
			continue
		}
		for i, r := range there.partitions {
			if i >= len(s.ends[name]) {
				s.ends[name] = append(s.ends[name], -1)
			}
			if p := (wire.TopicPartition{Topic: name, Partition: wire.Partition(i)}); s.ends[name][i] < 0 || isOverdue[p] {
				routes[p] = r
			}
		}
	}
	asking, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	ends, _ := src.offsets(asking, routes, watermark) // the leaders here report those that are missing
	for p, end := range ends {
		if _, ok := routes[p]; ok && (s.ends[p.Topic][p.Partition] < 0 || end < s.ends[p.Topic][p.Partition]) {
			s.ends[p.Topic][p.Partition] = end
		}
	}
	return nil
}

// arrears are the partitions that lack records for a snapshot.
type arrears struct {
	awaited    []wire.TopicPartition
	stopped    []wire.TopicPartition
	unreadable []wire.TopicPartition // for a long time; also those that could not be created here
	gaps       []wire.TopicPartition // see hasGap
}

func (s *snapshot) arrearsOf(m *metadata.Image, mirror string, statuses leaderStatuses) (a arrears) {
	for name, ends := range s.ends {
		t, isOwn := topicOf(m, mirror, name)
		here := 0
		if isOwn {
			here = len(t.Partitions)
		}
		if isOwn && t.isWritable() {
			continue
		}
		for i := range cmp.Or(len(ends), here, 1) {
			at, p := wire.TopicPartition{Topic: name, Partition: wire.Partition(i)}, statuses.of(name, i)
			switch {
			case p != nil && p.IsStopped || t.note[switchKey] == aborting:
				a.stopped = append(a.stopped, at)
			case i < len(ends) && (ends[i] == 0 || ends[i] > 0 && p != nil && p.stableOffset() >= ends[i]):
				if s.hasGap(p) {
					a.gaps = append(a.gaps, at)
				}
			case p != nil && p.Problem != "" && p.MillisBehind > UnreadableDelay.Milliseconds() || i >= here && time.Since(s.takenAt) > UnreadableDelay:
				a.unreadable = append(a.unreadable, at)
			default:
				a.awaited = append(a.awaited, at)
			}
		}
	}
	return a
}

// releaseSnapshot makes the waiting offsets known, if their records are here. Otherwise it returns the partitions
// for which they wait. src is nil if the source must not be asked.
func (w *reconciler) releaseSnapshot(ctx context.Context, d *definition, src *source) (awaited []wire.TopicPartition, err error) {
	s := w.waiting
	if s != nil && src != nil {
		err = w.readEnds(ctx, d, src)
	}
	if s == nil || s.ends == nil {
		return nil, err
	}
	m := w.service.image()
	a := s.arrearsOf(m, w.name, w.service.askLeaders(ctx, m, call{Kind: callStatus, Mirror: w.name}, readOnlyTopics(m, w.name)))
	if s.overdue = nil; time.Since(s.takenAt) > UnreadableDelay {
		s.overdue = a.awaited
	}
	if len(a.awaited) > 0 || len(a.unreadable) > 0 && src == nil {
		return a.awaited, err
	}
	if len(a.gaps) > 0 && s.renewedAt.IsZero() { // only once, since a copy that is too slow has new gaps all the time
		s.ends, s.renewedAt = nil, time.Now()
		return nil, err
	}
	if len(a.unreadable) > 0 { // all partitions are if the source is gone, and then they must hold the offsets back
		if _, err := src.topics(ctx, []string{}); err != nil {
			return nil, err
		}
	}
	if err := w.noteUnawaited(ctx, d, slices.Concat(a.stopped, a.unreadable, a.gaps)); err != nil {
		return nil, err
	}
	w.offsets.update(m, s.positions, s.isComplete)
	w.waiting, w.started, w.hasReleased = nil, nil, true
	return nil, nil
}

// noteUnawaited keeps the partitions for which the last offsets have not waited, so that a failover can name them.
func (w *reconciler) noteUnawaited(ctx context.Context, d *definition, list []wire.TopicPartition) error {
	w.unawaited, w.unawaitedWholly = map[string][]wire.Partition{}, nil
	image := w.service.image()
	for _, p := range list {
		if _, exists := topicOf(image, w.name, p.Topic); exists {
			w.unawaited[p.Topic] = append(w.unawaited[p.Topic], p.Partition)
		} else {
			w.unawaitedWholly = append(w.unawaitedWholly, p.Topic)
		}
	}
	return w.change(ctx, d, func(m *metadata.Image) []metadata.Record {
		records := w.unawaitedRecords(m, w.unawaitedWholly)
		for _, t := range readOnlyTopics(m, w.name) {
			if text := listText(slices.Sorted(slices.Values(w.unawaited[t.Name]))); text != t.note[unawaitedKey] {
				records = append(records, setValues(m, noteResource(t.Name), map[string]string{unawaitedKey: text})...)
			}
		}
		return records
	})
}

// startNewGroups gives a group whose first offset has to wait the start of the log meanwhile. Without any offset,
// it could begin at the end after a failover.
func (w *reconciler) startNewGroups(ctx context.Context, positions map[groupPartition]position) error {
	m, fresh, topics := w.service.image(), map[groupPartition]position{}, map[string]bool{}
	for p, now := range positions {
		if w.waiting != nil && now != deleted && w.offsets.known[p] == nil && !w.started[p] {
			fresh[p], topics[p.Topic] = now, true
		}
	}
	if len(fresh) == 0 {
		return nil
	}
	done, err := w.raiseToStarts(ctx, fresh, w.statusesOf(ctx, m, topics))
	if w.started == nil {
		w.started = map[groupPartition]bool{}
	}
	for _, p := range done {
		w.started[p] = true
	}
	return err
}

// raiseToStarts commits the start of the log for groups that have no offset, or a lower one. It returns those whose
// coordinator has done that, or has refused it for good.
func (w *reconciler) raiseToStarts(ctx context.Context, positions map[groupPartition]position, statuses leaderStatuses) (done []groupPartition, _ error) {
	m, byGroup := w.service.image(), map[string][]groups.MirroredOffset{}
	for p, at := range positions {
		if status, t := statuses.partitions[p.TopicPartition], m.Topic(p.Topic); status != nil && t != nil {
			o := groups.MirroredOffset{Topic: p.Topic, TopicID: t.ID, Partition: p.Partition, Offset: status.Start, LeaderEpoch: wire.NoLeaderEpoch, IsShare: at.isShare, IsFloor: true}
			byGroup[p.group] = append(byGroup[p.group], o)
		}
	}
	codes, err := w.commitHere(ctx, byGroup, false)
	for group, code := range codes {
		if code != wire.ErrNone && code != wire.ErrNonEmptyGroup && code != wire.ErrInconsistentGroupProtocol {
			err = fmt.Errorf("commit the offsets of group %s here: %w", group, code)
			continue
		}
		for _, o := range byGroup[group] {
			done = append(done, groupPartition{group, wire.TopicPartition{Topic: o.Topic, Partition: o.Partition}})
		}
	}
	return done, err
}

func partitionCount(topics []topic) (n int) {
	for _, t := range topics {
		n += len(t.Partitions)
	}
	return n
}
