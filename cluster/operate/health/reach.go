package health

import (
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

func (h *Health) assessReach(s *operate.Survey, b *operate.Broker) {
	n := s.Notes[b.ID]
	if len(n.Callers) == 0 {
		return
	}
	p := operate.Problem{
		Kind: operate.BrokerUncallable, Severity: operate.Warning, Broker: b.ID,
		Text: fmt.Sprintf("broker %d cannot be called at its internal address %s by these brokers: %s", b.ID, n.Internal, operate.FormatIDs(n.Callers)),
		Why:  n.Reason + ". It gets no leadership that another broker can have",
		Next: "stop no other node meanwhile. If its name has a new address, wait until caches of names have it; otherwise check the firewalls, and its internal.advertised.listener. " +
			"The node remembers a wrong address: start it once with the right one",
	}
	if b.Quorum == operate.RoleVoter {
		p.Why += ", and its vote may be of no use"
	}
	h.add(p)
}
