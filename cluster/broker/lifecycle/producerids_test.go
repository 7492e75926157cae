package lifecycle_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// While the controller does not answer, each caller waits until its own context ends. Callers that
// have begun to wait earlier do not make it wait longer. When the controller answers, one block
// serves all callers.
func TestEachProducerIDCallerWaitsForItsOwnTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		isReachable, blocks := false, wire.ProducerID(0)
		ids := lifecycle.NewProducerIDs(func(ctx context.Context) (wire.ProducerID, error) {
			if !isReachable {
				<-ctx.Done()
				return 0, ctx.Err()
			}
			blocks++
			return blocks * control.ProducerIDBlockSize, nil
		})
		begun := time.Now()
		var callers sync.WaitGroup
		for range 5 {
			callers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				if _, err := ids.Next(ctx); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("Next returned error %v, want a context.DeadlineExceeded", err)
				}
			})
		}
		callers.Wait()
		if took := time.Since(begun); took != 30*time.Second {
			t.Errorf("5 concurrent callers waited for %s, want 30s", took)
		}
		isReachable = true
		for i := range wire.ProducerID(5) {
			if id, err := ids.Next(t.Context()); err != nil || id != control.ProducerIDBlockSize+i {
				t.Errorf("got producer id %d, %v; want %d from the first block", id, err, control.ProducerIDBlockSize+i)
			}
		}
	})
}
