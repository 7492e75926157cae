package lag

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

func TestASilentLeaderIsAFailureThatEndsWithoutAScrape(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := testOptions(groups.CommittedOffset{Group: "g", Topic: "a"}, groups.CommittedOffset{Group: "g", Topic: "a", Partition: 1})
		o.Duties = background.NewTaskStatuses()
		go o.Duties.Run(t.Context())
		backAt := time.Now().Add(2 * time.Minute)
		o.Remote = func(_ context.Context, _ *metadata.BrokerInfo, offsets []replica.PartitionOffset) ([]replica.Unread, error) {
			if time.Now().Before(backAt) {
				return nil, errors.New("no route")
			}
			return o.Local(offsets), nil
		}
		New(o).Lags()
		for i, want := range []int{0, 1, 0} {
			time.Sleep(43 * time.Second)
			if got := o.Duties.Statuses()[0].Failing; got.Count != want {
				t.Errorf("after %d s: %+v fails, want %d", 43*(i+1), got, want)
			}
		}
	})
}
