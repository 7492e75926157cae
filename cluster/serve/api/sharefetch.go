package api

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/clients"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/serve/shares"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/coordinator/groups/sharegroup"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// newShareRequest makes the checks that ShareFetch and ShareAcknowledge have in common.
func (b *Broker) newShareRequest(r *listen.Request, group, member *string, epoch int32, partitions []shares.Acknowledged) (*shares.Request, wire.ErrorCode) {
	slices.SortFunc(partitions, func(a, b shares.Acknowledged) int { return assignor.Compare(a.ID, b.ID) })
	switch {
	case b.whyNoShareGroups() != nil:
		return nil, wire.ErrUnsupportedVersion
	case group == nil || len(*group) > math.MaxInt16:
		return nil, wire.ErrInvalidRequest
	case !b.mayReadGroup(r, *group):
		return nil, wire.ErrGroupAuthorizationFailed
	case member == nil || !sharegroup.IsValidMemberID(*member) || b.MaxFetchPartitions > 0 && len(partitions) > b.MaxFetchPartitions:
		return nil, wire.ErrInvalidRequest
	}
	for i := 1; i < len(partitions); i++ {
		if partitions[i].ID == partitions[i-1].ID {
			return nil, wire.ErrInvalidRequest
		}
	}
	return &shares.Request{
		Group: *group, Request: share.Request{Member: *member}, Epoch: epoch, Partitions: partitions, Connection: r.Session(),
		CheckTopic: func(id wire.TopicID) wire.ErrorCode { return b.checkTopic(r, auth.Read, "", id, true) },
		Conditions: func() shares.Conditions {
			return shares.Conditions{Caller: r.Caller(), Metadata: b.Controller.Image().Index(), MayServeReads: b.MayServeReads()}
		},
	}, wire.ErrNone
}

func acknowledgementsOf[T message.ShareFetchRequestAcknowledgementBatch | message.ShareAcknowledgeRequestAcknowledgementBatch](list []T) []share.Acknowledgement {
	out := make([]share.Acknowledgement, len(list))
	for i, a := range list {
		out[i] = share.Acknowledgement(a)
	}
	return out
}

// leaderFor returns the present leader of a partition, if the client has asked another broker.
func (b *Broker) leaderFor(p *shares.Result) (wire.BrokerID, wire.LeaderEpoch, bool) {
	if p.Code != wire.ErrNotLeaderOrFollower && p.Acknowledged.Code != wire.ErrNotLeaderOrFollower {
		return 0, 0, false
	}
	if leader, epoch, ok := findLeader(b.Controller.Image(), "", p.ID.Topic, p.ID.Partition); ok {
		return leader, epoch, true
	}
	return wire.NoBroker, wire.NoLeaderEpoch, false
}

var shareAcknowledgeHandler = handleAsync(message.KeyShareAcknowledge, func(b *Broker, r *listen.Request, m *message.ShareAcknowledgeRequest) {
	var partitions []shares.Acknowledged
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			partitions = append(partitions, shares.Acknowledged{ID: wire.TopicIDPartition{Topic: t.TopicID, Partition: p.PartitionIndex}, Acknowledgements: acknowledgementsOf(p.AcknowledgementBatches)})
		}
	}
	q, code := b.newShareRequest(r, m.GroupID, m.MemberID, m.ShareSessionEpoch, partitions)
	if code == wire.ErrNone && q.Epoch == shares.OpenEpoch {
		code = wire.ErrInvalidShareSessionEpoch
	}
	if code != wire.ErrNone {
		r.Reply(&message.ShareAcknowledgeResponse{ErrorCode: code})
		return
	}
	q.IsRenewal = m.IsRenewAck
	go func() {
		response := b.Shares.Serve(q)
		a := &message.ShareAcknowledgeResponse{ErrorCode: response.Code, AcquisitionLockTimeoutMs: response.LockDuration}
		var leaders []wire.BrokerID
		for i := range response.Results {
			p := &response.Results[i]
			if i == 0 || p.ID.Topic != response.Results[i-1].ID.Topic {
				a.Topics = append(a.Topics, message.ShareAcknowledgeResponseTopic{TopicID: p.ID.Topic})
			}
			leader, epoch, isKnown := b.leaderFor(p)
			if isKnown {
				leaders = append(leaders, leader)
			}
			t := &a.Topics[len(a.Topics)-1]
			t.Partitions = append(t.Partitions, message.ShareAcknowledgeResponsePartition{
				PartitionIndex: p.ID.Partition, ErrorCode: p.Acknowledged.Code, ErrorMessage: textOrNil(p.Acknowledged.Message),
				CurrentLeader: message.ShareAcknowledgeResponseCurrentLeader{LeaderID: leader, LeaderEpoch: epoch},
			})
		}
		for _, e := range nodeEndpoints(b.Controller.Image(), r.Listener(), leaders) {
			a.NodeEndpoints = append(a.NodeEndpoints, message.ShareAcknowledgeResponseNodeEndpoint(e))
		}
		r.Reply(a)
	}()
})

// recordLimitMode is the acquire mode in which MaxRecords is a strict limit (KIP-1206).
const recordLimitMode = 1

var shareFetchHandler = handleAsync(message.KeyShareFetch, func(b *Broker, r *listen.Request, m *message.ShareFetchRequest) {
	var partitions []shares.Acknowledged
	acknowledges := false
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			partitions = append(partitions, shares.Acknowledged{ID: wire.TopicIDPartition{Topic: t.TopicID, Partition: p.PartitionIndex}, Acknowledgements: acknowledgementsOf(p.AcknowledgementBatches)})
			acknowledges = acknowledges || len(p.AcknowledgementBatches) > 0
		}
	}
	q, code := b.newShareRequest(r, m.GroupID, m.MemberID, m.ShareSessionEpoch, partitions)
	if code == wire.ErrNone && (q.Epoch == shares.OpenEpoch && acknowledges || m.ShareAcquireMode < 0 || m.ShareAcquireMode > recordLimitMode ||
		m.IsRenewAck && (m.MaxWaitMs != 0 || m.MinBytes != 0 || m.MaxBytes != 0 || m.MaxRecords != 0)) {
		code = wire.ErrInvalidRequest
	}
	if code != wire.ErrNone {
		r.Reply(&message.ShareFetchResponse{ErrorCode: code})
		return
	}
	for _, t := range m.ForgottenTopics {
		for _, p := range t.Partitions {
			q.Forgotten = append(q.Forgotten, wire.TopicIDPartition{Topic: t.TopicID, Partition: p})
		}
	}
	q.IsFetch, q.IsRenewal, q.IsExact = true, m.IsRenewAck, m.ShareAcquireMode == recordLimitMode
	q.MaxRecords, q.BatchSize, q.MinBytes = int64(m.MaxRecords), int64(m.BatchSize), int(m.MinBytes)
	if q.MaxWait = time.Duration(m.MaxWaitMs) * time.Millisecond; r.HoldsBudget() {
		q.MaxWait = min(q.MaxWait, maxWaitHoldingBudget)
	}
	var isOverQuota bool
	if q.MaxBytes, isOverQuota = b.limitByQuota(r, min(int(m.MaxBytes), b.settingsIn(b.Controller.Image()).Clients.FetchMaxBytes)); isOverQuota {
		q.MaxWait = 0
	}
	software, _ := r.Software()
	q.IsSerial = groups.MayBeLibrdkafka(software)
	go func() { b.replyToShareFetch(r, b.Shares.Serve(q), software) }()
})

// shareFetchCode returns the code of a partition for a library, named as in ApiVersions. A member gets
// GROUP_ID_NOT_FOUND for a moment when its topic is deleted. With that code the Java client throws from
// poll, and librdkafka reports an error to the application. Both only log the code that Kafka sends.
func shareFetchCode(code wire.ErrorCode, software string) wire.ErrorCode {
	if code == wire.ErrGroupIDNotFound && software != "" && software != "kgo" && software != "kraftgo" {
		return wire.ErrUnknownServerError
	}
	return code
}

// replyToShareFetch encodes the response by hand, so that the records stay in their files until they are sent.
func (b *Broker) replyToShareFetch(r *listen.Request, a shares.Response, software string) {
	var leaders []wire.BrokerID
	hints := make([]message.ShareFetchResponseCurrentLeader, len(a.Results))
	topics, recordBytes, room := 0, 0, 64
	for i := range a.Results {
		p := &a.Results[i]
		if i == 0 || p.ID.Topic != a.Results[i-1].ID.Topic {
			topics++
		}
		var isKnown bool
		if hints[i].LeaderID, hints[i].LeaderEpoch, isKnown = b.leaderFor(p); isKnown {
			leaders = append(leaders, hints[i].LeaderID)
		}
		for k := range p.Records {
			recordBytes += p.Records[k].Len()
		}
		room += 64 + len(p.Acknowledged.Message) + 19*len(p.Deliveries)
	}
	endpoints := nodeEndpoints(b.Controller.Image(), r.Listener(), leaders)
	for _, e := range endpoints {
		if room += 24 + len(e.Host); e.Rack != nil {
			room += len(*e.Rack)
		}
	}
	throttleMs := max(b.spendDelivered(r, recordBytes), r.ChargeWork())
	r.ThrottleFor(throttleMs)

	buffer := listen.GetBuffer(room) // w must not grow, since the pieces point into it
	w := message.AppendResponseHeader(append(buffer.B, 0, 0, 0, 0), message.KeyShareFetch, r.Header.Version, r.Header.CorrelationID)
	w = append(wire.AppendInt16(wire.AppendInt32(w, throttleMs), int16(a.Code)), 0) // without a message
	w = wire.AppendArrayLength(wire.AppendInt32(w, a.LockDuration), topics, true)
	var pieces []listen.Piece
	pieceStart := 0
	for i, topicEnd := 0, 0; i < len(a.Results); i++ {
		p := &a.Results[i]
		if i == topicEnd {
			for topicEnd < len(a.Results) && a.Results[topicEnd].ID.Topic == p.ID.Topic {
				topicEnd++
			}
			w = wire.AppendArrayLength(wire.AppendUUID(w, p.ID.Topic), topicEnd-i, true)
			b.noteTopic(r, clients.Reads, "", p.ID.Topic)
		}
		w = append(wire.AppendInt16(wire.AppendInt32(w, int32(p.ID.Partition)), int16(shareFetchCode(p.Code, software))), 0)
		w = wire.AppendNullableString(wire.AppendInt16(w, int16(p.Acknowledged.Code)), textOrNil(p.Acknowledged.Message), true)
		w = append(wire.AppendInt32(wire.AppendInt32(w, int32(hints[i].LeaderID)), int32(hints[i].LeaderEpoch)), 0)
		size := 0
		for k := range p.Records {
			size += p.Records[k].Len()
		}
		if w = wire.AppendArrayLength(w, size, true); size > 0 {
			pieces, pieceStart = append(pieces, listen.Piece{Bytes: w[pieceStart:len(w):len(w)]}), len(w)
		}
		for k := range p.Records {
			if part := &p.Records[k]; part.Excerpt != nil {
				pieces = append(pieces, listen.Piece{Bytes: part.Excerpt})
			} else {
				pieces = append(pieces, listen.Piece{File: &part.File})
			}
		}
		w = wire.AppendArrayLength(w, len(p.Deliveries), true)
		for _, d := range p.Deliveries {
			w = append(wire.AppendInt16(wire.AppendInt64(wire.AppendInt64(w, int64(d.First)), int64(d.Last)), d.Count), 0)
		}
		if w = append(w, 0); i+1 == topicEnd { // no tagged fields
			w = append(w, 0)
		}
		b.Metrics.CountShareFetchCode(cmp.Or(p.Code, p.Acknowledged.Code))
		clientOf(r).CountCode(cmp.Or(p.Code, p.Acknowledged.Code))
	}
	b.Metrics.CountShareFetchCode(a.Code)
	clientOf(r).CountCode(a.Code)
	w = wire.AppendArrayLength(w, len(endpoints), true)
	for _, e := range endpoints {
		w = wire.AppendInt32(wire.AppendString(wire.AppendInt32(w, int32(e.NodeID)), e.Host, true), e.Port)
		w = append(wire.AppendNullableString(w, e.Rack, true), 0)
	}
	w = append(w, 0)
	binary.BigEndian.PutUint32(w, uint32(len(w)-4+recordBytes))
	r.ReplyPieces(append(pieces, listen.Piece{Bytes: w[pieceStart:]}), buffer)
}
