package api

import (
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/registry"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// checkRecord answers a call of [admincall.CheckRecord]. It needs the permission of a producer, since the
// reason is what a producer would learn about the topic's schemas.
func (b *Broker) checkRecord(r *listen.Request, call string) (response string, _ wire.ErrorCode) {
	q, err := admincall.CheckRecord.Request.Decode(call)
	if err != nil {
		return "", wire.ErrInvalidRequest
	}
	if !b.mayQuietly(r, auth.Write, auth.Topic, q.Topic) {
		return "", wire.ErrTopicAuthorizationFailed
	}
	partition, code := b.findPartition(q.Topic, wire.TopicID{}, false, q.Partition)
	if code != wire.ErrNone {
		return "", code
	}
	s := partition.Settings()
	if !s.Validation.Refuses() {
		return admincall.CheckRecord.Response.Encode(""), wire.ErrNone
	}
	r.BeginLongWork()
	// The producer's compression decides whether the record is too large, so the topic's limit does not apply here.
	limit := maxPlainBytes(s.MaxMessageBytes)
	o := batch.Options{TopicPartition: partition.Name, ProduceVersion: 3, MaxMessageBytes: limit, MaxPlainBytes: limit, ErrorsLeft: new(1)}
	result, refusal := batch.Validate(q.Batch, &o)
	if refusal != nil {
		return "", refusal.Code
	}
	refusal = b.Registry.Validate(registry.Batch{
		Topic: q.Topic, Rules: &s.Validation, Records: result.Batch, MaxRecordBytes: limit, ErrorsLeft: o.ErrorsLeft, Client: r, IsTrial: true,
	})
	switch {
	case refusal == nil:
		return admincall.CheckRecord.Response.Encode(""), wire.ErrNone
	case refusal.Code != wire.ErrInvalidRecord: // the registry has not answered
		return "", refusal.Code
	}
	return admincall.CheckRecord.Response.Encode(refusal.Message), wire.ErrNone
}
