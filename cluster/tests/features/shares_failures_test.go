package features

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

func TestStartAndCountsOutlastARestart(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	s.write("old")
	m := s.join("m")
	s.write("a")
	s.node.Restart()
	m.want("[1:a:1]")
	s.write("b")
	s.node.Restart()
	m.want("[1:a:2 2:b:1]")
}

func TestRestartKillsNoRecord(t *testing.T) {
	wait.Long(t)
	s := newShareSite(t, nil)
	s.create("t")
	s.setGroup("share.delivery.count.limit=2")
	m := s.join("m")
	s.write("a")
	m.want("[0:a:1]")
	m.answer(0, release)
	m.want("[0:a:2]")
	s.node.Restart()
	s.await("Waiting:1 InFlight:0 Delayed:0 Dead:0", s.status) // without a fetch
	m.want("[0:a:2]")
}

func TestDelayOutlastsARestart(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	s.setGroup("kraftgo.share.retry.delay.ms=3600000")
	m := s.join("m")
	s.write("a")
	m.want("[0:a:1]")
	m.answer(0, release)
	s.node.Restart()
	s.write("b")
	m.want("[1:b:1]")
	s.await("Waiting:1 InFlight:1 Delayed:1", s.status)
	s.setGroup("kraftgo.share.retry.delay.ms=1")
	m.want("[0:a:2]")
}

// A record that is written after the join is not skipped, although no leader could say where it begins.
func TestJoinWhileThePartitionIsOffline(t *testing.T) {
	wait.Long(t)
	s, second, _ := newSiteWithTopicElsewhere(t, 1)
	s.write("old")
	second.Stop()
	m := s.join("m")
	second.Start()
	s.write("a")
	m.want("[1:a:1]")
}

// After an unclean election other records have the offsets that the group has accepted.
func TestRecordsAfterAnUncleanElectionAreDelivered(t *testing.T) {
	wait.Long(t)
	s, second, third := newSiteWithTopicElsewhere(t, 2)
	m := s.join("m")
	s.write("a")
	third.Stop()
	s.write("lost", "lost")
	m.want("[0:a:1 1:lost:1 2:lost:1]")
	m.answer(0, accept, accept, accept)
	second.Stop()
	third.Start()
	s.set(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable=true")
	s.client = s.newClient()
	s.write("b", "c", "d")
	m.want("[1:b:1 2:c:1 3:d:1]")
}

func TestLocksOutlastTheRemovalOfAFollower(t *testing.T) {
	s, second, _ := newSiteWithTopicElsewhere(t, 2)
	m := s.join("m")
	s.write("a")
	m.want("[0:a:1]")
	_, err := s.admin.AlterPartitionAssignments(s.ctx, kadm.AlterPartitionAssignmentsReq{"t": {0: {second.Broker()}}})
	s.check(err)
	s.await("epoch 1", func() string {
		ends, _ := s.admin.ListEndOffsets(s.ctx, "t")
		return fmt.Sprint("epoch ", ends["t"][0].LeaderEpoch)
	})
	s.write("b")
	s.join("other").want("[1:b:1]")
	m.answer(0, accept)
}

// No checksum covers the base offset of a batch. A higher one looks like a hole that compaction has left.
func TestDamagedBatchIsNotSkipped(t *testing.T) {
	for name, at := range map[string]int{"base offset": 7, "control flag": 22} {
		t.Run(name, func(t *testing.T) {
			s := newShareSite(t, nil)
			s.create("t")
			m := s.join("m")
			s.write("a", "b", "c")
			files, _ := filepath.Glob(filepath.Join(s.node.Dir(), "*", "t-0*", "*.log"))
			if len(files) != 1 {
				t.Fatalf("the log has the files %v, want one", files)
			}
			raw, err := os.ReadFile(files[0])
			s.check(err)
			f, err := os.OpenFile(files[0], os.O_WRONLY, 0)
			s.check(err)
			defer f.Close()
			at += 12 + int(raw[11]) // in the second batch
			_, err = f.WriteAt([]byte{raw[at] ^ map[string]byte{"base offset": 3, "control flag": 0x20}[name]}, int64(at))
			s.check(err)
			m.want("[0:a:1]")
			s.await("KAFKA_STORAGE_ERROR", m.fetch)
			_, err = f.WriteAt(raw[at:at+1], int64(at))
			s.check(err)
			m.want("[1:b:1 2:c:1]")
		})
	}
}

// A corrupt batch must not use up a delivery attempt.
func TestCorruptValueIsNotDeliveredToAQueue(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	m := s.join("m")
	s.write("a", "amount=100", "c")
	time.Sleep(2 * time.Second) // fresh records are not verified
	name := filepath.Join(s.node.Dir(), "logs", "t-0", "00000000000000000000.log")
	raw, err := os.ReadFile(name)
	s.check(err)
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	s.check(err)
	defer f.Close()
	at := int64(strings.Index(string(raw), "100"))
	_, err = f.WriteAt([]byte("9"), at)
	s.check(err)
	m.want("[0:a:1]")
	s.await("KAFKA_STORAGE_ERROR", m.fetch)
	_, err = f.WriteAt([]byte("1"), at)
	s.check(err)
	m.want("[1:amount=100:1 2:c:1]")
}

// A flipped bit makes a committed batch look like one of a producer whose transaction is aborted.
func TestDamagedBatchIsNotSkippedAsAborted(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	s.setGroup("share.isolation.level=read_committed")
	m := s.join("m")
	var producers []*kgo.Client
	for _, value := range []string{"aborted", "committed"} {
		c := s.newClient(kgo.TransactionalID(value))
		s.check(c.BeginTransaction())
		s.check(c.ProduceSync(s.ctx, &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
		producers = append(producers, c)
	}
	s.check(producers[0].EndTransaction(s.ctx, kgo.TryAbort))
	s.check(producers[1].EndTransaction(s.ctx, kgo.TryCommit))
	name := filepath.Join(s.node.Dir(), "logs", "t-0", "00000000000000000000.log")
	raw, err := os.ReadFile(name)
	s.check(err)
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	s.check(err)
	defer f.Close()
	const producerAt = 43
	second := 12 + int(raw[11]) + producerAt
	_, err = f.WriteAt(raw[producerAt:producerAt+8], int64(second))
	s.check(err)
	s.await("KAFKA_STORAGE_ERROR", m.fetch)
	_, err = f.WriteAt(raw[second:second+8], int64(second))
	s.check(err)
	m.want("[1:committed:1]")
}

func TestDeadLetterWaitsForItsTopic(t *testing.T) {
	wait.Long(t)
	s := newShareSite(t, nil)
	s.create("t")
	s.setGroup("errors.deadletterqueue.topic.name=dlq.t", "errors.deadletterqueue.copy.record.enable=true")
	m := s.join("m")
	s.write("trimmed", "a", strings.Repeat("x", 2000), "b")
	m.want("[0:trimmed:1 1:a:1 2:xxxxxxxxxx:1 3:b:1]")
	m.answer(0, reject, reject, reject, accept)
	s.await("Dead:3 DeadPending:3 Lost:0} dead letters cannot be written: topic dlq.t does not exist", s.status)
	s.write("c")
	m.want("[4:c:1]")
	var below kadm.Offsets
	below.AddOffset("t", 0, 1, -1)
	_, err := s.admin.DeleteRecords(s.ctx, below)
	s.check(err)
	s.await("DeadPending:3 Lost:1", s.status)

	s.node.Restart() // no member comes back
	s.create("dlq.t")
	s.await("topic dlq.t does not allow them", s.status)
	s.set(kmsg.ConfigResourceTypeTopic, "dlq.t", "errors.deadletterqueue.group.enable=true")
	if got, want := s.letters(3), "  0 (retention, a trim or compacti),a header 1,xxxxxxxxxx header 2"; got != want {
		t.Errorf("the letters are %q, want %q", got, want)
	}
	s.await("Dead:3 DeadPending:0 Lost:1} .", func() string { return s.status() + "." })
}

func TestDeadLetterTopicIsCreated(t *testing.T) {
	s := newShareSite(t, map[string]string{"errors.deadletterqueue.auto.create.topics.enable": "true"})
	s.create("t")
	s.setGroup("errors.deadletterqueue.topic.name=dlq.t")
	m := s.join("m")
	s.write("a")
	m.want("[0:a:1]")
	m.answer(0, reject)
	s.await("Dead:1 DeadPending:0", s.status)
	if got := s.letters(1); got != "  0" {
		t.Errorf("the letters are %q, want one for offset 0 without content", got)
	}
}

func TestFullPartitionSaysSo(t *testing.T) {
	s := newShareSite(t, map[string]string{"cluster.share.max.ranges": "10"})
	s.create("t")
	s.setGroup("kraftgo.share.retry.delay.ms=3600000")
	m := s.join("m")
	var actions []int8
	for range 10 {
		s.write("a", "b")
		actions = append(actions, release, accept)
	}
	s.await("19:b:1]", m.fetch)
	m.answer(0, actions...)
	s.await("raise cluster.share.max.ranges", s.status)
}

// The state of a partition is one record, which no client can be asked to make smaller.
func TestStateMayBeLargerThanAMessage(t *testing.T) {
	s := newShareSite(t, map[string]string{"message.max.bytes": "1000"})
	s.create("t", "max.message.bytes=100000")
	s.setGroup("kraftgo.share.retry.delay.ms=3600000")
	m := s.join("m")
	var records []*kgo.Record
	var actions []int8
	for range 200 {
		records, actions = append(records, &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"}), append(actions, release, accept)
	}
	s.check(s.client.ProduceSync(s.ctx, records...).FirstErr())
	s.await("399::1]", m.fetch)
	m.answer(0, actions...)
	s.node.Restart()
	s.write("a")
	m.want("[400:a:1]")
}

// A join fixes the start also if a reset has left it to the group's settings.
func TestJoinAfterTheStartWasUnset(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	s.write("old")
	response, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: -1}}},
	}}).RequestWith(s.ctx, s.client)
	s.check(err)
	s.check(kerr.ErrorForCode(response.ErrorCode))
	m := s.join("m")
	s.write("a")
	if got := m.fetch(); got != "[1:a:1]" { // the state may not be open in time
		s.write("b")
		m.want("[1:a:1 2:b:1]")
	}
}

func TestTopicThatIsMadeAgainIsReadFromItsStart(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	m := s.join("m")
	s.write("a", "b")
	m.want("[0:a:1 1:b:1]")
	_, err := s.admin.DeleteTopic(s.ctx, "t")
	s.check(err)
	s.await("UNKNOWN_TOPIC_ID", m.fetch)
	s.create("t")
	s.client = s.newClient()
	s.write("c")
	s.join("m").want("[0:c:1]")
}

func TestFetchQuotaThrottlesAMember(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	m := s.join("m")
	s.write(strings.Repeat("x", 100_000), "b")
	quotas, err := s.admin.AlterClientQuotas(s.ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1000}},
	}})
	s.check(err)
	s.check(quotas[0].Err)
	m.want("[0:xxxxxxxxxx:1]")
	if got := s.join("other").fetch(); got != "[]" {
		t.Errorf("a member that is over its quota gets %s", got)
	}
}

// newSiteWithTopicElsewhere has the coordinator and the only voter on its first node, and the replicas of t on
// one or both of two others.
func newSiteWithTopicElsewhere(t *testing.T, replicas int) (s *shareSite, second, third *kraftgotest.Node) {
	s = newShareSite(t, map[string]string{"cluster.voters": "1", "offsets.topic.replication.factor": "1"})
	s.await("<nil>", func() string { return fmt.Sprint(s.admin.FindGroupCoordinators(s.ctx, "g")["g"].Err) })
	second, third = s.node.Join(nil), s.node.Join(nil)
	s.createOn("t", []int32{second.Broker(), third.Broker()}[:replicas]...)
	return s, second, third
}

func (s *shareSite) createOn(name string, replicas ...int32) {
	s.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("1")}}
	response, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 30_000}).RequestWith(s.ctx, s.client)
	s.check(err)
	s.check(kerr.ErrorForCode(response.Topics[0].ErrorCode))
	s.node.AwaitMetadata()
}
