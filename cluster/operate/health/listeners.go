package health

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// brokersWithoutListener returns the brokers that are not listed although they are registered: they
// are in sync for a partition, or in the quorum. Brokers list only those with the client's listener.
func brokersWithoutListener(s *operate.Survey) map[int32]bool {
	found := map[int32]bool{}
	if !s.ListsFenced {
		return found
	}
	s.Topics.EachPartition(func(p kadm.PartitionDetail) {
		// Apache Kafka may keep a removed broker in the ISR of a partition without a leader.
		if p.Leader < 0 && !s.IsKraftgo() && !errors.Is(p.Err, kerr.ListenerNotFound) {
			return
		}
		for _, id := range p.ISR {
			found[id] = true
		}
	})
	for _, r := range s.Quorum.Replicas {
		if s.IsKraftgo() && r.Node >= 0 { // a voter of Apache Kafka need not be a broker
			found[r.Node] = true
		}
	}
	for _, b := range s.Brokers {
		delete(found, b.ID)
	}
	return found
}

// isLedWithoutListener reports whether a partition seems to have no leader only because its leader
// lacks the client's listener.
func isLedWithoutListener(s *operate.Survey, p kadm.PartitionDetail) bool {
	return p.Leader < 0 && slices.ContainsFunc(p.ISR, func(id int32) bool { return s.WithoutListener[id] })
}

func (h *Health) assessListeners(s *operate.Survey) {
	if len(s.WithoutListener) == 0 {
		return
	}
	var led PartitionGroup
	s.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if isLedWithoutListener(s, p) {
			led.Add(operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}, nil)
		}
	})
	text := "these brokers do not have the listener that this client uses, and are not checked: " + operate.FormatIDs(slices.Sorted(maps.Keys(s.WithoutListener)))
	p := operate.Problem{Kind: operate.ListenerMissing, Severity: operate.Note, Broker: operate.NoBroker, Text: text}
	if len(led.Partitions) > 0 {
		p = led.Problem(operate.ListenerMissing, operate.Critical, "%s cannot be used through this listener")
		p.Why = fmt.Sprintf("%s it; %s", led.Pick("its leader lacks", "their leaders lack"), text)
	}
	p.Next = "connect through a listener that all brokers have, or give these brokers this one"
	h.add(p)
}
