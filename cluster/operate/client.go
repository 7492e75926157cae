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
	// request that has a field for a timeout, such as moves.ElectLeaders, has the same time there.
	RequestTimeout = 30 * time.Second

	// ResponseTimeout is how long RequestEachBroker waits for the brokers, and how long the first
	// attempt of RequestAnyBroker waits for one.
	ResponseTimeout = 2 * time.Second
	// SlowResponseTimeout is for responses that take long:
	//   - Features waits this long for each broker.
	//   - PartitionStates and transactions.describeTransactions repeat failed requests for this long, for
	//     example while the cluster has no controller.
	//   - RequestAnyBroker makes no further attempt after one with a longer timeout than this. It
	//     doubles the timeout with each attempt, and so makes at most four, with 2, 4, 8 and 16 s.
	SlowResponseTimeout = 8 * time.Second
	// RetryPause is the time between two attempts while the cluster has no controller, or a broker
	// does not know a new topic yet.
	RetryPause = 250 * time.Millisecond
)

// Client is the connection to one cluster. It may be used concurrently.
type Client struct {
	Kafka *kgo.Client  // sends the requests
	Admin *kadm.Client // wraps Kafka
}

// NewClient returns a Client that sends its requests with client. The caller closes client.
func NewClient(client *kgo.Client) *Client {
	return &Client{Kafka: client, Admin: kadm.NewClient(client)}
}

// RequestAnyBroker calls request, which sends a request that every broker can answer. It calls
// request again if no response comes in time. The client library chooses the broker, and by itself
// would wait 10 s for a broker that does not answer. Each attempt goes to another broker, and has
// twice the time of the one before it, since a large cluster takes longer to answer.
// It also calls request again if the library has given up after some brokers that are down.
// Attempts may overlap, so each needs its own copy of the message.
func RequestAnyBroker[T any](ctx context.Context, request func(context.Context) (T, error)) (T, error) {
	for timeout := ResponseTimeout; ; timeout *= 2 {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		out, err := UntilDone(attempt, request)
		_, isNetworkError := errors.AsType[*net.OpError](err)
		isUnanswered := err != nil && attempt.Err() != nil || isNetworkError
		cancel()
		if !isUnanswered || ctx.Err() != nil || timeout > SlowResponseTimeout {
			return out, err
		}
	}
}

// RequestEachBroker calls send concurrently for each broker for which chosen returns true, and
// returns when all calls have returned. The context of the calls ends after ResponseTimeout.
func RequestEachBroker(ctx context.Context, brokers []*Broker, chosen func(*Broker) bool, send func(context.Context, *Broker)) {
	ctx, cancel := context.WithTimeout(ctx, ResponseTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, b := range brokers {
		if chosen(b) {
			calls.Go(func() { send(ctx, b) })
		}
	}
	calls.Wait()
}

// RequestTo sends a request to one broker, and returns the response. R must be the type of response
// that belongs to the request.
func RequestTo[R kmsg.Response](ctx context.Context, c *Client, broker int32, request kmsg.Request) (response R, err error) {
	answer, err := c.Kafka.Broker(int(broker)).Request(ctx, request)
	if err != nil {
		return response, err
	}
	return answer.(R), nil
}
