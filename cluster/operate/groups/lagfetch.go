package groups

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// This file finds unread records at brokers that do not report their age: Apache Kafka, and kraftgo before 0.8.

const (
	// parallelFetches is how many requests are under way to one leader. Each can name a partition only once.
	parallelFetches = 16
	// fetchRequestBytes limits what one request asks for.
	fetchRequestBytes = 2 << 20
	// A partition is first asked for firstFetchBytes, since a search needs only a header. Brokers leave out a larger
	// batch unless it is the first of the response. So after a miss, it is asked for more, up to maxFetchBytes.
	firstFetchBytes = 16 << 10
	maxFetchBytes   = 1 << 20
	fetchGrowth     = 4
)

// errNoRecords is the error of a search whose fetches have stayed empty, as while tiered records are downloaded.
var errNoRecords = errors.New("the leader has sent no records in time")

// fetchSearch is an unreadSearch that reads batches.
type fetchSearch struct {
	*unreadSearch
	backlog.Search
}

// searchedPartition has the open searches in a partition, and what the responses have shown of its batches.
type searchedPartition struct {
	searches []*fetchSearch
	bytes    int32       // that a request asks for
	span     wire.Offset // the offsets of the last batch; 0: none has come yet
}

type searchedPartitions map[operate.TopicPartition]*searchedPartition

// searchByFetching runs some searches, at all leaders at the same time.
func searchByFetching(ctx context.Context, c *operate.Client, searches []*unreadSearch) {
	var names []string
	var partitions []operate.TopicPartition
	for _, s := range searches {
		names, partitions = append(names, s.from.Topic), append(partitions, s.from.TopicPartition)
	}
	topics, topicsErr := c.LookUpTopics(ctx, names)
	starts := c.ListOffsets(ctx, partitions, operate.AtLogStart)
	byLeader := map[int32][]*fetchSearch{}
	for _, s := range searches {
		start := starts[s.from.TopicPartition]
		p, exists := topics[s.from.Topic].Partitions[s.from.Partition]
		if s.err = cmp.Or(topicsErr, start.Err); s.err == nil && (!exists || p.Leader < 0) {
			s.err = kerr.LeaderNotAvailable
		}
		if s.err == nil {
			// If retention has overtaken a group, its oldest unread record is the first one that is left.
			search := backlog.Search{Next: wire.Offset(max(s.from.offset, start.Offset))}
			byLeader[p.Leader] = append(byLeader[p.Leader], &fetchSearch{s, search})
		}
	}
	var leaders sync.WaitGroup
	for leader, searches := range byLeader {
		leaders.Go(func() { searchAtLeader(ctx, c, leader, topics, searches) })
	}
	leaders.Wait()
}

func searchAtLeader(ctx context.Context, c *operate.Client, leader int32, topics kadm.TopicDetails, searches []*fetchSearch) {
	// Only the first level lists the aborted transactions, and only the second returns open ones.
	for _, isolation := range []int8{fetch.Committed, fetch.Uncommitted} {
		open := searchedPartitions{}
		for _, s := range searches {
			if at := s.from.TopicPartition; !s.IsFound && s.Next < s.end && s.err == nil {
				open[at] = cmp.Or(open[at], &searchedPartition{bytes: firstFetchBytes})
				open[at].searches = append(open[at].searches, s)
			}
		}
		for hasProgress := true; hasProgress && len(open) > 0; {
			hasProgress = fetchRound(ctx, c, leader, topics, open, isolation)
		}
		// Without the list of aborted transactions, these searches could take an aborted record for unread.
		open.fail(errNoRecords)
	}
	for _, s := range searches {
		s.since = s.Since(s.end)
	}
}

// fail ends all searches with an error.
func (open searchedPartitions) fail(err error) {
	for _, p := range open {
		for _, s := range p.searches {
			s.err = err
		}
	}
	clear(open)
}

// unreadFetch is one request of a round.
type unreadFetch struct {
	asked   map[operate.TopicPartition]fetchedPartition
	bytes   int32
	answers map[operate.TopicPartition]*kmsg.FetchResponseTopicPartition
	err     error
}

// fetchedPartition is a partition of a request, with the search for which it was added.
type fetchedPartition struct {
	search *fetchSearch
	offset wire.Offset
	bytes  int32
}

// fetchRound sends some requests at the same time, and removes the searches that have ended from open.
func fetchRound(ctx context.Context, c *operate.Client, leader int32, topics kadm.TopicDetails, open searchedPartitions, isolation int8) (hasProgress bool) {
	fetches := planFetches(open)
	var calls sync.WaitGroup
	for _, f := range fetches {
		calls.Go(func() { f.answers, f.err = fetchUnread(ctx, c, leader, topics, f.asked, isolation) })
	}
	calls.Wait()
	var err error
	for _, f := range fetches {
		if err = cmp.Or(err, f.err); f.err != nil {
			continue
		}
		for at, asked := range f.asked {
			answer := cmp.Or(f.answers[at], &kmsg.FetchResponseTopicPartition{ErrorCode: kerr.UnknownTopicOrPartition.Code})
			hasProgress = open[at].readAnswer(asked, answer, isolation) || hasProgress
		}
	}
	maps.DeleteFunc(open, func(_ operate.TopicPartition, p *searchedPartition) bool { return len(p.searches) == 0 })
	if err != nil { // the client library has retried, and further requests would wait as long
		open.fail(err)
	}
	return hasProgress
}

// planFetches returns the requests of a round. The searches that do not fit wait for the next one.
func planFetches(open searchedPartitions) (fetches []*unreadFetch) {
	for at, p := range open {
		slices.SortFunc(p.searches, func(a, b *fetchSearch) int { return cmp.Compare(a.Next, b.Next) })
		var last *fetchSearch
		for _, s := range p.searches {
			// A search that is probably in the batch of the last one waits for that batch.
			if last != nil && (p.span == 0 || s.Next < last.Next+p.span) {
				continue
			}
			i := slices.IndexFunc(fetches, func(f *unreadFetch) bool { return f.asked[at].search == nil && f.bytes+p.bytes <= fetchRequestBytes })
			if i < 0 && len(fetches) == parallelFetches {
				break
			}
			if i < 0 {
				i, fetches = len(fetches), append(fetches, &unreadFetch{asked: map[operate.TopicPartition]fetchedPartition{}})
			}
			fetches[i].asked[at] = fetchedPartition{s, s.Next, p.bytes}
			fetches[i].bytes += p.bytes
			last = s
		}
	}
	return fetches
}

// readAnswer removes the searches that an answer ends. It returns false if a further request would be the same.
func (p *searchedPartition) readAnswer(asked fetchedPartition, answer *kmsg.FetchResponseTopicPartition, isolation int8) (hasProgress bool) {
	before := len(p.searches)
	p.searches = slices.DeleteFunc(p.searches, func(s *fetchSearch) bool {
		// The batches serve all searches within them. Only a refusal is known to hold for other offsets too.
		isRefused := answer.ErrorCode == kerr.TopicAuthorizationFailed.Code
		isServed := s == asked.search || isRefused || answer.ErrorCode == 0 && s.Next >= asked.offset
		return isServed && s.readAnswer(answer, isolation)
	})
	wanted := int(asked.bytes)
	if !asked.search.IsFound {
		wanted *= fetchGrowth
	}
	if h, err := batch.ParseHead(answer.RecordBatches); err == nil {
		p.span, wanted = h.NextOffset()-h.BaseOffset(), max(wanted, h.Size())
	}
	p.bytes = max(p.bytes, int32(min(wanted, maxFetchBytes)))
	return len(p.searches) < before || asked.search.Next > asked.offset || p.bytes > asked.bytes
}

// readAnswer continues the search, and reports whether it has ended at this isolation level.
func (s *fetchSearch) readAnswer(p *kmsg.FetchResponseTopicPartition, isolation int8) bool {
	if s.err = kerr.ErrorForCode(p.ErrorCode); s.err != nil {
		return true
	}
	var aborted []backlog.Aborted
	for _, a := range p.AbortedTransactions {
		aborted = append(aborted, backlog.Aborted{ProducerID: wire.ProducerID(a.ProducerID), FirstOffset: wire.Offset(a.FirstOffset)})
	}
	s.Read(p.RecordBatches, aborted)
	end := p.HighWatermark
	if isolation == fetch.Committed {
		end = p.LastStableOffset
	}
	return s.IsFound || int64(s.Next) >= end
}

// fetchUnread requests the next batches of some partitions that have the same leader.
func fetchUnread(ctx context.Context, c *operate.Client, leader int32, topics kadm.TopicDetails, asked map[operate.TopicPartition]fetchedPartition, isolation int8) (map[operate.TopicPartition]*kmsg.FetchResponseTopicPartition, error) {
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.SessionEpoch = 100, -1
	request.MaxBytes = 2 * fetchRequestBytes // the first batch may be above its partition's limit
	request.IsolationLevel = isolation
	request.MinBytes = 1 // so that the broker waits for tiered records
	names := map[[16]byte]string{}
	for _, at := range slices.SortedFunc(maps.Keys(asked), operate.TopicPartition.Compare) {
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != at.Topic {
			topic := kmsg.NewFetchRequestTopic()
			topic.Topic, topic.TopicID = at.Topic, topics[at.Topic].ID
			request.Topics = append(request.Topics, topic)
			names[topic.TopicID] = at.Topic
		}
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = at.Partition, int64(asked[at].offset), asked[at].bytes
		last := &request.Topics[len(request.Topics)-1]
		last.Partitions = append(last.Partitions, partition)
	}
	response, err := c.Kafka.Broker(int(leader)).RetriableRequest(ctx, request)
	if err != nil {
		return nil, err
	}
	answers := map[operate.TopicPartition]*kmsg.FetchResponseTopicPartition{}
	for _, t := range response.(*kmsg.FetchResponse).Topics {
		for _, p := range t.Partitions {
			answers[operate.TopicPartition{Topic: cmp.Or(t.Topic, names[t.TopicID]), Partition: p.Partition}] = &p
		}
	}
	return answers, nil
}
