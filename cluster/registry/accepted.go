package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
	"github.com/kraftgo/kraftgo/replication/replica"
)

// acceptKey is the question whether the keys or values of a topic may have a schema.
type acceptKey struct {
	// subject is the subject that must have the schema. With hasName, the name of the schema's record follows.
	subject  string
	hasName  bool
	isFull   bool
	isStrict bool
	name     schemaID
}

// accepted is the answer.
type accepted struct {
	id       int32
	err      error           // nil: yes
	parsed   schema.Schema   // nil unless the validation is full, or there are messages
	messages map[string]bool // as in acceptance
	askedAt  atomic.Int64    // as [Service.now] counts
}

const (
	// maxAcceptedAge is for how long a broker trusts that a subject has a schema, while there is a leader.
	maxAcceptedAge = 5 * time.Second
	// maxRejectedAge is the same for the opposite, if records are only counted. A refusal needs a new answer.
	maxRejectedAge = time.Second
	// firstAnswerWait is how long a batch waits for a leader before its producer is told to try again.
	firstAnswerWait = time.Second
	// countingPause is for how long records that are only counted do not wait for a leader that has not answered.
	countingPause = time.Second
	// maxRejections limits the questions of one batch, since data without a schema can seem to have any id.
	maxRejections = 4
)

func keyOf(rule *replica.SchemaRule, name schemaID) acceptKey {
	return acceptKey{subject: rule.Subject, hasName: rule.HasRecordName, isFull: rule.IsFull, isStrict: rule.IsStrict, name: name}
}

// lookUp returns the answer for a schema if that needs no waiting, or nil.
func (v *validator) lookUp(p *part, name schemaID) *accepted {
	key := keyOf(p.rule, name)
	// Keys and values can ask the same question, and only a part that is counted may go without an answer.
	if a := v.answers[key]; a != nil && (a != unanswered || p.rule.OnlyCounts) {
		return a
	}
	a, isCached := v.s.verdicts.accepted.get(key)
	switch {
	case isCached && a.err == nil && v.s.isFresh(time.Duration(a.askedAt.Load()), maxAcceptedAge):
	case isCached && p.rule.OnlyCounts && a.err != nil && v.s.isFresh(time.Duration(a.askedAt.Load()), maxRejectedAge):
	case p.rejections < maxRejections && (!p.rule.OnlyCounts || v.s.now()-time.Duration(v.s.verdicts.failedAt.Load()) >= countingPause):
		return nil
	case !isCached || a.err != nil:
		return unanswered
	}
	return a
}

// unanswered stands for a schema that was not asked for, or without success.
var unanswered = &accepted{err: errUnchecked}

// resolve gets the answer that the validator lacks. It returns an error if the batch cannot be accepted without it.
func (v *validator) resolve() error {
	p := v.missing
	key, now := keyOf(p.rule, p.name), v.s.now()
	last, isCached := v.s.verdicts.accepted.get(key)
	hasFallback, wait := isCached && last.err == nil && !p.needsNewAnswer, firstAnswerWait
	p.needsNewAnswer = false
	if hasFallback {
		last.askedAt.Store(int64(now)) // other batches go on meanwhile
	}
	if hasFallback || p.rule.OnlyCounts {
		wait = 0
	}
	if v.answers == nil {
		v.answers, v.fallbacks = map[acceptKey]*accepted{}, map[*accepted]bool{}
	}
	v.Client.BeginWait()
	a, err := v.s.ask(v.Client.Context(), key, wait)
	switch {
	case err == nil:
		a.askedAt.Store(int64(now))
		v.s.verdicts.accepted.put(key, a, len(key.subject)+a.bytes())
	case hasFallback:
		a, v.fallbacks[last] = last, true
	case p.rule.OnlyCounts:
		a = unanswered
		v.s.verdicts.failedAt.Store(int64(v.s.now()))
	default:
		return err
	}
	if a.err != nil {
		p.rejections++
	}
	v.answers[key] = a
	v.parts[0].last, v.parts[1].last = nil, nil // either may have an older answer to this question
	return nil
}

func (a *accepted) bytes() int {
	if a.parsed == nil {
		return 0
	}
	const nameBytes = 128
	return a.parsed.MemoryBytes() + nameBytes*len(a.messages)
}

// acceptance is the leader's answer.
type acceptance struct {
	ID     int32
	Source *schema.Source `json:",omitempty"`
	// Messages has the only messages of a Protobuf file that are accepted, or is nil. It comes with the source.
	Messages map[string]bool `json:",omitempty"`
}

// ask asks the leader. An error says that there is no answer.
func (s *Service) ask(ctx context.Context, key acceptKey, wait time.Duration) (*accepted, error) {
	path := "/kraftgo/accepted/ids/" + strconv.Itoa(int(key.name.number))
	if key.name.number == 0 {
		path = "/kraftgo/accepted/guids/" + formatGUID(key.name.guid)
	}
	parsed, isParsed := s.parsed.get(key.name.number)
	query := url.Values{"subject": {key.subject}, "named": {strconv.FormatBool(key.hasName)}, "source": {strconv.FormatBool(key.isFull && !isParsed)}}
	query.Set("messages", strconv.FormatBool(key.hasName))
	query.Set("strict", strconv.FormatBool(key.isStrict))
	bounded, cancel := context.WithTimeout(ctx, wait+refreshTimeout)
	defer cancel()
	response := s.askLeader(bounded, Request{Method: http.MethodGet, URL: path + "?" + query.Encode(), IsBroker: true}, false, wait)
	var answer acceptance
	err := response.err()
	if err == nil {
		err = json.Unmarshal(response.Body, &answer)
	}
	needsSchema := key.isFull || answer.Messages != nil
	if err == nil && needsSchema && !isParsed {
		if parsed, isParsed = s.parsed.get(answer.ID); !isParsed {
			parsed, err = s.parseWithID(ctx, answer.ID, *answer.Source)
		}
	}
	if e, ok := errors.AsType[*subjects.Error](err); ok && e.Status() < http.StatusInternalServerError {
		return &accepted{err: errors.New(e.Message)}, nil
	}
	a := &accepted{id: answer.ID, messages: answer.Messages}
	if needsSchema {
		a.parsed = parsed
	}
	return a, err
}

// getAccepted is the leader's part of ask.
func (c *call) getAccepted() (any, error) {
	if !c.IsBroker {
		return nil, failure(subjects.CodeForbidden, "This path is for brokers.")
	}
	return glance(c, func(tx *store.Tx) (acceptance, error) {
		reason := fmt.Sprintf("the registry has no schema %s", c.params[1])
		for _, s := range schemasNamed(tx, c.params[0], c.params[1]) {
			subject := c.query.Get("subject")
			if c.flag("named") {
				subject += s.Name
			}
			if c.flag("messages") && s.Type == string(schema.Protobuf) && s.Name != "" {
				names := registeredMessages(tx, s.ID, c.query.Get("subject"))
				if len(names) > 0 && (c.flag("strict") || !names[s.Name]) {
					source, err := sourceOf(tx, &s.Content)
					return acceptance{ID: s.ID, Source: &source, Messages: names}, err
				}
			}
			for v := range tx.UsesIn(s.ID, subject) {
				if v.IsDeleted {
					continue
				}
				if !c.flag("source") {
					return acceptance{ID: s.ID}, nil
				}
				source, err := sourceOf(tx, &s.Content)
				return acceptance{ID: s.ID, Source: &source}, err
			}
			reason = fmt.Sprintf("its schema %s is no version of the subject %q", c.params[1], subject)
		}
		return acceptance{}, failure(subjects.CodeNoSchema, "%s", reason)
	})
}
