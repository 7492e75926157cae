package health

import (
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func init() { assessWith(problems.Connections, eachBroker((*Health).assessConnections)) }

const raiseFileLimit = "raise the node's limit of open files: LimitNOFILE= in the unit of systemd, or --ulimit nofile= of a container"

// assessConnections adds the limits that clients have reached, or nearly so.
func (h *Health) assessConnections(id int32, c measure.Connections) {
	if c.LacksFiles {
		h.add(operate.Problem{Kind: operate.FilesUsedUp, Severity: operate.Warning, Broker: id, Text: fmt.Sprintf("broker %d cannot open files, and waits", id),
			Why: "its process or its machine has too many open files", Next: raiseFileLimit})
	}
	h.assessCrowds(id, c)
	for _, use := range c.Uses {
		if problems.Crosses(operate.ConnectionsNearLimit, use.Ratio()) {
			h.add(connectionProblem(id, use))
		}
	}
}

func connectionProblem(id int32, use measure.ConnectionUse) operate.Problem {
	who := describeClient(use.Address, use.User)
	p := operate.Problem{Kind: operate.ConnectionsNearLimit, Severity: operate.Note, Broker: id}
	limit := escape.Line(use.Limit)
	remedy := "raise " + limit
	switch use.Limit {
	case measure.LimitOfFiles:
		limit = "its limit of open files"
		remedy = raiseFileLimit
	case measure.LimitOfMemory:
		limit = "its memory"
		remedy = "give the node more memory, or set max.connections"
	case measure.LimitOfAddress:
		remedy += ". If many clients share that address, as behind NAT, give it a higher limit in max.connections.per.ip.overrides"
	case measure.LimitOfHTTP:
		limit = "its limit for HTTP"
		remedy = "see 'kraftgo manual limits'"
	}
	p.Text = fmt.Sprintf("clients of broker %d use most of the connections that %s allows", id, limit)
	if use.IsRefusing {
		p.Kind, p.Severity = operate.ConnectionsAtLimit, operate.Warning
		p.Text = fmt.Sprintf("broker %d refuses or closes connections, since %s allows no more", id, limit)
	}
	p.Why = escape.Line(fmt.Sprintf("they have %d of %d, and %s has the most: %d on the listener %s",
		use.Open, use.Max, who, use.OpenOfAddress, use.Listener))
	p.Next = "repair that client if it leaks connections, or " + remedy
	return p
}
