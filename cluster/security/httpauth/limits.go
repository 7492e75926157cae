package httpauth

import (
	"context"
	"errors"
	"hash/maphash"
	"net/netip"
	"sync"
	"time"
)

// Limits slows the guessing of passwords. It locks no name or address out: all callers behind a proxy
// have its address, and any of them can send any name.
//
// A login takes its turn in three queues: of its password, of its user name, and of its address. The
// first two are for that address alone. A queue with many failures pauses after each further one. So a
// thousand programs with one outdated password hold one place in the queue of their name, and a
// thousand guesses for one name hold one place in that of their address.
//
// The zero value is ready. Any goroutine may call Try.
type Limits struct {
	mu     sync.Mutex
	queues map[queueKey]*queue
}

// pace is the rule of a kind of queue.
type pace struct {
	turns        int // logins that are checked at a time
	freeFailures int // until the pauses begin
	pause        time.Duration
}

var (
	passwordPace = &pace{turns: 1, freeFailures: 5, pause: 100 * time.Millisecond}
	namePace     = &pace{turns: 1, freeFailures: 5, pause: 2 * time.Second}
	addressPace  = &pace{turns: 2, freeFailures: 50, pause: 200 * time.Millisecond}
)

const (
	failureMemory = time.Minute // a queue forgets its failures after so long without one
	maxWait       = 10 * time.Second
	maxQueues     = 10_000 // besides those in use, which the limit on connections bounds
)

// ErrTooManyLogins is the error of a login that did not get its turn in time, and was not checked.
var ErrTooManyLogins = errors.New("too many logins from this address are waiting")

// TooManyLoginsText explains [ErrTooManyLogins] to the caller.
const TooManyLoginsText = "Too many logins from your address are waiting, and yours was not tried. Try again in a moment."

type queueKey struct {
	pace    *pace
	network netip.Prefix
	hash    uint64 // a name may be long, and a password must not stay in memory
}

var hashSeed = maphash.MakeSeed()

type queue struct {
	key   queueKey
	turns chan struct{} // has an element for each turn that is taken

	// Limits.mu guards these.
	logins       int // that wait, or have a turn
	failures     int
	failedAt     time.Time
	hasSucceeded bool // only for a name
}

// Try calls check when the login has its turn, and returns its error. Every error counts as a failure,
// since a caller that hangs up early has learned as much as one that waits for the refusal.
func (l *Limits) Try(ctx context.Context, from netip.Addr, user, password string, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	// One machine can have all addresses of an IPv6 network.
	network, _ := from.Prefix(min(from.BitLen(), 64)) // the length is valid
	keys := []queueKey{
		{passwordPace, network, maphash.Comparable(hashSeed, [2]string{user, password})},
		{namePace, network, maphash.String(hashSeed, user)},
		{addressPace, network, 0},
	}
	var held []*queue
	var pauses [3]time.Duration
	defer func() {
		for i, q := range held {
			l.endTurn(q, pauses[i])
		}
	}()
	for _, key := range keys {
		q, hasSucceeded := l.join(key)
		select {
		case q.turns <- struct{}{}:
			held = append(held, q)
		case <-ctx.Done():
			l.leave(q)
			return ErrTooManyLogins
		}
		// A name that has logged in from here does not wait behind guesses for other names.
		if hasSucceeded {
			break
		}
	}
	err := check()
	pauses = l.count(held, err == nil)
	return err
}

// count records the result of a login in its queues, and returns how long each of them pauses.
func (l *Limits) count(held []*queue, isAccepted bool) (pauses [3]time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ofPassword, ofName := held[0], held[1]
	if isAccepted {
		ofName.hasSucceeded = true
		return pauses
	}
	if ofPassword.hasRecentFailure() {
		held = held[:1] // a repetition is no new guess
	}
	for i, q := range held {
		if !q.hasRecentFailure() {
			q.failures = 0
		}
		q.failures++
		q.failedAt = time.Now()
		if q.failures >= q.key.pace.freeFailures {
			pauses[i] = q.key.pace.pause
		}
	}
	return pauses
}

func (q *queue) hasRecentFailure() bool { return time.Since(q.failedAt) < failureMemory }

func (l *Limits) join(key queueKey) (q *queue, hasSucceeded bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queues == nil {
		l.queues = map[queueKey]*queue{}
	}
	q = l.queues[key]
	if q == nil {
		l.makeRoomLocked()
		q = &queue{key: key, turns: make(chan struct{}, key.pace.turns)}
		l.queues[key] = q
	}
	q.logins++
	return q, q.hasSucceeded
}

// makeRoomLocked forgets a random unused queue of a full table. To refuse new callers instead would let
// the failures of many addresses lock all others out.
func (l *Limits) makeRoomLocked() {
	for key, q := range l.queues {
		if len(l.queues) < maxQueues {
			return
		}
		if q.logins == 0 {
			delete(l.queues, key)
		}
	}
}

func (l *Limits) endTurn(q *queue, pause time.Duration) {
	if pause > 0 {
		time.AfterFunc(pause, func() { l.endTurn(q, 0) })
		return
	}
	<-q.turns
	l.leave(q)
}

func (l *Limits) leave(q *queue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q.logins--
	if q.logins == 0 && !q.hasSucceeded && !q.hasRecentFailure() {
		delete(l.queues, q.key)
	}
}
