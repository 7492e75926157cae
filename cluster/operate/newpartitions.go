package operate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// NewPartitionWarnings says for each of the topics what more partitions would break: its compaction, and
// the order of its ordered queues. It leaves out what the client may not describe, or gets no answer about.
func (c *Client) NewPartitionWarnings(ctx context.Context, topics ...string) map[string][]string {
	if len(topics) == 0 {
		return nil
	}
	warnings := c.orderedQueueWarnings(ctx, topics)
	for _, topic := range topics {
		if strings.Contains(c.TopicSetting(ctx, topic, "cleanup.policy"), "compact") {
			text := fmt.Sprintf("topic %s is compacted, and more partitions move its keys. Their old values stay in the old partitions, where no new value or tombstone "+
				"replaces them: before producers write again, copy the records to a new topic with 'kraftgo topic copy'", escape.Name(topic))
			warnings[topic] = append(warnings[topic], text)
		}
	}
	return warnings
}

func (c *Client) orderedQueueWarnings(ctx context.Context, topics []string) map[string][]string {
	groups, _ := c.listGroups(ctx)
	var names []string
	for _, g := range groups {
		if g.Type == ShareGroup {
			names = append(names, g.Group)
		}
	}
	offsets, warnings := c.fetchShareOffsets(ctx, names...), map[string][]string{}
	for _, name := range names {
		for _, p := range offsets[name].partitions {
			if p.Share == nil || p.Share.Blocked == nil || !slices.Contains(topics, p.Topic) {
				continue
			}
			text := fmt.Sprintf("share group %s keeps the order of a key only within a partition, and more partitions move keys of topic %s. "+
				"Their new records can overtake the unfinished ones: pause the producers until the group has no lag", escape.Name(name), escape.Name(p.Topic))
			if !slices.Contains(warnings[p.Topic], text) {
				warnings[p.Topic] = append(warnings[p.Topic], text)
			}
		}
	}
	return warnings
}
