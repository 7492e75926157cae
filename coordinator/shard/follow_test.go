package shard_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

// unreadableLog refuses all reads until isReadable is set.
type unreadableLog struct {
	*damagedLog
	isReadable atomic.Bool
}

func (l *unreadableLog) Read(p wire.TopicIDPartition, from wire.Offset, maxBytes int) ([]byte, error) {
	if !l.isReadable.Load() {
		return nil, errors.New("no access to the group salaries")
	}
	return l.damagedLog.Read(p, from, maxBytes)
}

func TestAFollowerThatCannotUpdateItsStoreFailsUntilThatEnds(t *testing.T) {
	for name, end := range map[string]func(broker, *unreadableLog){
		"the cause is gone": func(_ broker, l *unreadableLog) { l.isReadable.Store(true) },
		"the broker leads":  func(b broker, _ *unreadableLog) { b.StartLeading(id, 2) },
		"corruption is found": func(_ broker, l *unreadableLog) {
			l.bit.Store(0)
			l.isReadable.Store(true)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			board := background.NewTaskStatuses()
			go board.Run(t.Context())
			l := &unreadableLog{damagedLog: newDamagedLog(t)}
			b := newReportingBroker(t, l, board)
			defer b.Close()
			b.FollowedLogGrew(id, shard.MaxUnappliedBytes)
			time.Sleep(2 * time.Minute)
			if got := board.Statuses()[0].Failing.Example; !strings.HasPrefix(got, "accounts-0: ") || strings.Contains(got, "salaries") {
				t.Errorf("the failure is %q, want one with the partition and without the group", got)
			}
			end(b, l)
			time.Sleep(2 * background.RetryPause)
			if got := board.Statuses()[0].Failing; got.Count > 0 {
				t.Errorf("%s: the failure %+v stays", name, got)
			}
		})
	}
}
