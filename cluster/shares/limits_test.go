package shares_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A waiting fetch takes memory for each partition of its session, however small its request is.
func TestSessionHasOneWaitingFetch(t *testing.T) {
	for name, epoch := range map[string]int32{"next fetch": 2, "close": -1} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, nil)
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
