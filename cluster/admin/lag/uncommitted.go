package lag

import (
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire/record"
)

// uncommittedPartitions returns the partitions that are assigned to a member, and for which its group
// has committed no offset. Each has the offset 0, which leaders read as the start of the log.
// Clients write the assignments, so these may have anything.
func uncommittedPartitions(image *metadata.Image, assignments []groups.Assignment, committed []groups.CommittedOffset) []groups.CommittedOffset {
	set := map[groups.CommittedOffset]bool{}
	for _, a := range assignments {
		decoded, _, err := record.DecodeAssignment(a.Data)
		if err != nil {
			continue
		}
		for _, assigned := range decoded.AssignedPartitions {
			topic := image.Topic(assigned.Topic)
			for _, p := range assigned.Partitions {
				if topic != nil && p >= 0 && int(p) < len(topic.Partitions) {
					set[groups.CommittedOffset{Group: a.Group, Topic: topic.Name, Partition: p}] = true
				}
			}
		}
	}
	for _, c := range committed {
		c.Offset = 0
		delete(set, c)
	}
	return slices.Collect(maps.Keys(set))
}

// addUncommitted adds the records of partitions without an offset to lags. unread has an element for
// each of the partitions.
func addUncommitted(lags []Lag, partitions []groups.CommittedOffset, unread []replica.Unread) []Lag {
	type groupTopic struct{ group, topic string }
	records := map[groupTopic]int64{}
	for i, p := range partitions {
		if unread[i].Records >= 0 {
			records[groupTopic{p.Group, p.Topic}] += unread[i].Records
		}
	}
	for i, l := range lags {
		lags[i].Uncommitted = records[groupTopic{l.Group, l.Topic}]
		delete(records, groupTopic{l.Group, l.Topic})
	}
	for key, n := range records {
		lags = append(lags, Lag{Group: key.group, Topic: key.topic, Uncommitted: n, HasNoOffsets: true})
	}
	return lags
}
