package logdirs

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/disk"
)

func TestFailedMovesCountUntilOneSucceedsOrNoneIsWanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		board := background.NewTaskStatuses()
		go board.Run(t.Context())
		b := newBroker(t)
		b.options.First.Duties = board
		b.options.RetryInterval = time.Hour
		refusal := errors.New("refused")
		b.options.Exchange = func(_ disk.Replica, finish func() error) error {
			if refusal != nil {
				return refusal
			}
			return finish()
		}
		s, _ := b.open()
		r := addTo(t, s, b.second)
		move := func(times int) {
			for range times {
				time.Sleep(moveFailureLifetime * 2 / 3)
				if err := s.Move(r.Key(), b.first); err != nil {
					t.Fatal(err)
				}
				<-b.moved
			}
		}
		want := func(when, example string) {
			all := board.Statuses()
			if !slices.ContainsFunc(all, func(s background.Status) bool { return s.Kind == background.DiskMoves && s.Failing.Example == example }) {
				t.Errorf("%s: the duties are %+v, want the failure %q", when, all, example)
			}
		}
		move(3)
		want("after three failures", "to "+b.first+": a-0: refused")
		time.Sleep(moveFailureLifetime + time.Second)
		want("without further moves", "")
		move(3)
		refusal = nil
		move(1)
		want("after a success", "")
	})
}
