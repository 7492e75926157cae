package features

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/mirror"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
)

func TestAuditFindsEachKeyOnceInSeveralPasses(t *testing.T) {
	source, target := newSites(t)
	source.create("t", 1, "cleanup.policy=compact", "segment.ms=50", "delete.retention.ms=50")
	count := 4 * mirror.MaxAuditKeys // of the keys that stay, and of those that are deleted
	var records, tombstones []string
	for i := range count {
		records, tombstones = append(records, fmt.Sprint("kept", i, "=1"), fmt.Sprint("gone", i, "=1")), append(tombstones, fmt.Sprint("gone", i))
	}
	source.write("t", records...)
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	target.pause()
	source.write("t", tombstones...)
	source.awaitRemoval("t", "gone")
	target.resume()
	target.awaitText(fmt.Sprintf("copied: %d keys that are deleted there have a value here, the first at offset 1}", count), target.status)
}

func TestTombstoneIsMissedWhileTheSourceBecomesCompacted(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1, "segment.ms=50", "delete.retention.ms=50")
	source.write("t", "gone=1")
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	target.pause()
	source.set("t", "cleanup.policy", "compact,delete")
	source.write("t", "gone")
	source.awaitRemoval("t", "gone")
	target.resume()
	target.awaitText("filler=1", func() string { return target.contents("t", false) })
	target.check(mirrors.Alter(target.ctx, target.Client, mirrorName, mirrors.Options{Servers: source.servers(), FollowDeletes: true}, nil))
	target.wantRefusal("has removed tombstones")
}

func TestOpenTransactionDoesNotHideAMissedTombstone(t *testing.T) {
	tier.Second(t)
	source, target := newSites(t)
	for _, topic := range []string{"aborted", "committed"} {
		source.create(topic, 1, "cleanup.policy=compact", "segment.ms=50", "delete.retention.ms=50")
		source.write(topic, "gone=1")
	}
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "aborted", "committed")
	target.pause()
	ends := map[string]func(kgo.TransactionEndTry){}
	for _, topic := range []string{"aborted", "committed"} {
		source.write(topic, "gone")
		source.awaitRemoval(topic, "gone")
		ends[topic] = source.transaction(topic, topic, "gone")
	}
	target.resume()
	for _, topic := range []string{"aborted", "committed"} {
		target.awaitText("gone=gone", func() string { return target.contents(topic, false) })
	}
	if text := target.differences(); strings.Count(text, "an open transaction") != 2 {
		t.Errorf("verify finds %q, want that an open transaction keeps both topics from being compared", text)
	}
	ends["aborted"](kgo.TryAbort)
	ends["committed"](kgo.TryCommit)
	target.awaitText("has removed tombstones", target.status)
	target.cutOver("committed")
}

// Without its marker, an aborted transaction seems to be a part of the producer's next one.
func TestAnAbortedTombstoneWhoseMarkerWasMissedStopsThePartition(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1, "cleanup.policy=compact", "segment.ms=50", "delete.retention.ms=50")
	source.write("t", "kept=1")
	producer := source.newClient(kgo.TransactionalID("x"), kgo.TransactionTimeout(2*time.Minute))
	begin := func(key string, value []byte) {
		source.check(producer.BeginTransaction())
		source.check(producer.ProduceSync(source.ctx, &kgo.Record{Topic: "t", Key: []byte(key), Value: value}).FirstErr())
	}
	begin("kept", nil)
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	target.pause()
	// Once the cleaner has removed the tombstone here, the key is simply missing.
	target.set("t", "min.compaction.lag.ms", "3600000")
	source.check(producer.EndTransaction(source.ctx, kgo.TryAbort))
	begin("other", []byte("1"))
	source.check(producer.EndTransaction(source.ctx, kgo.TryCommit))
	source.awaitMarkerRemoval(2)
	target.resume()
	target.wantRefusal("the copy lacks the last record of 1 key of the source")
}

// Each replica of the source has its own cleaner. So the one that is compared may have what another had removed.
func TestMissedTombstoneIsFoundWhileAReplicaOfTheSourceHasIt(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1, "cleanup.policy=compact")
	source.write("t", "gone=1")
	source.write("t", "gone")
	source.write("t", "more=1")
	proxy.editCopyFetches(func(a *kmsg.FetchResponseTopicPartition) { removeBatch(a, 1) })
	target.mirror(source, mirrors.Options{})
	target.awaitText("0:gone=1 2:more=1", func() string { return target.contents("t", false) })
	source.set("t", "delete.retention.ms", "3600000") // that makes an audit due
	target.wantRefusal("1 key that is deleted there has a value here, the first at offset 0")
}

// A leader that does not know of its successor reports an old end. The cleaner has had all that time.
func TestGapAfterADeposedLeaderOfTheSourceIsAudited(t *testing.T) {
	wait.Long(t)
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1, "cleanup.policy=compact")
	source.write("t", "gone=1")
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	proxy.editCopyFetches(func(a *kmsg.FetchResponseTopicPartition) {
		a.HighWatermark, a.LastStableOffset, a.RecordBatches = 1, 1, []byte{}
	})
	source.write("t", "gone")
	source.write("t", "more=1")
	source.nodes[0].Stop()
	proxy.editCopyFetches(func(a *kmsg.FetchResponseTopicPartition) { removeBatch(a, 1) })
	source.nodes[0].Start()
	target.awaitText("0:gone=1 2:more=1", func() string { return target.contents("t", false) })
	target.wantRefusal("1 key that is deleted there has a value here, the first at offset 0")
}
