package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
)

// storeWithOrderedQueue fills one node and its bucket with what level 7 has added.
func (s *sites) storeWithOrderedQueue() {
	n := s.start("init", "data", "127.0.0.1", s.createBucket()...)
	s.nodes = append(s.nodes, n)
	s.address = n.client
	s.connect()
	s.command("topic", "create", "sealed", "--partitions", "1")
	s.storeMetadataSnapshot()
	s.rotateKey()
	s.storeOrderedQueue()
	s.command("bucket", "mark", "complete")
}

// storeMetadataSnapshot changes max.message.bytes of the topic sealed until a snapshot is due, and
// waits up to four minutes for raft to take it. The last value is 2008300.
func (s *sites) storeMetadataSnapshot() {
	admin := kadm.NewClient(s.client)
	for size := 2_000_001; size <= 2_008_300; size++ {
		changed, err := admin.AlterTopicConfigs(s.ctx, []kadm.AlterConfig{{Name: "max.message.bytes", Value: new(fmt.Sprint(size))}}, "sealed")
		must(err)
		must(changed[0].Err)
	}
	s.await("the metadata has a snapshot", func() bool { return s.hasFile("data/metadata/snapshots/*/meta.crc") })
}

func (s *sites) hasFile(pattern string) bool {
	files, _ := filepath.Glob(filepath.Join(s.dir, pattern)) // the patterns are valid
	return len(files) > 0
}

// rotateKey backs up 50 records of sealed with the first key, up to the mark first-key, and 50 more with a second key.
func (s *sites) rotateKey() {
	s.writeNumbered("sealed", 0, 50)
	s.command("bucket", "mark", "first-key")
	file := filepath.Join(s.dir, "key")
	first, err := os.ReadFile(file)
	must(err, os.WriteFile(file, append([]byte("dGhlIHNlY29uZCBrZXkgb2YgdGhhdCBidWNrZXQhISE=\n"), first...), 0o600))
	s.await("the second key has its marker", func() bool {
		s.command("bucket", "mark", "rotating")
		return s.hasFile("bucket/keys/*")
	})
	s.writeNumbered("sealed", 50, 100)
}

// storeOrderedQueue stores the ordered queue shipping. Its topic steps has the keys ann, bob and cat
// twice, in this order. The member worker has released offset 0, which waits for a delay of 24 days.
// It holds 1, and has accepted 2 and 5. So 3 and 4 are blocked.
func (s *sites) storeOrderedQueue() {
	const accept, release = 1, 2
	id := s.createOnFirst("steps", 1)
	s.command("config", "set", "group", "shipping", "kraftgo.share.ordering=key", "kraftgo.share.retry.delay.ms=24d",
		"share.auto.offset.reset=earliest", "share.record.lock.duration.ms=15000")
	for i, key := range []string{"ann", "bob", "cat", "ann", "bob", "cat"} {
		must(s.client.ProduceSync(s.ctx, &kgo.Record{Topic: "steps", Key: []byte(key), Value: fmt.Append(nil, "steps ", i)}).FirstErr())
	}
	joined, err := (&kmsg.ShareGroupHeartbeatRequest{GroupID: "shipping", MemberID: "worker", SubscribedTopicNames: []string{"steps"}}).RequestWith(s.ctx, s.client)
	must(err)
	must(kerr.ErrorForCode(joined.ErrorCode))

	type acknowledgement = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	fetch := kmsg.NewPtrShareFetchRequest()
	fetch.GroupID, fetch.MemberID, fetch.MaxRecords, fetch.BatchSize = new("shipping"), new("worker"), 100, 100
	fetch.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: id, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}
	verdicts := map[int64]int8{0: release, 2: accept, 5: accept}
	s.await("one record is delayed, one in flight, and two are blocked", func() bool {
		response, err := fetch.RequestWith(s.ctx, s.client.Broker(1))
		must(err)
		must(kerr.ErrorForCode(response.ErrorCode))
		fetch.ShareSessionEpoch++
		var next []acknowledgement
		for _, t := range response.Topics {
			must(kerr.ErrorForCode(t.Partitions[0].AcknowledgeErrorCode))
			for _, a := range t.Partitions[0].AcquiredRecords {
				for o := a.FirstOffset; o <= a.LastOffset; o++ {
					if verdict, ok := verdicts[o]; ok {
						next = append(next, acknowledgement{FirstOffset: o, LastOffset: o, AcknowledgeTypes: []int8{verdict}})
					}
				}
			}
		}
		fetch.Topics[0].Partitions[0].AcknowledgementBatches = next
		g, _ := groups.Describe(s.ctx, operate.NewClient(s.client), groups.Group{Group: "shipping", Type: groups.ShareGroup}) // await asks again
		if len(g.Offsets) != 1 || g.Offsets[0].Share == nil || g.Offsets[0].Share.Blocked == nil {
			return false
		}
		records := g.Offsets[0].Share
		return records.Waiting == 3 && records.Delayed == 1 && records.InFlight == 1 && *records.Blocked == 2
	})
}
