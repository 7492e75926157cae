package api

import (
	"net"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/security/quota"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// setQuota sets a quota for all clients without one of their own.
func (b *testBroker) setQuota(key string, value float64) {
	b.t.Helper()
	b.change(&metadata.QuotaRecord{Entity: metadata.QuotaEntity{ClientID: metadata.QuotaEntityPart{Set: true, Default: true}}, Key: key, Value: value})
}

// Quotas limit how much of the broker's time requests use. Every response says for how long its
// client is throttled. This includes the response to Fetch, which the handler encodes itself. A
// client is throttled for a second at most, however far it is above its quota.
func TestWorkOfRequestsIsLimited(t *testing.T) {
	b := newTestBroker(t)
	b.create("t")
	b.setQuota(quota.RequestPercentage, 1e-9) // so little that every request is far above it
	requests := map[string]func() int32{
		"ApiVersions": func() int32 {
			return b.call(&message.APIVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}, 3).(*message.APIVersionsResponse).ThrottleTimeMs
		},
		"Fetch": func() int32 { return b.call(fetchOf(0, "t"), fetchVersion).(*message.FetchResponse).ThrottleTimeMs },
		"Produce": func() int32 {
			return b.call(&message.ProduceRequest{Acks: 1, TimeoutMs: 1000}, produceVersion).(*message.ProduceResponse).ThrottleTimeMs
		},
	}
	for name, send := range requests {
		if got := send(); got != 1000 {
			t.Errorf("%s: throttled for %d ms, want 1000", name, got)
		}
	}
}

// Consumers get the rate of their quota, however much they ask for, and however many of them share
// the quota. They all come back when the longest of their throttle times is over. The topic has 1
// MB of records, and every fetch asks for all of them.
func TestConsumersGetTheRateOfTheirQuota(t *testing.T) {
	for _, c := range []struct {
		name                      string
		rate, batchBytes, clients int // rate is the quota, in bytes a second
		duration                  time.Duration
	}{
		{"a fetch asks for 100 s of the quota", 10_000, 10_000, 1, 200 * time.Second},
		{"one batch is 50 s of the quota", 1000, 50_000, 1, 1000 * time.Second},
		{"ten consumers", 10_000, 10_000, 10, 200 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newTestBroker(t)
			begun := time.Unix(1000, 0)
			now := begun
			b.Now = func() time.Time { return now }
			b.create("t")
			b.setQuota(quota.FetchBytes, float64(c.rate))
			for range 1_000_000 / c.batchBytes {
				b.produce("t", c.batchBytes)
			}
			used := 0
			for now.Sub(begun) < c.duration {
				bytes, throttleMs := b.fetchConcurrently(c.clients, "t")
				used += bytes
				now = now.Add(max(1, time.Duration(throttleMs)) * time.Millisecond)
			}
			if want := c.rate * int(c.duration/time.Second); used < want*9/10 || used > want*11/10 {
				t.Errorf("got %d bytes in %s, want about %d", used, c.duration, want)
			}
		})
	}
}

// fetchConcurrently fetches a topic from its beginning with several clients at the same time. It
// returns how many bytes of records they got together, and the longest of their throttle times.
func (b *testBroker) fetchConcurrently(clients int, topic string) (bytes int, throttleMs int32) {
	b.t.Helper()
	responses := make(chan *message.FetchResponse, clients)
	for range clients {
		go func() {
			// A throttled connection is not read for a while, so each fetch has a new one.
			c, err := net.Dial("tcp", b.client.RemoteAddr().String())
			if err != nil {
				b.t.Error(err)
				responses <- &message.FetchResponse{}
				return
			}
			defer c.Close()
			response, err := callOn(c, fetchOf(time.Minute, topic), fetchVersion)
			if err != nil {
				b.t.Error(err)
				response = &message.FetchResponse{}
			}
			responses <- response.(*message.FetchResponse)
		}()
	}
	for range clients {
		r := <-responses
		throttleMs = max(throttleMs, r.ThrottleTimeMs)
		for _, t := range r.Topics {
			bytes += len(t.Partitions[0].Records)
		}
	}
	return bytes, throttleMs
}

// handlerFunc is a function that handles requests.
type handlerFunc func(r *listen.Request)

func (f handlerFunc) Handle(r *listen.Request) { f(r) }

// withRequest calls f with a request of a client.
func withRequest(t testing.TB, f func(r *listen.Request)) {
	t.Helper()
	h := message.RequestHeader{Key: message.KeyHeartbeat, Version: 4, ClientID: new(string)}
	m := &message.HeartbeatRequest{}
	_, err := listen.ServeRelayed(t.Context(), handlerFunc(func(r *listen.Request) {
		f(r)
		r.Reply(&message.HeartbeatResponse{})
	}), listen.Options{}, wire.UUID{1}, auth.Caller{Principal: auth.User("ann")}, "10.0.0.1:1", m.AppendTo(h.AppendTo(nil), 4))
	if err != nil {
		t.Fatal(err)
	}
}

// If no quota limits the work of a client's requests, none of them is measured. Each measurement
// would take an allocation and two reads of the clock.
func TestUnlimitedRequestsAreNotMeasured(t *testing.T) {
	b := newTestBroker(t)
	b.setQuota(quota.ProduceBytes, 1)
	withRequest(t, func(r *listen.Request) {
		if n := testing.AllocsPerRun(100, func() { b.measureWork(r) }); n != 0 {
			t.Errorf("%v allocations, want none", n)
		}
	})
}

// brokerListener accepts connections as those of another broker.
type brokerListener struct{ net.Listener }

type brokerConn struct{ net.Conn }

func (brokerConn) PeerBroker() wire.BrokerID { return 2 }

func (l brokerListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return brokerConn{c}, err
}

// The requests of brokers are exempt from quotas, so no quota is looked up for them.
func TestNoQuotaIsLookedUpForBrokers(t *testing.T) {
	b := newTestBroker(t)
	b.setQuota(quota.RequestPercentage, 1e-9)
	b.Quotas.worked = nil // a look-up would panic
	n, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := listen.Serve(brokerListener{n}, handlerFunc(func(r *listen.Request) {
		defer func() {
			if p := recover(); p != nil {
				t.Errorf("measureWork has looked up a quota for a broker: %v", p)
			}
			r.Reply(&message.HeartbeatResponse{})
		}()
		b.measureWork(r)
	}), listen.Options{})
	defer l.Close(t.Context())
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := callOn(c, &message.HeartbeatRequest{}, 4); err != nil {
		t.Fatal(err)
	}
}
