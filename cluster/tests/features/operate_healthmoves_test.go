package features

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate/health"
)

// setReplicas changes each partition in a response. The first member of the ISR leads.
func setReplicas(a *kmsg.MetadataResponse, replicas, isr []int32) {
	for _, topic := range a.Topics {
		for i := range topic.Partitions {
			p := &topic.Partitions[i]
			p.Leader, p.Replicas, p.ISR = isr[0], replicas, isr
		}
	}
}

func TestAMoveThatEndsDuringTheCheckIsNoProblem(t *testing.T) {
	t.Parallel()
	s, proxy := newSourceBehindProxy(t)
	s.create("moved", 1)
	var wasMoving, hasEnded atomic.Bool
	proxy.edit.Store(new(func(_ kmsg.Request, a kmsg.Response) bool {
		switch a := a.(type) {
		case *kmsg.ListPartitionReassignmentsResponse:
			hasEnded.Store(true)
		case *kmsg.MetadataResponse:
			if !hasEnded.Load() && len(a.Topics) > 0 { // the partition is on its way from broker 2
				setReplicas(a, []int32{1, 2}, []int32{2})
				wasMoving.Store(true)
			}
		}
		return true
	}))
	if h, err := health.Get(s.ctx, s.Client); err != nil || !h.Healthy() || !wasMoving.Load() {
		t.Errorf("got the problems %+v and the error %v, with a move in the survey: %t; want only the move", h.Problems, err, wasMoving.Load())
	}
}
