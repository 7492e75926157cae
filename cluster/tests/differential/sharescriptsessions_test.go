package differential

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// This file has the verbs of shareScript that send ShareFetch and ShareAcknowledge. The verb fetch
// is for a request that gets records, or fails as a whole. The verb poll waits only briefly.
//
// The option acks has ranges with their types, such as 0-4:accept,5-6:release/reject. They are sent
// for each partition of the request. In the transcript, 0-9x2 means that offsets 0 to 9 were acquired
// with the delivery count 2.

// shortWaitMs is the wait of a fetch that may get nothing. Kafka needs longer, since it responds
// without records if it has not loaded the partition's state by then.
func shortWaitMs() int32 {
	if *recordShares != "" || *recordAccess != "" {
		return 500
	}
	return 10
}

var acknowledgeTypes = []string{"gap", "accept", "release", "reject", "renew"}

type shareAcknowledgement = message.ShareFetchRequestAcknowledgementBatch

func (s *shareRun) acknowledgements(o stepOptions) (out []shareAcknowledgement) {
	for _, text := range o.list("acks", "") {
		offsets, types, _ := strings.Cut(text, ":")
		first, last, _ := strings.Cut(offsets, "-")
		a := shareAcknowledgement{FirstOffset: wire.Offset(s.integer(first)), LastOffset: wire.Offset(s.integer(cmp.Or(last, first)))}
		for name := range strings.FieldsFuncSeq(types, func(r rune) bool { return r == '/' }) {
			kind := slices.Index(acknowledgeTypes, name)
			if kind < 0 {
				kind = s.integer(name)
			}
			a.AcknowledgeTypes = append(a.AcknowledgeTypes, int8(kind))
		}
		out = append(out, a)
	}
	return out
}

// sessionVersion returns the version of a step's request. Only version 2 has a mode and renewal.
func (s *shareRun) sessionVersion(o stepOptions) int16 {
	if o.has("mode") || o.has("renew") {
		return 2
	}
	return int16(o.number("v", int32(s.version(message.KeyShareFetch))))
}

// linkOf returns the connection of a consumer. Each has its own, since a session ends with it.
func (s *shareRun) linkOf(c *shareConsumer) *env {
	if c.link == nil {
		c.link = newEnv(s.T, s.target, "link", testcase{name: c.id}, s.level)
	}
	return c.link
}

// advance notes that a request with the given epoch was answered. After -1, the next epoch is 0.
func (c *shareConsumer) advance(epoch int32, code wire.ErrorCode) {
	if code == wire.ErrNone {
		c.sessionEpoch = epoch + 1
	}
}

func (s *shareRun) sendFetch(c *shareConsumer, o stepOptions) *message.ShareFetchResponse {
	q := &message.ShareFetchRequest{
		GroupID: o.text("group", &s.group), MemberID: o.text("id", &c.id), ShareSessionEpoch: o.number("epoch", c.sessionEpoch),
		MaxWaitMs: o.number("wait", 5000), MinBytes: o.number("min", 1), MaxBytes: o.number("bytes", 1<<20), MaxRecords: o.number("max", 500), BatchSize: o.number("batch", 500),
		ShareAcquireMode: int8(o.number("mode", 0)), IsRenewAck: o.has("renew"),
	}
	// A session belongs to a group id and a member id. Cases that run at once share the empty group
	// id, so with equal member ids one would replace the session of another, and end its fetch.
	if q.GroupID != nil && *q.GroupID == "" {
		q.MemberID = new(c.id + s.nonce)
	}
	for _, t := range s.partitions(o.list("of", "t0")) {
		item := message.ShareFetchRequestTopic{TopicID: t.id}
		for _, p := range t.partitions {
			item.Partitions = append(item.Partitions, message.ShareFetchRequestPartition{PartitionIndex: p, AcknowledgementBatches: s.acknowledgements(o)})
		}
		q.Topics = append(q.Topics, item)
	}
	for _, t := range s.partitions(o.list("without", "")) {
		q.ForgottenTopics = append(q.ForgottenTopics, message.ShareFetchRequestForgottenTopic{TopicID: t.id, Partitions: t.partitions})
	}
	a := roundTrip[*message.ShareFetchResponse](s.linkOf(c), q, s.sessionVersion(o))
	c.advance(q.ShareSessionEpoch, a.ErrorCode)
	return a
}

// fetchRecords sends one ShareFetch. The transcript leaves out partitions that have no records, no
// error, and no acknowledgement in the request.
func (s *shareRun) fetchRecords(c *shareConsumer, o stepOptions) {
	a := s.sendFetch(c, o)
	s.writeResult(a.ErrorCode, a.ErrorMessage, "lock %d ms", a.AcquisitionLockTimeoutMs)
	var lines []string
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			name := s.partitionName(t.TopicID, p.PartitionIndex)
			if p.AcknowledgeErrorCode != wire.ErrNone || o.has("acks") && slices.Contains(o.list("of", "t0"), name) {
				lines = append(lines, s.partitionLine(name+" acknowledged", p.AcknowledgeErrorCode, p.AcknowledgeErrorMessage, "ok"))
			}
			if p.ErrorCode != wire.ErrNone || len(p.Records) > 0 || len(p.AcquiredRecords) > 0 {
				lines = append(lines, s.partitionLine(name+" fetched", p.ErrorCode, p.ErrorMessage, describeAcquired(p.AcquiredRecords)+" in batches "+s.batchRanges(p.Records)))
			}
		}
	}
	s.writeSorted(lines)
}

func (s *shareRun) acknowledge(c *shareConsumer, o stepOptions) {
	q := &message.ShareAcknowledgeRequest{GroupID: o.text("group", &s.group), MemberID: o.text("id", &c.id), ShareSessionEpoch: o.number("epoch", c.sessionEpoch), IsRenewAck: o.has("renew")}
	for _, t := range s.partitions(o.list("of", "t0")) {
		item := message.ShareAcknowledgeRequestTopic{TopicID: t.id}
		for _, p := range t.partitions {
			part := message.ShareAcknowledgeRequestPartition{PartitionIndex: p}
			for _, b := range s.acknowledgements(o) {
				part.AcknowledgementBatches = append(part.AcknowledgementBatches, message.ShareAcknowledgeRequestAcknowledgementBatch(b))
			}
			item.Partitions = append(item.Partitions, part)
		}
		q.Topics = append(q.Topics, item)
	}
	a := roundTrip[*message.ShareAcknowledgeResponse](s.linkOf(c), q, s.sessionVersion(o))
	c.advance(q.ShareSessionEpoch, a.ErrorCode)
	s.writeResult(a.ErrorCode, a.ErrorMessage, "lock %d ms", a.AcquisitionLockTimeoutMs)
	var lines []string
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			lines = append(lines, s.partitionLine(s.partitionName(t.TopicID, p.PartitionIndex)+" acknowledged", p.ErrorCode, p.ErrorMessage, "ok"))
		}
	}
	s.writeSorted(lines)
}

// drain fetches until it has n records, and then until a fetch gets nothing. It is for records that
// may come in one response or in several, so the transcript has only the joined ranges. It gives up
// after two empty responses: Kafka sends one when it finds that the log's start has moved. With the
// option accept, it accepts the records of each response, which must all be of t0.
func (s *shareRun) drain(c *shareConsumer, o stepOptions) {
	acquired := map[string][]message.ShareFetchResponseAcquiredRecord{}
	for total, emptyLeft := 0, 2; emptyLeft > 0; {
		if total >= int(o.number("n", 1)) {
			o["wait"], emptyLeft = fmt.Sprint(shortWaitMs()), 1
		}
		a := s.sendFetch(c, o)
		if a.ErrorCode != wire.ErrNone {
			s.writeResult(a.ErrorCode, a.ErrorMessage, "")
		}
		var acks []string
		for _, t := range a.Topics {
			for _, p := range t.Partitions {
				name := s.partitionName(t.TopicID, p.PartitionIndex)
				if p.ErrorCode != wire.ErrNone {
					s.transcript.WriteString(s.partitionLine(name+" fetched", p.ErrorCode, p.ErrorMessage, ""))
				}
				for _, r := range p.AcquiredRecords {
					acquired[name] = append(acquired[name], r)
					total += int(r.LastOffset-r.FirstOffset) + 1
					acks = append(acks, fmt.Sprintf("%d-%d:accept", r.FirstOffset, r.LastOffset))
				}
			}
		}
		if len(acks) == 0 {
			emptyLeft--
		} else if o.has("accept") {
			s.sendFetch(c, stepOptions{"acks": strings.Join(acks, ","), "wait": "0", "max": "0"})
		}
	}
	var lines []string
	for name, ranges := range acquired {
		lines = append(lines, s.partitionLine(name+" fetched", wire.ErrNone, nil, describeAcquired(joinRanges(ranges))))
	}
	s.writeSorted(lines)
}

// joinRanges sorts ranges, and joins neighbours that have the same delivery count.
func joinRanges(ranges []message.ShareFetchResponseAcquiredRecord) (out []message.ShareFetchResponseAcquiredRecord) {
	slices.SortFunc(ranges, func(a, b message.ShareFetchResponseAcquiredRecord) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	for _, r := range ranges {
		if n := len(out) - 1; n >= 0 && out[n].LastOffset+1 == r.FirstOffset && out[n].DeliveryCount == r.DeliveryCount {
			out[n].LastOffset = r.LastOffset
			continue
		}
		out = append(out, r)
	}
	return out
}

// fillSessions opens sessions until one is refused.
func (s *shareRun) fillSessions(_ *shareConsumer, _ stepOptions) {
	limit := s.integer(shareSettings["group.share.max.share.sessions"])
	for i := range limit + 1 {
		if a := s.sendFetch(s.consumer(fmt.Sprint("s", i)), stepOptions{"of": "", "wait": "0"}); a.ErrorCode != wire.ErrNone {
			s.writeResult(a.ErrorCode, a.ErrorMessage, "")
			return
		}
	}
	s.writeResult(wire.ErrNone, nil, "more than %d sessions", limit)
}

func (s *shareRun) partitionName(id wire.TopicID, p wire.Partition) string {
	return fmt.Sprintf("%s%d", cmp.Or(s.ids[id], "missing"), p)
}

// partitionLine returns the transcript of an error, or else of the text.
func (s *shareRun) partitionLine(name string, code wire.ErrorCode, errorMessage *string, text string) string {
	if code != wire.ErrNone {
		text = fmt.Sprintf("%d %v", int16(code), code)
	}
	line := fmt.Sprintf("  %s: %s\n", name, text)
	if errorMessage != nil {
		line += fmt.Sprintf("    ErrorMessage: %q\n", s.maskText(*errorMessage))
	}
	return line
}

func (s *shareRun) writeSorted(lines []string) {
	slices.Sort(lines)
	s.transcript.WriteString(strings.Join(lines, ""))
}

func describeAcquired(ranges []message.ShareFetchResponseAcquiredRecord) string {
	var out []string
	for _, r := range ranges {
		out = append(out, fmt.Sprintf("%d-%dx%d", r.FirstOffset, r.LastOffset, r.DeliveryCount))
	}
	return fmt.Sprint(out)
}

// batchRanges returns the offsets of the batches. Like a client, it ignores a last one that is cut.
func (s *shareRun) batchRanges(records []byte) string {
	var out []string
	for h, rest, err := batch.Next(records); err == nil; h, rest, err = batch.Next(rest) {
		if err := h.CheckCRC(); err != nil {
			s.Errorf("batch at offset %d: %v", h.BaseOffset(), err)
		}
		out = append(out, fmt.Sprintf("%d-%d", h.BaseOffset(), h.LastOffset()))
	}
	return fmt.Sprint(out)
}
