package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/metadata"
)

// upgradeRun is a cluster of mixed versions with an upgradeLoad.
type upgradeRun struct {
	*mixedCluster
	ctx   context.Context
	admin *kadm.Client
	load  *upgradeLoad
}

// A cluster of the last release, with compacted topics and open transactions, is upgraded node by
// node under load, and finalized. Before that, nodes go back to the release: after a shutdown, and
// after kill -9. Each node that went back, and in the end every node, has all that was committed,
// and shows nothing that was aborted or deleted.
func TestUpgradeUnderLoad(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	older, newer := releasedBinary(t, lastRelease), binary(t)
	u := startUpgradeRun(t, older)
	a, b, c := u.nodes[0], u.nodes[1], u.nodes[2]
	kept, dropped := u.beginHeld("kept"), u.beginHeld("dropped")
	u.load.start()
	u.awaitCleaning(a)

	u.change(a, (*process).stop, newer)
	u.awaitCleaning(a)
	u.change(a, (*process).stop, older)
	u.check(a, "after going back")

	u.change(a, (*process).stop, newer)
	u.change(b, (*process).stop, newer)
	u.change(c, (*process).stop, newer)
	// With no node of the release left, nothing of the next level may begin before the finalize.
	for _, p := range []*process{c, u.controller()} {
		u.awaitCleaning(p)
		u.change(p, (*process).kill, older)
		u.check(p, "after kill -9 and going back")
		u.change(p, (*process).kill, newer)
	}

	u.differingNode = a
	u.finalize()
	u.waitUntil("the highest level is finalized", func() bool {
		versions, err := u.admin.ApiVersions(u.ctx)
		for _, v := range versions {
			if v.Err != nil || !slices.ContainsFunc(v.Raw().FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
				return f.Name == metadata.VersionFeature && f.MaxVersionLevel == metadata.MaxLevel
			}) {
				return false
			}
		}
		return err == nil
	})
	u.change(b, (*process).kill, newer)
	u.awaitCleaning(b)
	u.endHeld(kept, dropped)
}

// endHeld commits and aborts the transactions that the release has begun, and checks all records of each node.
func (u *upgradeRun) endHeld(kept, dropped *kgo.Client) {
	t := u.t
	stable, err := u.admin.ListCommittedOffsets(u.ctx, "held")
	if err != nil || stable.Error() != nil || stable["held"][0].Offset != 0 || stable["held"][1].Offset != 0 {
		t.Errorf("the last stable offsets of held are %+v (%v), want 0 while its transactions are open", stable, err)
	}
	u.must("commit the transaction that the release has begun", kept.EndTransaction(u.ctx, kgo.TryCommit))
	u.must("abort the transaction that the release has begun", dropped.EndTransaction(u.ctx, kgo.TryAbort))
	for _, p := range u.nodes {
		u.check(p, "at the end")
		held, err := readCommitted(u.ctx, u.load.seeds, "held")
		u.must("read held", err)
		for i, records := range held {
			if len(records) != 1 || string(records[0].Value) != "kept" {
				t.Errorf("broker %d has %d committed records in held-%d, want only that of the committed transaction", p.brokerID, len(records), i)
			}
		}
	}
	u.load.stop()
	t.Logf("%d transactions and %d events were written", len(u.load.outcomes), u.load.events)
}

// startUpgradeRun starts three nodes of a release, and creates the topics.
func startUpgradeRun(t *testing.T, program string) *upgradeRun {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	t.Cleanup(cancel)
	u := &upgradeRun{ctx: ctx, mixedCluster: startMixedCluster(t, program,
		"--set", "log.cleaner.backoff.ms=100", "--set", "log.flush.offset.checkpoint.interval.ms=200", "--set", "transaction.state.log.num.partitions=2")}
	u.admin = newAdminClient(t, u.nodes, kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))
	u.load = &upgradeLoad{t: t, seeds: clientAddrs(u.nodes)}
	t.Cleanup(u.load.stop)
	for _, topic := range []string{"ledger", "events", "table", "held"} {
		settings := map[string]*string{"min.insync.replicas": new("2")}
		if topic == "table" || topic == "held" {
			settings["cleanup.policy"], settings["segment.ms"], settings["min.cleanable.dirty.ratio"] = new("compact"), new("200"), new("0")
		}
		_, err := u.admin.CreateTopic(ctx, 2, 3, settings, topic)
		u.must("create "+topic, err)
	}
	return u
}

func (u *upgradeRun) must(what string, err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatalf("%s: %v", what, err)
	}
}

// beginHeld begins a transaction that writes its name to both partitions of held, and leaves it
// open. All such records have the same key.
func (u *upgradeRun) beginHeld(name string) *kgo.Client {
	c := upgradeClient(u.load.seeds, kgo.TransactionalID(name), kgo.TransactionTimeout(10*time.Minute))
	u.t.Cleanup(c.Close)
	u.must("begin a transaction", c.BeginTransaction())
	for p := range int32(2) {
		u.must("write to held", c.ProduceSync(u.ctx, &kgo.Record{Topic: "held", Partition: p, Key: []byte("key"), Value: []byte(name)}).FirstErr())
	}
	return c
}

// change ends a node, and starts it with a program. The node then leads all partitions, also those
// of the coordinator of transactions, and serves the load for a while.
func (u *upgradeRun) change(p *process, end func(*process), program string) {
	u.t.Helper()
	end(p)
	p.program = program
	p.restart()
	u.waitUntilHealthy()
	u.lead(p)
	target := u.load.transactions.Load() + 20
	u.waitUntil("transactions go on", func() bool { return u.load.transactions.Load() >= target })
}

// lead waits until all replicas are in sync, and makes a node the leader of all partitions.
func (u *upgradeRun) lead(p *process) {
	u.t.Helper()
	order := []int32{p.brokerID}
	for _, other := range u.others(p) {
		order = append(order, other.brokerID)
	}
	u.waitUntil(fmt.Sprintf("broker %d leads all partitions, and all replicas are in sync", p.brokerID), func() bool {
		topics, err := withClient(p, func(ctx context.Context, c *kgo.Client) (kadm.TopicDetails, error) {
			return kadm.NewClient(c).ListTopicsWithInternal(ctx)
		})
		var moves kadm.AlterPartitionAssignmentsReq
		isDone := err == nil && topics.Error() == nil
		topics.EachPartition(func(d kadm.PartitionDetail) {
			isDone = isDone && d.Leader == p.brokerID && len(d.ISR) == len(order)
			if !slices.Equal(d.Replicas, order) {
				moves.Assign(d.Topic, d.Partition, order)
			}
		})
		if !isDone { // the next round sees whether these requests have had their effect
			_, _ = u.admin.AlterPartitionAssignments(u.ctx, moves)
			_, _ = u.admin.ElectLeaders(u.ctx, kadm.ElectPreferredReplica, topics.TopicsSet())
		}
		return isDone
	})
}

var hasRemovedRecords = regexp.MustCompile(`(?m)^kraftgo_log_cleaner_removed_records_total [1-9]`)

// awaitCleaning waits until a node's cleaner has removed records since the node was started.
func (u *upgradeRun) awaitCleaning(p *process) {
	u.t.Helper()
	u.waitUntil(fmt.Sprintf("broker %d has cleaned a log", p.brokerID), func() bool {
		response, err := http.Get("http://" + p.adminAddr + "/metrics")
		u.must("get the metrics", err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		return err == nil && hasRemovedRecords.Match(text)
	})
}

// check pauses the load, and compares the replicas of a node with what was written.
func (u *upgradeRun) check(p *process, when string) {
	u.t.Helper()
	u.lead(p)
	u.load.stop()
	u.must(fmt.Sprintf("broker %d %s", p.brokerID, when), u.load.check(u.ctx))
	u.load.start()
}
