package api

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"reflect"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Two brokers get the same random events and fetches. One parks, and the other reads all partitions for each
// fetch. Their responses, proposals and metrics must be equal, and no response may come later for the parking.
func TestParkingChangesNoResult(t *testing.T) {
	seeds, err := strconv.Atoi(cmp.Or(os.Getenv("PARKING_SEEDS"), "12"))
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(seeds) {
		synctest.Test(t, func(t *testing.T) {
			w := newParkingWorld(t, seed)
			for range 150 {
				w.step()
			}
			// The comparison would be empty if nothing were parked.
			w.heal()
			for _, c := range w.clients {
				if n := w.visitsOf(c); n > 0 {
					w.failf("broken: an idle partition costs nothing: a fetch of %s reads %d partitions; it is at %+v of %+v", c.name, n, c.wanted, w.brokers[0].Partitions.Describe())
				}
			}
		})
	}
}

// parkingClient is a consumer or follower with a session at both brokers.
type parkingClient struct {
	name          string
	follower      wire.BrokerID
	brokerEpoch   wire.BrokerEpoch
	rack          string
	isCommitted   bool
	conns         [2]net.Conn
	sessions      [2]int32
	epoch         int32
	wanted, named map[string]message.FetchRequestPartition // by topic: what it wants, and what the sessions have
}

// pipeListener accepts connections that a synctest bubble can wait for.
type pipeListener struct {
	*idleListener
	conns chan net.Conn
}

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

type followerConn struct {
	net.Conn
	id wire.BrokerID
}

func (c followerConn) PeerBroker() wire.BrokerID { return c.id }

// connect gives each client a connection to a broker.
func (w *parkingWorld) connect(i int) {
	socket := pipeListener{newIdleListener(), make(chan net.Conn)}
	l := listen.Serve(socket, w.brokers[i].Broker, listen.Options{})
	for _, c := range w.clients {
		near, far := net.Pipe()
		if c.conns[i] = near; c.follower != wire.NoBroker {
			far = followerConn{far, c.follower}
		}
		socket.conns <- far
	}
	w.t.Cleanup(func() {
		if err := l.Close(context.Background()); err != nil {
			w.t.Error(err)
		}
	})
}

// step makes an event happen, between two fetches or while one waits. Then the clients fetch a few times.
func (w *parkingWorld) step() {
	if w.random.IntN(2) == 0 {
		w.happen()
	} else {
		w.fetch(pick(w.random, w.clients...), w.happen)
	}
	for range w.random.IntN(20) {
		w.fetch(pick(w.random, w.clients...), nil)
	}
	// These calls count the skipped fetches, so they could hide that a wake-up forgets to.
	if w.random.IntN(8) == 0 {
		w.compare("replicas", func(b *testBroker) any { return b.Partitions.Describe() })
		w.compare("count of fetches", func(b *testBroker) any {
			_, total := b.Partitions.Traffic(func(wire.TopicID) bool { return true })
			return total.Fetches.Load()
		})
	}
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// fetch sends the next fetch of a client to both brokers. If meanwhile is not nil, the fetch may wait, and
// meanwhile is called during the wait.
func (w *parkingWorld) fetch(c *parkingClient, meanwhile func()) {
	m := c.nextRequest()
	if meanwhile != nil {
		m.MaxWaitMs = 1
	}
	w.history = append(w.history, fmt.Sprintf("%s fetches %+v, waiting %d ms", c.name, m.Topics, m.MaxWaitMs))
	var responses [2]chan *message.FetchResponse
	for i := range responses {
		request := *m
		request.SessionID, responses[i] = c.sessions[i], make(chan *message.FetchResponse, 1)
		go func() {
			response, err := callOn(c.conns[i], &request, replica.FetchVersion)
			if err != nil {
				w.t.Error(err)
				response = new(message.FetchResponse)
			}
			responses[i] <- response.(*message.FetchResponse)
		}()
	}
	if synctest.Wait(); meanwhile != nil {
		meanwhile()
	}
	if len(responses[0]) < len(responses[1]) {
		w.failf("broken: a fetch ends as with a full scan: that of %s still waits", c.name)
	}
	parked, scanned := <-responses[0], <-responses[1]
	synctest.Wait()
	c.sessions, c.epoch = [2]int32{parked.SessionID, scanned.SessionID}, c.epoch+1
	if !reflect.DeepEqual(parked.Topics, scanned.Topics) || parked.SessionID == 0 {
		w.failf("broken: a response is as with a full scan: %s got\n%+v, want\n%+v", c.name, parked.Topics, scanned.Topics)
	}
	w.compareLeaders()
	for _, topic := range parked.Topics {
		w.react(c, string(topic.TopicID[:1]), &topic.Partitions[0])
	}
}

func (c *parkingClient) nextRequest() *message.FetchRequest {
	m := fetchOf(0)
	m.SessionEpoch, m.RackID, m.DescribeLogs = c.epoch, c.rack, true
	m.ReplicaState = message.FetchRequestReplicaState{ReplicaID: c.follower, ReplicaEpoch: c.brokerEpoch}
	if c.isCommitted {
		m.IsolationLevel = 1
	}
	for _, topic := range parkingTopics {
		if wanted := c.wanted[topic]; c.epoch == 0 || !reflect.DeepEqual(wanted, c.named[topic]) {
			c.named[topic] = wanted
			m.Topics = append(m.Topics, message.FetchRequestTopic{TopicID: testTopicID(topic), Partitions: []message.FetchRequestPartition{wanted}})
		}
	}
	return m
}

// react moves a client's position as its response says.
func (w *parkingWorld) react(c *parkingClient, topic string, a *message.FetchResponsePartition) {
	q := c.wanted[topic]
	switch {
	case a.ErrorCode == wire.ErrOffsetOutOfRange:
		q.FetchOffset, q.LastFetchedEpoch = w.partition(0, topic).Log().Start(), wire.NoLeaderEpoch
	case a.ErrorCode != wire.ErrNone:
		q.CurrentLeaderEpoch = w.assigned[topic].Epoch
	case a.DivergingEpoch.EndOffset >= 0:
		q.FetchOffset, q.LastFetchedEpoch = a.DivergingEpoch.EndOffset, wire.NoLeaderEpoch
	case c.follower != wire.NoBroker:
		q.LogStartOffset = a.LogStartOffset
		if d := new(logcopy.Description); d.Decode(a.LogDescription) == nil {
			q.RemovedBelow = min(d.RemovedBelow, q.FetchOffset)
		}
	}
	for rest := a.Records; len(rest) > 0; rest = rest[batch.Header(rest).Size():] {
		q.FetchOffset, q.LastFetchedEpoch = batch.Header(rest).NextOffset(), batch.Header(rest).LeaderEpoch()
	}
	c.wanted[topic] = q
	if c.follower != wire.NoBroker && w.random.IntN(4) > 0 {
		w.reportSynced(c, topic)
	}
}

func (w *parkingWorld) reportSynced(c *parkingClient, topic string) {
	q := c.wanted[topic]
	w.onPartition(topic, func(p *replica.Partition) {
		p.FollowerSynced(c.follower, c.brokerEpoch, q.CurrentLeaderEpoch, q.FetchOffset)
	})
}

// visitsOf returns how many partitions the next fetch of a client would read. It ends the use of the session.
func (w *parkingWorld) visitsOf(c *parkingClient) int {
	sessions := w.brokers[0].Sessions
	if c.follower != wire.NoBroker {
		sessions = w.brokers[0].Followers.Sessions
	}
	s, _, code := sessions.Open(replica.SessionFetch{SessionID: c.sessions[0], Epoch: c.epoch, ByID: true})
	if code != wire.ErrNone {
		w.failf("the session of %s: %s", c.name, code)
	}
	defer s.Release()
	return len(s.Targets())
}

func (w *parkingWorld) compareLeaders() {
	for _, topic := range parkingTopics {
		w.committed[topic] = max(w.committed[topic], w.partition(0, topic).HighWatermark())
		w.compare("watermarks and proposal of "+topic, func(b *testBroker) any {
			p := b.Partitions.PartitionByName(topic, 0)
			return []any{p.HighWatermark(), p.LowWatermark(), p.ProposedISR()}
		})
	}
}

func (w *parkingWorld) compare(what string, get func(*testBroker) any) {
	if got, want := get(w.brokers[0]), get(w.brokers[1]); !reflect.DeepEqual(got, want) {
		w.failf("broken: the state is as with a full scan: %s\n%+v, want\n%+v", what, got, want)
	}
}

func (w *parkingWorld) failf(format string, args ...any) {
	for _, line := range w.history[max(0, len(w.history)-30):] {
		w.t.Log(line)
	}
	w.t.Fatalf("seed %d: %s", w.seed, fmt.Sprintf(format, args...))
}

// A stopping broker answers a fetch that has only parked partitions, and does not wait for its timeout.
func TestAParkedFetchEndsWhenTheBrokerStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newParkingWorld(t, 0)
		w.heal()
		began := time.Now()
		w.fetch(w.clients[0], func() { w.onBoth(func(b *testBroker) { b.StopWaiting() }) })
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the response came after %s of simulated time, want it at once", waited)
		}
	})
}
