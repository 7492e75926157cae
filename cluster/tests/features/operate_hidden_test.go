package features

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestARefusedTopicDoesNotFailTheListOfAll(t *testing.T) {
	t.Parallel()
	node := kraftgotest.Start(t, map[string]string{"cluster.acls": "enforced", "super.users": "User:admin"})
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Client()), kgo.MetadataMinAge(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for range 2 {
		if _, err := operate.NewClient(client).Survey(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("hidden")}}}).RequestWith(t.Context(), client); err != nil {
			t.Fatal(err)
		}
	}
}
