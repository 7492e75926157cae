package api

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

func TestMetadataListsABrokerAlsoIfAllAreFenced(t *testing.T) {
	const other = testBrokerID + 1
	b := newTestBroker(t)
	b.Cluster = withoutController{}
	endpoints := []metadata.Endpoint{{Listener: "PLAINTEXT", Host: "host", Port: 1}}
	b.change(&metadata.RegisterBroker{Broker: other, Endpoints: endpoints})
	for _, c := range []struct {
		change metadata.Record
		want   wire.BrokerID
	}{
		{&metadata.RegisterBroker{Broker: testBrokerID, Endpoints: endpoints}, testBrokerID},
		{&metadata.BrokerState{Broker: other}, other},
		{&metadata.BrokerState{Broker: other, Fenced: true}, testBrokerID},
		{&metadata.UnregisterBroker{Broker: testBrokerID}, other},
	} {
		b.change(c.change)
		if got := b.call(&message.MetadataRequest{}, 12).(*message.MetadataResponse).Brokers; len(got) != 1 || got[0].NodeID != c.want {
			t.Errorf("after %#v: got the brokers %+v, want only %d", c.change, got, c.want)
		}
	}
}
