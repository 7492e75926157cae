package mirror

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// A status waits endsTimeout for the ends of the source. It uses the same ones for endsLifetime, and does not
	// ask again for endsRetryPause if it has got none.
	endsTimeout    = 2 * time.Second
	endsLifetime   = 200 * time.Millisecond
	endsRetryPause = 10 * time.Second
	// maxListed bounds the problems of a topic, and the names in one sentence.
	maxListed = 10
)

// sourceEnds has the high watermarks that the source has last reported. A value is never changed.
type sourceEnds struct {
	offsets    map[wire.TopicPartition]wire.Offset
	validUntil time.Time
}

// routesOf returns the routes of those partitions of the source that belong to topics of a mirror.
func routesOf(found sourceTopics, topics []topic) map[wire.TopicPartition]route {
	routes := map[wire.TopicPartition]route{}
	for _, t := range topics {
		if there, _, _ := found.of(t.Name, t.sourceID()); there != nil {
			for i, r := range there.partitions {
				routes[wire.TopicPartition{Topic: t.Name, Partition: wire.Partition(i)}] = r
			}
		}
	}
	return routes
}

// sourceEnds returns the ends of the source's partitions, as far as they are known.
func (w *reconciler) sourceEnds(ctx context.Context, d *definition, topics []topic) map[wire.TopicPartition]wire.Offset {
	w.mu.Lock()
	ends := w.ends
	w.mu.Unlock()
	if time.Now().Before(ends.validUntil) || len(topics) == 0 {
		return ends.offsets
	}
	ctx, cancel := context.WithTimeout(ctx, endsTimeout)
	defer cancel()
	next := sourceEnds{offsets: ends.offsets, validUntil: time.Now().Add(endsRetryPause)}
	if src, err := w.sourceFor(d); err == nil {
		if found, err := src.topics(ctx, namesOf(topics)); err == nil {
			routes := routesOf(found, topics)
			for _, t := range topics {
				for i := range t.Partitions {
					// A source with epochs in a higher range has mirrored the topic back, and may have taken it over again.
					p, own := wire.TopicPartition{Topic: t.Name, Partition: wire.Partition(i)}, t.Partitions[i].LeaderEpoch
					if theirs := routes[p].epoch; t.isWritable() && theirs > own && !theirs.InSameRange(own) {
						delete(routes, p)
					}
				}
			}
			next.offsets, _ = src.offsets(ctx, routes, watermark) // the leaders here report those that are missing
			next.validUntil = time.Now().Add(endsLifetime)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ends = next
	return next.offsets
}

// status returns the status of the mirror, without what the caller may not describe.
func (w *reconciler) status(ctx context.Context, by Caller) (mirrors.Mirror, bool) {
	m := w.service.image()
	d := w.service.workingDefinition(m, w.name)
	if d == nil {
		return mirrors.Mirror{}, false
	}
	out := mirrors.Mirror{Name: w.name, Options: d.Options, State: cmp.Or(d.Ended, mirrors.StateFollowing), SourceCluster: d.SourceCluster, TopicStates: []mirrors.Topic{}, Problems: []string{}}
	if d.IsPaused && d.Ended == "" {
		out.State = mirrors.StatePaused
	}
	if d.unreadable != nil {
		// The error may name a topic that the caller may not describe.
		out.Problems = append(out.Problems, "one of its notes in the metadata cannot be read; see 'kraftgo cluster health'")
		out.NotCarried, out.MissingUsers = []mirrors.Omitted{}, []string{}
		return out, true
	}
	topics := topicsOf(m, w.name)
	ends := w.sourceEnds(ctx, d, topics)
	late := map[string]int64{}
	topics = slices.DeleteFunc(topics, func(t topic) bool { return !by.MayDescribe(auth.Topic, t.Name) })
	final := map[string][]wire.Offset{}
	for _, t := range topics {
		if t.isWritable() {
			final[t.Name] = readList[wire.Offset](t, endsKey)
		}
	}
	for p, end := range ends {
		if copied, ok := final[p.Topic]; ok {
			if int(p.Partition) < len(copied) {
				end -= copied[p.Partition]
			}
			late[p.Topic] += int64(max(end, 0))
		}
	}
	statuses := w.service.askLeaders(ctx, m, call{Kind: callStatus, Mirror: w.name}, slices.DeleteFunc(slices.Clone(topics), topic.isWritable))
	for _, t := range topics {
		state := describeTopic(t, statuses, ends)
		if state.LateRecords = late[t.Name]; state.State == mirrors.StateFollowing && d.IsPaused {
			state.State = mirrors.StatePaused
		}
		out.TopicStates = append(out.TopicStates, state)
	}
	out.Problems = append(out.Problems, statuses.problems...)
	out.RiskyDefaults = w.service.riskyDefaults(m, namesOf(topics))
	w.schemas.describe(d, &out)
	w.mu.Lock()
	defer w.mu.Unlock()
	for t := range taskCount {
		// If the source is out of reach, all tasks fail. The first says why.
		if text := w.troubles[t].lasting(); text != "" && out.State == mirrors.StateFollowing && (t == topicsTask || w.troubles[topicsTask].reason == "") {
			out.Problems = append(out.Problems, text)
		}
		for _, p := range w.findings[t].problems {
			if out.State == mirrors.StateFollowing && (p.topic == "" || by.MayDescribe(auth.Topic, p.topic)) && (p.group == "" || by.MayDescribe(auth.Group, p.group)) {
				out.Problems = append(out.Problems, p.text)
			}
		}
	}
	out.GroupCount = len(w.findings[offsetsTask].names)
	out.NotCarried, out.MissingUsers = w.omittedLocked(m, by)
	return out, true
}

// omittedLocked returns what the tasks have found to be missing here.
func (w *reconciler) omittedLocked(m *metadata.Image, by Caller) (notCarried []mirrors.Omitted, users []string) {
	notCarried, users = []mirrors.Omitted{}, []string{}
	for _, f := range w.findings {
		for _, o := range f.notCarried {
			switch {
			case (o.Kind == "topic" || o.Kind == "setting") && !by.MayDescribe(auth.Topic, o.Name):
			case o.Kind == "group" && !by.MayDescribe(auth.Group, o.Name):
			case o.Kind == "quota" && !by.MayDescribeQuotas:
			default:
				notCarried = append(notCarried, o)
			}
		}
	}
	for _, name := range w.findings[usersTask].names {
		if len(m.CredentialsOf(name)) == 0 {
			users = append(users, name)
		}
	}
	return notCarried, users
}

// describeTopic returns the status of a topic from those of its partitions, and the ends of the source.
func describeTopic(t topic, statuses leaderStatuses, ends map[wire.TopicPartition]wire.Offset) mirrors.Topic {
	out := mirrors.Topic{Topic: t.Name, State: mirrors.StateFollowing, Partitions: len(t.Partitions), Problems: []mirrors.PartitionProblem{}, SourceID: t.note[sourceIDKey]}
	if t.isWritable() {
		out.State, out.Ends, out.Aborted = mirrors.State(t.note[control.MirrorWritableKey]), readList[int64](t, endsKey), readList[mirrors.Transaction](t, abortedKey)
		return out
	}
	for i := range t.Partitions {
		end, hasEnd := ends[wire.TopicPartition{Topic: t.Name, Partition: wire.Partition(i)}]
		p := statuses.of(t.Name, i)
		if p == nil {
			out.Problems = append(out.Problems, mirrors.PartitionProblem{Partition: int32(i), Reason: "its leader here is missing, or does not answer"})
			continue
		}
		behind := int64(max(end, p.SourceEnd, p.Watermark) - p.Watermark)
		out.RecordsBehind, out.BytesBehind = out.RecordsBehind+behind, out.BytesBehind+behind*p.OffsetBytes
		if behind > 0 || !hasEnd || p.Problem != "" {
			out.MillisBehind = max(out.MillisBehind, p.MillisBehind)
		}
		if p.Problem != "" {
			out.Problems = append(out.Problems, mirrors.PartitionProblem{Partition: int32(i), IsStopped: p.IsStopped, Reason: p.Problem})
		}
		if p.IsStopped {
			out.State = mirrors.StateStopped
		}
	}
	slices.SortStableFunc(out.Problems, func(a, b mirrors.PartitionProblem) int {
		if a.IsStopped == b.IsStopped {
			return 0
		} else if a.IsStopped {
			return -1
		}
		return 1
	})
	if out.Problems = out.Problems[:min(len(out.Problems), maxListed)]; !t.isFollowing() {
		out.State = mirrors.StateSwitching
	}
	return out
}

// Stats returns the state of all mirrors. It sends no request.
func (s *Service) Stats() (all []metrics.MirrorStats) {
	s.mu.Lock()
	followers := slices.Collect(maps.Values(s.followers))
	s.mu.Unlock()
	m := s.image()
	for _, f := range followers {
		d := s.workingDefinition(m, f.name)
		if d == nil {
			continue
		}
		stats := metrics.MirrorStats{Mirror: f.name, IsPaused: d.IsPaused, CopiedBytes: f.copiedBytes.Load(), Topics: map[string]metrics.MirrorLag{}}
		if d.unreadable != nil {
			stats.Failing++
		}
		for _, c := range f.allCopies() {
			p := partitionStatus{End: c.partition.Log().End()}
			c.describe(&p)
			t := stats.Topics[c.partition.Name.Topic]
			t.Records += int64(max(p.SourceEnd-p.End, 0))
			t.Behind = max(t.Behind, time.Duration(p.MillisBehind)*time.Millisecond)
			t.IsOutdated = t.IsOutdated || !p.IsVerified
			stats.Topics[c.partition.Name.Topic] = t
			if p.IsStopped {
				stats.Stopped++
			} else if p.Problem != "" {
				stats.Failing++
			}
		}
		f.mu.Lock()
		if f.problem != "" {
			stats.Failing += len(f.copies)
		}
		f.mu.Unlock()
		if w := s.steward(f.name); w != nil && !d.IsPaused && d.Ended == "" {
			w.mu.Lock()
			for t := range taskCount {
				if stats.Failing += len(w.findings[t].problems); w.troubles[t].lasting() != "" {
					stats.Failing++
				}
			}
			w.mu.Unlock()
		}
		all = append(all, stats)
	}
	return all
}
