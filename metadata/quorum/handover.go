package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/wire"
)

// The functions in this file hand over the leadership of the quorum to another voter (section 3.10
// of the Raft thesis). The leader pauses new requests, waits until the other voter has the whole
// log, and makes the other voter stand for election at once.
//
// raft's own LeadershipTransfer is not used. In v1.8.0 it can wait for ever for a voter that does
// not respond. Then raft refuses every request, even when this node leads in later terms
// (hashicorp/raft #696). With the handover in this file, requests wait for an election timeout at
// most. If the other voter has not taken over by then, this node serves them.

// ErrCannotTakeOver is the result of a handover to a voter that does not respond, or to which a
// handover has failed recently.
var ErrCannotTakeOver = errors.New("that voter cannot take over the leadership of the metadata quorum now")

const (
	// handoverRetryDelay is the time after a failed handover until another handover to the same
	// voter may be tried. It is longer than callTimeout, so that at most one TimeoutNow request to
	// a voter is pending. This matters if the voter's process is suspended: when it resumes, the
	// voter stands for election once for each pending request.
	handoverRetryDelay = 2 * callTimeout
	// handoverPoll is the interval at which handOver checks whether the other voter has the log,
	// and then whether it has taken over.
	handoverPoll = 2 * time.Millisecond
)

// CanTakeOver reports whether a member can take over the leadership from this node. It must have
// responded within an election timeout, and a handover to it must not have failed recently.
func (q *Quorum) CanTakeOver(id wire.UUID) bool {
	f := q.trans.followers.get(raft.ServerID(id.String()))
	return time.Since(f.lastAnsweredRequest) <= q.opts.ElectionTimeout && (f.lastFailedHandover.IsZero() || time.Since(f.lastFailedHandover) > handoverRetryDelay)
}

// MatchIndex returns the index up to which a member has confirmed the log of this node.
func (q *Quorum) MatchIndex(id wire.UUID) wire.Index {
	return wire.Index(q.trans.followers.get(raft.ServerID(id.String())).matchIndex)
}

// Transfer hands the leadership to any other voter that can take over. It tries the voter with the
// longest log first. Like [Quorum.TransferTo], it returns nil only after this node has lost the
// leadership.
func (q *Quorum) Transfer() error {
	members, err := q.members()
	if err != nil {
		return err
	}
	members = slices.DeleteFunc(members, func(m Member) bool { return !m.Votes || m.ID == q.opts.ID || !q.CanTakeOver(m.ID) })
	slices.SortStableFunc(members, func(a, b Member) int { return cmp.Compare(q.MatchIndex(b.ID), q.MatchIndex(a.ID)) })
	err = errors.New("transfer the leadership of the metadata quorum: no other voter can take over now")
	for _, m := range members {
		if err = q.TransferTo(m); err == nil || errors.Is(err, ErrNotLeader) {
			break
		}
	}
	return err
}

// TransferTo hands the leadership to the given voter. It returns nil only after this node has lost
// the leadership, and an error if the other voter has not taken over within an election timeout.
// The error is ErrNotLeader if this node did not lead at the beginning, if another handover is
// running, or if the Quorum is closed.
func (q *Quorum) TransferTo(m Member) error {
	if !q.Leads() {
		return ErrNotLeader
	}
	if !q.CanTakeOver(m.ID) {
		return fmt.Errorf("%w: %s", ErrCannotTakeOver, m.ID)
	}
	drained, ok := q.requests.pause()
	if !ok {
		return fmt.Errorf("%w: another handover is running, or the node is stopping", ErrNotLeader)
	}
	defer q.requests.resume()
	ctx, cancel := context.WithTimeout(context.Background(), q.opts.ElectionTimeout)
	defer cancel()
	if err := q.handOver(ctx, m, drained); err != nil {
		q.trans.followers.update(raft.ServerID(m.ID.String()), func(f *follower) { f.lastFailedHandover = time.Now() })
		return fmt.Errorf("transfer the leadership of the metadata quorum to %s: %w", m.ID, err)
	}
	return nil
}

// handOver waits for the pending requests, and then until the voter m has the whole log. Then it
// makes the voter m stand for election. The caller has paused new requests. The last parameter is a
// channel that is closed when raft has responded to the pending requests. handOver waits for this
// no longer than half an election timeout, since raft may be waiting for a disk that hangs.
func (q *Quorum) handOver(ctx context.Context, m Member, drained <-chan struct{}) error {
	id := raft.ServerID(m.ID.String())
	select {
	case <-drained:
	case <-time.After(q.opts.ElectionTimeout / 2):
	}
	if !waitUntil(ctx, func() bool { return !q.Leads() || q.trans.followers.get(id).matchIndex >= q.raft.LastIndex() }) {
		return errors.New("it did not get the whole log in time")
	}
	if !q.Leads() {
		return nil // another node may lead already, and a TimeoutNow request could depose it
	}
	failed := make(chan error, 1)
	go func() { // ends after callTimeout at the latest
		if err := q.trans.sendTimeoutNow(id, memberAddress(m.ID, m.Address)); err != nil {
			failed <- err
		}
	}()
	var err error
	done := func() bool {
		select {
		case err = <-failed:
		default:
		}
		return err != nil || !q.Leads()
	}
	if !waitUntil(ctx, done) {
		return errors.New("it got a TimeoutNow request, and has not taken over in time")
	}
	return err
}

// waitUntil calls the function done at the interval handoverPoll, until that function returns true.
// waitUntil returns false if ctx ends first.
func waitUntil(ctx context.Context, done func() bool) bool {
	tick := time.NewTicker(handoverPoll)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
	return true
}
