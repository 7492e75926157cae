package operate

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// NewPartitionWarnings says for each of the topics what more partitions would break, and what the brokers would not
// refuse: the compaction of its records. It leaves out a topic whose settings the client may not describe.
func (c *Client) NewPartitionWarnings(ctx context.Context, topics ...string) map[string][]string {
	warnings := map[string][]string{}
	for _, topic := range topics {
		if strings.Contains(c.TopicSetting(ctx, topic, cleanupPolicy), "compact") && c.mayHaveRecords(ctx, topic) {
			text := fmt.Sprintf("topic %s is compacted, and more partitions move its keys. Their old values would stay in the old partitions, where no new value "+
				"or tombstone replaces them. Copy the records to a larger topic with 'kraftgo topic copy' instead", escape.Name(topic))
			warnings[topic] = []string{text}
		}
	}
	return warnings
}

func (c *Client) mayHaveRecords(ctx context.Context, topic string) bool {
	starts, startErr := c.FindOffsets(ctx, Position{Kind: AtStart}, topic)
	ends, err := c.EndOffsets(ctx, false, topic)
	return startErr != nil || err != nil || !maps.Equal(starts[topic], ends[topic])
}
