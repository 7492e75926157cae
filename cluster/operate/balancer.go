package operate

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// Balancer says what the balancer of a kraftgo cluster does.
type Balancer struct {
	State  string `json:"state"` // off, waiting, moving or balanced
	Reason string `json:"reason"`
	// Moves and Bytes are what is under way or planned.
	Moves     int      `json:"moves"`
	Bytes     int64    `json:"bytes"`
	LeftAlone []string `json:"leftAlone"` // topics that were assigned by hand, or have opted out
	Problems  []string `json:"problems"`  // goals that it cannot reach for lack of room
	// Uneven has a sentence for each broker that stays far from its share, with the reason.
	Uneven []string `json:"uneven"`
}

// String returns the status as a sentence.
func (b Balancer) String() string {
	const most = 3
	text := b.Activity()
	if control.BalancerState(b.State) == control.BalancerOff {
		return text
	}
	for _, uneven := range b.Uneven[:min(most, len(b.Uneven))] {
		text += "; " + uneven
	}
	if more := len(b.Uneven) - most; more > 0 {
		text += fmt.Sprintf("; 'kraftgo cluster balance status --format json' has %d more", more)
	}
	return text
}

// Activity says in words what the balancer is doing.
func (b Balancer) Activity() string {
	work := fmt.Sprintf("%s with %s to copy", plural.Count(b.Moves, "partition"), FormatBytes(b.Bytes))
	switch state := control.BalancerState(b.State); {
	case state == control.BalancerBalanced:
		return "the balancer has nothing to do"
	case state == control.BalancerMoving:
		return fmt.Sprintf("the balancer moves %s, because %s", work, b.Reason)
	case b.Moves > 0:
		return fmt.Sprintf("the balancer is %s, and has planned %s: %s", b.State, work, b.Reason)
	}
	return fmt.Sprintf("the balancer is %s: %s", b.State, b.Reason)
}

// Balancer requests the status of the balancer. The result is nil if the cluster reports none: its
// controller runs Apache Kafka or an older kraftgo, or is being elected.
func (c *Client) Balancer(ctx context.Context) (*Balancer, error) {
	_, status, err := ListMoves(ctx, c.Kafka)
	return status, err
}

// readBalancer returns the status in a response, or nil.
func readBalancer(response *kmsg.ListPartitionReassignmentsResponse) *Balancer {
	s, err := admincall.Balancer.Response.Get(&response.UnknownTags)
	if err != nil {
		return nil
	}
	status := &Balancer{State: string(s.State), Reason: s.Reason, Moves: s.Moves, Bytes: s.Bytes, LeftAlone: s.LeftAlone, Problems: s.Problems, Uneven: s.Uneven}
	if status.Uneven == nil { // the controller runs an earlier version
		status.Uneven = []string{}
	}
	return status
}
