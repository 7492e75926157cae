package operate

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

// The kinds of problems with clocks.
const (
	ClockFarOff   ProblemKind = "clock-far-off"   // a broker's clock differs from the time that most nodes agree on
	TimeNotAgreed ProblemKind = "time-not-agreed" // deletion by age waits
)

// addClockProblems requests the state of the brokers' clocks, and adds what is wrong with them to h.
// Brokers that do not report it to this client are left out.
func (c *Client) addClockProblems(ctx context.Context, h *Health, brokers []*Broker) {
	var mu sync.Mutex // guards byBroker
	byBroker := map[int32]measure.ClockStatus{}
	reachable := func(b *Broker) bool { return b.isAlive() && !b.Unreachable }
	requestEachBroker(ctx, brokers, reachable, func(ctx context.Context, b *Broker) {
		var status measure.ClockStatus
		values, err := c.describeBroker(ctx, b.ID, []string{measure.ClockStatusSetting})
		if err != nil || json.Unmarshal([]byte(values[measure.ClockStatusSetting]), &status) != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		byBroker[b.ID] = status
	})
	h.assessClocks(byBroker)
	sortBySeverity(h.Problems)
}

func (h *Health) assessClocks(byBroker map[int32]measure.ClockStatus) {
	var waiting []int32
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		status := byBroker[id]
		if status.IsWaiting {
			waiting = append(waiting, id)
		}
		if !status.IsFarOff {
			continue
		}
		offset := time.Duration(status.OffsetMs) * time.Millisecond
		direction := "ahead of"
		if offset < 0 {
			direction = "behind"
		}
		h.add(Problem{Kind: ClockFarOff, Severity: Warning, Broker: id,
			Text: fmt.Sprintf("the clock of broker %d is %s %s the cluster's time", id, FormatDuration(offset.Abs().Round(time.Second)), direction),
			Why:  "it goes by the time of the other nodes, and gets no leadership that another broker can have",
			Next: "have the machine set its clock: 'timedatectl set-ntp true', or chrony. The node needs no restart"})
	}
	if len(waiting) > 0 {
		h.add(Problem{Kind: TimeNotAgreed, Severity: Warning, Broker: NoBroker,
			Text: "there is no time that most nodes agree on, so deletion by age waits on these brokers: " + FormatIDs(waiting),
			Why:  "clocks differ by more than a minute, or too many brokers are down. Disks may fill up, and the timestamps of producers are not checked",
			Next: "'kraftgo cluster check' shows each clock. Set the wrong ones, and start or remove the brokers that are down"})
	}
}
