package shares

import (
	"context"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
)

// Status is the state of a group in a partition, for operators. Its JSON is sent to clients.
type Status struct {
	Partition wire.TopicIDPartition `json:"-"`
	Start     wire.Offset           `json:"-"` // -1: it is not looked up yet
	// IsComplete is false if the leader has not answered. The records that were never delivered are not
	// counted then.
	IsComplete bool `json:"-"`
	// Unstable counts the offsets from the first open transaction on, which the lag of a read_committed group leaves out.
	Unstable int64 `json:"-"`
	admincall.SharePartition
}

// statusTimeout is how long a description waits for the leaders.
const statusTimeout = 2 * time.Second

// Statuses returns the status for each state of some groups.
func (s *Service) Statuses(ctx context.Context, all []groups.SharedBy) [][]Status {
	var list []lookup
	var progress []share.Progress
	out := make([][]Status, len(all))
	for i, g := range all {
		isOrdered := s.settingsOf(g.Group).IsOrdered
		for k := range g.States {
			p, err := progressOf(&g.States[k])
			status := Status{Partition: g.States[k].Partition, Start: p.Start()}
			status.SharePartition = admincall.SharePartition{Oldest: wire.NoTimestamp, Problem: g.States[k].Problem, IsOrdered: isOrdered}
			if err != nil {
				status.Problem = fmt.Sprintf("the stored state does not decode (%v); reset the group in this partition", err)
			}
			l := lookup{Partition: status.Partition, Offset: max(status.Start, 0)}
			if isOrdered || p.IsBusy() {
				l.Group = []byte(g.Group)
			}
			out[i], progress, list = append(out[i], status), append(progress, p), append(list, l)
		}
	}
	positions, now := s.look(ctx, list, statusTimeout, false), wire.Timestamp(s.timeOfDay().UnixMilli())
	for i, g := range all {
		c, image := s.settingsOf(g.Group), s.opts.Image()
		for k := range out[i] {
			status, p, at := &out[i][k], &progress[0], positions[0]
			progress, positions = progress[1:], positions[1:]
			if t := image.TopicByID(status.Partition.Topic); t != nil && s.withholds(c, t.Name) {
				status.WithheldBy = c.letterAuthor.Principal
			}
			if status.IsComplete = at.Code == wire.ErrNone && p.End >= 0; !status.IsComplete {
				status.Counts = p.Count(now, min(p.End, 0), p.End)
				continue
			}
			if c.ReadsCommitted {
				status.Unstable = int64(at.End - at.Stable)
				at.End = at.Stable
			}
			status.Counts = p.Count(now, at.Start, at.End)
			status.HasRecentLoss = hasRecentLoss(now, p, status.Counts)
			status.HasLetterTopic = c.deadLetterTopic != ""
			if status.Lag() > 0 {
				status.Holders = at.Holders
				status.Oldest, status.Blocked = at.Time, min(at.Blocked, status.Waiting) // the leader's figure is newer
			}
		}
	}
	return out
}

// resetTimeout is how long a reset waits for the leaders.
const resetTimeout = 3 * time.Second

// Reset sets start offsets of a group that this broker coordinates. A negative one leaves the start to the
// group's settings again. It returns the refusals of single partitions, or that of the whole request.
func (s *Service) Reset(ctx context.Context, caller groups.Caller, group string, offsets map[wire.TopicIDPartition]wire.Offset) (map[wire.TopicIDPartition]share.Refusal, consumer.Refusal) {
	var list []lookup
	starts, refusals := map[wire.TopicIDPartition]groups.ShareStart{}, map[wire.TopicIDPartition]share.Refusal{}
	for id, offset := range offsets {
		if offset < 0 {
			starts[id] = groups.ShareStart{Offset: -1, LogEpoch: wire.NoLeaderEpoch, At: latest}
		} else {
			list = append(list, lookup{Partition: id, Offset: offset})
		}
	}
	for i, p := range s.look(ctx, list, resetTimeout, true) {
		switch id := list[i].Partition; {
		case p.Code != wire.ErrNone:
			refusals[id] = share.Refusal{Code: wire.ErrLeaderNotAvailable, Message: "The partition's leader has not confirmed the offset. Try again when it is available."}
		case p.Offset > p.End: // the group would skip the records up to there
			refusals[id] = share.Refusal{Code: wire.ErrOffsetOutOfRange, Message: fmt.Sprintf("Offset %d is beyond the end of the partition, which is %d.", p.Offset, p.End)}
		default:
			starts[id] = groups.ShareStart{Offset: p.Offset, LogEpoch: p.LogEpoch}
		}
	}
	done := make(chan consumer.Refusal, 1)
	s.opts.Groups.ResetShares(caller, group, starts, func(r consumer.Refusal) { done <- r })
	return refusals, <-done
}
