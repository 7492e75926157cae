package recordcmd

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
)

// expiringQueue is a partition with the records a, b and c. The first delivery of b has a lock of a second, and its acknowledgement comes too late.
// As in Kafka, the acknowledgements of a request take effect together or not at all.
type expiringQueue struct {
	mu         sync.Mutex
	deliveries [3]int16
	isHeld     [3]bool // by the present member, as far as that knows
	isAccepted [3]bool
}

var queueID = [16]byte{1}

func (q *expiringQueue) respond(request kmsg.Request) kmsg.Response {
	switch r := request.(type) {
	case *kmsg.MetadataRequest:
		return &kmsg.MetadataResponse{
			Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: 1}},
			Topics:  []kmsg.MetadataResponseTopic{{Topic: new("t"), TopicID: queueID, Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 1}}}},
		}
	case *kmsg.FindCoordinatorRequest:
		return &kmsg.FindCoordinatorResponse{Coordinators: []kmsg.FindCoordinatorResponseCoordinator{{Key: "g", NodeID: 1, Host: "127.0.0.1", Port: 1}}}
	case *kmsg.ShareGroupHeartbeatRequest:
		all := &kmsg.ShareGroupHeartbeatResponseAssignment{TopicPartitions: []kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{{TopicID: queueID, Partitions: []int32{0}}}}
		return &kmsg.ShareGroupHeartbeatResponse{MemberID: &r.MemberID, MemberEpoch: 1, HeartbeatIntervalMillis: 5000, Assignment: all}
	case *kmsg.ShareAcknowledgeRequest:
		response := &kmsg.ShareAcknowledgeResponse{}
		for _, topic := range r.Topics {
			code := q.acknowledge(topic.Partitions[0].AcknowledgementBatches)
			response.Topics = []kmsg.ShareAcknowledgeResponseTopic{{TopicID: queueID, Partitions: []kmsg.ShareAcknowledgeResponseTopicPartition{{ErrorCode: code}}}}
		}
		if r.ShareSessionEpoch == -1 {
			q.mu.Lock()
			defer q.mu.Unlock()
			q.isHeld = [3]bool{}
		}
		return response
	case *kmsg.ShareFetchRequest:
		time.Sleep(10 * time.Millisecond)
		var batches []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
		for _, topic := range r.Topics {
			for _, b := range topic.Partitions[0].AcknowledgementBatches {
				batches = append(batches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b))
			}
		}
		code := q.acknowledge(batches)
		partition, lock := q.deliver()
		partition.AcknowledgeErrorCode = code
		return &kmsg.ShareFetchResponse{AcquisitionLockTimeoutMillis: lock, Topics: []kmsg.ShareFetchResponseTopic{{TopicID: queueID, Partitions: []kmsg.ShareFetchResponseTopicPartition{partition}}}}
	}
	versions := &kmsg.ApiVersionsResponse{}
	for key, version := range map[kmsg.Key]int16{kmsg.Metadata: 12, kmsg.FindCoordinator: 4, kmsg.ShareGroupHeartbeat: 1, kmsg.ShareFetch: 2, kmsg.ShareAcknowledge: 2} {
		versions.ApiKeys = append(versions.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
	}
	return versions
}

func (q *expiringQueue) isExpired(offset int64) bool { return offset == 1 && q.deliveries[offset] == 1 }

func (q *expiringQueue) acknowledge(batches []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch) (code int16) {
	q.mu.Lock()
	defer q.mu.Unlock()
	accepted := q.isAccepted
	for _, b := range batches {
		for offset := b.FirstOffset; offset <= b.LastOffset; offset++ {
			if q.isExpired(offset) {
				return kerr.InvalidRecordState.Code
			}
			accepted[offset] = b.AcknowledgeTypes[0] == int8(kgo.AckAccept)
		}
	}
	q.isAccepted = accepted
	return 0
}

// deliver returns the first available record, if there is one, and the duration of its lock.
func (q *expiringQueue) deliver() (p kmsg.ShareFetchResponseTopicPartition, lockMillis int32) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for offset := range int64(3) {
		if q.isHeld[offset] || q.isAccepted[offset] {
			continue
		}
		q.isHeld[offset] = true
		q.deliveries[offset]++
		record := kmsg.Record{Length: 7, Value: []byte{"abc"[offset]}}
		p.Records = (&kmsg.RecordBatch{FirstOffset: offset, Length: 57, Magic: 2, NumRecords: 1, Records: record.AppendTo(nil)}).AppendTo(nil)
		binary.BigEndian.PutUint32(p.Records[17:], crc32.Checksum(p.Records[21:], crc32.MakeTable(crc32.Castagnoli)))
		p.AcquiredRecords = []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{{FirstOffset: offset, LastOffset: offset, DeliveryCount: q.deliveries[offset]}}
		if q.isExpired(offset) {
			return p, 1000
		}
		break
	}
	return p, 30_000
}

// The client library fetches ahead now and then, by a race within a poll. Here it always does, so b waits in the client
// while a is printed. With one wanted record the close finds b, and with three a poll does.
func TestARecordThatExpiresInTheClientCostsNoOther(t *testing.T) {
	for _, wanted := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			q := &expiringQueue{}
			options := []kgo.Opt{kgo.MaxConcurrentFetches(1), kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return dialFake(q.respond), nil })}
			var printed, notes strings.Builder
			sink := newTextSink(&printed, func(dst []byte, r *kgo.Record) []byte {
				time.Sleep(2 * time.Second)
				return append(dst, r.Value...)
			})
			r := &shareRun{
				consumeRun: &consumeRun{topics: []string{"t"}, limit: wanted, sink: sink}, c: cli.NewContext(&cli.App{ErrWriter: &notes}, nil, nil),
				shareGroup: "g", pace: sharePace{size: 1}, topicIDs: map[string]kadm.TopicID{"t": queueID},
			}
			var err error
			for err == nil && r.wants(1) {
				err = r.runMember(t.Context(), &connection.Session{Settings: connection.Settings{Options: options}}, 1)
			}
			time.Sleep(time.Second) // for the last callback, and the last request
			q.mu.Lock()
			defer q.mu.Unlock()
			got := fmt.Sprintf("printed %s, accepted %v, error %v, notes %q", printed.String(), q.isAccepted, err, notes.String())
			if want := fmt.Sprintf(`printed %s, accepted [true %t %[2]t], error <nil>, notes ""`, "abc"[:wanted], wanted == 3); got != want {
				t.Errorf("got %s\nwant %s", got, want)
			}
		})
	}
}
