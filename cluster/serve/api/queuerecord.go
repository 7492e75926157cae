package api

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

var queueActions = []admincall.QueueAction{admincall.ShowRecord, admincall.SkipRecord, admincall.RetryRecord}

// intervene serves [admincall.QueueRecord] for a client that may read the group. It needs the same rights as a member,
// which could reject the record too.
func (b *Broker) intervene(r *listen.Request, m *message.AlterShareGroupOffsetsRequest) (before share.Standing, refusal share.Refusal) {
	q, err := admincall.QueueRecord.Request.Decode(m.Record)
	image := b.Controller.Image()
	t := image.Topic(q.Topic)
	switch {
	case err != nil || !slices.Contains(queueActions, q.Action):
		return before, share.Refusal{Code: wire.ErrInvalidRequest}
	case !image.IsOpen(metadata.GateQueueSkips):
		tooLow := metadata.LevelTooLowError{Needs: metadata.GateQueueSkips.Level(), Finalized: image.Level()}
		return before, share.Refusal{Code: wire.ErrUnsupportedVersion, Message: tooLow.Error()}
	case !b.may(r, auth.Read, auth.Topic, q.Topic):
		return before, share.Refusal{Code: wire.ErrTopicAuthorizationFailed, Message: topicNotAuthorizedText}
	case t == nil || q.Partition < 0 || int(q.Partition) >= len(t.Partitions):
		return before, share.Refusal{Code: wire.ErrUnknownTopicOrPartition, Message: unknownPartitionText}
	}
	r.BeginWait()
	return b.Shares.Intervene(r.Context(), m.GroupID, wire.TopicIDPartition{Topic: t.ID, Partition: q.Partition}, q.Offset, q.Action)
}
