package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
)

func init() { assessWith(problems.Clock, (*Health).assessClocks) }

// assessClocks must follow the assessments of disks, whose advice it corrects.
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
		h.add(operate.Problem{Kind: operate.ClockFarOff, Severity: operate.Warning, Broker: id,
			Text: fmt.Sprintf("the clock of broker %d is %s %s the cluster's time", id, operate.FormatDuration(offset.Abs().Round(time.Second)), direction),
			Why:  "it goes by the time of the other nodes, and gets no leadership that another broker can have",
			Next: "have the machine set its clock: 'timedatectl set-ntp true', or chrony. The node needs no restart"})
	}
	if len(waiting) > 0 {
		h.adviseDeletionBySize(waiting)
		h.add(operate.Problem{Kind: operate.TimeNotAgreed, Severity: operate.Warning, Broker: operate.NoBroker,
			Text: "there is no time that most nodes agree on, so deletion by age waits on these brokers: " + operate.FormatIDs(waiting),
			Why:  "clocks differ by more than a minute, or too many brokers are down. Disks may fill up, and the timestamps of producers are not checked",
			Next: "'kraftgo cluster check' shows each clock. Set the wrong ones, and start or remove the brokers that are down"})
	}
}

// adviseDeletionBySize corrects the advice for the disks of brokers that delete nothing by age.
func (h *Health) adviseDeletionBySize(brokers []int32) {
	for _, list := range [][]operate.Problem{h.Problems, h.Notes} {
		for i, p := range list {
			switch {
			case !slices.Contains(brokers, p.Broker):
			case p.Kind == operate.DiskAlmostFull:
				list[i].Next = waysToMakeRoomWithoutTime
			case p.Kind == operate.DiskFull || p.Kind == operate.DiskFillsUp:
				list[i].Next = firstWaysToMakeRoom + waysToMakeRoomWithoutTime
			}
		}
	}
}
