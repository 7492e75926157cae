package features

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// A waiting fetch takes memory for each partition of its session, however small its request is.
func TestSessionHasOneWaitingFetch(t *testing.T) {
	for name, epoch := range map[string]int32{"next fetch": 2, "close": -1} {
		t.Run(name, func(t *testing.T) {
			s := newShareSite(t, nil)
			s.create("t")
			m := s.join("m")
			s.await("[]", m.fetch)
			other := s.newClient().Broker(int(m.leader))
			send := func(via kmsg.Requestor, epoch, wait int32) string {
				request := kmsg.NewPtrShareFetchRequest()
				request.GroupID, request.MemberID, request.ShareSessionEpoch, request.MaxRecords, request.MaxWaitMillis = new("g"), &m.id, epoch, 1, wait
				response, err := request.RequestWith(s.ctx, via)
				if err == nil {
					err = kerr.ErrorForCode(response.ErrorCode)
				}
				return fmt.Sprint(err)
			}
			waited := make(chan string, 1)
			go func() { waited <- send(m.client.Broker(int(m.leader)), 1, math.MaxInt32/2) }()
			if epoch < 0 { // an acknowledgement shows that the fetch has come, and does not end it
				s.await("true", func() string {
					response, err := (&kmsg.ShareAcknowledgeRequest{GroupID: new("g"), MemberID: &m.id, ShareSessionEpoch: 2}).RequestWith(s.ctx, other)
					s.check(err)
					return fmt.Sprint(kerr.ErrorForCode(response.ErrorCode) == nil)
				})
			}
			s.await("<nil>", func() string { return send(other, epoch, 0) })
			if got := <-waited; got != "<nil>" {
				t.Errorf("the waiting fetch ends with %s", got)
			}
		})
	}
}

func TestLetterThatIsTooLargeForACallSaysSo(t *testing.T) {
	wait.Long(t)
	s, _, _ := newSiteWithTopicElsewhere(t, 1)
	s.createOn("dlq.t", s.node.Broker())
	for _, topic := range []string{"t", "dlq.t"} {
		s.set(kmsg.ConfigResourceTypeTopic, topic, "max.message.bytes=20000000", "errors.deadletterqueue.group.enable=true")
	}
	s.setGroup("errors.deadletterqueue.topic.name=dlq.t", "errors.deadletterqueue.copy.record.enable=true")
	m := s.join("m")
	large := s.newClient(kgo.ProducerBatchMaxBytes(20_000_000))
	s.await("<nil>", func() string { // the leader may not have the setting yet
		return fmt.Sprint(large.ProduceSync(s.ctx, &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("x", 12<<20))}).FirstErr())
	})
	m.want("[0:xxxxxxxxxx:1]")
	m.answer(0, reject)
	if got, want := s.letters(1), "  0 (the letter would be too large)"; got != want {
		t.Errorf("the letter is %q, want %q", got, want)
	}
}
