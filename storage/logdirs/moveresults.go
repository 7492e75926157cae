package logdirs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/room"
)

// moveFailureLifetime is how long a failed move counts. Nobody may want that move again, and then no
// success would end the failure. With its default delay, the balancer tries again sooner.
const moveFailureLifetime = 30 * time.Minute

// moveResults reports how moves end. The parts of the duty are their target directories, since the
// balancer tries another replica each time. It needs no lock, as moves run one after the other.
type moveResults struct {
	worker   *background.Worker
	expiries map[string]*time.Timer // of the failures, by part
}

func newMoveResults(ctx context.Context, board *background.TaskStatuses) *moveResults {
	return &moveResults{board.Start(ctx, background.DiskMoves, ""), map[string]*time.Timer{}}
}

func (r *moveResults) note(m *move, err error) {
	if errors.Is(err, room.ErrReserved) {
		return // a refusal, and no fault; a disk that fills up has its own report
	}
	part := "to " + m.path
	if expiry := r.expiries[part]; expiry != nil {
		expiry.Stop()
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", m.replica.DirName(), err)
		r.expiries[part] = time.AfterFunc(moveFailureLifetime, func() { r.worker.Forget(part) })
	}
	r.worker.Report(part, err)
}
