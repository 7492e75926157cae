package api

import (
	"sync"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// expensivePartitions is the size from which a Metadata response waits for its turn. A client that
// looks for the leaders of a few topics never waits.
const expensivePartitions = 500

// isExpensiveMetadata reports whether a request is for many partitions. With all, it is for all topics.
func isExpensiveMetadata(image *metadata.Image, requested []message.MetadataRequestTopic, all bool) bool {
	count := 0
	add := func(t *metadata.Topic) (isCheap bool) {
		if t != nil {
			count += len(t.Partitions)
		}
		return count < expensivePartitions
	}
	if all {
		image.Topics(add)
	}
	for _, q := range requested[:min(len(requested), expensivePartitions)] {
		if isRequestedByID(q) {
			add(image.TopicByID(q.TopicID))
		} else {
			add(image.Topic(*q.Name))
		}
	}
	return max(count, len(requested)) >= expensivePartitions
}

// partitionSpace is memory for the partitions of one response, which later responses use again. On
// a node with little memory, each response would otherwise bring the next collection much nearer.
type partitionSpace struct {
	all     []message.MetadataResponsePartition
	used    int                                    // may exceed the length of all
	brokers map[wire.BrokerID]*metadata.BrokerInfo // see brokerInfo
}

var partitionSpaces = sync.Pool{New: func() any { return &partitionSpace{brokers: map[wire.BrokerID]*metadata.BrokerInfo{}} }}

// take returns memory for n partitions. s may be nil.
func (s *partitionSpace) take(n int) []message.MetadataResponsePartition {
	if s != nil {
		s.used += n
		if s.used <= len(s.all) {
			return s.all[s.used-n : s.used : s.used]
		}
	}
	return make([]message.MetadataResponsePartition, n)
}

// release is called when the response is encoded. s may be nil.
func (s *partitionSpace) release() {
	if s == nil {
		return
	}
	if s.used > len(s.all) {
		s.all = make([]message.MetadataResponsePartition, s.used)
	}
	s.used = 0
	clear(s.brokers)
	partitionSpaces.Put(s)
}

// brokerInfo is [metadata.Image.Broker]. Each call of that allocates, and a response needs one for
// each replica, so a large response remembers the results.
func (d topicDescriber) brokerInfo(id wire.BrokerID) *metadata.BrokerInfo {
	if d.space == nil {
		return d.image.Broker(id)
	}
	info, ok := d.space.brokers[id]
	if !ok {
		info = d.image.Broker(id)
		d.space.brokers[id] = info
	}
	return info
}
