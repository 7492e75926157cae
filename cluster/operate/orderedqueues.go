package operate

import (
	"context"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// NewPartitionWarnings returns, by topic, a warning for each ordered queue whose order more partitions would break.
// It leaves out the groups that the client may not describe, or whose coordinators do not answer.
func (c *Client) NewPartitionWarnings(ctx context.Context) map[string][]string {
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
			if p.Share == nil || p.Share.Blocked == nil {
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
