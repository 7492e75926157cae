package recordcmd

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate/producing"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// refusalWatcher finds out why a broker has answered a producer of one topic with INVALID_RECORD.
// The client library passes on only the code. The watcher keeps the first refusal.
type refusalWatcher struct {
	mu        sync.Mutex
	message   string // "": there is no refusal yet
	partition int32
	index     int    // of the first invalid record in its batch; -1: the broker names none
	failed    int    // records of the partition that have failed so far
	culprit   string // the invalid record, in words for the user
	denial    string // the broker's message with TOPIC_AUTHORIZATION_FAILED, which may be about another topic
}

// noteResponse is a callback for producing.WatchResponses.
func (w *refusalWatcher) noteResponse(response *kmsg.ProduceResponse) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == kerr.TopicAuthorizationFailed.Code && p.ErrorMessage != nil {
				w.denial = *p.ErrorMessage
			}
			reason := producing.InvalidRecordReason(&p)
			if w.message != "" || reason == "" {
				continue
			}
			w.message, w.partition, w.index = reason, p.Partition, -1
			if len(p.ErrorRecords) > 0 {
				w.index = int(p.ErrorRecords[0].RelativeOffset)
			}
		}
	}
}

// noteFailure is called for each record that has failed. The client fails the records of a
// partition in order, from the first one of the refused batch on. The format and its arguments
// describe the record.
func (w *refusalWatcher) noteFailure(r *kgo.Record, err error, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.message == "" || r.Partition != w.partition || !errors.Is(err, kerr.InvalidRecord) {
		return
	}
	if w.failed == w.index {
		w.culprit = fmt.Sprintf(format, args...)
	}
	w.failed++
}

// explain returns the broker's reason for a failure, or nil. It also returns nil for the refusals
// of mirrors and compacted topics, for which the commands have advice of their own.
func (w *refusalWatcher) explain(failure error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !errors.Is(failure, kerr.InvalidRecord) || w.message == "" || lacksKey(w.message) {
		return nil
	}
	return exit.Reworded(failure, kerr.InvalidRecord.Message+": "+escape.Line(strings.TrimSuffix(w.message, ".")))
}

// withDenial puts the broker's message into an error about a missing permission.
func (w *refusalWatcher) withDenial(failure error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !errors.Is(failure, kerr.TopicAuthorizationFailed) || w.denial == "" {
		return failure
	}
	return exit.Reworded(failure, kerr.TopicAuthorizationFailed.Message+": "+escape.Line(w.denial))
}

// lacksKey reports whether a broker's message says that a compacted topic has refused a record
// without a key. The words are Apache Kafka's, whose error code has other causes too; see FORMAT.md.
func lacksKey(message string) bool { return strings.Contains(message, "Compacted topic cannot accept") }

// lacksSchemaID reports whether the broker has refused a record that was not encoded for a registry.
func (w *refusalWatcher) lacksSchemaID() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return schema.LacksID(w.message)
}

// withCulprit adds to an error which record the broker's reason is about, if that is known by now.
func (w *refusalWatcher) withCulprit(err error) error {
	if !errors.Is(err, kerr.InvalidRecord) || w.explain(err) == nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.culprit == "" {
		return err
	}
	return fmt.Errorf("%w. That is %s", err, w.culprit)
}
