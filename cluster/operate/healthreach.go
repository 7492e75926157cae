package operate

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
)

// readBrokerNotes returns the notes in a response, by broker. Apache Kafka sends none.
func readBrokerNotes(response *kmsg.DescribeClusterResponse) map[int32]admincall.BrokerNote {
	notes, err := admincall.BrokerNotes.Response.Get(&response.UnknownTags)
	if err != nil || len(notes) == 0 {
		return nil
	}
	byBroker := map[int32]admincall.BrokerNote{}
	for _, n := range notes {
		byBroker[n.Broker] = n
	}
	return byBroker
}

func (h *Health) assessReach(s *Survey, b *Broker) {
	n := s.notes[b.ID]
	if len(n.Callers) == 0 {
		return
	}
	p := Problem{
		Kind: BrokerUncallable, Severity: Warning, Broker: b.ID,
		Text: fmt.Sprintf("broker %d cannot be called at its internal address %s by these brokers: %s", b.ID, n.Internal, FormatIDs(n.Callers)),
		Why:  n.Reason + ". It gets no leadership that another broker can have",
		Next: "stop no other node meanwhile. If its name has a new address, wait until caches of names have it; otherwise check the firewalls, and its internal.advertised.listener. " +
			"The node remembers a wrong address: start it once with the right one",
	}
	if b.Quorum == RoleVoter {
		p.Why += ", and its vote may be of no use"
	}
	h.add(p)
}
