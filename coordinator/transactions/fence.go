package transactions

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/wire"
)

// Fence names partitions that may have lost records of open transactions. Brokers send it as JSON.
type Fence struct {
	// Shards are the partitions of __transaction_state for which the receiver must answer.
	Shards     []wire.Partition `json:"shards"`
	Topic      string           `json:"topic"`
	Partitions []wire.Partition `json:"partitions,omitempty"` // none: all
	// Producers are those whose commits the sender wants to know.
	Producers []wire.ProducerID `json:"producers,omitempty"`
}

func (f *Fence) affects(t *txn.Transaction) bool {
	return slices.ContainsFunc(t.Partitions, func(p wire.TopicPartition) bool {
		return p.Topic == f.Topic && (len(f.Partitions) == 0 || slices.Contains(f.Partitions, p.Partition))
	})
}

// Commit is the last transaction of a producer, which is committed.
type Commit struct {
	Producer wire.ProducerID    `json:"producer"`
	Epoch    wire.ProducerEpoch `json:"epoch"` // of its records
	// HasOwnEpoch says that no other transaction has that epoch (KIP-890).
	HasOwnEpoch bool           `json:"ownEpoch,omitempty"`
	StartedAt   wire.Timestamp `json:"startedAt"`
	// IsPending says that a partition of the [Fence] is still to get its marker.
	IsPending bool `json:"pending,omitempty"`
}

// Fence aborts the ongoing transactions that have one of the partitions, as a timeout does. When it
// returns without an error, none of them can be committed any more.
func (c *Coordinator) Fence(ctx context.Context, f Fence) ([]Commit, error) {
	commits := make([][]Commit, len(f.Shards))
	var shards errgroup.Group // each waits for a round trip
	for i, p := range f.Shards {
		shards.Go(func() (err error) {
			commits[i], err = c.fenceShard(ctx, &f, p)
			return err
		})
	}
	err := shards.Wait()
	return slices.Concat(commits...), err
}

func (c *Coordinator) fenceShard(ctx context.Context, f *Fence, p wire.Partition) (commits []Commit, _ error) {
	names, err := await(ctx, func(reply func([]string), refuse func(wire.ErrorCode)) {
		c.driver.Submit(p, func(m shard.Machine) { m.(*machine).listFenced(f, reply, refuse) }, refuse)
	})
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		t, err := await(ctx, func(reply func(*txn.Transaction), refuse func(wire.ErrorCode)) {
			c.runOnShard(name, func(m *machine) { m.fence(f, name, reply, refuse) }, refuse)
		})
		if err != nil {
			return nil, err
		}
		if t != nil && (t.State == txn.PrepareCommit || t.State == txn.CompleteCommit) {
			commits = append(commits, f.describe(t))
		}
	}
	return commits, nil
}

func (f *Fence) describe(t *txn.Transaction) Commit {
	commit := Commit{Producer: t.ProducerID, Epoch: t.Epoch, StartedAt: t.StartedAt, IsPending: f.affects(t)}
	if t.ClientVersion >= 2 {
		commit.HasOwnEpoch = true
		commit.Epoch-- // the commit has raised it
	}
	return commit
}

// listFenced replies with the transactional ids that a fence is about.
func (m *machine) listFenced(f *Fence, reply func([]string), refuse func(wire.ErrorCode)) {
	if m.HasLost() { // m.ids is incomplete
		refuse(wire.ErrCoordinatorLoadInProgress)
		return
	}
	var names []string
	for name, e := range m.ids {
		if f.affects(e.transaction) || slices.Contains(f.Producers, e.transaction.ProducerID) {
			names = append(names, name)
		}
	}
	// A successor may have transactions that this shard does not know.
	m.Confirm(0, func() { reply(names) }, refuse)
}

// fence aborts the transaction of an id if it is affected. It replies with the state before that,
// when all records of the id are committed.
func (m *machine) fence(f *Fence, name string, reply func(*txn.Transaction), refuse func(wire.ErrorCode)) {
	decide := func(c txn.Config, t *txn.Transaction, call txn.Call) (d txn.Decision, respond func()) {
		if t != nil && f.affects(t) {
			d = txn.AbortBegunAt(c, t, t.ProducerID, t.StartedAt, call)
		}
		if d.Next != nil {
			m.c.opts.Log.Warn("aborting a transaction that may have lost records", "transactional_id", name, "topic", f.Topic)
		}
		return d, func() { reply(t) }
	}
	m.handleRequest(&request{name: name, isTimeout: true, decide: decide, refuse: refuse})
}

// await waits until a request has called one of its two callbacks.
func await[T any](ctx context.Context, start func(reply func(T), refuse func(wire.ErrorCode))) (none T, _ error) {
	replied := make(chan T, 1)
	refused := make(chan wire.ErrorCode, 1)
	start(func(result T) { replied <- result }, func(code wire.ErrorCode) { refused <- code })
	select {
	case result := <-replied:
		return result, nil
	case code := <-refused:
		return none, code
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
