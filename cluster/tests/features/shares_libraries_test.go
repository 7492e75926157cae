package features

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The name in ApiVersions decides the interval, in consumer groups too. Each try has a new connection,
// whose round trip counts as well.
func TestHeartbeatIntervalSuitsTheLibrary(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	for name, want := range map[string]string{"apache-kafka-java": "200 200", "kgo": "200 200", "confluent-kafka-python": "5000 5000"} {
		s.await(want, func() string {
			c := s.newClient(kgo.SoftwareNameAndVersion(name, "1"))
			share, err := (&kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{"t"}}).RequestWith(s.ctx, c)
			s.check(err)
			consumer, err := (&kmsg.ConsumerGroupHeartbeatRequest{
				Group: "c", MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			}).RequestWith(s.ctx, c)
			s.check(err)
			return fmt.Sprint(share.HeartbeatIntervalMillis, consumer.HeartbeatIntervalMillis)
		})
	}
}

func TestFetchWithoutAStateEndsNoJavaConsumer(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	for name, want := range map[string]error{"apache-kafka-java": kerr.UnknownServerError, "kraftgo": kerr.GroupIDNotFound} {
		m := &member{shareSite: s, id: name, client: s.newClient(kgo.SoftwareNameAndVersion(name, "1"))}
		s.await(want.Error(), m.fetch)
	}
}
