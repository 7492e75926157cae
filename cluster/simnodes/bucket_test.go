//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

// simBucket is a store in memory that takes time, and fails in the ways of a real one.
type simBucket struct {
	now  store.Memory
	ever store.Memory // also has what was deleted
	// onDelete is called before an object is deleted.
	onDelete func(name string)
	requests chan *simNode // gets the node of each request while somebody waits
	count    atomic.Int64  // of all requests

	mu     sync.Mutex // no other lock is taken under it
	random *rand.Rand
	fault  string  // "": none
	share  float64 // of the requests that have the fault
}

var bucketFaults = []string{"fails", "hangs", "fails after success", "completes late", "lists late", "flips bits"}

var errBucket = errors.New("injected: the bucket fails")

func (b *simBucket) setFault(fault string, share float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fault, b.share = fault, share
}

// begin waits for the time of a request. It returns the request's fault, and a random number.
func (b *simBucket) begin(ctx context.Context) (fault string, number int, err error) {
	b.count.Add(1)
	b.mu.Lock()
	if number = b.random.IntN(1 << 30); b.random.Float64() < b.share {
		fault = b.fault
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

func (b *simBucket) Put(ctx context.Context, name string, content []byte) error {
	fault, number, err := b.begin(ctx)
	content = append([]byte(nil), content...)
	put := func() { _, _ = b.ever.Put(ctx, name, content), b.now.Put(ctx, name, content) }
	switch {
	case err != nil:
		return err
	case fault == "completes late":
		time.AfterFunc(time.Duration(number%10_000)*time.Millisecond, put)
		return errBucket
	case fault == "fails after success":
		err = errBucket
	}
	put()
	return err
}

func (b *simBucket) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	fault, number, err := b.begin(ctx)
	if err == nil {
		buffer, err = b.now.Get(ctx, name, limit, buffer)
	}
	if err == nil && fault == "flips bits" {
		buffer[number/8%len(buffer)] ^= 1 << (number % 8)
	}
	return buffer, err
}

func (b *simBucket) List(ctx context.Context, folder, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		fault, number, err := b.begin(ctx)
		if err != nil {
			yield("", err)
			return
		}
		var names []string
		for name := range b.now.List(ctx, folder, after) {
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

func (b *simBucket) Delete(ctx context.Context, name string) error {
	if _, _, err := b.begin(ctx); err != nil {
		return err
	}
	b.onDelete(name)
	return b.now.Delete(ctx, name)
}

// nodeBucket is a simBucket as one node uses it.
type nodeBucket struct {
	*simBucket
	node *simNode
}

func (b nodeBucket) announce() {
	select {
	case b.requests <- b.node:
	default:
	}
}

func (b nodeBucket) Put(ctx context.Context, name string, content []byte) error {
	b.announce()
	return b.simBucket.Put(ctx, name, content)
}

func (b nodeBucket) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	b.announce()
	return b.simBucket.Get(ctx, name, limit, buffer)
}
