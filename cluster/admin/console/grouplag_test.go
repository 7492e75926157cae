package console_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// meter counts the responses that the Kafka clients of a console get.
type meter struct{ responses, fetches, bytes atomic.Int64 }

// OnBrokerRead implements [kgo.HookBrokerRead].
func (m *meter) OnBrokerRead(_ kgo.BrokerMetadata, key int16, size int, _, _ time.Duration, _ error) {
	m.responses.Add(1)
	m.bytes.Add(int64(size))
	if kmsg.Key(key) == kmsg.Fetch {
		m.fetches.Add(1)
	}
}

// meteredUser returns a user of a console of its own, whose traffic the meter counts.
func (w *world) meteredUser() (*user, *meter) {
	m := &meter{}
	w.options = append(w.options, kgo.WithHooks(m))
	url, tokens := w.serveOwn(console.Options{})
	u := w.newUser(url)
	// The link leads to the overview, which would fill the caches and begin to take samples.
	u.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	u.base = sessionBase.FindString(u.do("/?token="+<-tokens, nil).header.Get("Location"))
	return u, m
}

func TestTheListOfGroupsFetchesNoRecords(t *testing.T) {
	t.Parallel()
	w, _ := startSingleNode(t)
	w.createTopic("pay", 1, 1)
	const groups = 30
	for i := range int64(groups) {
		w.produce(&kgo.Record{Topic: "pay", Timestamp: time.Now().Add(-120 * time.Hour)})
		w.commit(string(rune('A'+i)), "pay", i)
	}
	u, m := w.meteredUser()
	u.wantText(u.do("/groups", nil), http.StatusOK, "A classic Empty pay 0 30 5 d")
	if responses, fetches := m.responses.Load(), m.fetches.Load(); responses >= groups || fetches > 0 {
		t.Errorf("a list of %d groups takes %d requests with %d fetches, want fewer requests than groups, and no fetch", groups, responses, fetches)
	}
}

func TestAGroupThatIsStuckBeforeItsFirstCommitCanSkip(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("pay", 2, 1)
	w.produce(&kgo.Record{Topic: "pay"}, &kgo.Record{Topic: "pay", Partition: 1, Value: []byte("poison")}, &kgo.Record{Topic: "pay", Partition: 1})
	w.commit("g", "pay", 1)
	u.wantText(u.do("/groups", nil), http.StatusOK, "g classic Empty pay 0 0 to 2 -")
	u.wantText(u.do("/topics/pay", nil), http.StatusOK, "g classic Empty 0 to 2")
	u.wantText(u.do("/group?name=g", nil), http.StatusOK, "first visit 0 to 2", "pay 1 - 2 0 to 2")

	skip := action{kind: "skip", page: "/group?name=g", form: values("offset", "")}
	review := u.wantText(u.review(u.linkOf(skip), skip), http.StatusOK, "poison", "no committed offset in pay:1", "pay:1 --offset 0 --yes")
	u.wantText(u.do("/apply", applyForm(review, "g")), http.StatusOK, "pay:1@0 was skipped", "pay 1 1 2 1")
}

func TestTheLagAboveTheTableIsNewAfterAReset(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("pay", 1, 1)
	w.produce(&kgo.Record{Topic: "pay"}, &kgo.Record{Topic: "pay"}, &kgo.Record{Topic: "pay"})
	w.commit("g", "pay", 3)
	link := u.linkOf(action{kind: "reset", page: "/group?name=g"})
	review := u.do(link, values("to", "start"))
	u.wantText(u.do("/group?name=g", nil), http.StatusOK, "first visit 0")
	page := u.wantText(u.do("/apply", applyForm(review, "g")), http.StatusOK, "were reset", "first visit 3", "pay 0 0 3 3")
	if last := page.find(`data-points="[^"]*\|(\d+) at [\d:]+;"`); len(last) != 1 || last[0] != "3" {
		t.Errorf("the chart of the lag ends at %q, want 3", last)
	}
}

func TestATopicPageCostsTheSameBesideMoreTopicsAndGroups(t *testing.T) {
	t.Parallel()
	w, _ := startSingleNode(t)
	w.createTopic("pay", 1, 1)
	w.produce(&kgo.Record{Topic: "pay"})
	w.commit("reader", "pay", 0)
	pageBytes := func() int64 {
		u, m := w.meteredUser() // a new console has no metadata in its cache
		u.wantText(u.do("/topics/pay", nil), http.StatusOK, "reader classic Empty 1")
		return m.bytes.Load()
	}
	alone := pageBytes()
	var names []string
	var everywhere kadm.Offsets
	for i := range 200 {
		names = append(names, fmt.Sprintf("pay-%d-%s", i, strings.Repeat("x", 100)))
		everywhere.AddOffset(names[i], 0, 0, -1)
	}
	_, err := w.admin.CreateTopics(w.ctx, 1, 1, nil, names...)
	w.check(err)
	w.eventually("the reader has offsets in all topics", func() error { return w.admin.CommitAllOffsets(w.ctx, "reader", everywhere) })
	for _, name := range names[:50] {
		w.commit(name, name, 0)
	}
	const spareBytes = 2000 // for metadata that a slower run has to request again
	if beside := pageBytes(); beside > alone+spareBytes {
		t.Errorf("the page takes %d bytes alone, and %d beside other topics and groups; want about the same", alone, beside)
	}
}

func TestTheListOfSubjectsNeedsNoRequestForEachRow(t *testing.T) {
	t.Parallel()
	w, _ := startSingleNode(t)
	registry := subjects.Through(w.kafka).Client()
	const rows = 30
	for i := range rows {
		_, err := registry.Register(w.ctx, fmt.Sprintf("s%02d", i), subjects.Schema{Text: `"long"`}, false)
		w.check(err)
	}
	u, m := w.meteredUser()
	u.wantText(u.do("/schemas", nil), http.StatusOK, "s00 Avro 1 1 1 BACKWARD", "s29 Avro 1 1 1 BACKWARD")
	if responses := m.responses.Load(); responses >= rows/2 {
		t.Errorf("a list of %d subjects takes %d requests, want a few", rows, responses)
	}
}

func TestAPartitionWithoutLeaderLeavesTheLagALowerBound(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 3, false, map[string]string{"offsets.topic.replication.factor": "3"})
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "pay", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{
		{Partition: 0, Replicas: []int32{w.nodes[0].Broker()}}, {Partition: 1, Replicas: []int32{w.nodes[2].Broker()}},
	}}}
	_, err := create.RequestWith(w.ctx, w.kafka)
	w.check(err)
	w.awaitMetadata()
	w.produce(&kgo.Record{Topic: "pay", Timestamp: time.Now().Add(-120 * time.Hour)}, &kgo.Record{Topic: "pay", Partition: 1})
	w.commit("g", "pay", 0)
	w.eventually("three nodes vote", func() error {
		q, err := w.cluster.Quorum(w.ctx)
		if err == nil && slices.ContainsFunc(q.Replicas, func(r operate.QuorumReplica) bool { return r.Role == operate.RoleObserver }) {
			err = errors.New("a node is still an observer")
		}
		return err
	})
	w.nodes[2].Stop()
	u := w.newUser(w.url)
	u.want("/groups", "g classic Empty pay 0 at least 1 at least 5 d")
	u.want("/group?name=g", "first visit at least 1", "unread record at least 5 d", "The lag is incomplete: look up the end of pay-1")
}

func TestALagSaysHowMuchOfItIsDeleted(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	w.write("t", 5)
	w.commit("g", "t", 1)
	u.confirm(u.plan("trim?topic=t", "until", "offset:3"), "t", http.StatusOK, "was trimmed")
	u.see("/groups", "4 (2 deleted)")
	u.see("/topics/t", "4 (2 deleted)")
	u.see("/group?name=g", "t 0 1 5 4 (2 deleted)", "2 offsets whose records were deleted before they were read")
}

func TestTheRecordsPageDecodesLittleMoreThanItShows(t *testing.T) {
	t.Parallel()
	w, _ := startSingleNode(t)
	w.createTopic("t", 1, 1)
	// The older records of one batch each seem to name another schema.
	const older, newer = 200, 200
	producer := w.client(kgo.ManualFlushing())
	for i := range older + newer {
		r := &kgo.Record{Topic: "t", Value: []byte("text")}
		if i < older {
			r.Value = []byte{0, 0, 0, 1, byte(i), 0}
		}
		producer.Produce(w.ctx, r, nil)
	}
	w.check(producer.Flush(w.ctx))
	u, m := w.meteredUser()
	u.wantText(u.do("/topics/t/records", nil), http.StatusOK, "399")
	if responses := m.responses.Load(); responses > 15 {
		t.Errorf("the page takes %d requests, want at most 15", responses)
	}
}

func TestTheOverviewListsAllTopicsOnce(t *testing.T) {
	t.Parallel()
	w, _ := startSingleNode(t)
	var names []string
	for i := range 20 {
		names = append(names, fmt.Sprint(strings.Repeat("t", 200), i))
	}
	_, err := w.admin.CreateTopics(w.ctx, 1, 1, nil, names...)
	w.check(err)
	lists := &topicLists{minBytes: 200 * len(names)}
	w.options = append(w.options, kgo.WithHooks(lists))
	u, _ := w.meteredUser()
	u.wantText(u.do("/", nil), http.StatusOK, "Topics 20")
	if got := lists.count.Load(); got != 1 {
		t.Errorf("the overview lists all topics %d times, want once", got)
	}
}

// topicLists counts the responses to Metadata that are large enough to have all topics.
type topicLists struct {
	minBytes int
	count    atomic.Int64
}

// OnBrokerRead implements [kgo.HookBrokerRead].
func (l *topicLists) OnBrokerRead(_ kgo.BrokerMetadata, key int16, size int, _, _ time.Duration, _ error) {
	if kmsg.Key(key) == kmsg.Metadata && size >= l.minBytes {
		l.count.Add(1)
	}
	// As on a distant cluster, the client's cached metadata expires before the next request.
	if kmsg.Key(key) == kmsg.DescribeCluster {
		time.Sleep(150 * time.Millisecond)
	}
}
