//go:build synctests

package simnodes

import (
	"context"
	"iter"

	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
)

// nodeBucket is a bucket as one node uses it.
type nodeBucket struct {
	*simulated.Bucket
	node     *simNode
	requests chan<- *simNode
}

func (b nodeBucket) announce() {
	select {
	case b.requests <- b.node:
	default:
	}
}

func (b nodeBucket) Put(ctx context.Context, name string, content []byte) error {
	b.announce()
	if b.node.isDeniedWrites.Load() {
		return errDenied
	}
	return b.Bucket.Put(ctx, name, content)
}

func (b nodeBucket) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	b.announce()
	if b.node.isDeniedReads.Load() {
		return nil, errDenied
	}
	return b.Bucket.Get(ctx, name, limit, buffer)
}

func (b nodeBucket) List(ctx context.Context, folder, after string) iter.Seq2[string, error] {
	if b.node.isDeniedReads.Load() {
		return func(yield func(string, error) bool) { yield("", errDenied) }
	}
	return b.Bucket.List(ctx, folder, after)
}

func (b nodeBucket) Delete(ctx context.Context, name string) error {
	if b.node.isDeniedWrites.Load() {
		return errDenied
	}
	return b.Bucket.Delete(ctx, name)
}
