package producing

import (
	"strings"

	"github.com/klauspost/compress/s2"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// InvalidRecordReason returns the broker's reason if it has answered with INVALID_RECORD, and otherwise "".
func InvalidRecordReason(p *kmsg.ProduceResponseTopicPartition) string {
	if p.ErrorCode != kerr.InvalidRecord.Code || p.ErrorMessage == nil {
		return ""
	}
	reason := *p.ErrorMessage
	if len(p.ErrorRecords) > 0 {
		if first := p.ErrorRecords[0].ErrorMessage; first != nil && !strings.Contains(reason, *first) {
			reason += " " + *first
		}
	}
	return reason
}

// Check returns the error of [Limit.Explain] if a record is too large even with the client's default compression.
// It returns nil if the limit is not known, and for a record within a few bytes of it.
func (l *Limit) Check(name string, r *kgo.Record) error {
	const batchHeaderBytes = 61
	if _, needed := sizesOf(r); l.lookupErr != nil || needed <= l.topicBytes {
		return nil
	}
	content := append(append([]byte{}, r.Key...), r.Value...)
	for _, h := range r.Headers {
		content = append(append(content, h.Key...), h.Value...)
	}
	if batchHeaderBytes+int64(min(len(content), len(s2.EncodeSnappy(nil, content)))) <= l.topicBytes {
		return nil
	}
	return l.Explain(name, r, kerr.MessageTooLarge)
}
