package console_test

import (
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
)

const newReview = "nothing was changed. This is the new review"

// write produces n records to the first partition of a topic.
func (w *world) write(topic string, n int) {
	w.Helper()
	var records []*kgo.Record
	for range n {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("v")})
	}
	w.produce(records...)
}

// plan returns the review of a change with a form.
func (u *user) plan(change string, form ...string) response {
	u.Helper()
	return u.wantText(u.do("/change/"+change, values(form...)), http.StatusOK, "The same in a terminal")
}

func (u *user) confirm(review response, name string, status int, texts ...string) response {
	u.Helper()
	return u.wantText(u.do("/apply", applyForm(review, name)), status, texts...)
}

func TestAShiftFromAnOffsetThatHasMovedGetsANewReview(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	w.write("t", 5000)
	w.commit("g", "t", 1000)
	review := u.plan("reset?group=g", "shift", "-10")
	w.commit("g", "t", 5000)
	review = u.confirm(review, "g", http.StatusConflict, newReview, "t 0 5000 4990")
	w.wantCommitted("g", "t", 5000)
	u.confirm(review, "g", http.StatusOK, "were reset")
	w.wantCommitted("g", "t", 4990)
}

func TestAnAbortHitsOnlyTheReviewedTransaction(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, false, map[string]string{"transaction.state.log.replication.factor": "1"})
	u := w.newUser(w.url)
	w.createTopic("t", 2, 1)
	producer := w.openTransaction("x", "t")
	review := u.see("/change/abort?id=x")
	w.check(producer.EndTransaction(w.ctx, kgo.TryCommit))
	w.check(producer.BeginTransaction())
	w.check(producer.ProduceSync(w.ctx, &kgo.Record{Topic: "t"}).FirstErr())
	review = u.confirm(review, "x", http.StatusConflict, newReview)
	// The producer is not fenced, and a further partition does not make its transaction another one.
	w.check(producer.ProduceSync(w.ctx, &kgo.Record{Topic: "t", Partition: 1}).FirstErr())
	u.confirm(review, "x", http.StatusOK, "was aborted")
}

// These kinds have no code for it.
func TestAnyDifferenceInAReviewLeadsToANewOne(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1, "retention.ms=86400000")
	settings, partitions := u.plan("alter-topic?topic=t", "settings", "retention.ms=2d"), u.plan("add-partitions?topic=t", "partitions", "4")
	w.check(w.cluster.AlterTopic(w.ctx, "t", []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, 2))
	w.awaitMetadata()
	u.want("/topics/t", "Partitions 2")
	u.confirm(settings, "", http.StatusConflict, newReview, "may delete records at once")
	u.confirm(partitions, "", http.StatusConflict, newReview, "4 partitions instead of 2")
	if got := w.cluster.TopicSetting(w.ctx, "t", "retention.ms"); got != "-1" {
		t.Errorf("retention.ms is %s, want it unchanged", got)
	}
}

func TestTrafficNeedsNoNewReview(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	w.write("t", 10)
	w.commit("g", "t", 1)
	apply := func(review response, name, done string) {
		t.Helper()
		w.write("t", 10)
		u.confirm(review, name, http.StatusOK, done)
	}
	apply(u.plan("reset?group=g", "to", "end"), "g", "were reset")
	w.wantCommitted("g", "t", 10)
	apply(u.plan("skip?group=g&topic=t&partition=0"), "g", "was skipped")
	apply(u.plan("trim?topic=t", "until", "end"), "t", "was trimmed")
	if got := w.offset(operate.AtStart, "t"); got != 30 {
		t.Errorf("the topic begins at %d, want 30, as reviewed", got)
	}
	apply(u.plan("produce?topic=t", "key", "k", "value", "v"), "", "was written")
	apply(u.plan("send-again?topic=t&partition=0&offset=35", "target", "t"), "", "was written")
	apply(u.plan("delete-offsets?group=g", "topic", "t"), "g", "were deleted")
	apply(u.plan("delete-topic?topic=t"), "t", "was deleted")
}

func TestTheReviewOfATrimNamesTheGroupsThatLoseRecords(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	w.write("t", 3)
	w.commit("behind", "t", 1)
	w.commit("done", "t", 2)
	u.wantText(u.plan("trim?topic=t", "until", "offset:2"), http.StatusOK, "1 group has not yet read all of these records: behind.")
}

func TestAFailoverCoversOnlyTheReviewedTopics(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.startMirror()
	review := u.see("/change/fail-over?mirror=old", "copied", "rescued")
	_, err := mirrors.FailOver(w.ctx, w.cluster, "old", mirrors.CutOverOptions{Topics: []string{"copied"}})
	w.check(err)
	review = u.confirm(review, "old", http.StatusConflict, newReview, "rescued")
	if mirrors.CheckWritable(w.ctx, w.cluster, "rescued") == nil {
		t.Fatal("topic rescued is writable before the new review is confirmed")
	}
	u.confirm(review, "old", http.StatusOK, "Writable now: 2 topics. Start the producers")
	w.check(mirrors.CheckWritable(w.ctx, w.cluster, "rescued"))
}

func TestTheAbortOfAHangingTransactionSparesALaterOne(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, false, map[string]string{"transaction.state.log.replication.factor": "1"})
	u := w.newUser(w.url)
	w.createTopic("single", 1, 1)
	w.createTopic("other", 1, 1)
	// The leader takes no transactional batch while the coordinators do not exist.
	w.check(w.openTransaction("x", "other").EndTransaction(w.ctx, kgo.TryCommit))
	w.hangTransaction()
	link := u.linkOf(action{kind: "abort-hanging", page: "/transactions"})
	first, stale := u.see(link), u.see(link)
	u.confirm(first, "single", http.StatusOK, "was aborted")
	w.hangTransactionAt(1)
	u.confirm(stale, "single", http.StatusUnprocessableEntity, "offset 0")
	stable, err := w.cluster.EndOffsets(w.ctx, true, "single")
	w.check(err)
	if got := stable["single"][0]; got != 2 {
		t.Errorf("the last stable offset is %d, want 2, where the producer's later transaction is still open", got)
	}
}
