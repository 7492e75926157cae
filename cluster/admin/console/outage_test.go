package console_test

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
)

// refusing returns a dialer for which only the first node runs. The metadata still lists the others as alive and in
// sync, as it does when they were killed together.
func (w *world) refusing() kgo.Opt {
	only := w.nodes[0].Client()
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != only {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	})
}

func TestBrokersThatDoNotAnswerAreNotAlive(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 3, false, nil)
	w.createTopic("t", 3, 3)
	w.options = append(w.options, w.refusing())
	url, tokens := w.serveOwn(console.Options{})
	u := w.newUser(url)
	u.do("/?token="+<-tokens, nil)
	u.lack(u.want("/", "Brokers 1 alive, and 2 down", "2 without leader"), "with internal ones; in sync")
	u.want("/topics", "t 2 without leader")
	u.want("/topics/t", "lacks broker", "no leader")
}

// The client library tries the brokers and the seeds in a random order, and gives up after a few.
func TestHealthNamesTwoDeadBrokersOfThree(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 3, false, nil)
	w.options = append(w.options, w.refusing())
	var clients sync.WaitGroup
	for range 20 {
		client := w.client(kgo.SeedBrokers(w.nodes[0].Client(), w.nodes[1].Client(), w.nodes[2].Client()), kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }))
		clients.Go(func() {
			for range 3 {
				h, err := health.Get(w.ctx, operate.NewClient(client))
				if !slices.ContainsFunc(h.Problems, func(p operate.Problem) bool { return p.Kind == operate.BrokerUnreachable }) {
					t.Errorf("the health is %v and %v, want the brokers that do not answer", h.Problems, err)
				}
			}
		})
	}
	clients.Wait()
}

func TestADrainedBrokerThatIsDownIsShown(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 3, false, nil)
	u := w.newUser(w.url)
	w.check(moves.Drain(w.ctx, w.cluster, 3, moves.Options{Wait: true}, nil))
	w.nodes[2].Stop()
	u.want("/", "Brokers 2 alive, and 1 down")
	u.lack(u.want("/broker?id=3", "down, cordoned", "A broker that is down"), "needs permission")
	u.confirm(u.click(u.want("/brokers", "down, cordoned"), "Uncordon"), "", http.StatusOK, "not cordoned any more")
	u.want("/broker?id=3", "State down in the quorum")
}
