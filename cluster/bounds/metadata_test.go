package bounds

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

func TestGrowthOf(t *testing.T) {
	type records = []metadata.Record
	topic := func(name string, on wire.BrokerID) records {
		id := wire.TopicID{1}
		return records{&metadata.TopicRecord{Name: name, ID: id}, &metadata.PartitionRecord{Topic: id, Replicas: []wire.BrokerID{on}}}
	}
	setting := func(of metadata.ResourceType) records {
		return records{&metadata.ConfigRecord{Resource: metadata.Resource{Type: of, Name: "1"}, Name: "k", Value: new("v")}}
	}
	allow := &metadata.ACL{Permission: auth.PermissionAllow}
	image := metadata.NewState().Image().With(&metadata.Credential{User: "old"}, &metadata.DelegationToken{ID: "old"})
	for name, c := range map[string]struct {
		records records
		want    int64
	}{
		"a topic":            {topic("t", 1), TopicBytes + 1 + PartitionBytes + ReplicaBytes},
		"on another broker":  {topic("t", 2), TopicBytes + 1 + PartitionBytes},
		"an internal topic":  {topic(control.OffsetsTopic, 1), 0},
		"an ACL":             {records{allow}, AccessBytes},
		"with a DENY":        {records{allow, &metadata.ACL{Permission: auth.PermissionDeny}}, 0},
		"a user":             {records{&metadata.Credential{User: "new"}}, AccessBytes + 3},
		"with a deletion":    {records{&metadata.Credential{User: "new"}, &metadata.RemoveCredential{User: "old"}}, 0},
		"a password":         {records{&metadata.Credential{User: "old"}}, 0},
		"a token":            {records{&metadata.DelegationToken{ID: "new"}}, AccessBytes},
		"its renewal":        {records{&metadata.DelegationToken{ID: "old"}}, 0},
		"a quota":            {records{&metadata.QuotaRecord{Key: "k", Value: 1}}, AccessBytes},
		"a group's setting":  {setting(metadata.ResourceGroup), AccessBytes + 3},
		"a topic's setting":  {setting(metadata.ResourceTopic), 0},
		"a broker's setting": {setting(metadata.ResourceBroker), 0},
	} {
		g := GrowthOf(image, 1, c.records)
		if g.Bytes != c.want {
			t.Errorf("%s: got %d bytes, want %d", name, g.Bytes, c.want)
		}
		if c.want == 0 {
			continue
		}
		if got := OfImage(image.With(c.records...), 1)[g.Kind] - OfImage(image, 1)[g.Kind]; got != c.want {
			t.Errorf("%s: the image grows by %d bytes, want %d", name, got, c.want)
		}
	}
}

func TestAFailoverAddsNothing(t *testing.T) {
	topic := &metadata.Topic{}
	for range 3 {
		topic.Partitions = append(topic.Partitions, metadata.PartitionInfo{Replicas: []wire.BrokerID{1, 2, 3}, Leader: 2})
	}
	for i := range topic.Partitions {
		topic.Partitions[i].Leader = 1
		if got := AfterFailover(int64(i+1)*100, topic, 1); got != 300 {
			t.Errorf("with %d of 3 partitions: got %d bytes, want 300", i+1, got)
		}
	}
}
