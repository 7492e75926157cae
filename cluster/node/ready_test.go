package node

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// A rolling restart may go on only if all partitions of the cluster have their replicas in sync. A
// broker that has just started may have no partitions, as broker 1 here. If checkReplicas looked
// only at the partitions of the broker that calls it, the rolling restart could stop a second
// replica of three.
func TestARollingRestartWaitsForAllPartitions(t *testing.T) {
	t.Parallel()
	type brokers = []wire.BrokerID
	unfenced := func(id wire.BrokerID) metadata.Record { return &metadata.BrokerState{Broker: id} }
	partition := func(leader wire.BrokerID, isr, adding brokers) metadata.Record {
		replicas := brokers{2, 3, 4}
		return &metadata.PartitionRecord{Topic: wire.TopicID{1}, Replicas: append(replicas, adding...), ISR: isr, Leader: leader, Adding: adding}
	}
	for name, tc := range map[string]struct {
		records []metadata.Record
		refusal string // a part of the expected error; "": none
	}{
		"all replicas are in sync":  {[]metadata.Record{partition(2, brokers{2, 3, 4}, nil)}, ""},
		"a replica is being added":  {[]metadata.Record{partition(2, brokers{2, 3, 4}, brokers{1})}, ""},
		"a replica is behind":       {[]metadata.Record{partition(2, brokers{2, 3}, nil)}, "1 lacks replicas"},
		"a partition has no leader": {[]metadata.Record{partition(wire.NoBroker, nil, nil)}, "1 partition has no leader"},
		"a broker is fenced":        {[]metadata.Record{&metadata.BrokerState{Broker: 4, Fenced: true}}, "[4]"},
		"a broker is shutting down": {[]metadata.Record{&metadata.BrokerState{Broker: 4, ShuttingDown: true}}, "[4]"},
	} {
		m := metadata.NewState().Image()
		for id := range wire.BrokerID(4) {
			m = m.With(&metadata.RegisterBroker{Broker: id + 1}, unfenced(id+1))
		}
		m = m.With(&metadata.TopicRecord{Name: "t", ID: wire.TopicID{1}}).With(tc.records...)
		if isBehind := countBehind(m, 4, 0) > 0; isBehind != (name == "a replica is behind") || countBehind(m, 1, 0) > 0 {
			t.Errorf("%s: %d replicas of broker 4 and %d of broker 1 are behind", name, countBehind(m, 4, 0), countBehind(m, 1, 0))
		}
		switch err := checkReplicas(m); {
		case tc.refusal == "" && err != nil:
			t.Errorf("%s: got error %v, want none", name, err)
		case tc.refusal != "" && (err == nil || !strings.Contains(err.Error(), tc.refusal)):
			t.Errorf("%s: got error %v, want one with %q", name, err, tc.refusal)
		}
	}
}
