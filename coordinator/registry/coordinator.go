package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
)

var (
	// ErrNotLeader says that nothing was changed, since this broker does not lead the registry, or not yet.
	ErrNotLeader = errors.New("this broker does not lead the schema registry")
	// ErrUnknownOutcome says that a change was not committed in time. It may still take effect.
	ErrUnknownOutcome = errors.New("the change was not committed in time, and may still take effect")
)

// Options are the options of a [Coordinator]. See [shard.Options] for the fields of the same names.
type Options struct {
	Topic    string
	Journal  shard.Journal
	Store    *kv.Store
	Log      *slog.Logger
	MayServe func() bool
	Confirm  shard.ConfirmFunc
	IDs      IDs
	Duties   *background.TaskStatuses // may be nil
}

// Coordinator is the coordinator of schemas on one broker. Any goroutine may call its methods.
type Coordinator struct {
	shard.ReplicaWatcher
	driver *shard.Driver
	turn   chan struct{}  // holds a value while an Update runs
	open   sync.WaitGroup // the snapshots; only the shard's goroutine adds to it
}

// New returns a coordinator that leads nothing yet.
func New(o Options) *Coordinator {
	c := &Coordinator{turn: make(chan struct{}, 1)}
	c.driver = shard.New(shard.Options{
		Topic: o.Topic, StoreID: kv.Schemas, Journal: o.Journal, Store: o.Store, Log: o.Log, MayServe: o.MayServe, Confirm: o.Confirm,
		Duties:     o.Duties,
		NewMachine: func(s *shard.Shard) shard.Machine { return &machine{shard: s, ids: idBlock{source: o.IDs}} },
	})
	c.ReplicaWatcher = c.driver
	return c
}

// Close refuses further transactions, and returns when none uses the store any more.
func (c *Coordinator) Close() {
	c.driver.Close()
	c.open.Wait()
}

// machine is one leadership. It implements [shard.Machine] and [shard.Reloader], with the store as its only state.
type machine struct {
	shard *shard.Shard
	ids   idBlock
}

func (*machine) Load(*kv.Partition) error           { return nil }
func (*machine) Reload(*kv.Partition, string) error { return nil }
func (*machine) Wake()                              {}
func (*machine) Stop()                              {}

// owner is the owner of all records, in the sense of [shard.Shard.WriteFor].
const owner = "schemas"

// View calls f with the committed state, and returns its error. Changes of f are dropped. If f returns true, and
// after an error, View also confirms that no other broker had a newer state.
func (c *Coordinator) View(ctx context.Context, f func(*Tx) (needsNewest bool, err error)) error {
	m, tx, err := c.begin(ctx, false)
	if err != nil {
		return err
	}
	needsNewest, err := f(tx)
	if failure := c.end(tx); failure != nil || !needsNewest && err == nil {
		return failure
	}
	return cmp.Or(m.confirm(ctx), err)
}

// Update calls f with the newest state, and commits its changes unless it returns an error.
func (c *Coordinator) Update(ctx context.Context, f func(*Tx) error) error {
	select {
	case c.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	endTurn := sync.OnceFunc(func() { <-c.turn })
	defer endTurn()
	m, tx, err := c.begin(ctx, true)
	if err != nil {
		return err
	}
	tx.ids = &m.ids
	err = f(tx)
	if failure := c.end(tx); failure != nil {
		return failure
	}
	records := tx.entries.records()
	if err != nil || len(records) == 0 {
		endTurn()
		return cmp.Or(m.confirm(ctx), err)
	}
	if err := m.ids.cover(ctx, tx.highest); err != nil {
		return err
	}
	return c.commit(ctx, m, records)
}

// begin returns a transaction, which the caller must end. For an update it waits until the outcome of all earlier ones is in the store.
func (c *Coordinator) begin(ctx context.Context, isUpdate bool) (*machine, *Tx, error) {
	var m *machine
	begun := make(chan *Tx, 1)
	refuse := func(wire.ErrorCode) { begun <- nil }
	snapshot := func() {
		store, ok := m.shard.Store()
		if !ok {
			begun <- nil
			return
		}
		c.open.Add(1)
		begun <- &Tx{entries: entries{store: store.Snapshot()}}
	}
	c.driver.Submit(0, func(current shard.Machine) {
		if m = current.(*machine); isUpdate {
			m.shard.AfterWrites(owner, func() { m.shard.WhenLoaded(owner, snapshot, refuse) }, refuse)
		} else {
			snapshot()
		}
	}, refuse)
	select {
	case tx := <-begun:
		if tx == nil {
			return nil, nil, ErrNotLeader
		}
		return m, tx, nil
	case <-ctx.Done():
		go func() {
			if tx := <-begun; tx != nil {
				_ = c.end(tx) // nothing was read
			}
		}()
		return nil, nil, ctx.Err()
	}
}

// end closes the snapshot of a transaction, and returns the first error of its reads.
func (c *Coordinator) end(tx *Tx) error {
	defer c.open.Done()
	return errors.Join(tx.entries.err, tx.entries.store.Close())
}

// confirm returns nil if no other broker has led the registry since the machine began.
func (m *machine) confirm(ctx context.Context) error {
	result := make(chan error, 1)
	m.shard.Confirm(0, func() { result <- nil }, func(wire.ErrorCode) { result <- ErrNotLeader })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// commit writes records that were planned in the leadership of m.
func (c *Coordinator) commit(ctx context.Context, m *machine, records []shard.Record) error {
	result := make(chan error, 1)
	c.driver.Submit(0, func(current shard.Machine) {
		if current != m {
			result <- ErrNotLeader
			return
		}
		m.shard.WriteWhole(owner, records, func(code wire.ErrorCode) {
			if code == wire.ErrNone {
				result <- nil
				return
			}
			m.shard.Lose(owner, shard.Record{Key: []byte(barrierKey), Value: present})
			result <- fmt.Errorf("%w (%s)", ErrUnknownOutcome, code)
		})
	}, func(wire.ErrorCode) { result <- ErrNotLeader })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ErrUnknownOutcome
	}
}
