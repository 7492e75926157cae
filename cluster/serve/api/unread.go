package api

import (
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// maxUnreadWork is the time after which a request begins no further search for an unread record. A
// search usually reads one header, but may read a thousand, from a slow disk.
const maxUnreadWork = time.Second

// unreadFinder serves [admincall.Unread] for the partitions of one ListOffsets request. The permission to
// describe the topic suffices, since Kafka's own searches by time return these timestamps too.
type unreadFinder struct {
	deadline time.Time // zero until the first search has ended, so that each request makes progress
}

// find returns the tagged field of the response for one partition.
func (f *unreadFinder) find(b *Broker, topic string, q message.ListOffsetsRequestPartition) (string, wire.ErrorCode) {
	offsets, err := admincall.Unread.Request.Decode(q.Unread)
	if err != nil {
		return "", wire.ErrInvalidRequest
	}
	p, code := b.findLedPartition(topic, q.PartitionIndex, q.CurrentLeaderEpoch)
	if code != wire.ErrNone {
		return "", code
	}
	timestamps := []*wire.Timestamp{}
	for _, offset := range offsets {
		if !f.deadline.IsZero() && time.Now().After(f.deadline) {
			break
		}
		// If retention has overtaken a group, its oldest unread record is the first one that is left.
		var found *wire.Timestamp
		if since, isFinal := p.FindUnread(max(offset, p.Log().Start())); isFinal {
			found = &since
		}
		timestamps = append(timestamps, found)
		if f.deadline.IsZero() {
			f.deadline = time.Now().Add(maxUnreadWork)
		}
	}
	return admincall.Unread.Response.Encode(timestamps), wire.ErrNone
}
