package simulated

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

// Bucket is a store in memory that takes time, and fails in the ways of a real one.
type Bucket struct {
	Now  store.Memory
	Ever store.Memory // also has what was deleted
	// OnDelete is called before an object is deleted.
	OnDelete func(name string)
	Count    atomic.Int64 // of all requests
	denied   atomic.Pointer[[]string]

	mu     sync.Mutex // no other lock is taken under it
	random *rand.Rand
	fault  string  // "": none
	share  float64 // of the requests that have the fault
	// absence is Absent or "", up to the time absenceEnd.
	absence    string
	absenceEnd time.Time
}

// NewBucket returns an empty bucket without a fault.
func NewBucket(random *rand.Rand) *Bucket { return &Bucket{random: random, OnDelete: func(string) {}} }

// BucketFaults are the faults that a bucket can have.
var BucketFaults = []string{"fails", "hangs", "fails after success", "completes late", "lists late", "flips bits", Absent}

// Absent is the fault of a store that answers "not found" for every object, and lists none. It comes
// in outages of a second or more, and not for single requests.
const Absent = "is absent"

var errBucket = errors.New("injected: the bucket fails")

// SetFault gives a share of the requests one of [BucketFaults], or with "" none.
func (b *Bucket) SetFault(fault string, share float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fault, b.share = fault, share
}

// Deny refuses the reads and deletions that begin with one of some texts, such as "get packs/" or
// "delete ". It replaces the texts of the last call.
func (b *Bucket) Deny(prefixes ...string) { b.denied.Store(&prefixes) }

func (b *Bucket) checkRight(request string) error {
	matches := func(prefix string) bool { return strings.HasPrefix(request, prefix) }
	if denied := b.denied.Load(); denied != nil && slices.ContainsFunc(*denied, matches) {
		return errors.New("injected: access denied to " + request)
	}
	return nil
}

// begin waits for the time of a request. It returns the request's fault, and a random number.
func (b *Bucket) begin(ctx context.Context) (fault string, number int, err error) {
	b.Count.Add(1)
	b.mu.Lock()
	if number = b.random.IntN(1 << 30); b.random.Float64() < b.share {
		fault = b.fault
	}
	if b.fault == Absent {
		fault = b.drawAbsenceLocked()
	}
	b.mu.Unlock()
	delay := time.Duration(number) % (60 * time.Millisecond)
	if fault == "hangs" {
		delay = time.Duration(number%4000) * time.Millisecond
	}
	select {
	case <-ctx.Done():
		return fault, number, ctx.Err()
	case <-time.After(delay):
	}
	if fault == "fails" {
		err = errBucket
	}
	return fault, number, err
}

func (b *Bucket) drawAbsenceLocked() string {
	if now := time.Now(); now.After(b.absenceEnd) {
		b.absenceEnd = now.Add(time.Second)
		b.absence = ""
		if b.random.Float64() < b.share {
			b.absence = Absent
		}
	}
	return b.absence
}

// Put implements [store.Store].
func (b *Bucket) Put(ctx context.Context, name string, content []byte) error {
	fault, number, err := b.begin(ctx)
	content = append([]byte(nil), content...)
	put := func() error {
		if err := b.Now.Put(ctx, name, content); err != nil {
			return err
		}
		return b.Ever.Put(ctx, name, content)
	}
	switch {
	case err != nil:
		return err
	case fault == Absent:
		return store.ErrNotFound
	case fault == "completes late":
		time.AfterFunc(time.Duration(number%10_000)*time.Millisecond, func() { _ = put() }) // the caller has its error
		return errBucket
	case fault == "fails after success":
		err = errBucket
	}
	return errors.Join(put(), err)
}

// Get implements [store.Store].
func (b *Bucket) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	fault, number, err := b.begin(ctx)
	if err == nil {
		err = b.checkRight("get " + name)
	}
	if err == nil && fault == Absent {
		err = store.ErrNotFound
	}
	if err == nil {
		buffer, err = b.Now.Get(ctx, name, limit, buffer)
	}
	if err == nil && fault == "flips bits" {
		buffer[number/8%len(buffer)] ^= 1 << (number % 8)
	}
	return buffer, err
}

// List implements [store.Store].
func (b *Bucket) List(ctx context.Context, folder, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		fault, number, err := b.begin(ctx)
		if err != nil {
			yield("", err)
			return
		}
		if fault == Absent {
			return
		}
		var names []string
		for name := range b.Now.List(ctx, folder, after) {
			names = append(names, name)
		}
		if fault == "lists late" {
			names = names[:max(0, len(names)-1-number%3)]
		}
		for _, name := range names {
			if !yield(name, nil) {
				return
			}
		}
	}
}

// Delete implements [store.Store].
func (b *Bucket) Delete(ctx context.Context, name string) error {
	if fault, _, err := b.begin(ctx); err != nil || fault == Absent {
		return err
	}
	if err := b.checkRight("delete " + name); err != nil {
		return err
	}
	b.OnDelete(name)
	return b.Now.Delete(ctx, name)
}
