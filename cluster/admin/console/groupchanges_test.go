package console_test

import (
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func (w *world) wantCommitted(group, topic string, want int64) {
	w.Helper()
	offsets, err := w.admin.FetchOffsets(w.ctx, group)
	w.check(err)
	if got := offsets[topic][0].At; got != want {
		w.Fatalf("the group has committed %d in %s, want %d", got, topic, want)
	}
}

func TestASkipIsAppliedOnlyToTheReviewedRecord(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, map[string]string{"offsets.topic.replication.factor": "1"})
	w.createTopic("pay", 1, 1)
	for range 4 {
		w.produce(&kgo.Record{Topic: "pay", Key: []byte("key" + hostile), Value: []byte("poison" + hostile)})
	}
	w.commit(hostileGroup, "pay", 1)
	u := w.logIn("admin", w.password)
	skip := action{kind: "skip", page: withQuery("/group", "name", hostileGroup), form: values("offset", "")}
	link := u.linkOf(skip)
	review := func(texts ...string) response { return u.wantText(u.review(link, skip), http.StatusOK, texts...) }

	first, second := review("key"+hostile, "poison"+hostile, "from 1 to 2", "pay:0 --offset 1 --yes"), review("pay:0@1")
	u.wantText(u.do("/apply", applyForm(first, hostileGroup)), http.StatusOK, "pay:0@1 was skipped")
	u.wantText(u.do("/apply", applyForm(second, hostileGroup)), http.StatusConflict, newReview, "pay:0@2")
	w.wantCommitted(hostileGroup, "pay", 2)

	skip.form.Set("offset", "3")
	stale := review("also drops 1 record before offset 3", "--max-records 2")
	w.commit(hostileGroup, "pay", 0)
	u.wantText(u.do("/apply", applyForm(stale, hostileGroup)), http.StatusConflict, newReview, "from 0 to 4")

	w.addUser("viewer", "describe topic pay", "read group *")
	viewer := w.logIn("viewer", userPassword)
	viewer.lack(viewer.wantText(viewer.review(link, skip), http.StatusUnprocessableEntity, "read topic pay"), "poison")

	w.join(hostileGroup, "pay")
	u.wantText(u.review(link, skip), http.StatusUnprocessableEntity, "group kick", "poison"+hostile)
	w.wantCommitted(hostileGroup, "pay", 0)
}

func TestOffsetsAreShiftedAndDeletedByTopic(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	for _, topic := range []string{"pay", "ship"} {
		w.createTopic(topic, 1, 1)
		w.produce(&kgo.Record{Topic: topic}, &kgo.Record{Topic: topic}, &kgo.Record{Topic: topic})
		w.commit("g", topic, 3)
	}
	reset := action{kind: "reset", page: "/group?name=g"}
	link := u.linkOf(reset)
	u.wantText(u.do(link, values("shift", "0")), http.StatusUnprocessableEntity, "other than 0")
	u.wantText(u.do(link, values("shift", "1", "to", "end")), http.StatusUnprocessableEntity, "either a position or a shift")
	review := u.wantText(u.do(link, values("shift", "-2", "topic", "pay")), http.StatusOK, "goes back 2 offsets", "--topic pay --shift -2 --yes")
	u.wantText(u.do("/apply", applyForm(review, "g")), http.StatusOK, "were reset")
	w.wantCommitted("g", "pay", 1)

	link = u.linkOf(action{kind: "delete-offsets", page: reset.page})
	u.wantText(u.do(link, nil), http.StatusOK, "pay ship")
	review = u.wantText(u.do(link, values("topic", "pay")), http.StatusOK, "pay 0 1 2", "group delete g --topic pay")
	u.wantText(u.do("/apply", applyForm(review, "g")), http.StatusOK, "in topic pay were deleted")
	u.wantText(u.do(link, values("topic", "pay")), http.StatusUnprocessableEntity, "has no offsets")
	w.wantCommitted("g", "ship", 3)
}

func TestAShiftNamesThePartitionsThatItLeavesOut(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 3, 1)
	w.write("t", 2)
	w.commit("g", "t", 2)
	const want = "2 partitions are left as they are, since there is no committed offset to start from: t:1, t:2."
	review := u.wantText(u.plan("reset?group=g", "shift", "-1"), http.StatusOK, want)
	u.confirm(review, "g", http.StatusOK, want)
}
