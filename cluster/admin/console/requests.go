package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
)

// The requests in this file are for lists. Unlike those of package operate, they return what the other
// brokers have answered if one does not, with a note, and their number does not grow with the list.

// metadata returns the brokers that are alive, and the given topics or all. If a broker is slow, a second one
// is asked too.
func (s *session) metadata(ctx context.Context, topics ...string) (kadm.Metadata, error) {
	return askForMetadata(func() (kadm.Metadata, error) {
		m, err := s.admin.Metadata(ctx, topics...)
		if len(topics) == 0 && lacksRight(err) { // the cache has a topic that another page was just refused
			return s.admin.Metadata(withoutCache(ctx))
		}
		return m, err
	})
}

// brokers is metadata without topics, which needs no right.
func (s *session) brokers(ctx context.Context) (kadm.Metadata, error) {
	return askForMetadata(func() (kadm.Metadata, error) { return s.admin.BrokerMetadata(withoutCache(ctx)) })
}

// withoutCache makes a request for metadata pass the cache of the client library by.
func withoutCache(ctx context.Context) context.Context { return kadm.WithAuthorizedOps(ctx) }

func askForMetadata(request func() (kadm.Metadata, error)) (kadm.Metadata, error) {
	type answer struct {
		m   kadm.Metadata
		err error
	}
	answers := make(chan answer, 2)
	ask := func() {
		m, err := request()
		answers <- answer{m, err}
	}
	go ask()
	for again := time.After(time.Second); ; {
		select {
		case a := <-answers:
			return a.m, operate.WrapError("list brokers and topics", a.err)
		case <-again:
			go ask()
		}
	}
}

// topic returns a topic, or an error if it does not exist.
func (s *session) topic(ctx context.Context, name string) (kadm.TopicDetail, error) {
	if name == "" {
		return kadm.TopicDetail{}, errors.New("which topic? Give its name")
	}
	m, err := s.metadata(ctx, name)
	if t, ok := m.Topics[name]; err != nil || ok && t.Err == nil {
		return t, err
	}
	return s.cluster.Topic(ctx, name) // for its error
}

// askEach sends requests to brokers at the same time. The notes name the brokers that did not answer.
func askEach[R kmsg.Response](ctx context.Context, s *session, what string, requests map[int32]kmsg.Request) (responses map[int32]R, notes []string) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	responses = map[int32]R{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for id, request := range requests {
		calls.Go(func() {
			response, err := s.kafka.Broker(int(id)).RetriableRequest(ctx, request)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				notes = append(notes, operate.WrapError(fmt.Sprintf("The %s of broker %d are missing", what, id), err).Error())
			} else {
				responses[id] = response.(R)
			}
		})
	}
	calls.Wait()
	slices.Sort(notes)
	return responses, notes
}

func toAll(brokers kadm.BrokerDetails, request func() kmsg.Request) map[int32]kmsg.Request {
	out := map[int32]kmsg.Request{}
	for _, b := range brokers {
		out[b.NodeID] = request()
	}
	return out
}

// offsets has an offset for each partition whose leader has answered.
type offsets map[operate.TopicPartition]int64

func (o offsets) of(topic string, partition int32) (int64, bool) {
	offset, ok := o[operate.TopicPartition{Topic: topic, Partition: partition}]
	return offset, ok
}

// These stand in place of a time in ListOffsets.
const logEnd, logStart = -1, -2

// listOffsets returns the offsets at a time in all partitions of some topics. The offset is -1 if no record is
// that new.
func (s *session) listOffsets(ctx context.Context, topics kadm.TopicDetails, millis int64, isCommitted bool) (offsets, []string) {
	requests := map[int32]kmsg.Request{}
	for name, t := range topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				continue
			}
			if requests[p.Leader] == nil {
				r := kmsg.NewPtrListOffsetsRequest()
				if requests[p.Leader] = r; isCommitted {
					r.IsolationLevel = 1
				}
			}
			r := requests[p.Leader].(*kmsg.ListOffsetsRequest)
			if n := len(r.Topics); n == 0 || r.Topics[n-1].Topic != name {
				r.Topics = append(r.Topics, kmsg.ListOffsetsRequestTopic{Topic: name})
			}
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition, partition.Timestamp = p.Partition, millis
			last := &r.Topics[len(r.Topics)-1]
			last.Partitions = append(last.Partitions, partition)
		}
	}
	responses, notes := askEach[*kmsg.ListOffsetsResponse](ctx, s, "offsets", requests)
	out := offsets{}
	for _, r := range responses {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					out[operate.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
				}
			}
		}
	}
	return out, notes
}

// bounds returns the starts and ends of all partitions of some topics.
func (s *session) bounds(ctx context.Context, topics kadm.TopicDetails, isCommitted bool) (starts, ends offsets, notes []string) {
	var call sync.WaitGroup
	call.Go(func() { starts, _ = s.listOffsets(ctx, topics, logStart, isCommitted) }) // has the same notes
	ends, notes = s.listOffsets(ctx, topics, logEnd, isCommitted)
	call.Wait()
	return starts, ends, notes
}

// partitionBytes returns the size of each partition's largest replica, in one topic or in all if it is nil.
func (s *session) partitionBytes(ctx context.Context, brokers kadm.BrokerDetails, topic *kadm.TopicDetail) offsets {
	responses, _ := askEach[*kmsg.DescribeLogDirsResponse](ctx, s, "sizes", toAll(brokers, func() kmsg.Request { // other replicas have the size
		r := kmsg.NewPtrDescribeLogDirsRequest()
		if topic != nil {
			r.Topics = []kmsg.DescribeLogDirsRequestTopic{{Topic: topic.Topic, Partitions: topic.Partitions.Numbers()}}
		}
		return r
	}))
	out := offsets{}
	for _, r := range responses {
		for _, d := range r.Dirs {
			for _, t := range d.Topics {
				for _, p := range t.Partitions {
					at := operate.TopicPartition{Topic: t.Topic, Partition: p.Partition}
					out[at] = max(out[at], p.Size)
				}
			}
		}
	}
	return out
}

// listedGroup is a group with its coordinator, and the offsets that addCommitted sets.
type listedGroup struct {
	groups.Group
	coordinator int32
	committed   offsets // nil: not known
	unfinished  offsets // the lags that the coordinator of a share group has reported
}

// listGroups returns the groups, sorted by name.
func (s *session) listGroups(ctx context.Context, brokers kadm.BrokerDetails) (groups []*listedGroup, notes []string) {
	return s.listReaders(ctx, brokers, "")
}

// listReaders is listGroups, but brokers may leave out the groups without an offset in a topic, unless that is "".
func (s *session) listReaders(ctx context.Context, brokers kadm.BrokerDetails, topic string) (listed []*listedGroup, notes []string) {
	responses, notes := askEach[*kmsg.ListGroupsResponse](ctx, s, "groups", toAll(brokers, func() kmsg.Request {
		r := kmsg.NewPtrListGroupsRequest()
		if topic != "" {
			admincall.WithOffsetsIn.Set(&r.UnknownTags, topic)
		}
		return r
	}))
	for _, id := range slices.Sorted(maps.Keys(responses)) {
		if err := kerr.ErrorForCode(responses[id].ErrorCode); err != nil {
			notes = append(notes, fmt.Sprintf("Groups of broker %d may be missing: %v", id, err))
		}
		for _, g := range responses[id].Groups {
			kind := cmp.Or(groups.GroupType(strings.ToLower(g.GroupType)), groups.ClassicGroup)
			listed = append(listed, &listedGroup{Group: groups.Group{Group: g.Group, Type: kind, State: g.GroupState, Protocol: g.ProtocolType}, coordinator: id})
		}
	}
	slices.SortFunc(listed, func(a, b *listedGroup) int { return strings.Compare(a.Group.Group, b.Group.Group) })
	return listed, notes
}

// maxNamedOffsets limits the partitions that the requests of addCommitted name for all groups together. Above
// that, the offsets that the groups have are probably fewer.
const maxNamedOffsets = 50_000

// addCommitted sets the committed offsets of groups in some topics, and the start offsets of share groups.
func (s *session) addCommitted(ctx context.Context, listed []*listedGroup, topics kadm.TopicDetails) (notes []string) {
	var named []kmsg.OffsetFetchRequestGroupTopic // nil: all topics
	for name, t := range topics {
		if len(topics) == 1 && len(listed)*len(t.Partitions) <= maxNamedOffsets {
			named = []kmsg.OffsetFetchRequestGroupTopic{{Topic: name, TopicID: t.ID, Partitions: t.Partitions.Numbers()}}
		}
	}
	byName, requests := map[string]*listedGroup{}, map[int32]kmsg.Request{}
	for _, g := range listed {
		if byName[g.Group.Group] = g; g.Type == groups.ShareGroup {
			continue
		}
		if requests[g.coordinator] == nil {
			requests[g.coordinator] = kmsg.NewPtrOffsetFetchRequest()
		}
		group := kmsg.NewOffsetFetchRequestGroup()
		group.Group, group.Topics = g.Group.Group, named
		r := requests[g.coordinator].(*kmsg.OffsetFetchRequest)
		r.Groups = append(r.Groups, group)
	}
	names := make(map[[16]byte]string, len(topics))
	for name, t := range topics {
		names[t.ID] = name
	}
	responses, notes := askEach[*kmsg.OffsetFetchResponse](ctx, s, "committed offsets", requests)
	for id, r := range responses {
		if r.Version < 8 { // Kafka before 3.0 takes one group in a request
			s.addCommittedSingly(ctx, slices.DeleteFunc(slices.Clone(listed), func(g *listedGroup) bool { return g.coordinator != id }))
			continue
		}
		for _, answer := range r.Groups {
			g := byName[answer.Group]
			if g == nil || answer.ErrorCode != 0 {
				notes = append(notes, missingOffsetsNote(id, answer.ErrorCode)...)
				continue
			}
			g.committed = offsets{}
			for _, t := range answer.Topics {
				for _, p := range t.Partitions {
					if name := cmp.Or(t.Topic, names[t.TopicID]); p.ErrorCode == 0 && p.Offset >= 0 && name != "" {
						g.committed[operate.TopicPartition{Topic: name, Partition: p.Partition}] = p.Offset
					}
				}
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(append(notes, s.addShareOffsets(ctx, listed)...))))
}

// missingOffsetsNote returns a note for a coordinator's error about a group, unless the group is gone or hidden.
func missingOffsetsNote(broker int32, code int16) []string {
	if code == 0 || code == kerr.GroupIDNotFound.Code || code == kerr.GroupAuthorizationFailed.Code {
		return nil
	}
	return []string{fmt.Sprintf("Offsets of some groups of broker %d are missing: %v", broker, kerr.ErrorForCode(code))}
}

func (s *session) addCommittedSingly(ctx context.Context, groups []*listedGroup) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	for _, g := range groups {
		if fetched, err := s.admin.FetchOffsets(ctx, g.Group.Group); err == nil {
			g.committed = offsets{}
			fetched.Each(func(o kadm.OffsetResponse) {
				if o.Err == nil && o.At >= 0 {
					g.committed[operate.TopicPartition{Topic: o.Topic, Partition: o.Partition}] = o.At
				}
			})
		}
	}
}

// addShareOffsets is addCommitted for the share groups among groups.
func (s *session) addShareOffsets(ctx context.Context, listed []*listedGroup) (notes []string) {
	byName, requests := map[string]*listedGroup{}, map[int32]kmsg.Request{}
	for _, g := range listed {
		if g.Type != groups.ShareGroup {
			continue
		}
		if byName[g.Group.Group] = g; requests[g.coordinator] == nil {
			requests[g.coordinator] = kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		}
		r := requests[g.coordinator].(*kmsg.DescribeShareGroupOffsetsRequest)
		r.Groups = append(r.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: g.Group.Group})
	}
	responses, notes := askEach[*kmsg.DescribeShareGroupOffsetsResponse](ctx, s, "offsets of share groups", requests)
	for id, r := range responses {
		for _, answer := range r.Groups {
			g := byName[answer.GroupID]
			if g == nil || answer.ErrorCode != 0 {
				notes = append(notes, missingOffsetsNote(id, answer.ErrorCode)...)
				continue
			}
			g.committed, g.unfinished = offsets{}, offsets{}
			for _, t := range answer.Topics {
				for _, p := range t.Partitions {
					if p.ErrorCode == 0 && p.StartOffset >= 0 {
						at := operate.TopicPartition{Topic: t.Topic, Partition: p.Partition}
						if g.committed[at] = p.StartOffset; r.Version >= 1 && p.Lag >= 0 {
							g.unfinished[at] = p.Lag
						}
					}
				}
			}
		}
	}
	return notes
}

// lag returns how many records a group has not read in a topic, or in all if topic is "". It has only the
// partitions with an offset.
func (g *listedGroup) lag(ends offsets, topic string) cell {
	return lagCell(g.committedLag(ends, topic))
}

func (g *listedGroup) committedLag(ends offsets, topic string) groups.GroupLag {
	l := groups.GroupLag{IsPartial: len(g.committed) == 0}
	for at, committed := range g.committed {
		if topic != "" && at.Topic != topic {
			continue
		}
		if n, ok := g.unfinished[at]; ok {
			l.Records += n
		} else if end, ok := ends[at]; ok {
			l.Records += max(0, end-committed)
		} else {
			l.IsPartial = true
		}
	}
	return l
}

// lagCell is [listedGroup.lag] with the other partitions of the group's topics, in which it may be stuck
// before its first commit.
func (f *topicFigures) lagCell(g *listedGroup, topic string) cell {
	l := g.committedLag(f.ends, topic)
	for at, committed := range g.committed {
		if g.Type != groups.ShareGroup && (topic == "" || at.Topic == topic) {
			l.Deleted += max(0, min(f.starts[at], f.ends[at])-committed)
		}
	}
	isCounted := map[string]bool{}
	for read := range g.committed {
		if g.Type == groups.ShareGroup || isCounted[read.Topic] || topic != "" && read.Topic != topic {
			continue
		}
		isCounted[read.Topic] = true
		for partition := range f.Topics[read.Topic].Partitions {
			if _, isCommitted := g.committed.of(read.Topic, partition); isCommitted {
				continue
			}
			start, hasStart := f.starts.of(read.Topic, partition)
			if end, hasEnd := f.ends.of(read.Topic, partition); hasStart && hasEnd {
				l.Uncommitted += max(0, end-start)
			} else {
				l.IsPartial = true
			}
		}
	}
	return lagCell(l)
}
