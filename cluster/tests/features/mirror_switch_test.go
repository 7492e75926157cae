package features

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/wire"
)

func TestCutOverRefusesWhileTheSourceIsInUse(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1)
	source.create("quiet", 1)
	source.write("t", "a=1")
	target.mirror(source, mirrors.Options{})
	target.wantError(mirrors.Delete(target.ctx, target.Client, mirrorName), "still has the topics quiet, t")
	during := func(step func(i int64), check func()) {
		ctx, cancel := context.WithCancel(source.ctx)
		var running sync.WaitGroup
		running.Go(func() {
			for i := int64(0); ctx.Err() == nil; i++ {
				step(i)
			}
		})
		defer running.Wait()
		defer cancel()
		check()
	}
	during(func(int64) { source.write("t", "b=2") }, func() {
		target.wantRefusal("still gets records in t-0:")
		target.cutOver("quiet")
	})
	target.write("quiet", "own=1")
	during(func(i int64) { source.commit(fmt.Sprint("manual", i), "t", 1) }, func() { target.wantRefusal("still commit") })
	end := source.transaction("x", "t", "open")
	target.wantRefusal("a transaction is open at the source in t-0")
	end(kgo.TryCommit)
	source.awaitText("open=open", func() string { return source.contents("t", true) })
	for _, protocol := range [][]kgo.Opt{nil, {kgo.ServerSideBalancer()}} {
		member := source.newClient(append(protocol, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())...)
		member.PollFetches(source.ctx)
		target.wantRefusal("the group g still has members")
		member.Close()
	}
	_, err := target.tryWrite("t", writer{}, "x=1")
	target.wantError(err, "mirror old")

	source.commit("g", "t", 2)
	target.cutOver()
	target.awaitEqual(source, "t")
	if got := target.committed("g", "t"); got != "<2 m> <nil>" {
		t.Errorf("the offset after the cut-over is %s, want 2", got)
	}
	target.cutOver() // a repeated request
	source.write("t", "late=1", "late=2")
	target.awaitText("LateRecords:2", target.status)
	target.awaitText("a producer has written", target.health)
	target.check(mirrors.Delete(target.ctx, target.Client, mirrorName))
	if offset := target.write("quiet", "own=2"); offset != 1 || strings.Contains(target.contents("t", false), "late") {
		t.Errorf("a record gets offset %d, and t has %s; want offset 1, and no late record", offset, target.contents("t", false))
	}
}

// epochEnd returns the offset at which a consumer is told that a leader epoch ends.
func (s *mirrorSite) epochEnd(topic string, epoch int32) int64 {
	s.Helper()
	request := &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: epoch}}}}}
	response, err := request.RequestWith(s.ctx, s.client)
	s.check(err)
	s.check(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	return response.Topics[0].Partitions[0].EndOffset
}

func TestClientsOfTheSourceGoOn(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1)
	for i := range 3 {
		_, err := source.tryWrite("t", writer{id: 7, epoch: 3, sequence: wire.Sequence(i)}, "theirs=1")
		source.check(err)
		source.nodes[0].Restart()
	}
	_, err := source.tryWrite("t", writer{id: 8}, "theirs=2")
	source.check(err)
	epoch := source.describe("t").Partitions[0].LeaderEpoch
	source.commit("g", "t", 3)
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	if own := target.describe("t").Partitions[0].LeaderEpoch; epoch == 0 || own <= epoch || target.epochEnd("t", epoch) != 4 {
		t.Errorf("the source's epoch %d ends at %d in a copy with epoch %d; want the end 4, and a higher epoch", epoch, target.epochEnd("t", epoch), own)
	}
	target.cutOver()
	target.nodes[0].Restart()

	// These producers have the ids of the source's: one has a lower epoch, and the other's batch looks like a duplicate.
	for i, w := range []writer{{id: 7}, {id: 8}, {id: 8}} {
		if offset, err := target.tryWrite("t", w, "own=1"); err != nil || offset != int64(4+min(i, 1)) {
			t.Errorf("batch %d gets offset %d, %v; want %d", i, offset, err, 4+min(i, 1))
		}
	}
	if id, _, err := target.newClient().ProducerID(target.ctx); err != nil || id < 1<<40 {
		t.Errorf("a new producer has the id %d, %v; want one that the source does not give out", id, err)
	}
	if end := target.epochEnd("t", epoch); end != 4 {
		t.Errorf("the source's epoch ends at %d, want 4, where the copy ends", end)
	}
	fetches := target.newClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t")).PollFetches(target.ctx)
	if r := fetches.Records(); fetches.Err() != nil || len(r) == 0 || r[0].Offset != 3 {
		t.Errorf("the group gets %v, %v; want the records from offset 3 on", r, fetches.Err())
	}
}

func TestFailoverAbortsOpenTransactions(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	source, target := newMirrorSite(t, 1, nil), newMirrorSite(t, 3, nil)
	source.create("t", 1)
	source.write("t", "a=1")
	source.transaction("x", "t", "open")
	source.write("t", "b=2")
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	source.nodes[0].Stop()
	for _, dryRun := range []bool{true, false, false} {
		result, err := mirrors.FailOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{DryRun: dryRun})
		target.check(err)
		if got := result.Topics; len(got) != 1 || fmt.Sprint(got[0].Ends) != "[3]" || len(got[0].Aborted) != 1 || got[0].Aborted[0].FirstOffset != 1 {
			t.Errorf("the failover returns %+v, want the end 3 and the transaction at offset 1", result)
		}
		if _, err := target.tryWrite("t", writer{}, "own=1"); (err != nil) != dryRun {
			t.Errorf("a write after the failover (dry run: %t) returns %v", dryRun, err)
		}
	}
	if got, want := target.contents("t", true), "0:a=1 2:b=2 4:own=1 5:own=1 stable 6"; !strings.Contains(got, want) {
		t.Errorf("the topic has %s, want %s", got, want)
	}
	if text := target.health(); text != "[] <nil>" {
		t.Errorf("the problems after a failover are %s, want none", text)
	}
}

func TestDirectionIsReversedWithoutCopyingAgain(t *testing.T) {
	first, second := newSites(t)
	for _, topic := range []string{"t", "changed"} {
		first.create(topic, 1)
		first.write(topic, "a=1")
	}
	second.mirror(first, mirrors.Options{})
	second.cutOver()
	first.write("changed", "late=1")
	for round, from := 0, second; round < 2; round++ {
		to := map[*mirrorSite]*mirrorSite{first: second, second: first}[from]
		from.write("t", "b=2")
		from.commit("g", "t", int64(round+2))
		epoch, id := from.describe("t").Partitions[0].LeaderEpoch, to.describe("t").TopicID
		if round == 1 {
			to.check(mirrors.Delete(to.ctx, to.Client, mirrorName))
		}
		plan := to.mirror(from, mirrors.Options{Reverse: true})
		if len(plan.Topics) != 1 || len(plan.NotCarried) != 1 || round == 0 && !strings.Contains(plan.NotCarried[0].Reason, "has changed here") {
			t.Fatalf("round %d: the plan is %+v, want t, and changed as not copied", round, plan)
		}
		to.awaitEqual(from, "t")
		_, err := to.tryWrite("t", writer{}, "x=1")
		to.wantError(err, "mirror old")
		if m, _ := mirrors.Get(from.ctx, from.Client, mirrorName); m.TopicStates[len(m.TopicStates)-1].LateRecords != 0 {
			t.Errorf("round %d: the records that are copied back count as late: %+v", round, m)
		}
		to.cutOver()
		if round == 0 {
			first.write("changed", "late=2") // a status that counts it has the ends after the cut-over
			second.awaitText("LateRecords:2", second.status)
			if text := second.status(); strings.Contains(text, "LateRecords:1") {
				t.Errorf("the records that were copied back count as late after the cut-over: %s", text)
			}
		}
		if to.describe("t").TopicID != id || to.epochEnd("t", epoch) != int64(round+2) || !strings.HasPrefix(to.committed("g", "t"), fmt.Sprint("<", round+2)) {
			t.Errorf("round %d: the topic is another one, or the epoch ends at %d, or the offset is %s", round, to.epochEnd("t", epoch), to.committed("g", "t"))
		}
		from = to
	}
}

func TestFailoverListsThousandsOfTransactions(t *testing.T) {
	tier.Second(t)
	source, target := newSites(t)
	const producers, partitions = 50, 64
	source.create("t", partitions)
	for i := range producers {
		c := source.newClient(kgo.TransactionalID(fmt.Sprint("x", i)), kgo.TransactionTimeout(2*time.Minute))
		source.check(c.BeginTransaction())
		var records []*kgo.Record
		for p := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: "t", Partition: p})
		}
		source.check(c.ProduceSync(source.ctx, records...).FirstErr())
	}
	target.mirror(source, mirrors.Options{})
	target.awaitText("RecordsBehind:0 BytesBehind:0 MillisBehind:0 Problems:[]", target.status)
	result, err := mirrors.FailOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{})
	target.check(err)
	if got := len(result.Topics[0].Aborted); got != producers*partitions {
		t.Errorf("the failover lists %d transactions, want %d", got, producers*partitions)
	}
}

func TestCutOverTakesATopicThatIsCreatedMeanwhile(t *testing.T) {
	tier.Second(t)
	source, target := newSites(t)
	source.create("t", 1)
	target.mirror(source, mirrors.Options{})
	var running sync.WaitGroup
	running.Go(func() {
		<-time.After(500 * time.Millisecond) // within the quiet time
		source.create("new", 1)
	})
	result, err := mirrors.CutOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{Quiet: 4 * time.Second})
	if running.Wait(); err != nil || len(result.Topics) != 2 {
		t.Errorf("the cut-over returns %+v, %v; want both topics", result, err)
	}
}

func TestCutOverWaitsForTheCoordinatorsOfTheSource(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	source, target := newMirrorSite(t, 3, map[string]string{"offsets.topic.replication.factor": "1", "min.insync.replicas": "1"}), newMirrorSite(t, 1, nil)
	source.create("t", 1)
	source.write("t", "a=1")
	source.commit("g", "t", 1)
	o := mirrors.Options{Servers: source.servers()}
	coordinator := source.admin.FindGroupCoordinators(source.ctx, "g")["g"].NodeID
	node := source.nodes[slices.IndexFunc(source.nodes, func(n *kraftgotest.Node) bool { return n.Broker() == coordinator })]
	node.Stop()
	_, err := mirrors.Create(target.ctx, target.Client, mirrorName, o, nil, false)
	target.check(err)
	target.awaitText("no coordinator at the source", func() string {
		return fmt.Sprint(mirrors.CutOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{Quiet: time.Millisecond, DryRun: true}))
	})
	node.Start()
	target.cutOver()
	if got := target.committed("g", "t"); got != "<1 m> <nil>" {
		t.Errorf("the offset after the cut-over is %s, want 1", got)
	}
}

func TestCutOverNamesOffsetsThatOnlyThisClusterHas(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1)
	source.write("t", "a=1")
	source.commit("g", "t", 1)
	target.mirror(source, mirrors.Options{})
	target.awaitText("<1 m>", func() string { return target.committed("g", "t") })
	target.nodes[0].Stop()
	_, err := groups.Delete(source.ctx, source.Client, "g")
	source.check(err)
	target.nodes[0].Start()
	target.awaitText("<1 m>", func() string { return target.committed("g", "t") })
	if result := target.cutOver(); !strings.Contains(fmt.Sprint(result.NotCarried), "group g: it goes on at its offset here") {
		t.Errorf("the cut-over returns %+v, want that it names the group g", result)
	}
}

func TestCutOverRefusesIfRetentionHereWasAheadOfAGroup(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	source, target := newMirrorSite(t, 1, map[string]string{"log.retention.check.interval.ms": "3600000"}), newMirrorSite(t, 1, map[string]string{"log.retention.check.interval.ms": "100"})
	source.create("t", 1, "retention.ms=1000")
	source.write("t", "a=1", "b=2")
	source.commit("g", "t", 1)
	target.mirror(source, mirrors.Options{})
	target.awaitText("start 2:", func() string { return target.contents("t", false) })
	target.wantRefusal("group g has still to read t-0 from offset 1")
	source.commit("g", "t", 2)
	if result := target.cutOver(); !strings.Contains(fmt.Sprint(result.NotCarried), "deleted the offsets 0 to 1") {
		t.Errorf("the cut-over returns %+v, want that it names the deleted offsets", result)
	}
}

func TestLateRecordsOfASourceThatIsAMirrorItself(t *testing.T) {
	first, second := newSites(t)
	third := newMirrorSite(t, 1, nil)
	first.create("t", 1)
	first.write("t", "a=1")
	second.mirror(first, mirrors.Options{})
	second.awaitEqual(first, "t")
	third.mirror(second, mirrors.Options{})
	third.cutOver()
	first.write("t", "late=1")
	third.awaitText("LateRecords:1", third.status)
}
