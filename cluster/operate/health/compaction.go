package health

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// unprotectedTopics returns the compacted topics, if a finalize would complete their protection.
func unprotectedTopics(ctx context.Context, c *operate.Client, s *operate.Survey) []string {
	level := s.Features.Feature(operate.LevelFeature)
	if level == nil || !operate.ProtectsCompactedTopics(level.Finalized, level.Max) {
		return nil
	}
	names := slices.Sorted(maps.Keys(s.Topics))
	compacted := c.FindCompacted(ctx, names)
	// Internal topics are compacted, also if this client may not read their settings.
	return slices.DeleteFunc(names, func(name string) bool { return !compacted[name] && !s.Topics[name].IsInternal })
}

// removalNotes returns a note for each broker whose replicas keep others from removing tombstones
// and markers. Reasons that name no broker share one note.
func removalNotes(s *operate.Survey, dirs []operate.LogDir) []operate.Problem {
	byBroker := map[int32][]operate.PartitionFault{}
	for _, d := range dirs {
		for _, f := range d.RemovalDelays {
			ids := admincall.DelayingBrokers(f.Reason)
			if len(ids) == 0 {
				ids = []int32{operate.NoBroker}
			}
			for _, id := range ids {
				byBroker[id] = append(byBroker[id], f)
			}
		}
	}
	var out []operate.Problem
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		faults := byBroker[id]
		slices.SortFunc(faults, func(a, b operate.PartitionFault) int { return a.Compare(b.TopicPartition) })
		p := operate.Problem{Kind: operate.RemovalDelayed, Severity: operate.Note, Broker: id, Why: "in " + faults[0].LogName() + ", " + faults[0].Reason}
		for _, f := range faults {
			p.Partitions = append(p.Partitions, f.TopicPartition)
		}
		p.Partitions = slices.Compact(p.Partitions) // two brokers report a partition while its leader changes
		who, step := fmt.Sprintf("broker %d", id), "let its cleaner run: log.cleaner.threads must be above 0, and another note says if it cannot compact a partition"
		switch b := s.Broker(id); {
		case id == operate.NoBroker:
			who = "a replica"
		case s.WithoutListener[id]:
		case b == nil:
			step = fmt.Sprintf("it was removed, and 'kraftgo node drain %d' re-creates its replicas on other brokers", id)
		case !s.Answers(id):
			step = howToRestore(s, b)
		default:
			step += fmt.Sprintf(". If it runs and this note stays, the replica may be stuck in a transaction: 'kraftgo topic compare %s' finds that", escape.Argument(faults[0].TopicPartition.String()))
		}
		p.Text = fmt.Sprintf("%s holds back the removal of tombstones and transaction markers in %s: %s",
			who, plural.Count(len(p.Partitions), "partition"), operate.FormatPartitions(p.Partitions))
		p.Next = step
		out = append(out, p)
	}
	return out
}
