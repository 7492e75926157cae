package features

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/mirror"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// newProxiedSites is newSites with a proxy before the source.
func newProxiedSites(t *testing.T) (source *mirrorSite, proxy *sourceProxy, target *mirrorSite) {
	t.Parallel()
	source, proxy = newSourceBehindProxy(t)
	return source, proxy, newMirrorSite(t, 1, nil)
}

func TestNothingIsSkippedWhileTheSourceIsSilent(t *testing.T) {
	tier.Second(t)
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1, "cleanup.policy=compact")
	source.write("t", "a=1")
	source.write("t", "b=1")
	proxy.withhold(1, 99)
	target.mirror(source, mirrors.Options{})
	target.awaitText("IsStopped:false Reason:the source sends no records from offset 1 on", target.status)
	result, err := mirrors.CutOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{Quiet: time.Millisecond, DryRun: true})
	if !strings.Contains(fmt.Sprint(result.Waiting), "write one more record") {
		t.Errorf("the cut-over returns %+v, %v; want that it waits, and names the remedy", result, err)
	}
	proxy.edit.Store(nil)
	target.awaitEqual(source, "t")
	proxy.withhold(1, 99)
	if list, err := mirrors.Verify(target.ctx, target.Client, mirrorName, nil, nil); !strings.Contains(fmt.Sprintf("%+v", list), "IsStopped:false Reason:the source sends no records") {
		t.Errorf("verify returns %+v, %v; want that it could not compare, and no difference", list, err)
	}
}

// Kafka before 4.0 can remove the last batches of a compacted log. The next batch shows that.
func TestCompactedSourceWithoutItsLastBatches(t *testing.T) {
	wait.Long(t)
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1, "cleanup.policy=compact", "delete.retention.ms=50")
	source.write("t", "kept=1")
	source.write("t", "gone=1")
	source.write("t", "gone")
	proxy.withhold(1, 2)
	target.mirror(source, mirrors.Options{})
	target.awaitText("write one more record", target.status)
	source.write("t", "more=1")
	target.awaitText("start 0: 0:kept=1 3:more=1 stable 4 end 4", func() string { return target.contents("t", false) })
	if text := target.differences(); text != "" {
		t.Errorf("verify finds %q, want nothing", text)
	}
	target.cutOver()
}

func TestKeysThatTheCopyLacksAreFound(t *testing.T) {
	wait.Long(t)
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1, "cleanup.policy=compact")
	var skipped []string
	for i := range 4 * mirror.MaxAuditKeys {
		skipped = append(skipped, fmt.Sprint("key", i, "=1"))
	}
	source.write("t", "changed=1")
	source.write("t", append(skipped, "changed=2", "replaced=1", "deleted=1")...)
	source.write("t", "replaced=2", "deleted")
	proxy.withhold(1, 1)
	target.mirror(source, mirrors.Options{})
	target.awaitText("replaced=2", func() string { return target.contents("t", false) })
	proxy.edit.Store(nil)
	target.pause()
	source.set("t", "delete.retention.ms", "1000") // that makes an audit due
	target.resume()
	target.awaitText(fmt.Sprintf("IsStopped:true Reason:the copy lacks the last records of %d keys of the source, the first at offset 1", len(skipped)+1), target.status)
	target.wantRefusal("t-0 has stopped")
}

func TestBatchPastTheHighWatermarkIsFetchedAgain(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1)
	source.write("t", "a=1")
	source.write("t", "b=1")
	proxy.editFetches(func(_ wire.TopicID, a *kmsg.FetchResponseTopicPartition) { a.HighWatermark, a.LastStableOffset = 1, 1 })
	target.mirror(source, mirrors.Options{})
	target.awaitText("0:a=1 stable 1 end 1", func() string { return target.contents("t", false) })
	proxy.edit.Store(nil)
	target.awaitEqual(source, "t")
}

func TestSourceThatClearsTheTransactionalBitFits(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1)
	source.transaction("x", "t", "a")(kgo.TryCommit)
	target.mirror(source, mirrors.Options{})
	target.awaitText("0:a=a stable 2 end 2", func() string { return target.contents("t", true) })
	proxy.editFetches(func(_ wire.TopicID, a *kmsg.FetchResponseTopicPartition) {
		if h, _, err := batch.Next(a.RecordBatches); err == nil && !h.Control() {
			h[22] &^= 0x10
			h.SetCRC()
		}
	})
	if text := target.differences(); text != "" {
		t.Errorf("verify finds %q, want nothing", text)
	}
}

// Kafka does so if the user lacks Describe on the cluster.
func TestUsersAreListedWithoutANullList(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1)
	source.check(access.SetPassword(source.ctx, source.Client, "alice", "a long password", access.Credential{Mechanism: "SCRAM-SHA-256", Iterations: 4096}))
	proxy.edit.Store(new(func(q kmsg.Request, _ kmsg.Response) bool {
		users, ok := q.(*kmsg.DescribeUserSCRAMCredentialsRequest)
		return !ok || users.Users != nil
	}))
	target.mirror(source, mirrors.Options{})
	if result := target.cutOver(); !slices.Equal(result.MissingUsers, []string{"alice"}) {
		t.Errorf("the cut-over has the result %+v, want that alice is missing", result)
	}
}

func TestCutOverEndsThoughTheLastBatchesTakeLongerThanAnAttempt(t *testing.T) {
	tier.Second(t)
	source, target := newSites(t)
	const partitions, size = 20, 30_000
	source.create("t", partitions)
	c := source.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for p := range int32(partitions) {
		source.check(c.ProduceSync(source.ctx, &kgo.Record{Topic: "t", Partition: p, Value: make([]byte, size)}).FirstErr())
	}
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	target.check(mirrors.Alter(target.ctx, target.Client, mirrorName, mirrors.Options{Servers: source.servers(), BytesPerSecond: partitions * size / 6}, nil))
	target.cutOver()
}

func TestStableOffsetThatIsNewerThanTheHighWatermarkStopsNothing(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1)
	end := source.transaction("x", "t", "a")
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	var once sync.Once
	proxy.editFetches(func(_ wire.TopicID, a *kmsg.FetchResponseTopicPartition) {
		if a.HighWatermark == 2 {
			once.Do(func() { a.HighWatermark, a.LastStableOffset = 1, 1 })
		}
	})
	end(kgo.TryCommit)
	source.awaitText("stable 2", func() string { return source.contents("t", true) })
	target.awaitEqual(source, "t")
}

// The partition has no error before the source deletes the records, so its end counts as verified.
func TestRecordsDeletedWhileTheCopyIsBehindStopThePartition(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"trimmed", "deleted during the fetch"} {
		t.Run(how, func(t *testing.T) {
			source, proxy, target := newProxiedSites(t)
			source.create("t", 1)
			source.write("t", "a=1")
			target.mirror(source, mirrors.Options{})
			target.awaitEqual(source, "t")
			proxy.withhold(1, 2)
			source.write("t", "b=1")
			if how == "trimmed" {
				source.write("t", "c=1")
				source.trim("t", 2)
				proxy.editFetches(func(_ wire.TopicID, a *kmsg.FetchResponseTopicPartition) {
					if a.LogStartOffset < 2 { // a response from before the trim may still be on its way
						a.RecordBatches = []byte{}
					}
				})
			} else {
				proxy.editFetches(func(_ wire.TopicID, a *kmsg.FetchResponseTopicPartition) {
					for a.LogStartOffset = 2; len(a.RecordBatches) > 0 && batch.Header(a.RecordBatches).BaseOffset() < 2; {
						_, a.RecordBatches, _ = batch.Next(a.RecordBatches)
					}
				})
				source.write("t", "c=1")
			}
			target.wantRefusal("the source has deleted the records from offset 1 to 1 before they were copied")
		})
	}
}

// A fetch session names an idle partition only once. Here that answer is left out of the response.
func TestEmptyPartitionIsAskedForAgainIfItGetsNoAnswer(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1)
	var once sync.Once
	editResponses(proxy, func(a *kmsg.FetchResponse) {
		once.Do(func() { a.ThrottleMillis, a.Topics = 1, nil })
	})
	target.mirror(source, mirrors.Options{})
	target.cutOver()
}
