//go:build synctests

package simnodes

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

// slowPieces is a store that takes five seconds for the upload of a piece.
type slowPieces struct{ store.Store }

func (s slowPieces) Put(ctx context.Context, name string, content []byte) error {
	if strings.HasPrefix(name, bucket.PiecesFolder) {
		time.Sleep(5 * time.Second)
	}
	return s.Store.Put(ctx, name, content)
}

func TestAPieceMayTakeSeveralPoints(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.openBucket = func(*simNode) *bucket.Bucket { return h.bucketIn(slowPieces{h.store}) }
		h.found()
		h.write(10)
		h.wait(2*time.Minute, "the records leave the disk", func() bool { return h.nodes[0].replica(h.newest().Topic("three"), 0).Log().Size() == 0 })
		h.awaitSweep()
		h.check()
	})
}
