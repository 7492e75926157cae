package mirror

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// partitionsPerChange is the number of new partitions after which a change of the metadata takes no further topic.
	partitionsPerChange = 2000
	// maxPartitions is the most that a mirrored topic may have: as many as one request may create.
	maxPartitions = 10_000
)

// selection has the topics of a source that a mirror does not have yet.
type selection struct {
	fresh      []*sourceTopic // to be created here
	returning  []*sourceTopic // that exist here, and that a reversed mirror continues
	incomplete []*sourceTopic // that the source reports with an error, or without partitions
	notCarried []mirrors.Omitted
	targets    map[string]string // of all schedule topics that the mirror does not have, by their names
	problems   []problem         // see pairSchedules
}

// selectTopics decides what becomes of the source's topics. They are sorted by name in the result.
func (s *Service) selectTopics(ctx context.Context, m *metadata.Image, d *definition, src *source, all sourceTopics) (out selection, err error) {
	topics := d.topicChoice()
	if out.targets, err = src.newSchedules(ctx, m, d.name, all); err != nil {
		return out, err
	}
	var existing []*sourceTopic
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t, note := all[name], m.Config(noteResource(name))
		_, isOwn := topicOf(m, d.name, name)
		switch other := control.MirrorOf(m, name); {
		case isOwn || !isMirrorable(t):
		case topics.isOfVendor(name):
			out.omit(name, "it belongs to the source's vendor; --topics takes it")
		case !topics.takes(name) && !out.comesWithTarget(m, d.name, topics, name):
		case t.code != wire.ErrNone || len(t.partitions) == 0:
			out.incomplete = append(out.incomplete, t)
		case m.Topic(name) == nil && note[control.MirrorKey] == d.name && note[control.MirrorWritableKey] != "": // deleted here after its cut-over
		case other != "":
			out.omit(name, "mirror "+other+" copies a topic with this name")
		case len(t.partitions) > maxPartitions:
			out.omit(name, fmt.Sprintf("it has more than %d partitions", maxPartitions))
		case m.Topic(name) == nil:
			out.fresh = append(out.fresh, t)
		case d.Reverse:
			existing = append(existing, t)
		default:
			out.omit(name, "a topic with this name exists here; if that one is deleted before the mirror is cut over, the mirror copies the source's")
		}
	}
	if len(existing) > 0 {
		err = s.selectReturning(ctx, m, d, src, existing, &out)
	}
	out.pairSchedules(m, d.name, topics, all)
	return out, err
}

func (s *selection) omit(topic, reason string) {
	s.notCarried = append(s.notCarried, mirrors.Omitted{Kind: "topic", Name: topic, Reason: reason})
}

// selectReturning finds the topics that the source has taken over from this cluster, and that have not changed
// here since.
func (s *Service) selectReturning(ctx context.Context, m *metadata.Image, d *definition, src *source, existing []*sourceTopic, out *selection) error {
	listed, err := mirrors.List(ctx, src.cluster)
	if err != nil {
		return fmt.Errorf("--reverse needs the status of the source's mirrors: %w", err)
	}
	taken := map[string]mirrors.Topic{}
	for _, mirror := range listed {
		for _, t := range mirror.TopicStates {
			if mirror.SourceCluster == m.ClusterID() {
				taken[t.Topic] = t
			}
		}
	}
	var topics []topic
	for _, t := range existing {
		switch here, there := m.Topic(t.name), taken[t.name]; {
		case there.SourceID != here.ID.String() || !there.State.IsWritable():
			out.omit(t.name, "a topic with this name exists here, and the source has no mirror that has taken it over")
		case there.State != mirrors.StateCutOver:
			out.omit(t.name, "the source has taken it over in a failover, so it may have other records than here; save what you need, and delete it here")
		default:
			topics = append(topics, topic{Topic: here})
		}
	}
	statuses := s.askLeaders(ctx, m, call{Kind: callStatus, Mirror: d.name}, topics)
	for _, t := range topics {
		ends, reason := taken[t.Name].Ends, ""
		for i := range t.Partitions {
			switch p := statuses.of(t.Name, i); {
			case p == nil:
				return fmt.Errorf("partition %d of %s has no leader here that answers", i, t.Name)
			case i >= len(ends) || int64(p.End) != ends[i] || len(p.Open) > 0:
				reason = fmt.Sprintf("partition %d has changed here since the cut-over; save what you need, and delete the topic here", i)
			}
		}
		if reason != "" {
			out.omit(t.Name, reason)
		} else {
			out.returning = append(out.returning, existing[slices.IndexFunc(existing, func(e *sourceTopic) bool { return e.name == t.Name })])
		}
	}
	return nil
}

// followTopics creates the topics and partitions that the source has, and this cluster lacks.
func (w *reconciler) followTopics(ctx context.Context, d *definition, src *source) (f finding, err error) {
	s := w.service
	all, err := src.topics(ctx, nil)
	if err != nil {
		return f, err
	}
	f.pause = 3 * time.Second
	for _, t := range all {
		f.pause = min(f.pause+time.Duration(len(t.partitions))*3*time.Millisecond, time.Minute)
	}
	chosen, err := s.selectTopics(ctx, s.image(), d, src, all)
	if err != nil {
		return f, err
	}
	f.notCarried, f.problems = chosen.notCarried, chosen.problems
	denied, err := src.deniedTopics(ctx, d, all)
	if err != nil {
		return f, err
	}
	for _, name := range denied {
		if _, isOwn := topicOf(s.image(), d.name, name); !isOwn { // otherwise its partitions report that, until it is cut over
			f.problems = append(f.problems, problem{text: fmt.Sprintf("the source hides topic %s from the mirror's user: grant Read on it there, or take it out of --topics", name), topic: name})
		}
	}
	isLate := len(notedTopics(s.image(), w.name)) > 0 // offsets may have been copied without these topics
	for _, rest := range chosen.inCreationOrder() {
		for len(rest) > 0 {
			n := 0
			for partitions := 0; n < len(rest) && partitions < partitionsPerChange; n++ {
				partitions += len(rest[n].partitions)
			}
			if err := w.createTopics(ctx, d, src, rest[:n], isLate, &f); err != nil {
				return f, err
			}
			rest = rest[n:]
		}
	}
	var refused []problem
	before := s.image()
	err = w.change(ctx, d, func(m *metadata.Image) (records []metadata.Record) {
		refused = nil
		for _, t := range chosen.returning {
			if here := m.Topic(t.name); here != nil && here.ID == before.Topic(t.name).ID && control.MirrorOf(m, t.name) == "" {
				records = append(append(records, noteRecords(m, d, t, here.ID)...), raiseEpochs(here, t, true)...)
			}
		}
		for _, name := range m.ConfigResources(metadata.ResourceMirroredTopic) {
			note := m.Config(noteResource(name))
			if note[control.MirrorKey] != d.name || note[control.MirrorWritableKey] != "" {
				continue
			}
			t, ok := topicOf(m, d.name, name)
			if !ok { // it was deleted here
				if !slices.ContainsFunc(chosen.returning, func(t *sourceTopic) bool { return t.name == name }) {
					records = append(records, replaceValues(m, noteResource(name), nil)...)
				}
				continue
			}
			there, _, _ := all.of(name, t.sourceID())
			if there == nil || !t.isFollowing() {
				continue
			}
			records = append(records, raiseEpochs(t.Topic, there, false)...)
			if len(there.partitions) > len(t.Partitions) {
				drains := drainRecords(m, d.name, name)
				records = append(records, drains...)
				more, refusal := control.CreatePartitions(m.With(drains...), control.TopicRules{MaxPartitions: maxPartitions - len(t.Partitions)}, control.NewPartitions{Name: name, Count: int32(len(there.partitions)), Seed: rand.Uint64()})
				if records = append(records, withMirrorEpochs(more, there)...); refusal != nil {
					refused = append(refused, problem{text: fmt.Sprintf("could not add the new partitions of topic %s: %s", name, refusal.Message), topic: name})
				}
			}
		}
		return records
	})
	if f.problems = append(f.problems, refused...); len(chosen.fresh)+len(chosen.returning) > 0 {
		w.dueAt[settingsTask], w.dueAt[offsetsTask], w.dueAt[auditsTask] = time.Time{}, time.Time{}, time.Now().Add(2*minRetryPause)
	}
	return f, err
}

// createTopics creates topics with the settings of their sources.
func (w *reconciler) createTopics(ctx context.Context, d *definition, src *source, topics []*sourceTopic, isLate bool, f *finding) error {
	s := w.service
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.name
	}
	settings, problems, err := src.settings(ctx, names)
	if err != nil {
		return err
	}
	src.countReplicas(ctx, topics)
	var results []control.TopicResult
	var created []string
	err = w.change(ctx, d, func(m *metadata.Image) (records []metadata.Record) {
		var list []control.NewTopic
		var sources []*sourceTopic
		for _, t := range topics {
			if theirs, ok := settings[t.name]; ok && m.Topic(t.name) == nil && mayBeginCopy(m, d.name, theirs.target()) {
				q := control.NewTopic{Name: t.name, Partitions: int32(len(t.partitions)), Replicas: s.replicasFor(m, t), AllowFewerReplicas: true, ID: lifecycle.NewUUID(), Seed: rand.Uint64()}
				values, _ := s.settingsFor(m, d, t.name, theirs, true)
				for name, value := range values {
					q.Configs = append(q.Configs, control.Setting{Name: name, Value: &value})
				}
				list, sources = append(list, q), append(sources, t)
			}
		}
		records, results = control.CreateTopics(m, control.TopicRules{MaxPartitions: partitionsPerChange + maxPartitions, Settings: s.opts.Settings}, list)
		byID := map[wire.TopicID]*sourceTopic{}
		created = nil
		for i, r := range results {
			if r.Refusal == nil {
				byID[r.ID], records = sources[i], append(records, noteRecords(m, d, sources[i], r.ID)...)
				created = append(created, r.Name)
			}
		}
		if isLate && len(created) > 0 {
			records = append(records, w.unawaitedRecords(m, append(w.unawaitedTopics(m), created...))...)
		}
		for i, r := range records {
			if p, ok := r.(*metadata.PartitionRecord); ok {
				withMirrorEpochs(records[i:i+1], byID[p.Topic])
			}
		}
		return records
	})
	if isLate { // also after an error, since the change may have been committed
		w.addUnawaited(created)
	}
	f.problems = append(f.problems, problems...)
	for _, r := range results {
		if r.Refusal != nil {
			f.problems = append(f.problems, problem{text: fmt.Sprintf("could not create topic %s: %s", r.Name, r.Refusal.Message), topic: r.Name})
		}
	}
	if err != nil {
		return err
	}
	return w.rememberDefaults(ctx, d, settings)
}

// replicasFor returns the number of replicas for the copy of a topic.
func (s *Service) replicasFor(m *metadata.Image, t *sourceTopic) int16 {
	return int16(max(int64(min(t.replicas, brokerCount(m))), s.opts.Settings.Int(m, control.ReplicasSetting)))
}

func brokerCount(m *metadata.Image) (n int) {
	m.Brokers(func(*metadata.BrokerInfo) bool { n++; return true })
	return n
}

// noteRecords plans the note that a mirror has a topic.
func noteRecords(m *metadata.Image, d *definition, t *sourceTopic, id wire.TopicID) []metadata.Record {
	note := map[string]string{control.MirrorKey: d.name, control.MirrorTopicIDKey: id.String()}
	if !t.id.IsZero() {
		note[sourceIDKey] = t.id.String()
	}
	return replaceValues(m, noteResource(t.name), note)
}

// mirrorEpoch returns the first epoch for a mirrored partition above an epoch. The result ok is false if that
// would leave no range for the time after the cut-over, which only a source with unusual epochs can cause.
func mirrorEpoch(above wire.LeaderEpoch) (_ wire.LeaderEpoch, ok bool) {
	if epoch := above.NextRange(true); epoch > 0 && epoch.NextRange(false) > 0 {
		return epoch, true
	}
	return wire.LeaderEpoch(0).NextRange(true), false
}

// withMirrorEpochs sets the leader epochs in the records of new partitions, and returns them.
func withMirrorEpochs(records []metadata.Record, t *sourceTopic) []metadata.Record {
	for _, r := range records {
		p := r.(*metadata.PartitionRecord)
		p.LeaderEpoch, _ = mirrorEpoch(t.partitions[p.Partition].epoch)
	}
	return records
}

// raiseEpochs plans that the partitions of a topic have epochs in a range for mirrors above those of its source.
// isReturning says that clients have written to the topic.
func raiseEpochs(here *metadata.Topic, there *sourceTopic, isReturning bool) (records []metadata.Record) {
	for i := range min(len(here.Partitions), len(there.partitions)) {
		own, theirs := here.Partitions[i].LeaderEpoch, there.partitions[i].epoch
		if !isReturning && own.IsMirrored() && (theirs < 0 || own > theirs && !own.InSameRange(theirs)) {
			continue
		}
		if epoch, ok := mirrorEpoch(max(own, theirs)); ok {
			records = append(records, control.RaiseLeaderEpoch(here, wire.Partition(i), epoch))
		}
	}
	return records
}
