package operate

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// UntilDone calls request, and returns when ctx ends at the latest. Where the client library
// chooses the broker, it ignores ctx for the 10 s in which it greets a broker that hangs. request
// may outlive the call, so it must share nothing that changes.
func UntilDone[T any](ctx context.Context, request func(context.Context) (T, error)) (T, error) {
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

// BoundedRequestor sends requests with UntilDone.
type BoundedRequestor struct{ kmsg.Requestor }

// Request implements kmsg.Requestor.
func (b BoundedRequestor) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return UntilDone(ctx, func(ctx context.Context) (kmsg.Response, error) { return b.Requestor.Request(ctx, request) })
}

// WayToController returns where to send a request for the controller. The client library may still
// take an unreachable or slow broker for that. Then a sound broker relays the request.
func (c *Client) WayToController(s *Survey) kmsg.Requestor {
	isAside := func(b *Broker) bool { return b.SetAside }
	i := slices.IndexFunc(s.Brokers, func(b *Broker) bool { return s.Answers(b.ID) && !isAside(b) })
	if i >= 0 && (s.HasUnreachable() || slices.ContainsFunc(s.Brokers, isAside)) {
		return c.Kafka.Broker(int(s.Brokers[i].ID))
	}
	return BoundedRequestor{c.Kafka}
}

// HasUnreachable reports whether a broker that is not fenced did not answer.
func (s *Survey) HasUnreachable() bool {
	return slices.ContainsFunc(s.Brokers, func(b *Broker) bool { return b.Unreachable })
}
