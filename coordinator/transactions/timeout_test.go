package transactions

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// stateOf returns the state of a transactional id, or "" if the coordinator does not know it.
func stateOf(c *Coordinator, name string) string {
	answer := make(chan *message.DescribeTransactionsResponse, 1)
	c.Describe(&message.DescribeTransactionsRequest{TransactionalIDs: []string{name}}, func(a *message.DescribeTransactionsResponse) { answer <- a })
	return (<-answer).TransactionStates[0].TransactionState
}

// A transaction that lasts longer than its timeout is aborted, and its producer is fenced. An id
// that was not used for the time of transactional.id.expiration.ms is removed, also from the log.
// Both happen although the coordinator has changed meanwhile.
func TestTimeoutAndExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 2)
		w.journal.FailsRandomly = false
		store, err := kv.OpenFS("store", vfs.NewMem())
		if err != nil {
			t.Fatal(err)
		}
		c := w.start(store)
		p := &producer{w: w, name: "a"}
		p.init()
		at := wire.TopicPartition{Topic: "t"}
		if code := p.write(at, "value"); code != wire.ErrNone {
			t.Fatal(code)
		}
		for _, check := range []struct {
			after time.Duration
			want  string
		}{{59 * time.Second, "Ongoing"}, {5 * time.Second, "CompleteAbort"}, {23 * time.Hour, "CompleteAbort"}, {3 * time.Hour, ""}} {
			w.stop(c)
			c = w.start(store)
			<-time.After(check.after)
			if got := stateOf(c, "a"); got != check.want {
				t.Fatalf("%v later, the state is %q, want %q", check.after, got, check.want)
			}
			if check.want != "Ongoing" && p.write(at, "late") == wire.ErrNone {
				t.Fatal("the producer of an aborted transaction can still write; want it to be fenced")
			}
		}
		w.stop(c)
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		if values, open := committed(t, w.partitions[at]); len(values) > 0 || open > 0 {
			t.Errorf("the values %v are visible, and %d transactions are open; want none", values, open)
		}
		w.closeLogs()
	})
}

// The abort of a transaction that has lasted too long may need a new producer id. While the
// controller gives none, the coordinator asks again only when the last request has ended.
func TestTimeoutWithoutController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 2)
		w.journal.FailsRandomly = false
		store, err := kv.OpenFS("store", vfs.NewMem())
		if err != nil {
			t.Fatal(err)
		}
		c := w.start(store)
		p := &producer{w: w, name: "a"}
		p.init()
		if code := p.write(wire.TopicPartition{Topic: "t"}, "value"); code != wire.ErrNone {
			t.Fatal(code)
		}
		c.runOnShard("a", func(m *machine) {
			next := *m.ids["a"].transaction
			next.Epoch = math.MaxInt16 - 1 // the highest epoch that a producer gets
			m.ids["a"].transaction = &next
		}, func(code wire.ErrorCode) { t.Error(code) })
		w.mu.Lock()
		w.controllerIsAway, w.idRequests = true, 0
		w.mu.Unlock()
		<-time.After(time.Minute + producerIDTimeout/2)
		w.mu.Lock()
		if w.idRequests != 1 {
			t.Errorf("the coordinator has asked %d times for a producer id, want once", w.idRequests)
		}
		w.controllerIsAway = false
		w.mu.Unlock()
		<-time.After(producerIDTimeout)
		if got := stateOf(c, "a"); got != "CompleteAbort" {
			t.Errorf("when the controller is back, the state is %q, want CompleteAbort", got)
		}
		w.stop(c)
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		w.closeLogs()
	})
}

// While the log takes no records, the coordinator pauses between its attempts to abort a
// transaction that has lasted too long.
func TestTimeoutWhileWritesFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 2)
		w.journal.FailsRandomly = false
		store, err := kv.OpenFS("store", vfs.NewMem())
		if err != nil {
			t.Fatal(err)
		}
		c := w.start(store)
		p := &producer{w: w, name: "a"}
		p.init()
		if code := p.write(wire.TopicPartition{Topic: "t"}, "value"); code != wire.ErrNone {
			t.Fatal(code)
		}
		setFailing := func(fails bool) {
			w.journal.Lock()
			defer w.journal.Unlock()
			w.journal.AppendsFail = fails
		}
		const tooMany = 100
		c.runOnShard("a", func(*machine) {
			config := c.opts.Config
			c.opts.Config = func() txn.Config {
				if c.counts.timedOut.Load() >= tooMany {
					setFailing(false) // a busy loop would stop the fake clock for ever
				}
				return config()
			}
		}, func(code wire.ErrorCode) { t.Error(code) })
		setFailing(true)
		<-time.After(time.Minute + 2*time.Second)
		if attempts := c.counts.timedOut.Load(); attempts < 2 || attempts >= tooMany {
			t.Errorf("got %d attempts to abort the transaction in two seconds, want 2 to %d", attempts, tooMany-1)
		}
		setFailing(false)
		<-time.After(5 * time.Second)
		if got := stateOf(c, "a"); got != "CompleteAbort" {
			t.Errorf("when writes succeed again, the state is %q, want CompleteAbort", got)
		}
		w.stop(c)
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		w.closeLogs()
	})
}
