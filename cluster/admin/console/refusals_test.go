package console_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// refuses wants the review of a change to give a reason, and no plan.
func (u *user) refuses(change, reason string, form ...string) {
	u.Helper()
	if r := u.do("/change/"+change, values(form...)); r.status != http.StatusUnprocessableEntity || !strings.Contains(r.text(), reason) || applyForm(r, "") != nil {
		u.Errorf("the review of %s has status %d, want 422 and %q: %s", change, r.status, reason, r.text())
	}
}

func TestAReviewRefusesWhatTheTopicWould(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("compacted", 1, 1, "cleanup.policy=compact")
	w.write("compacted", 50)
	u.refuses("trim?topic=compacted", "only compacted", "until", "end")
	u.refuses("produce?topic=compacted", "each record needs a key", "value", "v")

	w.register("validated-value", subjects.Schema{Text: moneySchema})
	w.createTopic("validated", 1, 1, "schema.validation.value=full")
	w.createTopic("counted", 1, 1, "schema.validation.value=count-full")
	u.refuses("produce?topic=validated", "does not begin with the id of a schema", "value", "text")
	u.refuses("send-again?topic=compacted&partition=0&offset=0", "does not begin with the id of a schema", "target", "validated")
	u.confirm(u.plan("produce?topic=validated", "value", `{"cents":1}`, "valueas", "schema"), "", http.StatusOK, "was written")
	u.confirm(u.plan("produce?topic=counted", "value", "text"), "", http.StatusOK, "was written")
	w.register("other-value", subjects.Schema{Text: `"int"`})
	u.refuses("produce?topic=validated", "the registry has no schema 99", "value", "00 00 00 00 63 02", "valueas", "hex")
	u.refuses("produce?topic=validated", `its schema 2 is no version of the subject "validated-value"`, "value", "00 00 00 00 02 02", "valueas", "hex")
	u.refuses("produce?topic=validated", "it does not fit schema 1", "value", "00 00 00 00 01 ff", "valueas", "hex")
	if end := w.offset(operate.AtEnd, "validated"); end != 1 {
		t.Errorf("the topic ends at %d, want only the confirmed record", end)
	}
	if metrics := w.newUser("http://"+w.nodes[0].Admin()).do("/metrics", nil); metrics.status != http.StatusOK || len(metrics.find(`(.*"refused".*"validated".*|.*"validated".*"refused".*)`)) > 0 {
		t.Errorf("the metrics have status %d, want 200, and no refused record after mere reviews", metrics.status)
	}
}

func TestAReviewRefusesWhatMembersBlock(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	for _, topic := range []string{"read", "old"} {
		w.createTopic(topic, 1, 1)
		w.write(topic, 3)
		w.commit("g", topic, 1)
	}
	w.join("g", "read")
	u.refuses("reset?group=g", "has members (1)", "shift", "-1")
	u.refuses("delete-group?group=g", "it has members")
	u.refuses("delete-offsets?group=g", "subscribe to the topic", "topic", "read")
	u.confirm(u.plan("delete-offsets?group=g", "topic", "old"), "g", http.StatusOK, "were deleted")
}

func TestAReviewRefusesWhatTheUserMayNotDo(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, nil)
	w.createTopic("t", 1, 1)
	w.write("t", 3)
	w.addUser("reader", "read topic t")
	u := w.logIn("reader", userPassword)
	u.refuses("trim?topic=t", "acl grant reader delete topic t", "until", "end")
	u.refuses("produce?topic=t", "acl grant reader produce topic t", "value", "v")
	// The broker's verdict on a record's schema is only for producers.
	w.createTopic("validated", 1, 1, "schema.validation.value=full")
	w.grant("reader", "read topic validated")
	u.refuses("produce?topic=validated", "acl grant reader produce topic validated", "value", "v")
	u.refuses("set-quota", "acl grant reader alter-configs cluster", "user", "reader", "fetch", "1MB")
	w.grant("reader", "delete topic t")
	u.plan("trim?topic=t", "until", "end")
}

func TestNoLinkOfAUserGrantsToOthers(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, nil)
	u := w.logIn("admin", w.password)
	u.refuses("add-user", "stands for all users", "name", "*", "password", userPassword, "again", userPassword)
	w.addUser("*")
	w.addUser("Group:ops")
	got := u.want("/security", "Group:ops").find(`href="/change/grant\?who=([^"]*)"`)
	if want := []string{"User%3AGroup%3Aops", "admin"}; !slices.Equal(got, want) {
		t.Errorf("the links grant to %q, want %q", got, want)
	}
}

func TestAReviewRefusesNamesThatTheBackupWould(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, false, withBackup(t, map[string]string{"offsets.topic.replication.factor": "1"}))
	u := w.newUser(w.url)
	w.createTopic("t", 1, 1)
	w.createTopic("a.b", 1, 1)
	w.eventually("a mark is made", func() error { _, err := backups.MarkPoint(w.ctx, w.cluster, "first"); return err })
	u.refuses("mark", "the mark first exists", "name", "first")
	u.refuses("mark", "is no name for a mark", "name", "two words")
	u.refuses("restore?topic=t", "there is no mark second", "as", "copy", "point", "second")
	w.createTopic("later", 1, 1)
	u.refuses("restore?topic=later", `has no topic "later"`, "as", "copy", "point", "first")
	_, err := w.admin.DeleteTopic(w.ctx, "t")
	w.check(err)
	undelete := strings.TrimPrefix(u.linkOf(action{kind: "undelete", page: "/backup"}), "/change/")
	u.refuses(undelete, "other than ASCII alphanumerics", "as", "two words")
	u.refuses(undelete, "collides with existing topic", "as", "a_b")
	u.refuses(undelete, "for themselves", "as", "__transaction_state")
}

func TestReviewsCountOffsetsAndNotRecords(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, false, map[string]string{"transaction.state.log.replication.factor": "1"})
	u := w.newUser(w.url)
	w.createTopic("t", 1, 1)
	w.check(w.openTransaction("x", "t").EndTransaction(w.ctx, kgo.TryCommit))
	wait.Until(t, "the marker follows the record", func() bool { return w.offset(operate.AtEnd, "t") == 2 })
	u.lack(u.see("/change/delete-topic?topic=t", "span 2 offsets"), "records (2)")
	review := u.wantText(u.plan("trim?topic=t", "until", "end"), http.StatusOK, "at 2 offsets")
	u.lack(review, "2 records")
	u.confirm(review, "t", http.StatusOK, "trimmed by 2 offsets")
}

func TestOnlySettingsThatDeleteRecordsRaiseTheAlarm(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("short", 1, 1, "retention.ms=172800000")
	w.createTopic("long", 1, 1, "retention.ms=-1")
	w.createTopic("compacted", 1, 1, "cleanup.policy=compact")
	const alarm = "may delete records at once"
	u.lack(u.wantText(u.plan("alter-topic?topic=short", "shown", "retention.ms=172800000"), http.StatusOK, "604800000 (7 d), the default"), alarm)
	u.lack(u.plan("alter-topic?topic=compacted", "settings", "retention.ms=1d"), alarm)
	u.wantText(u.plan("alter-topic?topic=long", "shown", "retention.ms=-1"), http.StatusOK, alarm)
	u.wantText(u.plan("alter-topic?topic=compacted", "shown", "cleanup.policy=compact"), http.StatusOK, alarm)
}

func TestADrainSaysWhatMovesAndWhatStays(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 3, false, nil)
	u := w.newUser(w.url)
	w.createTopic("two", 3, 2)
	w.createTopic("three", 4, 3)
	review := u.see("/change/drain?broker=3", "The replicas of 2 partitions will change", "it keeps 4 partitions")
	u.confirm(review, "3", http.StatusOK, "Broker 3 is cordoned. 2 partitions are moving, and 4 stay")
	wait.Until(t, "the two partitions have moved", func() bool { return w.broker3().ReplicaCount == 4 })
	u.refuses("drain?broker=3", "cannot be emptied")
}

func TestAnOfflinePartitionDoesNotBlockChangesOfOthers(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 3, false, nil)
	u := w.newUser(w.url)
	w.createTopic("t", 3, 1)
	offline := slices.IndexFunc(w.partitions("t"), func(p operate.Partition) bool { return p.Leader == 3 })
	online := (offline + 1) % 3
	w.produce(&kgo.Record{Topic: "t", Partition: int32(online)}, &kgo.Record{Topic: "t", Partition: int32(online)})
	w.commit("g", "t", 0)
	w.nodes[2].Stop()
	u.want("/topics/t", "no leader")
	u.want("/group?name=g", "Empty")
	for _, target := range [][]string{{"to", "end"}, {"to", "-1h"}, {"to", "offset:1"}, {"shift", "-1"}} {
		u.confirm(u.plan("reset?group=g", append(target, "topic", "t", "partition", fmt.Sprint(online))...), "g", http.StatusOK, "were reset")
	}
	u.confirm(u.plan("trim?topic=t", "until", "end", "partition", fmt.Sprint(online)), "t", http.StatusOK, "was trimmed")
	u.refuses("reset?group=g", fmt.Sprintf("partition t:%d has no leader", offline), "to", "end")
}
