package producing

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

const (
	limitSetting = "max.message.bytes"

	// MaxBatchBytes leaves room in a request, of which clients and brokers allow 100 MiB by default.
	MaxBatchBytes = 99 << 20
	minBatchBytes = 1 << 10
	// fallbackBatchBytes is for a topic whose limit is unknown. It is the library's default. With
	// more, many small records would fill a batch that a topic with Kafka's default refuses.
	fallbackBatchBytes = 1_000_012
)

// Limit is the largest batch that a producer can write to a topic.
type Limit struct {
	topic       string
	topicBytes  int64 // the value of limitSetting, unless lookupErr is set
	isSetOnIt   bool  // the topic has its own value
	lookupErr   error
	batchBytes  int64                  // the client refuses a record that needs more
	lastRefusal atomic.Pointer[string] // a broker's message with MESSAGE_TOO_LARGE
}

// FindLimit asks a cluster for a topic's limit. A failure only shows in the explanations, since a
// user who may write need not have the permission to describe settings.
func FindLimit(ctx context.Context, cluster kmsg.Requestor, topic string) *Limit {
	l := &Limit{topic: topic, batchBytes: fallbackBatchBytes}
	if l.lookupErr = l.lookUp(ctx, cluster); l.lookupErr == nil {
		l.batchBytes = min(max(l.topicBytes, minBatchBytes), MaxBatchBytes)
	}
	return l
}

func (l *Limit) lookUp(ctx context.Context, cluster kmsg.Requestor) error {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: l.topic, ConfigNames: []string{limitSetting}},
	}
	response, err := request.RequestWith(ctx, cluster)
	if err != nil {
		return err
	}
	for _, resource := range response.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return err
		}
		for _, s := range resource.Configs {
			if s.Name == limitSetting && s.Value != nil {
				l.isSetOnIt = s.Source == kmsg.ConfigSourceDynamicTopicConfig
				l.topicBytes, err = strconv.ParseInt(*s.Value, 10, 64)
				return err
			}
		}
	}
	return errors.New("the broker does not report it")
}

// LeaveToBroker is for a producer of a single record, and must be called before [Limit.Option]. The
// broker knows the limit even if the user may not read it, and applies it after compression.
func (l *Limit) LeaveToBroker() { l.batchBytes = MaxBatchBytes }

// Option returns the option that sizes a producer's batches.
func (l *Limit) Option() kgo.Opt { return kgo.ProducerBatchMaxBytes(int32(l.batchBytes)) }

// NoteResponse is a callback for [WatchResponses]. A broker's message may name a limit that the user
// may not read.
func (l *Limit) NoteResponse(response *kmsg.ProduceResponse) {
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == kerr.MessageTooLarge.Code && p.ErrorMessage != nil {
				l.lastRefusal.Store(p.ErrorMessage)
			}
		}
	}
}

// Explain returns err, unless it says that a record was too large. The error then has the size, the
// limit, whose limit it is, and the next step. The parameter name is the record for users: "line 7".
func (l *Limit) Explain(name string, r *kgo.Record, err error) error {
	code := kerr.MessageTooLarge
	if errors.Is(err, kerr.RecordListTooLarge) {
		code = kerr.RecordListTooLarge
	}
	if !errors.Is(err, code) {
		return err
	}
	own, needed := sizesOf(r)
	return &sizeError{code, fmt.Sprintf("%s has a size of %d B, or %d B as a batch. %s", name, own, needed, l.describe(code, needed))}
}

// describe returns the sentences about the limit that a record has met, whose batch needs so many bytes.
func (l *Limit) describe(code *kerr.Error, needed int64) string {
	raise := func(above int64) string {
		return fmt.Sprintf("Raise it with 'kraftgo config set topic %s max.message.bytes=%dMiB'", escape.Argument(l.topic), above>>20+1)
	}
	switch {
	case code == kerr.RecordListTooLarge:
		return fmt.Sprintf("A batch must also fit into segment.bytes of topic %s. Raise it with 'kraftgo config set topic %s segment.bytes=%dMiB'",
			l.topic, escape.Argument(l.topic), max(needed, l.topicBytes)>>20+1)
	case needed > MaxBatchBytes:
		return fmt.Sprintf("The command's own limit is %d B, whatever the topic allows. Split the record, or store it elsewhere and send its address", MaxBatchBytes)
	case l.lookupErr == nil:
		whose := limitSetting + " of topic " + l.topic
		if !l.isSetOnIt {
			whose = "the brokers' message.max.bytes, which is the default for " + whose
		}
		if needed > l.topicBytes {
			return fmt.Sprintf("The limit is %d B: %s. %s", l.topicBytes, whose, raise(needed))
		}
		// The batch had further records, or the broker has compressed it in another way, or the limit has changed.
		return fmt.Sprintf("Its whole batch is above the limit, which was %d B at the start: %s. %s%s", l.topicBytes, whose, l.quoteBroker(), raise(l.topicBytes))
	}
	why, next := "which could not be read ("+l.lookupErr.Error()+")", "Try again"
	if errors.Is(l.lookupErr, kerr.TopicAuthorizationFailed) {
		why, next = "which this user may not read", "A super user allows that with 'kraftgo acl grant USER describe-configs topic "+escape.Argument(l.topic)+"'"
	}
	if needed > l.batchBytes {
		return fmt.Sprintf("The command's own limit is %d B, in place of %s of topic %s, %s. %s", l.batchBytes, limitSetting, l.topic, why, next)
	}
	return fmt.Sprintf("Its batch is above %s of topic %s, %s. %s%s", limitSetting, l.topic, why, l.quoteBroker(), raise(needed))
}

// quoteBroker returns a sentence with the broker's message and a blank, or "". Apache Kafka sends none.
func (l *Limit) quoteBroker() string {
	message := l.lastRefusal.Load()
	if message == nil {
		return ""
	}
	return `The broker says: "` + escape.Line(strings.TrimSuffix(*message, ".")) + `". `
}

// sizesOf returns the bytes of a record's key, value and headers, and those of an uncompressed batch
// with only this record.
func sizesOf(r *kgo.Record) (own, inBatch int64) {
	const (
		// The client counts up to 4 bytes for the batch's length in the request. Brokers do not.
		batchHeaderBytes = 61 + 4
		// The first record has one byte each for its attributes, timestamp delta and offset delta.
		recordHeaderBytes = 3
	)
	lengths := []int{len(r.Key), len(r.Value)}
	for _, h := range r.Headers {
		lengths = append(lengths, len(h.Key), len(h.Value))
	}
	overhead := recordHeaderBytes + kbin.VarintLen(int32(len(r.Headers)))
	for _, n := range lengths {
		own += int64(n)
		overhead += kbin.VarintLen(int32(n))
	}
	body := own + int64(overhead)
	return own, batchHeaderBytes + int64(kbin.VarlongLen(body)) + body
}

// sizeError is a broker's error code with a text that replaces the code's description.
type sizeError struct {
	code *kerr.Error
	text string
}

func (e *sizeError) Error() string { return e.code.Message + ": " + e.text }

func (e *sizeError) Unwrap() error { return e.code }
