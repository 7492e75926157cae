package operate

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/wire"
)

// BrokerUncallable is a broker whose heartbeats arrive, while other brokers cannot call its internal
// address.
const BrokerUncallable ProblemKind = "broker-uncallable"

// brokerNotesTag is kraftgo's tagged field of DescribeCluster, with which a request asks for the
// controller's notes about brokers, and the response has them as JSON.
const brokerNotesTag = 10001

// brokerNote is what the controller has noted about a broker.
type brokerNote struct {
	Broker    int32   `json:"broker"`
	Internal  string  `json:"internal"` // the address at which other brokers call it
	Callers   []int32 `json:"callers"`  // the brokers that cannot
	Reason    string  `json:"reason"`
	Successor *int32  `json:"successor"` // the new broker at its address
}

// readBrokerNotes returns the notes in a response, by broker. Apache Kafka sends none.
func readBrokerNotes(response *kmsg.DescribeClusterResponse) map[int32]brokerNote {
	var notes []brokerNote
	response.UnknownTags.Each(func(tag uint32, value []byte) {
		if r := wire.NewReader(value); tag == brokerNotesTag && json.Unmarshal([]byte(r.String(true)), &notes) != nil {
			notes = nil
		}
	})
	if len(notes) == 0 {
		return nil
	}
	byBroker := map[int32]brokerNote{}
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
