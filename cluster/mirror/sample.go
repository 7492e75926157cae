package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
)

// sample is the state of topics at the source, at one moment of a cut-over.
type sample struct {
	topics               sourceTopics
	starts, ends, stable map[wire.TopicPartition]wire.Offset
	sourceGroups
}

// sample reads the ends and the groups of topics. It returns an error if it lacks any.
func (s *source) sample(ctx context.Context, d *definition, topics []topic, known *offsetMemory) (out sample, err error) {
	names := namesOf(topics)
	if out.topics, err = s.topics(ctx, names); err != nil {
		return out, err
	}
	routes := routesOf(out.topics, topics)
	// With the end first, a transaction that ends between the two requests makes the next sample differ.
	if out.ends, err = s.offsets(ctx, routes, watermark); err != nil {
		return out, err
	}
	if out.stable, err = s.offsets(ctx, routes, lastStable); err != nil {
		return out, err
	}
	if out.starts, err = s.offsets(ctx, routes, logStart); err != nil {
		return out, err
	}
	out.sourceGroups = s.groups(ctx, d, func(topic string) bool { _, ok := slices.BinarySearch(names, topic); return ok }, known, true)
	if out.err != nil {
		return out, out.err
	}
	// No broker lists the groups of a partition without a leader. The mirror's user may not be allowed to see this.
	internal, err := s.topics(ctx, []string{control.OffsetsTopic})
	if t := internal[control.OffsetsTopic]; t != nil && slices.ContainsFunc(t.partitions, func(r route) bool { return r.leader < 0 }) {
		err = errors.New("some groups have no coordinator at the source, so their offsets are not known")
	}
	return out, err
}

// uses returns what shows that the source is still in use. before is an earlier sample of the same topics.
func (s *sample) uses(before *sample) (list []string) {
	add := func(format string, names map[string]bool) {
		if len(names) > 0 {
			list = append(list, fmt.Sprintf(format, listed(slices.Sorted(maps.Keys(names)))))
		}
	}
	growing, open, committing := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for p, end := range s.ends {
		if end != before.ends[p] {
			growing[p.String()] = true
		}
		if s.stable[p] < end {
			open[p.String()] = true
		}
	}
	for p, now := range s.positions {
		if then, ok := before.positions[p]; now != deleted && (!ok || then != now) {
			committing[p.group] = true
		}
	}
	add("the source still gets records in %s: stop their producers", growing)
	add("a transaction is open at the source in %s: wait for its end, or abort it there", open)
	add(plural.Pick(len(committing), "the group %s still commits at the source: stop its consumers", "the groups %s still commit at the source: stop their consumers"), committing)
	add(plural.Pick(len(s.unstable), "the group %s has", "the groups %s have")+" offsets in an open transaction at the source: wait for its end", s.unstable)
	return list
}

// refusals returns what keeps topics from being cut over, also when the source is quiet.
func (s *sample) refusals(topics []topic) (list []string) {
	for _, t := range topics {
		if there, gone, problem := s.topics.of(t.Name, t.sourceID()); there == nil {
			list = append(list, fmt.Sprintf("%s: %s. %s", t.Name, cmp.Or(gone, problem), keepOrDelete))
		}
	}
	for _, p := range s.problems {
		list = append(list, p.text)
	}
	return list
}

const keepOrDelete = "'kraftgo mirror failover' with this topic keeps what is here; or delete the topic here"

// maxDescriptions is how many groups are described at the same time.
const maxDescriptions = 16

// readers returns the groups that have members at the source which read one of the topics, or may do so.
func (s *source) readers(ctx context.Context, found *sourceGroups, topics []topic) ([]string, error) {
	withOffsets := found.names()
	var mu sync.Mutex
	var names []string
	var running errgroup.Group
	running.SetLimit(maxDescriptions)
	for _, g := range found.groups {
		if !hasMembers(g) || g.Type == groups.ClassicGroup && g.Protocol != "consumer" {
			continue
		}
		running.Go(func() error {
			described, err := groups.DescribeMembers(ctx, s.cluster, g)
			isAssigned, isReading := false, false
			for _, m := range described.Members {
				isAssigned = isAssigned || len(m.Assignment) > 0
				isReading = isReading || slices.ContainsFunc(topics, func(t topic) bool { return len(m.Assignment[t.Name])+len(m.Target[t.Name]) > 0 })
			}
			// During a rebalance, the members of a classic group have no assignment.
			if _, hasOffsets := slices.BinarySearch(withOffsets, g.Group); isReading || hasOffsets && len(described.Members) > 0 && !isAssigned {
				mu.Lock()
				defer mu.Unlock()
				names = append(names, g.Group)
			}
			return sourceError("groups", err)
		})
	}
	err := running.Wait()
	slices.Sort(names)
	return names, err
}
