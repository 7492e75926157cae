//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/workers"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// startOrderedQueue gives the run's partition an ordered queue with four members of franz-go.
func (r *transferRun) startOrderedQueue(workMillis int) (_ *workers.Effects, stop func()) {
	setting := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: config.ShareOrdering, Value: new(config.OrderByKey)}
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "queue"}
	resource.Configs = append(resource.Configs, setting)
	response, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(r.t.Context(), r.client)
	if err != nil || response.Resources[0].ErrorCode != 0 {
		r.addFailure("could not order the queue: %v, %+v", err, response)
	}
	ctx, cancel := context.WithCancel(context.Background())
	in, out := io.Pipe()
	var effects workers.Effects
	var running sync.WaitGroup
	running.Go(func() { effects.Follow(in) })
	running.Go(func() {
		o := workers.Options{Topic: bystanderTopic, Group: "queue", Mode: workers.Share, Members: 4, WorkMillis: workMillis, FirstWorkMillis: workMillis}
		if err := errors.Join(workers.RunFranz(ctx, o, out, r.clientOptions()...), out.Close()); err != nil {
			r.addFailure("members: %v", err)
		}
	})
	r.pause(10 * time.Second)
	return &effects, func() { cancel(); running.Wait() }
}

// A record that the next leader finds acquired comes again when its lock has ended.
func TestAPlannedLeaderChangeDrainsAnOrderedQueue(t *testing.T) {
	runWithAcksOne(t, func(r *transferRun) {
		effects, stop := r.startOrderedQueue(70)
		r.assign(3, 2, 1)
		r.mustElect()
		r.pause(3 * time.Second)
		r.nodes[2].stop()
		r.nodes[2].start(asMember)
		before := effects.Records()
		r.pause(35 * time.Second)
		stop()
		if repeated := len(effects.Sorted()) - effects.Records(); repeated > 0 || before == 0 || effects.Records() < before+1000 {
			r.addFailure("a planned leader change repeats no record: %d of %d were repeated, and %d were done before", repeated, effects.Records(), before)
		}
	})
}

func TestSlowMembersDoNotHoldUpALeaderChange(t *testing.T) {
	runWithAcksOne(t, func(r *transferRun) {
		_, stop := r.startOrderedQueue(20_000)
		defer stop()
		r.assign(3, 2, 1)
		var election sync.WaitGroup
		election.Go(r.mustElect) // it fails at the controller's timeout
		r.wait(time.Second, "the transfer begins", func() bool { return r.partition().Transfer.IsPending })
		if r.wantAcknowledgements(500 * time.Millisecond); !r.partition().Transfer.IsPending {
			r.addFailure("the transfer has not waited for the members")
		}
		election.Wait()
	})
}
