package metadata

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
)

// unnumberedHost begins the host of a broker that has no id yet. No DNS name begins like that.
const unnumberedHost = "broker-{id}."

// BrokerHost returns the name of a broker below a domain that all brokers share. For a broker without an
// id, it returns a pattern that [RegisterBroker.NumberHosts] completes.
func BrokerHost(id wire.BrokerID, domain string) string {
	if id < 0 {
		return unnumberedHost + domain
	}
	return "broker-" + strconv.Itoa(int(id)) + "." + domain
}

// ParseBrokerHost is the inverse of [BrokerHost]. It returns false for any other name.
func ParseBrokerHost(host string) (id wire.BrokerID, domain string, ok bool) {
	label, domain, _ := strings.Cut(host, ".")
	number, err := strconv.ParseUint(strings.TrimPrefix(label, "broker-"), 10, 31)
	return wire.BrokerID(number), domain, err == nil && BrokerHost(wire.BrokerID(number), domain) == host
}

// NumberHosts puts the broker's id into the hosts that [BrokerHost] has returned without one.
func (g *RegisterBroker) NumberHosts() {
	g.Endpoints = slices.Clone(g.Endpoints)
	for i, e := range g.Endpoints {
		if domain, ok := strings.CutPrefix(e.Host, unnumberedHost); ok {
			g.Endpoints[i].Host = BrokerHost(g.Broker, domain)
		}
	}
}
