package shard_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
)

// accounts is a machine with the balances of some accounts. Each record has the new balance of one
// account, so a transfer has two records.
type accounts struct {
	*shard.Shard
	balances map[string]int64
	wakes    []time.Duration // when Wake was called
}

func (a *accounts) Load(store *kv.Partition) error {
	return store.Scan(nil, func(key, value []byte) error {
		a.balances[string(key)] = int64(binary.BigEndian.Uint64(value))
		return nil
	})
}

func (a *accounts) Wake() {
	now, _ := a.Now()
	a.wakes = append(a.wakes, now)
}

func (a *accounts) Stop() {}

func balanceRecord(account string, amount int64) shard.Record {
	return shard.Record{Key: []byte(account), Value: binary.BigEndian.AppendUint64(nil, uint64(amount))}
}

// transfer moves an amount between two accounts. It changes the balances when the records are
// committed. After a failure, the log may still have the records, so transfer then reads the
// balances from the store. All records have the same owner, "all". So a transfer begins only when
// no records of another one are being written.
func (a *accounts) transfer(from, to string, amount int64, reply func(wire.ErrorCode)) {
	a.AfterWrites("all", func() {
		if a.IsWriting("all") { // another transfer has begun during the wait
			a.transfer(from, to, amount, reply)
			return
		}
		f, t := a.balances[from]-amount, a.balances[to]+amount
		a.WriteFor("all", []shard.Record{balanceRecord(from, f), balanceRecord(to, t)}, func(code wire.ErrorCode) {
			if code == wire.ErrNone {
				a.balances[from], a.balances[to] = f, t
			} else if store, ok := a.Store(); !ok || a.Load(store) != nil {
				panic("the store cannot be read")
			}
			reply(code)
		})
	}, reply)
}

var id = wire.TopicIDPartition{Topic: wire.TopicID{1}}

// broker is a driver with its own store. All brokers of a test have the same log.
type broker struct {
	*shard.Driver
	store *kv.Store
}

func newBroker(t *testing.T, log shard.Journal) broker { return newReportingBroker(t, log, nil) }

func newReportingBroker(t *testing.T, log shard.Journal, board *background.TaskStatuses) broker {
	store, err := kv.OpenFS("store", vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	return broker{shard.New(shard.Options{
		Topic: "accounts", StoreID: 99, Journal: log, Store: store, Duties: board,
		NewMachine: func(s *shard.Shard) shard.Machine { return &accounts{Shard: s, balances: map[string]int64{}} },
	}), store}
}

// do calls f on the shard's goroutine, and returns the code with which f replies, or that of the
// refusal.
func (b broker) do(f func(a *accounts, reply func(wire.ErrorCode))) wire.ErrorCode {
	code := make(chan wire.ErrorCode, 2)
	reply := func(c wire.ErrorCode) { code <- c }
	b.Submit(0, func(m shard.Machine) { f(m.(*accounts), reply) }, reply)
	return <-code
}

// Transfers neither create nor destroy money, although appends fail or have an unknown result, and
// the leadership moves between brokers with their own stores. The records of one request are
// committed together or not at all.
func TestRecordsOfARequestAreAtomic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(10) {
			rng := rand.New(rand.NewPCG(seed, 3))
			log := &shardtest.Log{Rand: rng}
			brokers := []broker{newBroker(t, log), newBroker(t, log), newBroker(t, log)}
			leader, acked := brokers[0], 0
			for i := range 300 {
				if i%30 == 0 {
					leader.StopLeading(id)
					leader = brokers[rng.IntN(len(brokers))]
					leader.StartLeading(id, wire.LeaderEpoch(i+1))
				}
				from, to := fmt.Sprint(rng.IntN(5)), fmt.Sprint(5+rng.IntN(5))
				log.Lock()
				log.FailsRandomly = rng.IntN(3) == 0
				log.Unlock()
				code := leader.do(func(a *accounts, reply func(wire.ErrorCode)) { a.transfer(from, to, int64(i), reply) })
				if code == wire.ErrNone {
					acked++
				}
				leader.do(func(a *accounts, reply func(wire.ErrorCode)) {
					store, ok := a.Store()
					sum, n := int64(0), 0
					err := store.Scan(nil, func(_, value []byte) error {
						sum, n = sum+int64(binary.BigEndian.Uint64(value)), n+1
						return nil
					})
					if !ok || err != nil || sum != 0 || acked > 0 && n == 0 {
						t.Errorf("seed %d step %d: the sum of %d balances in the store is %d (%t, %v), want 0", seed, i, n, sum, ok, err)
					}
					reply(wire.ErrNone)
				})
			}
			if acked < 100 {
				t.Errorf("seed %d: %d of 300 transfers were acknowledged, want at least 100", seed, acked)
			}
			for _, b := range brokers {
				b.Close()
			}
		}
	})
}

// A request that waits for another broker does not keep the shard from serving others. If the shard
// ends first, the request is refused, and a late answer is ignored.
func TestARequestWaitsForAnotherBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t, &shardtest.Log{})
		b.StartLeading(id, 1)
		codes := make(chan wire.ErrorCode, 10)
		var resume []func(func())
		for range 2 {
			refuse := func(code wire.ErrorCode) { codes <- code }
			b.Submit(0, func(m shard.Machine) { resume = append(resume, m.(*accounts).Await(refuse)) }, refuse)
		}
		if code := b.do(func(a *accounts, reply func(wire.ErrorCode)) { a.transfer("x", "y", 1, reply) }); code != wire.ErrNone {
			t.Errorf("transfer while other requests wait: got %s, want no error", code)
		}
		resume[0](func() { codes <- wire.ErrNone })
		if code := <-codes; code != wire.ErrNone {
			t.Errorf("request whose answer came: got %s, want no error", code)
		}
		b.Close()
		if code := <-codes; code != wire.ErrNotCoordinator {
			t.Errorf("request whose answer did not come before the end: got %s, want NOT_COORDINATOR", code)
		}
		resume[1](func() { codes <- wire.ErrNone })
		synctest.Wait()
		if len(codes) > 0 {
			t.Errorf("after the end of the shard, a request got a second code, %s", <-codes)
		}
	})
}

// The machine is woken at the earliest of the times that it has asked for, and not at the later
// ones.
func TestAMachineIsWokenWhenWorkIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t, &shardtest.Log{})
		defer b.Close()
		b.StartLeading(id, 1)
		b.do(func(a *accounts, reply func(wire.ErrorCode)) {
			a.WakeAt(2 * time.Hour)
			a.WakeAt(time.Hour)
			reply(wire.ErrNone)
		})
		<-time.After(3 * time.Hour)
		b.do(func(a *accounts, reply func(wire.ErrorCode)) {
			if len(a.wakes) != 1 || a.wakes[0] != time.Hour {
				t.Errorf("woken after %v, want once after an hour", a.wakes)
			}
			reply(wire.ErrNone)
		})
	})
}
