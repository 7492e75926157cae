package features

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
)

func TestCopyHasTheOffsetsOfItsSource(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	source, target := newMirrorSite(t, 1, quickCleaning), newMirrorSite(t, 3, nil)
	source.create("codecs", 5)
	for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		source.check(source.newClient(kgo.ProducerBatchCompression(codec)).ProduceSync(source.ctx, &kgo.Record{Topic: "codecs", Partition: int32(i), Value: make([]byte, 1000)}).FirstErr())
	}
	for topic, start := range map[string]int64{"within": 3, "between": 2, "emptied": 5} {
		source.create(topic, 1)
		source.write(topic, "a=1", "b=2")
		source.write(topic, "c=3", "d=4", "e=5")
		source.trim(topic, start)
	}
	source.create("txn", 1)
	source.transaction("a", "txn", "committed")(kgo.TryCommit)
	source.transaction("b", "txn", "aborted")(kgo.TryAbort)
	endOpen := source.transaction("c", "txn", "open")
	source.create("taken", 1)
	target.create("taken", 1)
	plan := target.mirror(source, mirrors.Options{})
	if len(plan.Topics) != 5 || plan.Bytes <= 0 || len(plan.NotCarried) != 2 || plan.NotCarried[0].Name != "taken" {
		t.Errorf("the plan is %+v, want five topics with a size, and that taken and unlisted groups are not copied", plan)
	}
	topics := []string{"codecs", "within", "between", "emptied", "txn"}
	target.awaitEqual(source, topics...)

	_, err := target.tryWrite("txn", writer{}, "x=1")
	target.wantError(err, "mirror old")
	target.wantError(target.AlterTopic(target.ctx, "txn", nil, 2), "mirror old")
	// The marker of a transaction whose records were refused must not take an offset.
	refused := target.newClient(kgo.TransactionalID("refused"))
	target.check(refused.BeginTransaction())
	target.wantError(refused.ProduceSync(target.ctx, &kgo.Record{Topic: "between"}).FirstErr(), "INVALID_RECORD")
	target.check(refused.EndTransaction(target.ctx, kgo.TryAbort))

	// Each side goes on after a restart, also with new topics and partitions.
	for _, n := range append(target.nodes, source.nodes...) {
		n.Restart()
	}
	endOpen(kgo.TryAbort)
	source.create("later", 1)
	source.check(source.AlterTopic(source.ctx, "codecs", nil, 6))
	topics = append(topics, "later")
	for _, topic := range []string{"later", "within", "between"} {
		source.write(topic, "f=6")
	}
	target.awaitEqual(source, topics...)
	if text := target.differences(); text != "" {
		t.Errorf("verify finds %s", text)
	}

	target.cutOver()
	for _, n := range target.nodes {
		n.Restart()
	}
	target.awaitEqual(source, topics...)
	if offset := target.write("emptied", "g=7"); offset != 5 {
		t.Errorf("the first record after the cut-over has offset %d, want 5", offset)
	}
}

func TestDryRunAndWrongDefinitionsCreateNothing(t *testing.T) {
	source, target := newSites(t)
	source.create("orders", 2)
	source.create("orders2", 2)
	source.commit("g", "orders", 0)
	plan, err := mirrors.Create(target.ctx, target.Client, "m", mirrors.Options{Servers: source.servers(), Topics: "order|orders"}, nil, true)
	if err != nil || len(plan.Topics) != 1 || plan.Topics[0].Partitions != 2 || fmt.Sprint(plan.Groups) != "[g]" {
		t.Errorf("the plan is %+v, %v; want the topic orders and the group g", plan, err)
	}
	login := func(key, value string) map[string]string {
		return map[string]string{"security.protocol": "SSL", key: value}
	}
	for _, c := range []struct {
		name, want string
		options    mirrors.Options
		login      map[string]string
	}{
		{"a/b", "name of a mirror", mirrors.Options{Servers: source.servers()}, nil},
		{"m", "HOST:PORT", mirrors.Options{Servers: []string{"kafka"}}, nil},
		{"m", "missing closing )", mirrors.Options{Servers: source.servers(), Topics: "("}, nil},
		{"m", "is this cluster", mirrors.Options{Servers: target.servers()}, nil},
		{"m", "ssl.truststore.location", mirrors.Options{Servers: source.servers()}, login("ssl.truststore.location", t.TempDir())},
		{"m", "no secret", mirrors.Options{Servers: source.servers()}, plainLogin("u", "password")},
	} {
		_, err := mirrors.Create(target.ctx, target.Client, c.name, c.options, c.login, false)
		target.wantError(err, c.want)
	}
	_, err = mirrors.Create(target.ctx, target.Client, "m", mirrors.Options{Servers: source.servers()}, plainLogin("u", "password"), true)
	target.wantError(err, "at the source") // which has no logins
	target.wantError(err, "no secret")
	if mirrors, err := mirrors.List(target.ctx, target.Client); len(mirrors) > 0 || err != nil || len(target.describe("orders").Partitions) > 0 {
		t.Errorf("the mirrors are %v, %v; want none, and no topic", mirrors, err)
	}
}

func TestOffsetsAreFollowedAsFarAsTheCopy(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1)
	source.write("t", "a=1", "b=2", "c=3")
	source.commit("g", "t", 2)
	source.commit("ahead", "t", 5)
	source.commit("moved", "t", 1)
	source.commit("other", "t", 1)
	target.mirror(source, mirrors.Options{Groups: "g|ahead|moved"})
	awaitOffset := func(group, want string) {
		t.Helper()
		target.awaitText(want, func() string { return target.committed(group, "t") })
	}
	awaitOffset("g", "<2 m>")
	awaitOffset("ahead", "<3 m>")
	awaitOffset("moved", "<1 m>")
	member := target.newClient(kgo.ConsumerGroup("moved"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	if r := member.PollFetches(target.ctx).Records(); len(r) != 2 || r[0].Offset != 1 {
		t.Fatalf("a member here gets %d records, want two from offset 1 on", len(r))
	}
	source.commit("moved", "t", 2)
	target.awaitText("it has members here", target.status)
	target.wantRefusal("has members here")
	target.check(member.CommitUncommittedOffsets(target.ctx))
	member.Close()

	source.write("t", "d=4", "e=5", "f=6")
	source.commit("g", "t", 0)
	awaitOffset("moved", "<2 m>") // it has gone on at the source
	member = target.newClient(kgo.ConsumerGroup("moved"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	member.PollFetches(target.ctx)
	target.check(member.CommitUncommittedOffsets(target.ctx))
	member.Close()
	target.wantRefusal("the group moved has read further here")
	_, err := groups.Delete(source.ctx, source.Client, "moved")
	source.check(err)
	awaitOffset("ahead", "<5 m>")
	awaitOffset("g", "<0 m>")
	_, err = groups.Delete(source.ctx, source.Client, "ahead")
	source.check(err)
	kept := target.committed("moved", "t")
	target.cutOver()
	awaitOffset("moved", kept)
	awaitOffset("ahead", "<0 >")
	awaitOffset("other", "<0 >")
}

func TestSettingsAreFollowedWithoutDeleting(t *testing.T) {
	t.Parallel()
	source, target := newMirrorSite(t, 1, map[string]string{"log.retention.ms": "-1"}), newMirrorSite(t, 1, nil)
	source.create("t", 1, "max.message.bytes=5000")
	source.write("t", "a=1")
	source.write("t", "b=2")
	target.mirror(source, mirrors.Options{})
	settings := func() (text string) {
		for _, name := range []string{"retention.ms", "max.message.bytes", "cleanup.policy"} {
			text += target.TopicSetting(target.ctx, "t", name) + " "
		}
		return text
	}
	target.awaitText("-1 5000 delete ", settings)
	target.awaitEqual(source, "t")
	source.set("t", "retention.ms", "3600000")
	source.set("t", "cleanup.policy", "compact,delete")
	source.set("t", "max.message.bytes", "6000")
	source.trim("t", 1)
	source.write("t", "c=3")
	target.resume() // makes all tasks due
	target.awaitText("-1 6000 delete ", settings)
	target.awaitText("retention.ms=3600000: it stays -1", target.status)
	target.awaitText("start 0: 0:a=1 1:b=2 2:c=3", func() string { return target.contents("t", false) })

	target.check(mirrors.Alter(target.ctx, target.Client, mirrorName, mirrors.Options{Servers: source.servers(), FollowDeletes: true}, nil))
	target.awaitText("3600000 6000 compact,delete ", settings)
	target.awaitEqual(source, "t")
}

func TestACopyStaysExcludedFromTheBackup(t *testing.T) {
	source, target := newSites(t)
	source.create("t", 1)
	target.mirror(source, mirrors.Options{})
	target.awaitTopic("t")
	target.set("t", "backup.enable", "false")
	source.set("t", "max.message.bytes", "6000")
	target.resume() // makes all tasks due
	target.awaitText("6000", func() string { return target.TopicSetting(target.ctx, "t", "max.message.bytes") })
	if got := target.TopicSetting(target.ctx, "t", "backup.enable"); got != "false" {
		t.Errorf("backup.enable is %q after the mirror has copied the settings; want false", got)
	}
}

func TestACLsAndQuotasOfThisClusterStay(t *testing.T) {
	t.Parallel()
	open := map[string]string{"cluster.acls": "enforced", "super.users": "User:ANONYMOUS"}
	source, target := newMirrorSite(t, 1, open), newMirrorSite(t, 1, open)
	acl := func(user string) access.ACL {
		return access.ACL{Principal: "User:" + user, Operation: 3, Type: 2, Name: "t", Host: access.AnyHost}
	}
	quota := func(s *mirrorSite, user string, rate float64) {
		s.check(access.SetQuotas(s.ctx, s.Client, access.QuotaEntity{access.QuotaUser: &user}, map[string]float64{"producer_byte_rate": rate}))
	}
	source.check(access.AddACLs(source.ctx, source.Client, acl("both"), acl("theirs")))
	target.check(access.AddACLs(target.ctx, target.Client, acl("both"), acl("own")))
	quota(source, "both", 1)
	quota(source, "theirs", 2)
	quota(target, "both", 3)
	source.check(access.SetPassword(source.ctx, source.Client, "alice", "a long password", access.Credential{Mechanism: "SCRAM-SHA-256", Iterations: 4096}))
	target.mirror(source, mirrors.Options{ACLs: true, Quotas: true})
	decision := func() (text string) {
		acls, _ := access.ACLs(target.ctx, target.Client, access.ACLFilter{})
		quotas, _ := access.ListQuotas(target.ctx, target.Client)
		for _, a := range acls {
			text += a.Principal + " "
		}
		for _, q := range quotas {
			text += fmt.Sprint(*q.Entity[access.QuotaUser], "=", q.Values["producer_byte_rate"], " ")
		}
		return "<" + text + ">"
	}
	target.awaitText("<User:both User:own User:theirs both=3 theirs=2 >", decision)
	target.awaitText("MissingUsers:[alice]", target.status)
	target.awaitText("a value of its own", target.status)

	_, err := access.RemoveACLs(source.ctx, source.Client, acl("both"), acl("theirs"))
	source.check(err)
	for _, user := range []string{"both", "theirs"} {
		_, err := source.admin.AlterClientQuotas(source.ctx, []kadm.AlterClientQuotaEntry{{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Remove: true}}}})
		source.check(err)
	}
	target.resume()
	target.awaitText("<User:both User:own both=3 >", decision)
}

func (s *mirrorSite) metrics() string {
	response, err := http.Get("http://" + s.nodes[0].Admin() + "/metrics")
	s.check(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	s.check(err)
	var lines []string
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "kraftgo_mirror") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}

func TestUnreachableSourceIsReportedAndRetried(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1)
	target.mirror(source, mirrors.Options{})
	source.nodes[0].Stop()
	target.awaitText("connection refused", target.status)
	target.awaitText("mirror old fails", target.health)
	target.await("the metric counts the partition and a task", func() string {
		if text := target.metrics(); strings.Contains(text, `failures{mirror="old"} 0`) || !strings.Contains(text, "failures") {
			return text
		}
		return ""
	})
	source.nodes[0].Start()
	source.write("t", "a=1")
	target.awaitEqual(source, "t")
	target.awaitText(`failures{mirror="old"} 0`, target.metrics)
}

func TestRateAndPauseHoldTheCopyBack(t *testing.T) {
	source, target := newSites(t)
	source.create("t", 1)
	for range 20 {
		source.write("t", "k="+strings.Repeat(rand.Text(), 4000))
	}
	target.mirror(source, mirrors.Options{BytesPerSecond: 1000}) // a batch takes 100 s
	target.awaitText("RecordsBehind:19 BytesBehind:19", target.status)
	target.pause()
	target.check(mirrors.Alter(target.ctx, target.Client, mirrorName, mirrors.Options{Servers: source.servers()}, nil))
	source.write("t", "k=last")
	target.awaitText("State:paused Partitions:1 RecordsBehind:", target.status)
	if text := target.contents("t", false); strings.Contains(text, "last") {
		t.Errorf("a paused mirror has copied: %s", text)
	}
	target.wantRefusal("paused")
	target.resume()
	target.awaitEqual(source, "t")
}

func TestPolicyThatTheSourceDropsDeletesNothingHere(t *testing.T) {
	source, target := newSites(t)
	source.create("t", 1, "retention.ms=3000000")
	source.write("t", "a=1")
	target.mirror(source, mirrors.Options{})
	source.set("t", "cleanup.policy", "compact")
	target.resume()
	target.awaitText("<-1>", func() string { return "<" + target.TopicSetting(target.ctx, "t", "retention.ms") + ">" })
	target.awaitEqual(source, "t")
	offsets := kadm.Offsets{}
	offsets.AddOffset("t", 0, 1, -1)
	answers, err := target.admin.DeleteRecords(target.ctx, offsets)
	target.check(err)
	target.wantError(answers.Error(), "POLICY_VIOLATION")
}

func TestLogsThatStartWithinABatchShareSmallResponses(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	topics, value := []string{"a", "b", "c", "d"}, strings.Repeat("x", 3000)
	for _, topic := range topics {
		source.create(topic, 1, "cleanup.policy=compact,delete")
		source.write(topic, "a="+value, "b="+value, "c="+value)
		source.trim(topic, 1)
	}
	target.mirror(source, mirrors.Options{BytesPerSecond: 20_000})
	target.awaitEqual(source, topics...)
}

func TestMirroredReplicaMovesToAnotherBroker(t *testing.T) {
	t.Parallel()
	source, target := newMirrorSite(t, 1, nil), newMirrorSite(t, 2, map[string]string{"default.replication.factor": "1"})
	source.create("t", 1)
	source.write("t", "a=1", "b=2")
	source.trim("t", 1)
	end := source.transaction("x", "t", "aborted")
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	other := target.nodes[0].Broker() + target.nodes[1].Broker() - target.describe("t").Partitions[0].Leader
	target.check(moves.MoveReplicas(target.ctx, target.Client, []moves.Assignment{{Topic: "t", Replicas: []int32{other}}}, moves.Options{}, nil))
	target.awaitText(fmt.Sprint([]int32{other}), func() string { return fmt.Sprint(target.describe("t").Partitions[0].Replicas) })
	end(kgo.TryAbort)
	source.write("t", "c=3")
	target.awaitEqual(source, "t")
	_, err := target.tryWrite("t", writer{}, "x=1")
	target.wantError(err, "mirror old")
}

func TestLagInRecordsIsLeftOutWhileTheSourceIsNotRead(t *testing.T) {
	source, target := newSites(t)
	source.create("t", 1)
	target.mirror(source, mirrors.Options{})
	target.awaitText(`lag_records{mirror="old",topic="t"} 0`, target.metrics)
	target.pause()
	wait.Until(t, "the metrics have the lag in seconds only", func() bool {
		text := target.metrics()
		return strings.Contains(text, "mirror_lag_seconds") && !strings.Contains(text, "mirror_lag_records")
	})
}
