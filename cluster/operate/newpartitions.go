package operate

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// NewPartitionWarnings says for each of the topics what more partitions would break, and what the brokers would not
// refuse: the compaction of its records. It leaves out a topic whose settings the client may not describe.
func (c *Client) NewPartitionWarnings(ctx context.Context, topics ...string) map[string][]string {
	warnings := map[string][]string{}
	isCompacted := c.FindCompacted(ctx, topics)
	compacted := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return !isCompacted[topic] })
	if len(compacted) == 0 { // no names would stand for all topics
		return warnings
	}
	starts, startErr := c.FindOffsets(ctx, Position{Kind: AtStart}, compacted...)
	ends, endErr := c.EndOffsets(ctx, false, compacted...)
	for _, topic := range compacted {
		// After an error, any of them may have records.
		if startErr != nil || endErr != nil || !maps.Equal(starts[topic], ends[topic]) {
			text := fmt.Sprintf("topic %s is compacted, and more partitions move its keys. Their old values would stay in the old partitions, where no new value "+
				"or tombstone replaces them. Copy the records to a larger topic with 'kraftgo topic copy' instead", escape.Name(topic))
			warnings[topic] = []string{text}
		}
	}
	return warnings
}
