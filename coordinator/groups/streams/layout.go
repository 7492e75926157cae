package streams

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The codes of the statuses in the response to a heartbeat.
const (
	StatusStaleTopology int8 = iota
	StatusMissingSourceTopics
	StatusWronglyPartitioned
	StatusMissingInternalTopics
	StatusShutdown
	StatusAssignmentDelayed
	StatusMissingClientTags
)

// Status is something that a member must know about its group.
type Status = message.StreamsGroupHeartbeatResponseStatus

func statusOf(code int8, format string, args ...any) *Status {
	return &Status{StatusCode: code, StatusDetail: fmt.Sprintf(format, args...)}
}

// MaxTasks limits the tasks of a group. One member may get all of them, and its records must fit a batch.
const MaxTasks = 100_000

// layout is a topology, fitted to the topics that exist at one time.
type layout struct {
	// problem says why no task can be assigned. It is nil if the group is ready.
	problem *Status
	// partitions has the count of each source, and the count that each internal topic must have.
	partitions map[string]int
	tasks      []int       // the number of tasks of each subtopology; nil unless the group is ready
	missing    []topicInfo // the internal topics that must be created, with their partition counts
	hash       int64       // of the ids and partition counts of the topology's existing topics
}

// layOut derives the partition counts by Kafka's rules. An application that comes from Kafka, or from the
// classic protocol, brings internal topics with these counts.
func layOut(t *topology, topics consumer.Topics) *layout {
	l := &layout{partitions: map[string]int{}}
	internal, missingSources := map[string]topicInfo{}, map[string]bool{}
	for _, s := range t.Subtopologies {
		for _, name := range s.SourceTopics {
			topic, exists := topics.Topic(name)
			if l.partitions[name] = topic.Partitions; !exists {
				missingSources[name] = true
			}
		}
		for _, topic := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			internal[topic.Name] = topic
		}
	}
	internalNames := slices.Sorted(maps.Keys(internal))
	l.hash = hashTopics(topics, slices.Concat(slices.Sorted(maps.Keys(l.partitions)), internalNames))
	if len(missingSources) > 0 {
		l.problem = statusOf(StatusMissingSourceTopics, "Source topics %s are missing.", summarize(slices.Sorted(maps.Keys(missingSources))))
		return l
	}
	if why := l.countRepartitionTopics(t); why != "" { // Validate refuses such a topology
		l.problem = statusOf(StatusWronglyPartitioned, "%s", why)
		return l
	}
	if l.problem = l.copartition(t); l.problem != nil {
		return l
	}
	tasks, total := l.countTasks(t)
	if total > MaxTasks {
		l.problem = statusOf(StatusWronglyPartitioned, "The topology has %d tasks, and a group may have %d. Use topics with fewer partitions.", total, MaxTasks)
		return l
	}
	var missingNames []string
	for _, name := range internalNames {
		switch topic, exists := topics.Topic(name); {
		case !exists:
			info := internal[name]
			info.Partitions = int32(l.partitions[name])
			l.missing, missingNames = append(l.missing, info), append(missingNames, name)
		case topic.Partitions != l.partitions[name]:
			l.missing = nil
			l.problem = statusOf(StatusWronglyPartitioned, "Existing topic %s has different number of partitions: expected %d, found %d", name, l.partitions[name], topic.Partitions)
			return l
		}
	}
	if missingNames != nil {
		l.problem = statusOf(StatusMissingInternalTopics, "Internal topics are missing: %s", summarize(missingNames))
		return l
	}
	l.tasks = tasks
	return l
}

// summarize returns the first three names, and the number of the others.
func summarize(names []string) string {
	const shown = 3
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d additional topics", strings.Join(names[:shown], ", "), len(names)-shown)
}

func hashTopics(topics consumer.Topics, names []string) int64 {
	h := fnv.New64a()
	var b []byte
	for _, name := range names {
		if t, exists := topics.Topic(name); exists {
			b = binary.BigEndian.AppendUint32(append(append(b[:0], name...), t.ID[:]...), uint32(t.Partitions))
			h.Write(b) //nolint:errcheck // a hash returns no error
		}
	}
	return int64(h.Sum64())
}

// widest returns the highest known partition count of a subtopology's inputs, or 0.
func (l *layout) widest(s *subtopology) (n int) {
	for _, name := range s.SourceTopics {
		n = max(n, l.partitions[name])
	}
	for _, topic := range s.RepartitionSourceTopics {
		n = max(n, l.partitions[topic.Name])
	}
	return n
}

// countRepartitionTopics gives each repartition topic its fixed count, or else that of the subtopology that
// writes it. It returns why that is impossible, or "". The result does not depend on the sources' counts.
func (l *layout) countRepartitionTopics(t *topology) string {
	for _, s := range t.Subtopologies {
		for _, topic := range s.RepartitionSourceTopics {
			if topic.Partitions > 0 {
				l.partitions[topic.Name] = int(topic.Partitions)
			}
		}
	}
	isUncounted := func(name string) bool { return l.partitions[name] == 0 }
	// There can be a round for each subtopology. So a round reads the inputs only if one has got a count, and
	// skips the sinks that had one before.
	var waiting []int
	isStarved, sinks := make([]bool, len(t.Subtopologies)), make([][]string, len(t.Subtopologies))
	for i := range t.Subtopologies {
		waiting, sinks[i] = append(waiting, i), t.Subtopologies[i].RepartitionSinkTopics
	}
	for len(waiting) > 0 {
		before := len(waiting)
		waiting = slices.DeleteFunc(waiting, func(i int) bool {
			n := 0
			if !isStarved[i] {
				n, isStarved[i] = l.widest(&t.Subtopologies[i]), true
			}
			for ; len(sinks[i]) > 0; sinks[i] = sinks[i][1:] {
				if name := sinks[i][0]; isUncounted(name) {
					if n == 0 {
						return false
					}
					l.partitions[name] = n
					for _, reader := range t.readers[name] {
						isStarved[reader] = false
					}
				}
			}
			return true
		})
		if len(waiting) == before {
			return "Failed to compute number of partitions for all repartition topics. There may be loops in the topology that cannot be resolved."
		}
	}
	for _, s := range t.Subtopologies {
		if slices.ContainsFunc(s.RepartitionSourceTopics, func(topic topicInfo) bool { return isUncounted(topic.Name) }) {
			return "Failed to compute number of partitions for all repartition topics, because a repartition source topic is never used as a sink topic."
		}
	}
	return ""
}

// copartition gives the repartition topics of each join the count of the join's other topics.
func (l *layout) copartition(t *topology) *Status {
	for _, s := range t.Subtopologies {
		for _, group := range s.CopartitionGroups {
			var sources, fixed, flexible []string
			for _, i := range group.SourceTopics {
				sources = append(sources, s.SourceTopics[i])
			}
			for _, i := range group.RepartitionSourceTopics {
				if topic := s.RepartitionSourceTopics[i]; topic.Partitions > 0 {
					fixed = append(fixed, topic.Name)
				} else {
					flexible = append(flexible, topic.Name)
				}
			}
			if problem := l.equalize(sources, fixed, flexible); problem != nil {
				return problem
			}
		}
	}
	return nil
}

// equalize sets the counts of the flexible topics of one join, and checks those of the others.
func (l *layout) equalize(sources, fixed, flexible []string) *Status {
	deciding, n := sources, 0
	if deciding == nil {
		deciding = fixed
	}
	if deciding == nil {
		for _, name := range flexible {
			n = max(n, l.partitions[name])
		}
	} else if n = l.partitions[deciding[0]]; slices.ContainsFunc(deciding, func(name string) bool { return l.partitions[name] != n }) {
		var counts []string
		for _, name := range slices.Compact(slices.Sorted(slices.Values(deciding))) {
			counts = append(counts, fmt.Sprintf("%s=%d", name, l.partitions[name]))
		}
		return statusOf(StatusWronglyPartitioned, "Following topics do not have the same number of partitions: [{%s}]", strings.Join(counts, ", "))
	}
	for _, name := range fixed {
		if l.partitions[name] != n {
			return statusOf(StatusWronglyPartitioned, "Number of partitions [%d] of repartition topic [%s] doesn't match number of partitions [%d] of the source topic.", l.partitions[name], name, n)
		}
	}
	for _, name := range flexible {
		l.partitions[name] = n
	}
	return nil
}

// countTasks returns the number of tasks of each subtopology and of all, and gives each changelog a
// partition for each task.
func (l *layout) countTasks(t *topology) (tasks []int, total int) {
	tasks = make([]int, len(t.Subtopologies))
	for i := range t.Subtopologies {
		tasks[i] = l.widest(&t.Subtopologies[i])
		total += tasks[i]
	}
	for i, s := range t.Subtopologies {
		for _, topic := range s.StateChangelogTopics {
			l.partitions[topic.Name] = max(l.partitions[topic.Name], tasks[i])
		}
	}
	return tasks, total
}

// has reports whether a task exists.
func (l *layout) has(t task) bool {
	return l.tasks != nil && t.partition() >= 0 && int(t.partition()) < l.tasks[t.subtopology()]
}
