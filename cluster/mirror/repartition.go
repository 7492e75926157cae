package mirror

import (
	"context"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
)

// Kafka Streams keeps a repartition topic for ever, and deletes the records that it has processed. The copy deletes
// them too, but only below the offsets at which the groups would go on here.

func isRepartition(topic string) bool { return strings.HasSuffix(topic, "-repartition") }

func (c *partitionCopy) isScratch() bool {
	return isRepartition(c.partition.Name.Topic) && c.partition.Log().Options().RetentionAge < 0
}

// setCarried serves callTrim. c may be nil.
func (c *partitionCopy) setCarried(offset wire.Offset) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.carried = offset; c.isVerified && !c.isReleased {
		c.followStart()
	}
}

// trimRepartitions tells the leaders of repartition topics the lowest offset of a group in each partition.
func (w *reconciler) trimRepartitions(ctx context.Context, seen map[groupPartition]position) {
	m := w.service.image()
	topics := slices.DeleteFunc(readOnlyTopics(m, w.name), func(t topic) bool { return !isRepartition(t.Name) })
	if len(topics) == 0 {
		return
	}
	carried := map[string][]wire.Offset{}
	for _, t := range topics {
		carried[t.Name] = slices.Repeat([]wire.Offset{-1}, len(t.Partitions))
	}
	for p, at := range seen {
		list, here := carried[p.Topic], wire.Offset(0)
		if k := w.offsets.known[p]; k != nil {
			here = k.here
		}
		if i := int(p.Partition); at != deleted && i < len(list) && (list[i] < 0 || here < list[i]) {
			list[i] = here
		}
	}
	w.service.askLeaders(ctx, m, call{Kind: callTrim, Mirror: w.name, Carried: carried}, topics) // the next run repeats it
}
