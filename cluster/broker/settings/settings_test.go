package settings

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

func apply(t *testing.T, s *metadata.State, records ...metadata.Record) *metadata.Image {
	t.Helper()
	if applied, err := s.Apply(s.Image().Index()+1, 1, metadata.Command{Term: 1, Records: records}); !applied || err != nil {
		t.Fatalf("applied %t, %v", applied, err)
	}
	return s.Image()
}

func set(broker, name, value string) metadata.Record {
	return &metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceBroker, Name: broker}, Name: name, Value: &value}
}

// Every default can be parsed. A setting in the node's configuration replaces the default.
func TestTheConfigurationReplacesDefaults(t *testing.T) {
	got := Of(control.Settings{Broker: 1, Static: map[string]string{"num.partitions": "7", "cluster.acls": "stored"}}, metadata.NewState().Image())
	if got.Topics.Partitions != 7 || !got.Clients.StoredACLs || got.Topics.ReplicationFactor != 1 || got.Clients.MaxIdle != 10*time.Minute {
		t.Errorf("settings %+v, want 7 partitions, stored ACLs, replication factor 1 and an idle time of 10 minutes", got)
	}
}

// A request gets the settings as they are in the image of the metadata that it uses. If a new image
// changes none of them, they are not parsed again.
func TestLiveFollowsTheMetadata(t *testing.T) {
	s, state, live := control.Settings{Broker: 1}, metadata.NewState(), &Live{}
	before := state.Image()
	first := live.In(s, before)
	if got := live.In(s, apply(t, state, &metadata.Cluster{ID: "c"})); got != first {
		t.Error("the settings were parsed again, although none has changed; want the same *Broker")
	}
	if got := live.In(s, apply(t, state, set("2", "fetch.max.bytes", "5000"))); got != first {
		t.Error("the settings were parsed again, although only those of another broker have changed; want the same *Broker")
	}
	for _, c := range []struct {
		broker, value string
		want          int
	}{{"", "6000", 6000}, {"1", "7000", 7000}, {"", "8000", 7000}} {
		if got := live.In(s, apply(t, state, set(c.broker, "fetch.max.bytes", c.value))).Clients.FetchMaxBytes; got != c.want {
			t.Errorf("after fetch.max.bytes was set to %s for broker %q (\"\": all brokers), it is %d, want %d", c.value, c.broker, got, c.want)
		}
	}
	if got := live.In(s, before).Clients.FetchMaxBytes; got != first.Clients.FetchMaxBytes {
		t.Errorf("with the first image, fetch.max.bytes is %d, want %d", got, first.Clients.FetchMaxBytes)
	}
	newest := state.Image()
	live.In(s, newest)
	if n := testing.AllocsPerRun(100, func() { live.In(s, newest) }); n != 0 {
		t.Errorf("a read of the settings allocates %v times, want none", n)
	}
}

// Kafka 4.4 has these values within its ranges.
func TestTheNearestValueIsInForce(t *testing.T) {
	given := map[string]string{"group.min.session.timeout.ms": "0", "replica.fetch.backoff.ms": "0", "num.replica.fetchers": "100"}
	for name, value := range given {
		if k := config.Lookup(config.Broker, name); k.Check(value) != nil || k.WhyNoEffect(value) == "" || k.WhyNoEffect("2") != "" {
			t.Errorf("%s=%s: got %v and the note %q; want a note for this value only", name, value, k.Check(value), k.WhyNoEffect(value))
		}
	}
	got := Of(control.Settings{Broker: 1, Static: given}, metadata.NewState().Image())
	if got.Groups.MinSessionTimeout != time.Millisecond || got.Replication.FetchBackoff != time.Millisecond || got.Replication.Fetchers != 64 {
		t.Errorf("got %+v and %+v; want 1 ms for both times, and 64 fetchers", got.Groups, got.Replication)
	}
}
