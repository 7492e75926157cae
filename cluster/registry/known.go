package registry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

// schemaName is the key of the cache of ids.
type schemaName struct {
	kind, value string // "ids" and an id, or "guids" and a GUID
	format      string // the query
}

// knownSchema is a schema as the leader has sent it. It is not changed once it is in the cache.
type knownSchema struct {
	Schema   store.Schema // with the text in the format that was asked for
	Reader   string       // a subject by which the caller may read it
	Removals int64        // see [store.Tx.Removals]
	readers  []reader     // those of all callers so far, the newest first
}

type reader struct {
	subject  string
	removals int64 // when the subject had the schema
}

// removalCount is the newest count of permanent deletions that the leader has sent. One answer renews all cached schemas.
type removalCount struct {
	n       int64
	askedAt time.Duration
}

const (
	// maxReaderAge is for how long a broker trusts that a subject has a schema, while there is a leader.
	maxReaderAge = time.Second
	maxReaders   = 32
	// refreshTimeout is how long a broker waits for the leader if it has an older answer.
	refreshTimeout = 250 * time.Millisecond
)

func noSchema(name string) error { return failure(subjects.CodeNoSchema, "Schema %s not found.", name) }

// schemasNamed returns the schema with an id, or those with a GUID.
func schemasNamed(tx *store.Tx, kind, value string) (out []*store.Schema) {
	var ids []int32
	if kind == "guids" {
		ids = slices.Collect(tx.IDsWithGUID(strings.ToLower(value)))
	} else if id, err := strconv.ParseInt(value, 10, 32); err == nil {
		ids = []int32{int32(id)}
	}
	for _, id := range ids {
		if s := tx.Schema(id); s != nil && !s.IsRetired {
			out = append(out, s)
		}
	}
	return out
}

// readableSchema returns the schema with an id or a GUID, and a subject by which the caller may read it.
func (c *call) readableSchema(tx *store.Tx, kind, value string) (*store.Schema, string, error) {
	found := schemasNamed(tx, kind, value)
	for _, s := range found {
		if s.Subject != "" && c.reads(s.Subject) {
			return s, s.Subject, nil
		}
		if subject := c.readerOf(tx, s.ID); subject != "" {
			return s, subject, nil
		}
	}
	for _, s := range found {
		for v := range tx.Uses(s.ID, "") {
			c.s.opts.Access.LogDenial(c.Caller, auth.Read, topicOf(v.Subject))
			return nil, "", failure(subjects.CodeForbidden, "%s may read no subject that has schema %s. That needs the permission READ or WRITE on the subject's topic.", c.Caller.Principal, value)
		}
	}
	return nil, "", noSchema(strconv.Quote(value))
}

// getKnown is the leader's part of getSchema. The text follows the JSON in a line of its own, so that no broker has to escape it.
func (c *call) getKnown() (any, error) {
	k, err := c.readKnown(c.params[0], c.params[1])
	if err != nil {
		return nil, err
	}
	text := k.Schema.Text
	k.Schema.Text = ""
	head, err := json.Marshal(k)
	return rawText(string(head) + "\n" + text), err
}

func (c *call) readKnown(kind, value string) (*knownSchema, error) {
	return glance(c, func(tx *store.Tx) (*knownSchema, error) {
		s, subject, err := c.readableSchema(tx, kind, value)
		if err != nil {
			return nil, err
		}
		k := &knownSchema{Schema: store.Schema{Content: s.Content, GUID: s.GUID}, Reader: subject, Removals: tx.Removals()}
		if hashVersionOf(s) == ownSpelling {
			k.Schema.Hashes = s.Hashes[:1] // describe reports its version
		}
		k.Schema.Text, err = c.formatted(tx, s)
		return k, err
	})
}

func (c *call) askForSchema(ctx context.Context, name schemaName, patience time.Duration) (*knownSchema, error) {
	if b := leader(c.s.opts.Image()); b != nil && b.Broker == c.s.opts.Broker {
		own := *c
		own.ctx = ctx
		if k, err := own.readKnown(name.kind, name.value); !errors.Is(err, store.ErrNotLeader) {
			return k, err
		}
	}
	question := c.Request
	if question.URL = "/kraftgo/known/" + name.kind + "/" + url.PathEscape(name.value); name.format != "" {
		question.URL += "?format=" + url.QueryEscape(name.format)
	}
	response := c.s.askLeader(ctx, question, false, patience)
	if err := response.err(); err != nil {
		return nil, err
	}
	head, text, _ := bytes.Cut(response.Body, []byte("\n"))
	k := &knownSchema{}
	err := json.Unmarshal(head, k)
	k.Schema.Text = string(text)
	return k, err
}

func (k *knownSchema) bytes() int {
	n := len(k.Schema.Text) + len(k.Schema.Metadata) + len(k.Schema.RuleSet)
	for _, r := range k.Schema.References {
		n += 50 + len(r.Name) + len(r.Subject)
	}
	return n
}

// knownSchema returns the schema of the path from the cache, or from the leader.
func (c *call) knownSchema() (*knownSchema, error) {
	if subject := c.query.Get("subject"); strings.HasPrefix(subject, ":.") && !strings.HasPrefix(subject, ":.:") {
		_, err := cleanSubject(subject) // the id is that of another context
		return nil, err
	}
	name := schemaName{c.route.path[1], c.params[0], c.query.Get("format")}
	last, isCached := c.s.known.get(name)
	ctx, patience, hasFallback := c.ctx, leaderWait, false
	if isCached {
		if i := slices.IndexFunc(last.readers, func(r reader) bool { return c.reads(r.subject) }); i >= 0 {
			if now := c.s.removals.Load(); now.n == last.readers[i].removals && c.s.isFresh(now.askedAt, maxReaderAge) {
				return last, nil
			}
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, refreshTimeout)
			defer cancel()
			patience, hasFallback = 0, true
		}
	}
	askedAt := c.s.now()
	next, err := c.askForSchema(ctx, name, patience)
	if err != nil {
		if status := errorResponse(err).Status; hasFallback && status >= http.StatusInternalServerError {
			return last, nil
		} else if hasFallback || status == http.StatusNotFound {
			c.s.known.remove(name)
		}
		return nil, err
	}
	if last := c.s.removals.Load(); last == nil || last.askedAt < askedAt {
		c.s.removals.CompareAndSwap(last, &removalCount{next.Removals, askedAt}) // it fails only if another answer has come
	}
	// A GUID can stand for several schemas, and the readers of one need not be those of another.
	if next.readers = []reader{{next.Reader, next.Removals}}; isCached && isSameContent(&last.Schema.Content, &next.Schema.Content) {
		for _, r := range last.readers {
			if r.subject != next.Reader && len(next.readers) < maxReaders {
				next.readers = append(next.readers, r)
			}
		}
	}
	c.s.known.put(name, next, next.bytes()+len(name.format)+len(name.value)+100*len(next.readers))
	return next, nil
}

func (c *call) getSchema() (any, error) {
	k, err := c.knownSchema()
	if err != nil {
		return nil, err
	}
	return c.describe(store.Version{}, &k.Schema, k.Schema.Text), nil
}

func (c *call) getSchemaText() (any, error) {
	k, err := c.knownSchema()
	if err != nil {
		return nil, err
	}
	return rawText(k.Schema.Text), nil
}
