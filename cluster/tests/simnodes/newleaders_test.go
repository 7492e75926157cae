//go:build synctests

package simnodes

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The client asks at the moment of the controller's death, before any broker can know of it.
func TestAClientIsNotSentBackToAKilledLeader(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		client, err := kgo.NewClient(d.clientOptions()...)
		if err != nil {
			d.addFailure("could not make a client: %v", err)
			return
		}
		defer client.Close()
		victim := d.nodes[0]
		id := int32(victim.currentProcess().Dir().Broker)
		isNamed := func() bool {
			ctx, cancel := contextFor(time.Minute)
			defer cancel()
			request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(simTopicName)}}}
			response, err := request.RequestWith(ctx, client.SeedBrokers()[1])
			if err != nil {
				d.addFailure("could not get the metadata: %v", err)
				return false
			}
			return slices.ContainsFunc(response.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == id })
		}
		if !isNamed() {
			d.addFailure("the controller leads no partition")
		}
		d.pause(time.Second)
		if victim.detach(); isNamed() {
			d.addFailure("the killed broker is named as a leader")
		}
		victim.kill()
		victim.start(asMember)
	})
}
