package e2e

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// deleter writes to a compacted topic whose tombstones and markers may be removed at once. Each of
// its steps has two transactions. The first one writes a key, and is aborted. The second one writes
// another key, and deletes that of the step liveKeys before. A replica that misses a tombstone or a
// marker has too many keys at the end.
type deleter struct {
	t       *testing.T
	admin   *kadm.Client
	options []kgo.Opt
	stop    chan struct{}
	running sync.WaitGroup
	steps   int // how many are complete; belongs to the goroutine that writes until that has ended
}

const (
	deletionsTopic = "deletions"
	liveKeys       = 20
)

// startDeleter creates the topic, and begins to write to it.
func startDeleter(t *testing.T, admin *kadm.Client, options []kgo.Opt) *deleter {
	t.Helper()
	settings := map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("500"), "delete.retention.ms": new("0"), "min.cleanable.dirty.ratio": new("0"),
	}
	if _, err := admin.CreateTopic(t.Context(), 1, 3, settings, deletionsTopic); err != nil {
		t.Fatal(err)
	}
	d := &deleter{t: t, admin: admin, options: options, stop: make(chan struct{})}
	d.running.Go(func() {
		for t.Context().Err() == nil && d.writeUntilError() != nil {
			select {
			case <-t.Context().Done():
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
	t.Cleanup(d.running.Wait)
	return d
}

// writeUntilError makes steps with a new producer. It returns nil if d.stop is closed, and the last
// step is complete. After an error the step is repeated, which does not change its result.
func (d *deleter) writeUntilError() error {
	c, err := kgo.NewClient(append(slices.Clone(d.options), kgo.DefaultProduceTopic(deletionsTopic), kgo.TransactionalID("deleter"), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		return err
	}
	defer c.Close()
	transact := func(end kgo.TransactionEndTry, records ...*kgo.Record) error {
		ctx, cancel := context.WithTimeout(d.t.Context(), 5*time.Second)
		defer cancel()
		defer context.AfterFunc(ctx, c.Close)() // a record that was sent does not fail when ctx ends
		if err := c.BeginTransaction(); err != nil {
			return err
		}
		if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		return c.EndTransaction(ctx, end)
	}
	for {
		if err := transact(kgo.TryAbort, kgo.KeyStringRecord(fmt.Sprint("aborted ", d.steps), "value")); err != nil {
			return err
		}
		tombstone := &kgo.Record{Key: fmt.Append(nil, d.steps-liveKeys)}
		if err := transact(kgo.TryCommit, tombstone, kgo.KeyStringRecord(strconv.Itoa(d.steps), "value")); err != nil {
			return err
		}
		d.steps++
		select {
		case <-d.stop:
			return nil
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// stopAndCheck makes each replica the leader in turn, and fails the test unless it has the keys of
// the last steps, and no others.
func (d *deleter) stopAndCheck() {
	t := d.t
	t.Helper()
	close(d.stop)
	d.running.Wait()
	// A cleaning beside the reader could remove a tombstone whose value it has read already.
	changed, err := d.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "min.compaction.lag.ms", Value: new("86400000")}}, deletionsTopic)
	if err != nil || changed[0].Err != nil {
		t.Fatalf("stop the cleaning: got %+v, %v; want success", changed, err)
	}
	want := map[string]bool{}
	for step := max(0, d.steps-liveKeys); step < d.steps; step++ {
		want[strconv.Itoa(step)] = true
	}
	replicas := waitUntilInSync(t, d.admin, deletionsTopic)[0].Replicas
	for i, leader := range replicas {
		d.elect(slices.Concat(replicas[i:], replicas[:i]))
		got, tombstones := d.readKeys()
		if !maps.Equal(got, want) {
			t.Errorf("broker %d has the keys %q, want those of the last %d of %d steps", leader, slices.Sorted(maps.Keys(got)), liveKeys, d.steps)
		}
		t.Logf("broker %d has %d keys, and %d of %d tombstones", leader, len(got), tombstones, d.steps)
	}
}

// elect gives the replicas this order, and waits until the first one leads.
func (d *deleter) elect(replicas []int32) {
	d.t.Helper()
	var order kadm.AlterPartitionAssignmentsReq
	order.Assign(deletionsTopic, 0, replicas)
	if answers, err := d.admin.AlterPartitionAssignments(d.t.Context(), order); err != nil || answers.Error() != nil {
		d.t.Fatalf("change the order of the replicas: got errors %v and %v, want none", err, answers.Error())
	}
	wait.Until(d.t, fmt.Sprint("broker ", replicas[0], " leads"), func() bool {
		_, err := d.admin.ElectLeaders(d.t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{deletionsTopic: {0: {}}})
		return err == nil && waitUntilInSync(d.t, d.admin, deletionsTopic)[0].Leader == replicas[0]
	})
}

// readKeys reads the committed records up to that of the last step. It returns the keys that are
// not deleted, and the number of tombstones.
func (d *deleter) readKeys() (keys map[string]bool, tombstones int) {
	d.t.Helper()
	c, err := kgo.NewClient(append(slices.Clone(d.options), kgo.ConsumeTopics(deletionsTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	if err != nil {
		d.t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(d.t.Context(), time.Minute)
	defer cancel()
	for keys = map[string]bool{}; !keys[strconv.Itoa(d.steps-1)]; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			d.t.Fatalf("got %d keys, then error %v; want that of step %d too", len(keys), err, d.steps-1)
		}
		for r := range fetches.RecordsAll() {
			if keys[string(r.Key)] = true; r.Value == nil {
				delete(keys, string(r.Key))
				tombstones++
			}
		}
	}
	return keys, tombstones
}
