package health

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

var errSetAside = errors.New("a broker was demoted")

// watchAside returns a context that ends when a broker is set aside that is not in s. The function
// end reports whether that has happened. A watch that lasts less than a second sends no request.
func watchAside(ctx context.Context, c *operate.Client, s operate.Survey) (watched context.Context, end func() bool) {
	const maxAsked = 2 // one of them may be the slow one
	watched, cancel := context.WithCancelCause(ctx)
	asked := 0
	for _, b := range s.Brokers {
		if !b.IsAlive() || asked == maxAsked {
			continue
		}
		asked++
		go func() {
			for {
				if !backoff.Sleep(watched, time.Second) {
					return
				}
				// The end of the watch must not cancel a request, which would close a shared connection.
				if knowsOtherAside(ctx, c, b.ID, s.Notes) {
					cancel(errSetAside)
				}
			}
		}()
	}
	return watched, func() bool {
		cancel(nil)
		return errors.Is(context.Cause(watched), errSetAside)
	}
}

// knowsOtherAside asks a broker whether one is set aside of which the known notes do not say so.
func knowsOtherAside(ctx context.Context, c *operate.Client, broker int32, known map[int32]admincall.BrokerNote) bool {
	request := kmsg.NewPtrDescribeClusterRequest()
	admincall.BrokerNotes.Request.Set(&request.UnknownTags)
	response, err := operate.RequestTo[*kmsg.DescribeClusterResponse](ctx, c, broker, request)
	if err != nil {
		return false // the check itself finds the brokers that do not answer
	}
	for id, note := range operate.ReadBrokerNotes(response) {
		if note.Slow != nil && known[id].Slow == nil {
			return true
		}
	}
	return false
}
