//go:build synctests

package simnodes

import (
	"context"

	"github.com/kraftgo/kraftgo/cluster/internal/simulated"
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
	return b.Bucket.Put(ctx, name, content)
}

func (b nodeBucket) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	b.announce()
	return b.Bucket.Get(ctx, name, limit, buffer)
}
