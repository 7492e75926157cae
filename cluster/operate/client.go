package operate

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// RequestTimeout is how long the requests of one step of a long operation may take together. A
	// request that has a field for a timeout, such as ElectLeaders, has the same time there.
	RequestTimeout = 30 * time.Second

	// responseTimeout is how long requestEachBroker waits for the brokers, and how long the first
	// attempt of requestAnyBroker waits for one.
	responseTimeout = 2 * time.Second
	// slowResponseTimeout is for responses that take long:
	//   - Features waits this long for each broker.
	//   - PartitionStates and describeTransactions repeat failed requests for this long, for
	//     example while the cluster has no controller.
	//   - requestAnyBroker makes no further attempt after one with a longer timeout than this. It
	//     doubles the timeout with each attempt, and so makes at most four, with 2, 4, 8 and 16 s.
	slowResponseTimeout = 8 * time.Second
	// retryPause is the time between two attempts while the cluster has no controller, or a broker
	// does not know a new topic yet.
	retryPause = 250 * time.Millisecond
)

// Client manages one cluster. Its methods may be called concurrently.
type Client struct {
	kafka *kgo.Client
	admin *kadm.Client
}

// NewClient returns a Client that sends its requests with client. The caller closes client.
func NewClient(client *kgo.Client) *Client {
	return &Client{kafka: client, admin: kadm.NewClient(client)}
}

// requestAnyBroker calls request, which sends a request that every broker can answer. It calls
// request again if no response comes in time. The client library chooses the broker, and by itself
// would wait 10 s for a broker that does not answer. Each attempt goes to another broker, and has
// twice the time of the one before it, since a large cluster takes longer to answer.
// It also calls request again if the library has given up after some brokers that are down.
// Attempts may overlap, so each needs its own copy of the message.
func requestAnyBroker[T any](ctx context.Context, request func(context.Context) (T, error)) (T, error) {
	for timeout := responseTimeout; ; timeout *= 2 {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		out, err := untilDone(attempt, request)
		_, isNetworkError := errors.AsType[*net.OpError](err)
		isUnanswered := err != nil && attempt.Err() != nil || isNetworkError
		cancel()
		if !isUnanswered || ctx.Err() != nil || timeout > slowResponseTimeout {
			return out, err
		}
	}
}

// requestEachBroker calls send concurrently for each broker for which chosen returns true, and
// returns when all calls have returned. The context of the calls ends after responseTimeout.
func requestEachBroker(ctx context.Context, brokers []*Broker, chosen func(*Broker) bool, send func(context.Context, *Broker)) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, b := range brokers {
		if chosen(b) {
			calls.Go(func() { send(ctx, b) })
		}
	}
	calls.Wait()
}

// requestTo sends a request to one broker, and returns the response. R must be the type of response
// that belongs to the request.
func requestTo[R kmsg.Response](ctx context.Context, c *Client, broker int32, request kmsg.Request) (response R, err error) {
	answer, err := c.kafka.Broker(int(broker)).Request(ctx, request)
	if err != nil {
		return response, err
	}
	return answer.(R), nil
}
