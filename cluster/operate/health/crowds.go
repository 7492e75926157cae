package health

import (
	"cmp"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func (h *Health) assessCrowds(broker int32, c measure.Connections) {
	if c.Waiting != nil {
		h.add(operate.Problem{Kind: operate.ClientsWait, Severity: operate.Note, Broker: broker, Why: describeCrowd(c.Waiting),
			Text: fmt.Sprintf("many clients of broker %d wait for a TLS handshake or for metadata", broker),
			Next: "make that client keep its connections, and ask only for its own topics; or give the node more processors"})
	}
	if c.Sessions != nil {
		h.add(operate.Problem{Kind: operate.FetchSessionsFillUp, Severity: operate.Note, Broker: broker, Why: describeCrowd(c.Sessions),
			Text: fmt.Sprintf("broker %d has little capacity for more fetch sessions, without which a consumer costs more CPU", broker),
			Next: "make that client close its consumers; or raise max.incremental.fetch.session.cache.slots, or the memory"})
	}
}

func describeCrowd(c *measure.Crowd) string {
	return escape.Line(fmt.Sprintf("there are %d, and %s has the most: %d", c.Count, describeClient(c.Address, c.User), c.CountOfAddress))
}

// describeClient names a client as far as a broker has told.
func describeClient(address, user string) string {
	who := cmp.Or(address, "one address")
	if user != "" {
		who += " (" + user + ")"
	}
	return who
}
