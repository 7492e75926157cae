package health

import (
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// balancerNotes returns what the health of the cluster says about the balancer, which may be nil.
func balancerNotes(b *operate.Balancer) (out []operate.Problem) {
	if b == nil {
		return nil
	}
	if control.BalancerState(b.State) == control.BalancerMoving || b.Bytes >= 1<<20 { // a plan for a few leaders is not worth a note
		out = append(out, operate.Problem{Kind: operate.Balancing, Severity: operate.Note, Broker: operate.NoBroker, Text: b.Activity(), Next: "nothing is to be done; 'kraftgo cluster balance pause' stops it"})
	}
	for _, text := range b.Problems {
		out = append(out, operate.Problem{Kind: operate.Balancing, Severity: operate.Note, Broker: operate.NoBroker, Text: text, Next: "add a broker or a disk, or delete records with 'kraftgo topic trim' or a shorter retention.ms. " + operate.TieredTopicAdvice})
	}
	return out
}
