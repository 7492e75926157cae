package recordcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// startOffsets has the offset at which a client begins, by topic and partition.
type startOffsets = map[string]map[int32]kgo.Offset

// resumeNearby is for a client whose offsets were within their logs when it began. If records are
// deleted before it has read them, it goes on at the start. If a log loses its end, it goes on at
// the time of the last record that it has read.
var resumeNearby = kgo.ConsumeResetOffset(kgo.RewindOffset(0))

// clientOffset returns a position in the form of the client library.
func clientOffset(p operate.Position) kgo.Offset {
	switch p.Kind {
	case operate.AtStart:
		return kgo.NewOffset().AtStart()
	case operate.AtEnd:
		return kgo.NewOffset().AtEnd()
	case operate.AtOffset:
		return kgo.NewOffset().At(p.Value)
	}
	return kgo.NewOffset().AfterMilli(p.Value)
}

// positionOptions returns the options that say where the run begins. An offset outside a log stands
// for its nearer end.
func (r *consumeRun) positionOptions(c *cli.Context, cluster *operate.Client) []kgo.Opt {
	start := kgo.ConsumeStartOffset(clientOffset(r.from))
	switch {
	case r.group != "":
		return []kgo.Opt{start, resumeNearby, kgo.AdjustFetchOffsetsFn(func(ctx context.Context, assigned startOffsets) (startOffsets, error) {
			r.fitOffsets(ctx, c, cluster, assigned)
			return assigned, nil
		})}
	case r.from.Kind == operate.AtOffset:
		// The library fits a reset offset into the log, also for a partition that is added later.
		return []kgo.Opt{start, kgo.ConsumeResetOffset(clientOffset(r.from))}
	}
	return []kgo.Opt{start, resumeNearby}
}

// warnOfOutsideStart warns if the offset of --from lies outside some of the partitions.
func (r *consumeRun) warnOfOutsideStart(c *cli.Context, s *connection.Session, read kadm.TopicsSet) {
	if r.from.Kind != operate.AtOffset {
		return
	}
	offsets := startOffsets{}
	for topic, partitions := range read {
		offsets[topic] = map[int32]kgo.Offset{}
		for p := range partitions {
			offsets[topic][p] = clientOffset(r.from)
		}
	}
	r.fitOffsets(s.Ctx, c, s.Cluster, offsets)
}

// fitOffsets replaces each offset outside its log by the start or the end of that log, and warns of it.
func (r *consumeRun) fitOffsets(ctx context.Context, c *cli.Context, cluster *operate.Client, offsets startOffsets) {
	topics := slices.Sorted(maps.Keys(offsets))
	if len(topics) == 0 {
		return
	}
	// After an error, the results have the partitions that are available. The client waits for the others.
	starts, _ := cluster.FindOffsets(ctx, operate.Position{Kind: operate.AtStart}, topics...)
	ends, _ := cluster.EndOffsets(ctx, false, topics...)
	var below, beyond []string
	for _, topic := range topics {
		for _, p := range slices.Sorted(maps.Keys(offsets[topic])) {
			if r.from.Kind != operate.AtOffset && offsets[topic][p] == clientOffset(r.from) {
				continue // the group has no offset, and the client looks the position up
			}
			wanted := offsets[topic][p].EpochOffset().Offset
			start, hasStart := starts[topic][p]
			end, hasEnd := ends[topic][p]
			switch {
			case hasStart && wanted < start:
				below = append(below, fmt.Sprintf("%s-%d (%d instead of %d)", topic, p, start, wanted))
				offsets[topic][p] = kgo.NewOffset().At(start)
			case hasEnd && wanted > end:
				beyond = append(beyond, fmt.Sprintf("%s-%d (%d instead of %d)", topic, p, end, wanted))
				offsets[topic][p] = kgo.NewOffset().At(end)
			}
		}
	}
	if below != nil {
		output.PrintNote(c, "warning: the records at the offset are deleted, so reading begins at the start of %s", operate.FormatNames(below))
	}
	if beyond != nil {
		output.PrintNote(c, "warning: the offset is beyond the end, so reading begins at the end of %s", operate.FormatNames(beyond))
	}
}
