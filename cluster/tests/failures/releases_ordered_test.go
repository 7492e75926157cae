package failures

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// This version reads the checksummed metadata of a release and its bucket with two keys, and continues its ordered
// queue in order. testdata/released/ordered.go has made the archives.
func TestReleasedOrderedQueuesOpen(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	archives, err := filepath.Glob("../../../testdata/released/*/ordered-*.tar.gz")
	if err != nil || len(archives) < 2 {
		t.Fatalf("found %d archives with an ordered queue (%v), want two or more", len(archives), err)
	}
	for _, archive := range archives {
		t.Run(filepath.Base(filepath.Dir(archive))+"/"+filepath.Base(archive), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			unpack(t, archive, dir)
			checkHasChecksums(t, dir)
			for mark, records := range map[string]int64{"first-key": 50, "complete": 100} {
				restore := map[string]string{
					config.RestoreURL: filepath.Join(dir, "bucket"), config.RestorePoint: mark, config.BucketURL: t.TempDir(),
					"log.retention.ms": "-1", "offsets.retention.minutes": "100000000",
				}
				checkNumbered(t, startWithBucket(t, dir, mark, restore, nil).Node, "sealed", "sealed", records)
			}

			n := startWithBucket(t, dir, "data", map[string]string{"group.share.min.record.lock.duration.ms": "1000"}, nil)
			checkNumbered(t, n.Node, "sealed", "sealed", 100)
			r := &releasedSites{t: t, ctx: nodetest.Context(t), address: n.Address().Client}
			r.image.Store(n.Metadata().Image())
			r.client = r.newClient()
			r.operate = operate.NewClient(r.client)
			r.wantSettings(kmsg.ConfigResourceTypeTopic, "sealed", "max.message.bytes=2008300")
			_, err := backups.MarkPoint(r.ctx, r.operate, "upgraded")
			r.must(err)
			r.finishSteps()
		})
	}
}

// checkHasChecksums makes sure that an archive has the formats for which it was made.
func checkHasChecksums(t *testing.T, dir string) {
	for _, pattern := range []string{"data/metadata/snapshots/*/meta.crc", "bucket/keys/*"} {
		if files, _ := filepath.Glob(filepath.Join(dir, pattern)); len(files) == 0 { // the patterns are valid
			t.Errorf("the archive has no %s", pattern)
		}
	}
	if log, err := os.ReadFile(filepath.Join(dir, "data/metadata/raft.db")); err != nil || !bytes.Contains(log, []byte("kgCK")) {
		t.Errorf("raft.db has no entry with a checksum (%v)", err)
	}
}

// finishSteps checks that the held record 1 and the delayed record 0 come again, each before the later one with its key.
func (r *releasedSites) finishSteps() {
	group := operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: "shipping"}
	set := func(name, value string) {
		r.must(r.operate.ChangeSettings(r.ctx, group, []operate.SettingChange{{Name: name, Value: &value}}))
	}
	r.wantSettings(group.Type, group.Name, "kraftgo.share.ordering=key")
	// A new leader waits for one lock duration before it delivers a record that was held.
	set("share.record.lock.duration.ms", "1000")

	fetch := kmsg.NewPtrShareFetchRequest()
	fetch.GroupID, fetch.MemberID, fetch.MaxRecords, fetch.BatchSize = &group.Name, new("worker"), 100, 100
	fetch.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: r.image.Load().Topic("steps").ID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}
	var ofKey [3][]int64 // the offsets in the order of their first delivery here
	counts := map[int64]int16{}
	work := func() string {
		response, err := fetch.RequestWith(r.ctx, r.client.Broker(1))
		r.must(err)
		r.must(kerr.ErrorForCode(response.ErrorCode))
		fetch.ShareSessionEpoch++
		var accepted []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
		for _, t := range response.Topics {
			for _, a := range t.Partitions[0].AcquiredRecords {
				accepted = append(accepted, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: []int8{1}})
				for o := a.FirstOffset; o <= a.LastOffset; o++ {
					if counts[o] == 0 {
						counts[o] = a.DeliveryCount
						ofKey[o%3] = append(ofKey[o%3], o)
					}
				}
			}
		}
		fetch.Topics[0].Partitions[0].AcknowledgementBatches = accepted
		return fmt.Sprint(ofKey)
	}

	// The release has stored the time at which the delay ends.
	first := r.newClient(kgo.ConsumeTopics("steps")).PollRecords(r.ctx, 1)
	r.must(first.Err())
	if time.Since(first.Records()[0].Timestamp) < 23*24*time.Hour {
		r.await("[[] [] []] are delivered, and 2 blocked", func() string {
			delivered := work()
			g, err := groups.Describe(r.ctx, r.operate, groups.Group{Group: group.Name, Type: groups.ShareGroup})
			if err != nil || len(g.Offsets) != 1 || g.Offsets[0].Share == nil || g.Offsets[0].Share.Blocked == nil {
				return fmt.Sprint(g, err)
			}
			return fmt.Sprintf("%s are delivered, and %d blocked", delivered, *g.Offsets[0].Share.Blocked)
		})
	}
	set("kraftgo.share.retry.delay.ms", "0")
	r.await("[[0 3] [1 4] []]", work)
	if got := fmt.Sprint(counts); got != "map[0:2 1:2 3:1 4:1]" {
		r.t.Errorf("the delivery counts are %s, want 2 for the offsets 0 and 1, and 1 for 3 and 4", got)
	}
}
