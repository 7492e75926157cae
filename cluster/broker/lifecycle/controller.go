package lifecycle

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/quorum"
)

// Controller decides and commits changes of the metadata. It exists on every node, but only the one
// that leads the quorum can make changes. Any goroutine may call it. It does not serve the calls
// that other brokers make to the controller: the [Supervisor] does.
type Controller struct {
	quorum    *quorum.Quorum
	deletions *Deletions

	// deciding is a lock: it holds a token while a change is decided and committed. It is locked
	// before the image is read, and unlocked when the new records have taken effect. So the next
	// decision sees these records. It is a channel and not a mutex, so that a caller stops waiting
	// for it when its context ends.
	deciding chan struct{}
	// isLastChangeUncertain is true if it is not known whether the last change was committed. It is
	// used only while deciding is locked.
	isLastChangeUncertain bool
	noChange              noChangeResponses // used only while deciding is locked
}

// NewController returns a controller over the quorum. If deletions is nil, the name of a deleted
// topic can be used again at once.
func NewController(q *quorum.Quorum, deletions *Deletions) *Controller {
	return &Controller{quorum: q, deletions: deletions, deciding: make(chan struct{}, 1)}
}

// ErrForgotten is the result of a repeated request if the first one with the same id made the
// change, but its response was not kept.
var ErrForgotten = errors.New("the change was made by an earlier request with the same id, whose response was not kept")

// Change calls decide with the newest metadata, and commits the records that decide returns. Change
// returns when the records have taken effect on this broker. If decide returns no records, nothing
// is committed. On a broker that is not the controller, Change returns [quorum.ErrNotLeader]
// without a call of decide.
func (c *Controller) Change(ctx context.Context, decide func(*metadata.Image) []metadata.Record) error {
	id, err := NewRequestID()
	if err != nil {
		return err
	}
	_, _, err = c.ChangeOnce(ctx, id, func(m *metadata.Image) ([]metadata.Record, []byte) { return decide(m), nil })
	return err
}

// NewRequestID returns a random request id.
func NewRequestID() (id metadata.RequestID, err error) {
	if _, err := rand.Read(id[:]); err != nil {
		return id, fmt.Errorf("draw a request id: %w", err)
	}
	return id, nil
}

// noChangeResponses keeps the responses to the newest thousand requests that changed nothing. These
// responses are not in the log. They are needed if a copy of such a request arrives late, from a
// connection that the sender has given up. A new decision about the copy could make the change,
// although the client has already got the response that the change was refused.
type noChangeResponses struct {
	byRequest map[metadata.RequestID][]byte
	order     []metadata.RequestID
}

const (
	maxNoChangeResponses     = 1000
	maxNoChangeResponseBytes = 4 << 10 // longer responses are not kept
)

func (d *noChangeResponses) add(id metadata.RequestID, response []byte) {
	if response == nil || len(response) > maxNoChangeResponseBytes {
		return
	}
	if d.byRequest == nil {
		d.byRequest = map[metadata.RequestID][]byte{}
	}
	if len(d.order) >= maxNoChangeResponses {
		delete(d.byRequest, d.order[0])
		d.order = d.order[1:]
	}
	d.byRequest[id] = response
	d.order = append(d.order, id)
}

// ChangeOnce is like Change, for a request that may be sent again with the same id, to this
// controller or to the next. If the request has made its change already, ChangeOnce does not call
// decide. It returns the response that decide returned the first time, and isRepeated is true. It
// does the same if this controller has already decided that the request changes nothing.
//
// A response longer than [metadata.MaxReplyBytes] is not kept, and ChangeOnce returns nil in place
// of it. If the request is then repeated, ChangeOnce returns [ErrForgotten].
//
// If the records create a topic with the name of a deleted one, ChangeOnce may wait for the brokers
// ([Deletions]), and then calls decide again. Other changes go on meanwhile.
func (c *Controller) ChangeOnce(ctx context.Context, id metadata.RequestID, decide func(*metadata.Image) (records []metadata.Record, response []byte)) (response []byte, isRepeated bool, err error) {
	for {
		if response, isRepeated, err = c.tryChange(ctx, id, decide); !errors.Is(err, errDeletionPending) {
			return response, isRepeated, err
		}
		if err := c.deletions.await(ctx); err != nil {
			return nil, false, err
		}
	}
}

var errDeletionPending = errors.New("a broker may not have applied the deletion of a topic")

// tryChange is ChangeOnce, but returns errDeletionPending instead of waiting for the brokers.
func (c *Controller) tryChange(ctx context.Context, id metadata.RequestID, decide func(*metadata.Image) ([]metadata.Record, []byte)) (response []byte, isRepeated bool, err error) {
	select {
	case c.deciding <- struct{}{}:
	case <-ctx.Done():
		return nil, false, fmt.Errorf("wait for other changes of the metadata: %w", ctx.Err())
	}
	defer func() { <-c.deciding }()
	term := c.quorum.LeaderTerm()
	if term == 0 {
		return nil, false, quorum.ErrNotLeader
	}
	if c.isLastChangeUncertain {
		if err := c.quorum.Barrier(ctx); err != nil {
			return nil, false, err
		}
		c.isLastChangeUncertain = false
	}
	switch response, known := c.quorum.Reply(id); {
	case known && response == nil:
		return nil, true, ErrForgotten
	case known:
		return response, true, nil
	}
	if response, known := c.noChange.byRequest[id]; known {
		return response, true, nil
	}
	image := c.quorum.Image()
	records, response := decide(image)
	if len(records) == 0 {
		c.noChange.add(id, response)
		return response, false, nil
	}
	if err := metadata.CheckLevel(image, records); err != nil {
		return nil, false, err
	}
	if isBlocked, err := c.deletions.blocks(ctx, image, records); err != nil {
		return nil, false, err
	} else if isBlocked {
		return nil, false, errDeletionPending
	}
	if len(response) > metadata.MaxReplyBytes {
		response = nil
	}
	err = c.propose(ctx, metadata.Command{Term: term, Request: id, Reply: response, Records: records})
	c.isLastChangeUncertain = errors.Is(err, quorum.ErrOutcomeUnknown)
	return response, false, err
}

// propose commits a change, in parts if it is large. The caller has locked deciding, so no other
// command of this controller comes between the parts. If this controller fails before the last
// part, the next command of any controller drops the parts that were committed.
func (c *Controller) propose(ctx context.Context, command metadata.Command) error {
	parts, err := metadata.Split(command.Records)
	if err != nil {
		return err
	}
	if len(parts) == 1 {
		_, err := c.quorum.Propose(ctx, command)
		return err
	}
	change, err := NewRequestID()
	if err != nil {
		return err
	}
	for i, records := range parts {
		part := metadata.Command{Term: command.Term, Part: metadata.Part{Change: change, Number: i, More: i < len(parts)-1}, Records: records}
		if !part.Part.More {
			part.Request, part.Reply = command.Request, command.Reply
		}
		if _, err := c.quorum.Propose(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

// Image returns the newest applied metadata.
func (c *Controller) Image() *metadata.Image { return c.quorum.Image() }

// IsActive reports whether this broker is the controller, and ready to decide.
func (c *Controller) IsActive() bool { return c.quorum.LeaderTerm() != 0 }

// Quorum returns the state of the quorum as this broker sees it.
func (c *Controller) Quorum() (quorum.Status, error) { return c.quorum.Status() }
