package console_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
)

func TestShareGroupsAreShownResetAndDeleted(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.fillQueue()
	w.commit("classic", "jobs", 0)
	page := withQuery("/group", "name", hostileShare)
	u.want("/groups", "Behind Waiting In flight Dead", hostileShare+" share Empty jobs 0 1 ", " 1 0 1", " - - -")
	u.want("/topics/jobs", hostileShare+" share Empty 1")
	if r := u.want(page, "oldest unfinished record", "Waiting 1 ", "In flight 0 ", "Dead 1 see the dead letters", "jobs 0 1 3 1 1 0 1 "); len(r.find(`href="(/dead-letters)\?`)) != 1 {
		t.Errorf("the page has no link to the dead letters: %s", r.body)
	}

	reset := action{kind: "reset", page: page, form: values("to", "start")}
	review := u.wantText(u.review(u.linkOf(reset), reset), http.StatusOK, "redelivered", "jobs 0 1 0 goes back 1 offset")
	u.wantText(u.do("/apply", applyForm(review, hostileShare)), http.StatusOK, "were reset")
	u.want(page, "Waiting 3 ")

	_, err := w.admin.DeleteTopic(w.ctx, "dlq.jobs")
	w.check(err)
	c := w.client(kgo.ShareGroup(hostileShare), kgo.ConsumeTopics("jobs"))
	c.PollRecords(w.ctx, 1).Records()[0].Ack(kgo.AckReject)
	w.check(c.FlushAcks(w.ctx))
	c.Close()
	u.want(page, "1 dead letter not written yet", "cannot finish records in jobs-0")
	u.want("/", "cannot finish records in jobs-0")

	review = u.wantText(u.do(u.linkOf(action{kind: "delete-group", page: page}), nil), http.StatusOK, "share.auto.offset.reset")
	u.wantText(u.do("/apply", applyForm(review, hostileShare)), http.StatusOK, "was deleted")
	if groups.IsShareGroup(w.ctx, w.cluster, hostileShare) {
		t.Error("the group exists, want it deleted")
	}
}

func TestAnOrderedQueueIsShownAndBlocksNewPartitions(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.fillQueue()
	setting := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "kraftgo.share.ordering", Value: new("key")}
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: hostileShare}
	resource.Configs = append(resource.Configs, setting)
	_, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(w.ctx, w.client())
	w.check(err)
	u.want(withQuery("/group", "name", hostileShare), "Blocked 0 wait for an earlier record with their key")
	add := action{kind: "add-partitions", page: "/topics/jobs", form: values("partitions", "2")}
	u.wantText(u.review(u.linkOf(add), add), http.StatusUnprocessableEntity, "More partitions would move keys")
}

func TestTheHolderOfARecordIsShown(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.fillQueue()
	w.client(kgo.ShareGroup(hostileShare), kgo.ConsumeTopics("jobs")).PollRecords(w.ctx, 1)
	u.want(withQuery("/group", "name", hostileShare), "Oldest held", "offset 1, by member ")
}

func TestARecordOfAQueueIsRetriedOrSkipped(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.fillQueue()
	page := withQuery("/group", "name", hostileShare)
	skip := action{kind: "skip", page: page, form: values("offset", "", "retry", "1")}
	link := u.linkOf(skip)
	review := u.wantText(u.review(link, skip), http.StatusOK, "retry delay of record jobs:0@1", "--offset 1 --retry --yes")
	u.wantText(u.do("/apply", applyForm(review, "")), http.StatusOK, "jobs:0@1 is due")
	u.want(page, "Waiting 1 ")

	skip.form.Del("retry")
	review = u.wantText(u.review(link, skip), http.StatusOK, "give up record jobs:0@1")
	u.wantText(u.do("/apply", applyForm(review, hostileShare)), http.StatusOK, "jobs:0@1 was skipped")
	u.want(page, "Waiting 0 ", "Dead 2 ")
}

// letter returns a dead letter of hostileShare, as any producer could write it.
func letter(origin string, offset int, value []byte) *kgo.Record {
	r := &kgo.Record{Topic: "dlq.jobs", Value: value}
	for name, value := range map[string]string{"topic": origin, "partition": "0", "offset": fmt.Sprint(offset), "group": hostileShare, "message": "why" + hostile} {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: "__dlq.errors." + name, Value: []byte(value)})
	}
	return r
}

func TestDeadLettersAreSentAsReviewed(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.fillQueue()
	w.commit(hostileGroup, "jobs", 0)
	w.produce(letter("jobs", 1, []byte("copy"+hostile)), letter("../../change/delete-topic"+hostile, 0, nil))
	page := withQuery("/dead-letters", "group", hostileShare)
	if r := u.wantText(u.do(page, nil), http.StatusOK, "jobs:0@0 1 job<img", "poison"+hostile, "not copied, and topic", "copy"+hostile, "why"+hostile); len(r.find(`href="([^"]*delete-topic)`)) > 0 {
		t.Errorf("a letter has made a link to a change: %s", r.body)
	}

	all := action{kind: "resend", page: page, form: values("target", "")}
	link := u.linkOf(all)
	byKey := action{kind: "resend", page: page, form: values("key", "/^job/")}
	u.wantText(u.review(link, byKey), http.StatusOK, "1 record will be written to jobs", "--key", "/^job/")
	review := u.wantText(u.review(link, all), http.StatusOK, "2 records will be written to jobs", "poison"+hostile, "other groups read jobs", hostileGroup, "Not sendable: letter dlq.jobs:0@2")
	w.produce(letter("jobs", 2, []byte("after the review")))
	u.wantText(u.do("/apply", applyForm(review, "")), http.StatusOK, "Sent 2 records to jobs. 1 letter could not be sent.")
	one := action{kind: "resend", page: page, row: "after the review", form: all.form}
	review = u.wantText(u.review(u.linkOf(one), one), http.StatusOK, "1 record will be written", "--partition 0 --from offset:3 --until offset:4")
	u.wantText(u.do("/apply", applyForm(review, "")), http.StatusOK, "Sent 1 record")
	u.wantText(u.review(link, all), http.StatusOK, "There is no dead letter to send", "3 letters that were sent before")
	u.wantText(u.do(page, nil), http.StatusOK, "after the review sent")
	one.form = values("again", "1")
	u.wantText(u.review(u.linkOf(one), one), http.StatusOK, "1 record will be written", "--again")
	if end := w.offset(operate.AtEnd, "jobs"); end != 6 {
		t.Errorf("jobs ends at %d, want 6", end)
	}

	var many []*kgo.Record
	for i := range 5000 {
		many = append(many, letter("jobs", i, []byte("one of many")))
	}
	w.produce(many...)
	u.wantText(u.do(page, nil), http.StatusOK, "Only the newest records", "jobs:0@4999", "of 5,000")
	u.wantText(u.review(link, all), http.StatusUnprocessableEntity, "at most 1,000 letters")
}
