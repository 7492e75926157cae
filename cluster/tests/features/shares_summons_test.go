package features

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A member that waits for an hour at one broker must come to the other one, which has its records.
func TestASerialMemberIsCalledToTheBrokerWithRecords(t *testing.T) {
	s, _, third := newSiteWithTopicElsewhere(t, 1)
	s.createOn("idle", third.Broker())
	s.setGroup(orderedGroup...)
	m := &member{shareSite: s, id: "m", client: s.newClient(kgo.SoftwareNameAndVersion("librdkafka", "2.16"))}
	_, err := (&kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: m.id, SubscribedTopicNames: []string{"t", "idle"}}).RequestWith(s.ctx, m.client)
	s.check(err)
	topics, err := s.admin.ListTopics(s.ctx, "idle")
	s.check(err)
	elsewhere := &member{shareSite: s, id: m.id, client: m.client, topicID: topics["idle"].ID, leader: third.Broker(), partitions: 1}
	s.await("nothing", func() string { return elsewhere.fetchWide(0) })
	s.await("[]", m.fetch)

	s.writeKeys("a", "a", "a")
	for offset, want := range []string{"[0:a:1]", "[1:a:1]", "[2:a:1]"} {
		if got := elsewhere.fetchWide(time.Hour); got != "nothing" {
			t.Fatalf("the fetch at the idle broker got %s, want it to end without records", got)
		}
		m.want(want)
		m.answer(int64(offset), accept)
	}
}
