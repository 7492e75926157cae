package features

import (
	"cmp"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const widePartitions = 40

// fetchWide is a fetch of all partitions of t, which names them only when it opens the session. It returns the
// first partition with a delivery or an error.
func (m *member) fetchWide(wait time.Duration) string {
	request := kmsg.NewPtrShareFetchRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch, request.MaxRecords, request.BatchSize = new("g"), &m.id, m.epoch, 500, 500
	if request.MaxWaitMillis = int32(wait.Milliseconds()); m.epoch == 0 {
		request.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: m.topicID}}
		for p := range cmp.Or(m.partitions, widePartitions) {
			request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
		}
	}
	m.epoch++
	response, err := request.RequestWith(m.ctx, m.client.Broker(int(m.leader)))
	if err != nil || response.ErrorCode != 0 {
		return fmt.Sprint(err, response)
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return kerr.TypedErrorForCode(p.ErrorCode).Message
			}
			for _, a := range p.AcquiredRecords {
				return fmt.Sprintf("partition %d, offset %d, delivery %d", p.Partition, a.FirstOffset, a.DeliveryCount)
			}
		}
	}
	return "nothing"
}

// A fetch that waits for three seconds ends before a parked queue is visited anyway. So it gets only what wakes.
func TestParkedQueuesWake(t *testing.T) {
	s := newShareSite(t, map[string]string{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"})
	created, err := s.admin.CreateTopic(s.ctx, widePartitions, 1, nil, "t")
	s.check(err)
	s.node.AwaitMetadata()
	other, m := s.join("other"), s.join("m")
	s.await("[]", other.fetch)
	m.topicID, m.leader = created.ID, other.leader
	check := func(what string, wait time.Duration, want string) {
		t.Helper()
		if got := m.fetchWide(wait); got != want {
			t.Fatalf("%s: got %s, want %s", what, got, want)
		}
	}
	park := func() {
		for range 3 {
			check("while nothing happens", 0, "nothing")
		}
	}
	writeTo := func(p int32) error {
		return s.client.ProduceSync(s.ctx, &kgo.Record{Topic: "t", Partition: p}).FirstErr()
	}

	park()
	s.check(writeTo(7))
	check("after a new record", 3*time.Second, "partition 7, offset 0, delivery 1")

	s.write("a")
	other.want("[0:a:1]")
	park()
	other.answer(0, release)
	check("after a release by another member", 3*time.Second, "partition 0, offset 0, delivery 2")

	park()
	written := make(chan error, 1)
	time.AfterFunc(100*time.Millisecond, func() { written <- writeTo(9) })
	check("after a record during the wait", math.MaxInt32*time.Millisecond/2, "partition 9, offset 0, delivery 1")
	s.check(<-written)

	// With these ACLs, the topic is no longer open to everyone.
	allow := func(operations ...kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:*").AllowHosts("*").Operations(operations...).Topics("t").ResourcePatternType(kadm.ACLPatternLiteral)
	}
	_, err = s.admin.CreateACLs(s.ctx, allow(kadm.OpRead, kadm.OpDelete))
	s.check(err)
	s.node.AwaitMetadata()
	park()
	_, err = s.admin.DeleteACLs(s.ctx, allow(kadm.OpRead))
	s.check(err)
	s.node.AwaitMetadata()
	check("after the loss of the right to read", 3*time.Second, "TOPIC_AUTHORIZATION_FAILED")
	_, err = s.admin.CreateACLs(s.ctx, allow(kadm.OpRead))
	s.check(err)
	s.node.AwaitMetadata()

	park()
	_, err = s.admin.DeleteTopic(s.ctx, "t")
	s.check(err)
	s.node.AwaitMetadata()
	check("after the deletion", 3*time.Second, "UNKNOWN_TOPIC_ID")
}
