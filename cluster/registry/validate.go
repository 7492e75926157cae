package registry

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// validation is the state of the validation of records on one broker.
type validation struct {
	accepted *cache[acceptKey, *accepted]
	memory   *semaphore.Weighted // for validators that need much
	// failedAt is when a question for records that are only counted last had no answer.
	failedAt atomic.Int64

	mu       sync.Mutex
	loggedAt map[string]time.Duration // by topic and producer
}

const (
	acceptedCacheBytes = 8 << 20
	// validationBytes is the memory for all validations that need more than smallValidationBytes each.
	validationBytes      = 64 << 20
	smallValidationBytes = 256 << 10
	// batchTimeout bounds a batch, since a JSON Schema can be made to take milliseconds for a tiny record.
	batchTimeout = 10 * time.Second
	// backtrackingTime is for the patterns of the keys of one batch, and again for those of its values.
	backtrackingTime = time.Second
	// logInterval is the time between two lines about the invalid records of one producer in one topic.
	logInterval = time.Minute
	maxLogged   = 1000
)

func newValidation() validation {
	return validation{accepted: newCache[acceptKey, *accepted](acceptedCacheBytes), memory: semaphore.NewWeighted(validationBytes), loggedAt: map[string]time.Duration{}}
}

// Batch is a batch that a client wants to append.
type Batch struct {
	Topic   string
	Rules   *replica.Validation
	Records batch.Header // whole, and with the base offset 0
	// MaxRecordBytes limits a record after its decompression.
	MaxRecordBytes int
	// ErrorsLeft is as in [batch.Options].
	ErrorsLeft *int
	// IsTrial says that the batch is not going to be appended. Its invalid records are neither counted nor logged.
	IsTrial bool
	// Client is the request. It is used only for a log line, and before a wait for the leader.
	Client interface {
		Caller() auth.Caller
		Context() context.Context
		BeginWait()
	}
}

// Validate checks the records of a batch against the registry, and returns nil if they may be appended.
func (s *Service) Validate(b Batch) *batch.Refusal {
	if s.hasAcceptedID(&b, 0) && s.hasAcceptedID(&b, 1) {
		return nil
	}
	v := &validator{s: s, Batch: b, deadline: s.now() + batchTimeout}
	for i := range v.parts {
		v.parts[i] = part{rule: &b.Rules[i], isKey: i == 0}
		v.parts[i].scrutiny = schema.Scrutiny{ChecksFormats: b.Rules[i].IsStrict, TimeLeft: backtrackingTime}
	}
	for {
		v.missing, v.index = nil, -1
		err := b.Records.EachRecord(batch.Selection{NeedsContent: func(wire.Offset) bool { return true }, MaxRecordBytes: b.MaxRecordBytes}, v.visit)
		if v.isLate {
			err = fmt.Errorf("that takes longer than %v; send smaller batches, or simplify the schema", batchTimeout)
		}
		if err != nil && !b.Rules.Refuses() {
			v.count("unchecked", int(b.Records.Count()))
			return nil
		} else if err != nil {
			return &batch.Refusal{Code: wire.ErrInvalidRecord, ByLog: true, Message: fmt.Sprintf("The records for topic %s cannot be validated: %v", b.Topic, err)}
		}
		if v.missing == nil {
			return v.result()
		}
		if err := v.resolve(); err != nil {
			// Kafka's producers retry after this code, and keep their partition's leader.
			return &batch.Refusal{Code: wire.ErrNotEnoughReplicas, Message: fmt.Sprintf("The records for topic %s cannot be validated now: %v", b.Topic, err)}
		}
	}
}

// hasAcceptedID reports whether a part of the records is valid, for the common batch in which all have one id that is known.
func (s *Service) hasAcceptedID(b *Batch, part int) bool {
	rule := &b.Rules[part]
	if !rule.IsOn || rule.IsFull {
		return !rule.IsOn
	}
	prefix, isShared := b.Records.SharedPrefix(part == 0)
	name, _, hasID := cutSchemaID(prefix[:])
	a, isCached := s.verdicts.accepted.get(keyOf(rule, name))
	return isShared && hasID && isCached && a.err == nil && a.messages == nil && s.isFresh(time.Duration(a.askedAt.Load()), maxAcceptedAge)
}

// validator validates one batch. It goes through the records until one needs an answer of the registry, since it
// must not wait while it has decompressed records. With the answer it goes on at that record.
type validator struct {
	s *Service
	Batch
	parts    [2]part
	deadline time.Duration // as [Service.now] counts
	isLate   bool
	// Records count by their position, since a compressed batch has whatever offsets its producer has written.
	index   int32                   // of the record that is being visited
	next    int32                   // the index of the first record that is not checked
	missing *part                   // whose name needs an answer
	answers map[acceptKey]*accepted // that this batch has got
	// fallbacks has those of the answers that are old ones, since the leader has given none.
	fallbacks map[*accepted]bool

	errors                       []batch.RecordError // of records that are refused
	refused, counted, unchecked  int
	firstCounted, firstUnchecked string
}

// part is the key or the value of the records.
type part struct {
	rule  *replica.SchemaRule
	isKey bool
	name  schemaID  // of the last record
	last  *accepted // for that name; nil: it is not known
	// rejections counts the answers that were a no. Unless the part is only counted, one of them refuses the batch.
	rejections int
	// needsNewAnswer says that an old answer would refuse the record, so it is no fallback.
	needsNewAnswer bool
	scrutiny       schema.Scrutiny
}

// schemaID is how a record names its schema: by a number, or else by a GUID.
type schemaID struct {
	number int32
	guid   [16]byte
}

func (p *part) String() string {
	if p.isKey {
		return "key"
	}
	return "value"
}

var (
	errMissing   = errors.New("the registry must be asked")
	errUnchecked = errors.New("the registry has not answered")
)

func (v *validator) visit(r *batch.Record) bool {
	if v.index++; v.index < v.next {
		return true
	}
	if v.isLate = v.index%16 == 15 && v.s.now() > v.deadline; v.isLate {
		return false
	}
	var errs [2]error
	if v.parts[0].rule.IsOn && r.Key != nil {
		errs[0] = v.check(&v.parts[0], r, r.Key)
	}
	if v.parts[1].rule.IsOn && r.Value != nil && v.missing == nil {
		errs[1] = v.check(&v.parts[1], r, r.Value)
	}
	if v.missing != nil {
		v.next = v.index
		return false
	}
	if errs[0] != nil || errs[1] != nil {
		v.note(errs)
	}
	return true
}

// check returns why the key or the value of a record is not valid.
func (v *validator) check(p *part, r *batch.Record, data []byte) error {
	framed, isInHeader := data, false
	if r.HeaderCount() > 0 {
		if header := v.schemaHeader(p, r); header != nil {
			framed, isInHeader = header, true
		}
	}
	name, rest, ok := cutSchemaID(framed)
	if !ok {
		return schema.ErrNoID
	}
	if p.last == nil || name != p.name {
		if p.name, p.last = name, v.lookUp(p, name); p.last == nil {
			v.missing = p
			return errMissing
		}
	}
	if a := p.last; a.err != nil || a.parsed == nil {
		return a.err
	}
	var message []int
	if p.last.parsed.Format() == schema.Protobuf {
		if message, rest, ok = protobuf.CutMessagePath(rest); !ok {
			return errors.New("the path of its Protobuf message cannot be read")
		}
	}
	if p.last.messages != nil {
		if err := v.checkMessage(p, message); err != nil || !p.rule.IsFull {
			return err
		}
	}
	if !isInHeader {
		data = rest
	}
	return v.checkData(p, message, data)
}

// schemaHeader returns the last header that names the schema of a part, or nil.
func (v *validator) schemaHeader(p *part, r *batch.Record) []byte {
	name := schemas.ValueSchemaHeader
	if p.isKey {
		name = schemas.KeySchemaHeader
	}
	var found []byte
	for h := range r.AllHeaders() {
		if string(h.Key) == name {
			found = h.Value
		}
	}
	return found
}

func cutSchemaID(data []byte) (id schemaID, rest []byte, ok bool) {
	switch {
	case len(data) >= 5 && data[0] == 0:
		id.number = int32(binary.BigEndian.Uint32(data[1:]))
		return id, data[5:], id.number > 0
	case len(data) >= 17 && data[0] == 1:
		return schemaID{guid: [16]byte(data[1:])}, data[17:], true
	}
	return id, nil, false
}

// checkData checks data against a schema. It waits only for other validations, which wait for nothing.
func (v *validator) checkData(p *part, message []int, data []byte) error {
	a, memory := p.last, v.s.verdicts.memory
	if bytes := int64(a.parsed.ValidationBytes(len(data))); bytes > validationBytes {
		return fmt.Errorf("it has %d bytes, and their validation could take more than %d MiB of memory; check only the id of such records", len(data), validationBytes>>20)
	} else if bytes > smallValidationBytes {
		_ = memory.Acquire(context.Background(), bytes) // fails only if the context ends
		defer memory.Release(bytes)
	}
	err := a.parsed.Scrutinize(&p.scrutiny, message, data)
	if err == nil || errors.Is(err, schema.ErrUnchecked) {
		return err
	}
	return fmt.Errorf("it does not fit schema %d: %w", a.id, err)
}

// maxReasonBytes limits the reason for one record, which may quote the record.
const maxReasonBytes = 500

// note counts a record whose key or value is not valid, or could not be checked.
func (v *validator) note(errs [2]error) {
	reason := func(i int) string {
		text := fmt.Sprintf("The %s of record %d is not valid: %v", &v.parts[i], v.index, errs[i])
		return strings.ToValidUTF8(text[:min(len(text), maxReasonBytes)], "")
	}
	counted := -1
	for i, err := range errs {
		switch {
		case err == nil || err == errUnchecked:
		case errors.Is(err, schema.ErrUnchecked):
			v.firstUnchecked = cmp.Or(v.firstUnchecked, err.Error())
		case v.parts[i].rule.OnlyCounts:
			counted = i
		default:
			if v.refused++; len(v.errors) == 0 || len(v.errors) < min(batch.MaxRecordErrors, *v.ErrorsLeft) {
				v.errors = append(v.errors, batch.RecordError{Index: v.index, Message: reason(i)})
			}
			return
		}
	}
	if counted < 0 {
		v.unchecked++
	} else if v.counted++; v.counted == 1 {
		v.firstCounted = reason(counted)
	}
}

func (v *validator) result() *batch.Refusal {
	if v.refused > 0 {
		v.count("refused", v.refused)
		v.log("records refused by the validation of schemas", v.refused, v.errors[0].Message)
		refusal := &batch.Refusal{Code: wire.ErrInvalidRecord, ByLog: true, Message: fmt.Sprintf("Topic %s validates its records, and refuses %d of this batch. %s", v.Topic, v.refused, v.errors[0].Message)}
		refusal.Records = v.errors[:min(len(v.errors), *v.ErrorsLeft)]
		*v.ErrorsLeft -= len(refusal.Records)
		return refusal
	}
	if v.counted > 0 {
		v.count("counted", v.counted)
		v.log("records would be refused by the validation of schemas", v.counted, v.firstCounted)
	}
	if v.unchecked > 0 {
		v.count("unchecked", v.unchecked)
	}
	if v.unchecked > 0 && v.firstUnchecked != "" {
		v.log("records accepted without a complete validation", v.unchecked, v.firstUnchecked)
	}
	return nil
}

func (v *validator) count(outcome string, records int) {
	if !v.IsTrial {
		v.s.opts.CountInvalid(v.Topic, outcome, records)
	}
}

// log names a producer of invalid records, unless that was done a short time ago.
func (v *validator) log(what string, records int, reason string) {
	if v.IsTrial {
		return
	}
	caller, state, now := v.Client.Caller(), &v.s.verdicts, v.s.now()
	caller.ClientID = caller.ClientID[:min(len(caller.ClientID), 255)]
	key := fmt.Sprint(what, v.Topic, caller)
	state.mu.Lock()
	if len(state.loggedAt) >= maxLogged {
		maps.DeleteFunc(state.loggedAt, func(_ string, at time.Duration) bool { return now-at >= logInterval })
	}
	at, isKnown := state.loggedAt[key]
	isDue := isKnown && now-at >= logInterval || !isKnown && len(state.loggedAt) < maxLogged
	if isDue {
		state.loggedAt[key] = now
	}
	state.mu.Unlock()
	if isDue {
		v.s.opts.Log.Warn(what, "topic", v.Topic, "principal", caller.Principal.String(), "host", caller.Host, "client", caller.ClientID, "records", records, "reason", reason)
	}
}
