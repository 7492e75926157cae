//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	loadTopic = "load"
	// dialLimit is the default of franz-go, which does not apply it to another dialer.
	dialLimit = 10 * time.Second
)

// load is a producer that writes the numbers from 0, and a consumer in a group. Both have the defaults of franz-go.
type load struct {
	options  []kgo.Opt
	producer *kgo.Client
	stop     func()

	mu       sync.Mutex
	sent     int
	waiting  map[int]time.Time // when the records without an answer were sent
	longest  time.Duration     // that a record has waited, since the last step
	failed   map[int]bool      // the records that were refused
	failure  error             // of a record, unless mayFail is set
	mayFail  bool
	consumed map[string]bool
}

// secureOptions returns the options of a client that logs in with the Secrets of the release events.
func (l *lab) secureOptions(t *testing.T) []kgo.Opt {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(l.must(t, `kubectl get secret events-ca -o 'jsonpath={.data.ca\.crt}' | base64 -d`)))
	password := l.must(t, "kubectl get secret events-password -o 'jsonpath={.data.password}' | base64 -d")
	return []kgo.Opt{
		kgo.SeedBrokers("events.default.svc:9092"), kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism()),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialLimit)
			defer cancel()
			plain, err := l.dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			host, _, _ := net.SplitHostPort(address)
			conn := tls.Client(plain, &tls.Config{RootCAs: roots, ServerName: host})
			if err := conn.HandshakeContext(ctx); err != nil {
				plain.Close()
				return nil, err
			}
			return conn, nil
		}),
	}
}

func (w *load) newClient(t *testing.T, more ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(slices.Concat(w.options, more)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func startLoad(t *testing.T, options ...kgo.Opt) *load {
	w := &load{options: options, waiting: map[int]time.Time{}, failed: map[int]bool{}, consumed: map[string]bool{}}
	w.producer = w.newClient(t, kgo.DefaultProduceTopic(loadTopic), kgo.MaxBufferedRecords(1<<20))
	consumer := w.newClient(t, kgo.ConsumeTopics(loadTopic), kgo.ConsumerGroup("load"))
	writing, stopWriting := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	w.stop = func() { stopWriting(); writer.Wait() }
	writer.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for ; writing.Err() == nil; <-tick.C {
			w.send(t.Context())
		}
	})
	go func() {
		for t.Context().Err() == nil {
			records := consumer.PollFetches(t.Context()).Records()
			w.mu.Lock()
			for _, r := range records {
				w.consumed[string(r.Value)] = true
			}
			w.mu.Unlock()
		}
	}()
	return w
}

func (w *load) send(ctx context.Context) {
	w.mu.Lock()
	number := w.sent
	w.sent, w.waiting[number] = number+1, time.Now()
	w.mu.Unlock()
	text := strconv.Itoa(number)
	w.producer.Produce(ctx, kgo.KeyStringRecord(text, text), func(_ *kgo.Record, err error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.longest = max(w.longest, time.Since(w.waiting[number]))
		delete(w.waiting, number)
		if err != nil {
			w.failed[number] = true
		}
		if err != nil && !w.mayFail {
			w.failure = err
		}
	})
}

// settle waits until the records that were sent so far are acknowledged and consumed. It returns
// the longest time that a record has waited for its acknowledgement since the last call.
func (w *load) settle(t *testing.T) time.Duration {
	t.Helper()
	w.mu.Lock()
	sent, next := w.sent, 0
	w.mu.Unlock()
	isSettled := func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.failure != nil {
			t.Fatalf("the producer got the error %v, want none", w.failure)
		}
		for next < sent && w.waiting[next].IsZero() && (w.failed[next] || w.consumed[strconv.Itoa(next)]) {
			next++
		}
		return next == sent
	}
	// A DNS cache may keep the clients away for longer than other tests wait.
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(3 * time.Minute); !isSettled(); <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("record %d of %d is not both acknowledged and consumed, want all", next, sent)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	longest := w.longest
	w.longest = 0
	return longest
}

// allowFailures lets records fail from now on. The client does not try a name again that DNS does not know.
func (w *load) allowFailures() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mayFail = true
}

// step runs a part of a test under the load, and logs the longest pause of the producer. That is a
// figure of the machine, so no test fails for it.
func (w *load) step(t *testing.T, name string, do func()) {
	t.Helper()
	begin := time.Now()
	do()
	t.Logf("%-45s took %4.0f s; longest pause of the producer %5.2f s", name, time.Since(begin).Seconds(), w.settle(t).Seconds())
}

// finish stops the producer, and checks that the topic has each acknowledged record once.
func (w *load) finish(t *testing.T) {
	t.Helper()
	w.stop()
	w.settle(t)
	reader, read := w.newClient(t, kgo.ConsumeTopics(loadTopic)), map[string]bool{}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	missing := w.sent - len(w.failed)
	for missing > 0 && ctx.Err() == nil {
		for _, r := range reader.PollFetches(ctx).Records() {
			if read[string(r.Value)] {
				t.Fatalf("the topic has the record %s twice, want once", r.Value)
			}
			read[string(r.Value)] = true
			if number, _ := strconv.Atoi(string(r.Value)); !w.failed[number] {
				missing--
			}
		}
	}
	if missing > 0 {
		t.Fatalf("the topic lacks %d acknowledged records, want none", missing)
	}
	t.Logf("all %d acknowledged records are there; %d others were refused", w.sent-len(w.failed), len(w.failed))
}
