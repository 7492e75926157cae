package operate

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// untilDone calls request, and returns when ctx ends at the latest. Where the client library
// chooses the broker, it ignores ctx for the 10 s in which it greets a broker that hangs. request
// may outlive the call, so it must share nothing that changes.
func untilDone[T any](ctx context.Context, request func(context.Context) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := request(ctx)
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

// boundedRequestor sends requests with untilDone.
type boundedRequestor struct{ kmsg.Requestor }

func (b boundedRequestor) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return untilDone(ctx, func(ctx context.Context) (kmsg.Response, error) { return b.Requestor.Request(ctx, request) })
}

// wayToController returns where to send a request for the controller. The client library may still
// take an unreachable or slow broker for that. Then a sound broker relays the request.
func (c *Client) wayToController(s *Survey) kmsg.Requestor {
	isAside := func(b *Broker) bool { return b.SetAside }
	i := slices.IndexFunc(s.Brokers, func(b *Broker) bool { return s.answers(b.ID) && !isAside(b) })
	if i >= 0 && (s.hasUnreachable() || slices.ContainsFunc(s.Brokers, isAside)) {
		return c.kafka.Broker(int(s.Brokers[i].ID))
	}
	return boundedRequestor{c.kafka}
}

func (s *Survey) hasUnreachable() bool {
	return slices.ContainsFunc(s.Brokers, func(b *Broker) bool { return b.Unreachable })
}
