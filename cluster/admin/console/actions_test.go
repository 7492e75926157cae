package console_test

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cluster/operate/transactions"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

const (
	hostileGroup  = "group" + hostile
	hostileShare  = "share" + hostile
	hostileUser   = "user" + hostile
	hostileTxn    = "txn" + hostile
	hostileMember = "members" + hostile
)

// action is a change as a user makes it. The tests carry out all of them in order: in a browser, by the commands that
// the console shows, and as users without the right.
type action struct {
	kind    string
	page    string // that has the link to it
	row     string // text in the link's row, if there are several
	form    url.Values
	confirm string
	needs   string // "acls" or "kraftgo"; "": it works on every cluster
	prepare func()
	isDone  func() bool

	hasNoCommand bool // no kraftgo command does the same
}

// fill writes the data that pages show and actions need.
func (w *world) fill() {
	w.createTopic("orders", 3, 2)
	w.createTopic("single", 1, 1)
	for i := range 120 {
		w.produce(&kgo.Record{Topic: "orders", Partition: int32(i % 3), Key: fmt.Append(nil, "key", i), Value: fmt.Appendf(nil, `{"n":%d}`, i)})
	}
	w.produce(&kgo.Record{Topic: "orders", Key: []byte("key" + hostile), Value: []byte("value" + hostile), Headers: []kgo.RecordHeader{{Key: "name" + hostile, Value: []byte("header" + hostile)}}})
	w.commit(hostileGroup, "orders", 7)
}

func (w *world) partitions(topic string) []operate.Partition {
	states, _ := w.cluster.PartitionStates(w.ctx) // empty after an error
	var out []operate.Partition
	for i := int32(0); ; i++ {
		p, ok := states.Partitions[operate.TopicPartition{Topic: topic, Partition: i}]
		if !ok {
			return out
		}
		out = append(out, p)
	}
}

func (w *world) offset(kind operate.PositionKind, topic string) int64 {
	offsets, _ := w.cluster.FindOffsets(w.ctx, operate.Position{Kind: kind}, topic) // empty after an error
	return offsets[topic][0]
}

// lastOf reports whether the last record of a topic's first partition has a key and a value.
func (w *world) lastOf(topic, key, value string) bool {
	end := w.offset(operate.AtEnd, topic)
	if end == 0 {
		return false
	}
	c := w.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(end - 1)}}))
	defer c.Close()
	r := c.PollRecords(w.ctx, 1).Records()[0]
	return string(r.Key) == key && string(r.Value) == value && len(r.Headers) == 1
}

func (w *world) isMoving() bool {
	moves, err := w.cluster.Reassignments(w.ctx)
	return err != nil || len(moves) > 0
}

func (w *world) broker3() operate.Broker {
	if b, err := w.cluster.Broker(w.ctx, 3); err == nil {
		return *b
	}
	return operate.Broker{}
}

func (w *world) actions() []action {
	return slices.Concat(w.topicActions(), w.groupActions(), w.shareActions(), w.timerActions(), w.securityActions(), w.brokerActions(), w.mirrorActions(), w.backupActions(), w.connectActions(), w.schemaActions())
}

func (w *world) topicActions() []action {
	return []action{
		{kind: "create-topic", page: "/topics", form: values("name", "fresh", "partitions", "2", "replicas", "1", "settings", "segment.ms=1h\n"),
			isDone: func() bool {
				return len(w.partitions("fresh")) == 2 && w.cluster.TopicSetting(w.ctx, "fresh", "segment.ms") == "3600000"
			}},
		{kind: "alter-topic", page: "/topics/fresh", form: values("settings", "retention.ms = 2d"), confirm: "fresh", isDone: func() bool {
			return w.cluster.TopicSetting(w.ctx, "fresh", "retention.ms") == "172800000" && w.cluster.TopicSetting(w.ctx, "fresh", "segment.ms") == "604800000"
		}},
		{kind: "add-partitions", page: "/topics/fresh", form: values("partitions", "4"), isDone: func() bool { return len(w.partitions("fresh")) == 4 }},
		{kind: "change-replicas", page: "/topics/single", form: values("replicas", "2"), isDone: func() bool { p := w.partitions("single"); return len(p) == 1 && len(p[0].InSync) == 2 }},
		{kind: "produce", page: "/topics/single/records", form: values("key", hostile, "value", "two\nlines "+hostile, "headers", "a=b"),
			isDone: func() bool { return w.lastOf("single", hostile, "two\nlines "+hostile) }},
		{kind: "send-again", page: "/topics/orders/record?partition=0&offset=40", form: values("target", "single"), isDone: func() bool { return w.lastOf("single", "key"+hostile, "value"+hostile) }},
		{kind: "trim", page: "/topics/orders", form: values("until", "offset:5", "partition", "0"), confirm: "orders", isDone: func() bool { return w.offset(operate.AtStart, "orders") == 5 }},
		{kind: "delete-topic", page: "/topics/fresh", confirm: "fresh", isDone: func() bool { return len(w.partitions("fresh")) == 0 && len(w.partitions("single")) == 1 }},
	}
}

// hasSetting reports whether a setting has a value and a source.
func (w *world) hasSetting(kind kmsg.ConfigResourceType, resource, name, want string) func() bool {
	return func() bool {
		found, err := w.cluster.Settings(w.ctx, operate.Resource{Type: kind, Name: resource}, name)
		return err == nil && found[0].Value != nil && *found[0].Value+" "+found[0].Source == want
	}
}

func (w *world) groupActions() []action {
	var member string
	return []action{
		{kind: "reset", page: withQuery("/group", "name", hostileGroup), form: values("to", "offset:20", "topic", "orders", "partition", "0"), confirm: hostileGroup, isDone: func() bool {
			offsets, _ := w.admin.FetchOffsets(w.ctx, hostileGroup)
			return offsets["orders"][0].At == 20
		}},
		{kind: "skip", page: withQuery("/group", "name", hostileGroup), form: values("offset", "22"), confirm: hostileGroup, isDone: func() bool {
			offsets, _ := w.admin.FetchOffsets(w.ctx, hostileGroup)
			return offsets["orders"][0].At == 23
		}},
		{kind: "delete-offsets", page: withQuery("/group", "name", hostileGroup), form: values("topic", "single"), confirm: hostileGroup,
			prepare: func() { w.commit(hostileGroup, "single", 0) },
			isDone: func() bool {
				offsets, _ := w.admin.FetchOffsets(w.ctx, hostileGroup)
				return len(offsets["single"]) == 0 && len(offsets["orders"]) == 1
			}},
		{kind: "alter-group", page: withQuery("/group", "name", hostileGroup), row: "consumer.session.timeout.ms", form: values("value", "50s"), needs: "kraftgo",
			isDone: w.hasSetting(kmsg.ConfigResourceTypeGroupConfig, hostileGroup, "consumer.session.timeout.ms", "50000 group")},
		{kind: "delete-group", page: withQuery("/group", "name", hostileGroup), confirm: hostileGroup, isDone: func() bool {
			exists, _, err := groups.Exists(w.ctx, w.cluster, hostileGroup)
			return err == nil && !exists
		}},
		{kind: "kick", page: withQuery("/group", "name", hostileMember), row: "client" + hostile, confirm: hostileMember,
			prepare: func() { member, _ = w.join(hostileMember, "orders").GroupMetadata() },
			isDone: func() bool {
				members, err := groups.FindMembers(w.ctx, w.cluster, hostileMember)
				return err == nil && !slices.ContainsFunc(members, func(m groups.GroupMember) bool { return m.Member == member || member == "" })
			}},
		{kind: "abort", page: "/transactions", row: hostileTxn, confirm: hostileTxn, prepare: func() { w.openTransaction(hostileTxn, "single") }, isDone: func() bool {
			list, err := transactions.Describe(w.ctx, w.cluster, hostileTxn)
			return err == nil && !list[0].State.IsOpen()
		}},
		{kind: "abort-hanging", page: "/transactions", confirm: "single", needs: "kraftgo", prepare: w.hangTransaction, isDone: func() bool {
			ends, err := w.cluster.EndOffsets(w.ctx, true, "single")
			return err == nil && ends["single"][0] == w.offset(operate.AtEnd, "single")
		}},
	}
}

// fillQueue makes the share group hostileShare on the topic "jobs". It has rejected the first record, whose
// letter has no copy, and accepted the third. The second is not finished.
func (w *world) fillQueue() {
	w.createTopic("jobs", 1, 1)
	w.createTopic("dlq.jobs", 1, 1, "errors.deadletterqueue.group.enable=true")
	w.produce(&kgo.Record{Topic: "jobs", Key: []byte("job" + hostile), Value: []byte("poison" + hostile), Headers: []kgo.RecordHeader{{Key: "own"}}}, &kgo.Record{Topic: "jobs"}, &kgo.Record{Topic: "jobs"})
	w.check(w.cluster.ChangeSettings(w.ctx, operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: hostileShare},
		[]operate.SettingChange{{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.jobs")}}))
	w.eventually("the group has a start", func() error {
		return groups.StartShareGroup(w.ctx, w.cluster, hostileShare, operate.Position{}, "jobs")
	})
	c := w.client(kgo.ShareGroup(hostileShare), kgo.ConsumeTopics("jobs"), kgo.ShareMaxRecords(3), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(20*time.Millisecond))
	records := c.PollRecords(w.ctx, 3).Records()
	if len(records) != 3 {
		w.Fatalf("got %d records, want 3", len(records))
	}
	records[0].Ack(kgo.AckReject)
	records[2].Ack(kgo.AckAccept)
	w.check(c.FlushAcks(w.ctx))
	c.Close()
	wait.Until(w.T, "the dead letter is written", func() bool { return w.offset(operate.AtEnd, "dlq.jobs") == 1 })
}

func (w *world) shareActions() []action {
	return []action{{
		kind: "resend", page: withQuery("/dead-letters", "group", hostileShare), form: values("target", "jobs"), prepare: w.fillQueue,
		isDone: func() bool { return w.lastOf("jobs", "job"+hostile, "poison"+hostile) },
	}}
}

// hangTransaction writes a transactional batch that no coordinator knows. Old versions of Produce let that pass if
// transaction.partition.verification.enable is false.
func (w *world) hangTransaction() { w.hangTransactionAt(0) }

// hangTransactionAt is hangTransaction for a producer that has written some records before.
func (w *world) hangTransactionAt(sequence wire.Sequence) {
	var b batch.Builder
	b.Reset(batch.Template{Transactional: true, Idempotent: true, ProducerID: 4e9, BaseSequence: sequence, LeaderEpoch: wire.NoLeaderEpoch})
	w.check(b.Append(wire.Timestamp(time.Now().UnixMilli()), nil, []byte("hanging"), nil))
	records, err := b.Finish()
	w.check(err)
	request := &kmsg.ProduceRequest{TransactionID: new("unknown"), Acks: -1, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{{Topic: "single", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}}
	response, err := request.RequestWith(w.ctx, w.client(kgo.MaxVersions(kversion.V3_7_0())).Broker(int(w.partitions("single")[0].Leader)))
	w.check(err)
	w.check(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
}

func (w *world) securityActions() []action {
	credentials := func() int {
		users, err := access.Users(w.ctx, w.cluster, hostileUser)
		w.check(err)
		return len(append(users, access.User{})[0].Credentials)
	}
	acls := func() string {
		list, err := access.ACLs(w.ctx, w.cluster, access.ACLFilter{Principal: "User:" + hostileUser})
		return fmt.Sprint(len(list), err)
	}
	quotas := func() string {
		list, err := access.ListQuotas(w.ctx, w.cluster)
		return fmt.Sprint(list, err)
	}
	const second = "another long password"
	return []action{
		{kind: "add-user", page: "/security", form: values("name", hostileUser, "password", userPassword, "again", userPassword), isDone: func() bool { return credentials() == 2 }},
		{kind: "set-password", page: "/security", row: hostileUser, form: values("password", second, "again", second), confirm: hostileUser, needs: "acls", isDone: func() bool { return w.accepts(hostileUser, second) }},
		{kind: "grant", page: "/security", form: values("who", hostileUser, "what", "read", "type", "topic", "name", "ord*", "client", "10.0.0.0/8"), needs: "acls", isDone: func() bool { return acls() == "1 <nil>" }},
		{kind: "revoke", page: "/security", row: hostileUser, confirm: hostileUser, needs: "acls", isDone: func() bool { return acls() == "0 <nil>" }},
		{kind: "set-quota", page: "/security", form: values("user", hostileUser, "client-id", "*", "fetch", "2MB"), isDone: func() bool { return strings.Contains(quotas(), "consumer_byte_rate:2e+06") }},
		{kind: "remove-quota", page: "/security", isDone: func() bool { return quotas() == "[] <nil>" }},
		{kind: "remove-user", page: "/security", row: hostileUser, confirm: hostileUser, isDone: func() bool { return credentials() == 0 }},
	}
}

func (w *world) brokerActions() []action {
	return []action{
		{kind: "alter-broker", page: "/broker?id=2&settings.filter=log.retention.ms", row: "log.retention.ms", form: values("value", "9d", "for", "this broker"), confirm: "log.retention.ms",
			isDone: w.hasSetting(kmsg.ConfigResourceTypeBroker, "2", "log.retention.ms", "777600000 broker")},
		{kind: "elect", page: "/brokers", prepare: func() {
			p := w.partitions("single")[0]
			other := p.Replicas[0] + p.Replicas[1] - p.Leader
			w.check(moves.MoveReplicas(w.ctx, w.cluster, []moves.Assignment{{Topic: "single", Replicas: []int32{other, p.Leader}}}, moves.Options{}, nil))
			wait.Until(w.T, "another replica is preferred", func() bool { return w.partitions("single")[0].Replicas[0] == other })
		}, isDone: func() bool { p := w.partitions("single")[0]; return p.Leader == p.Replicas[0] }},
		{kind: "cancel-moves", page: "/brokers", prepare: func() {
			w.createTopic("slow", 1, 1)
			for range 30 {
				value := make([]byte, 500_000)
				rand.Read(value)
				w.produce(&kgo.Record{Topic: "slow", Value: value})
			}
			from := w.partitions("slow")[0].Leader
			w.check(moves.MoveReplicas(w.ctx, w.cluster, []moves.Assignment{{Topic: "slow", Replicas: []int32{from%3 + 1}}}, moves.Options{BytesPerSecond: 1000}, nil))
		}, isDone: func() bool { return !w.isMoving() }},
		{kind: "drain", page: "/brokers?brokers.sort=-broker", confirm: "3", prepare: func() {
			_, _, err := moves.RemoveThrottles(w.ctx, w.cluster)
			w.check(err)
		}, isDone: func() bool { b := w.broker3(); return b.ID == 3 && b.Cordoned && b.ReplicaCount == 0 }},
		{kind: "uncordon", page: "/brokers", isDone: func() bool { b := w.broker3(); return b.ID == 3 && !b.Cordoned }},
		{kind: "balance", page: "/brokers", prepare: func() {
			w.eventually("a plan gives broker 3 replicas", func() error {
				plan, err := moves.PlanMoves(w.ctx, w.cluster, moves.Goals{Spread: true, Racks: true})
				if err == nil && !slices.ContainsFunc(plan.Moves, func(m moves.Move) bool { return slices.Contains(m.To, 3) }) {
					err = fmt.Errorf("it gets none: %q", plan.Problems)
				}
				return err
			})
		}, isDone: func() bool { return w.broker3().ReplicaCount > 0 && !w.isMoving() }},
	}
}

// startMirror starts another cluster, and the mirror "old" of it. Its topics are "copied" and "rescued". It has
// the user hostileUser, and a transaction that is open in "rescued".
func (w *world) startMirror() {
	source := startWorld(w.T, 1, false, map[string]string{"offsets.topic.replication.factor": "1", "transaction.state.log.replication.factor": "1"})
	source.createTopic("copied", 2, 1)
	source.createTopic("rescued", 1, 1)
	source.produce(&kgo.Record{Topic: "copied", Value: []byte("first")}, &kgo.Record{Topic: "rescued", Value: []byte("first")})
	source.openTransaction(hostileTxn, "rescued")
	w.check(access.SetPassword(w.ctx, source.cluster, hostileUser, userPassword, access.Credential{Mechanism: access.ScramSHA256, Iterations: 4096}))
	_, err := mirrors.Create(w.ctx, w.cluster, "old", mirrors.Options{Servers: []string{source.nodes[0].Client()}, Groups: regexp.QuoteMeta(hostileGroup)}, map[string]string{}, false)
	w.check(err)
	wait.Until(w.T, "the mirror has all records", func() bool { return w.offset(operate.AtEnd, "copied") == 1 && w.offset(operate.AtEnd, "rescued") == 2 })
}

func (w *world) mirrorActions() []action {
	const page = "/mirror?name=old"
	// is reports the state of the mirror, or of one of its topics.
	is := func(topic string, state mirrors.State) func() bool {
		return func() bool {
			m, err := mirrors.Get(w.ctx, w.cluster, "old")
			return err == nil && (topic == "" && m.State == state || slices.ContainsFunc(m.TopicStates, func(t mirrors.Topic) bool { return t.Topic == topic && t.State == state }))
		}
	}
	return []action{
		{kind: "pause-mirror", page: page, needs: "kraftgo", prepare: w.startMirror, isDone: is("", mirrors.StatePaused)},
		{kind: "resume-mirror", page: page, needs: "kraftgo", isDone: is("", mirrors.StateFollowing)},
		{kind: "cut-over", page: page, row: "copied", confirm: "old", needs: "kraftgo", isDone: is("copied", mirrors.StateCutOver)},
		{kind: "fail-over", page: page, confirm: "old", needs: "kraftgo", isDone: is("rescued", mirrors.StateFailedOver)},
		{kind: "delete-mirror", page: page, confirm: "old", needs: "kraftgo", isDone: func() bool {
			list, err := mirrors.List(w.ctx, w.cluster)
			return err == nil && len(list) == 0
		}},
	}
}

// run carries out the actions that the cluster supports.
func (w *world) run(do func(action)) {
	for _, a := range w.actions() {
		if a.needs == "acls" && w.password == "" || a.needs == "kraftgo" && len(w.nodes) == 0 {
			continue
		}
		if a.prepare != nil {
			a.prepare()
		}
		wait.Until(w.T, a.kind+" has something to do", func() bool { return !a.isDone() })
		do(a)
		wait.Until(w.T, a.kind+" has had its effect", a.isDone)
	}
}

// linkOf returns the URL of an action on its page.
func (u *user) linkOf(a action) (link string) {
	u.Helper()
	wait.Until(u.T, a.page+" has a link to "+a.kind, func() bool {
		for row := range strings.SplitSeq(u.do(a.page, nil).body, "<tr>") {
			r := response{body: row}
			if found := r.find(`href="(/change/` + a.kind + `(?:\?[^"]*)?)"`); len(found) > 0 && strings.Contains(r.text(), a.row) && link == "" {
				link = found[0]
			}
		}
		return link != ""
	})
	return link
}

// review fills in the form of an action, and returns the review.
func (u *user) review(link string, a action) response {
	u.Helper()
	r := u.do(link, nil)
	if a.form == nil {
		return r
	}
	form := values("shown", strings.Join(r.find(`name="shown" value="([^"]*)"`), ""))
	for name := range a.form {
		form.Set(name, a.form.Get(name))
	}
	return u.do(link, form)
}

// applyForm returns the form that confirms a review; nil if it has no plan.
func applyForm(review response, confirm string) url.Values {
	if plans := review.find(`name="plan" value="([^"]*)"`); len(plans) > 0 {
		return values("plan", plans[0], "confirm", confirm)
	}
	return nil
}
