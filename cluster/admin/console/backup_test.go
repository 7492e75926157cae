package console_test

import (
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
)

// withBackup returns some settings, and those of a backup to a new directory.
func withBackup(t *testing.T, settings map[string]string) map[string]string {
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte("a key of thirty-two characters ..\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	all := map[string]string{"cluster.bucket.url": t.TempDir(), "cluster.bucket.key.file": key, "cluster.bucket.interval.ms": "500"}
	maps.Copy(all, settings)
	return all
}

func (w *world) mark(name string) {
	w.Helper()
	w.eventually("a point is marked", func() error { _, err := backups.MarkPoint(w.ctx, w.cluster, name); return err })
}

// stallRestore begins a restore that waits until it is cancelled. It puts directories in the places of the bucket's
// records, which then cannot be read, and are not missing either.
func (w *world) stallRestore(topic, as string) {
	w.Helper()
	w.mark("before-" + as)
	packs, err := filepath.Glob(filepath.Join(w.bucket, "packs", "*"))
	w.check(err)
	for _, pack := range packs {
		if os.Remove(pack) == nil { // a temporary file may be gone by now
			w.check(os.Mkdir(pack, 0o700))
		}
	}
	_, err = backups.RestoreTopic(w.ctx, w.cluster, topic, backupstatus.TopicOptions{As: as, Point: "before-" + as})
	w.check(err)
}

func (w *world) backupActions() []action {
	hasMark := func(want bool) func() bool {
		return func() bool {
			s, err := health.BackupStatus(w.ctx, w.cluster)
			return err == nil && slices.ContainsFunc(s.Marks, func(m backupstatus.Mark) bool { return m.Name == "drill" }) == want
		}
	}
	is := func(topic string, state backupstatus.RestoreState) func() bool {
		return func() bool {
			_, list, _ := backups.Topics(w.ctx, w.cluster, topic) // empty after an error
			return len(list) == 1 && list[0].State == state
		}
	}
	return []action{
		{kind: "mark", page: "/backup", form: values("name", "drill"), needs: "kraftgo", isDone: hasMark(true)},
		{kind: "restore", page: "/topics/orders", form: values("as", "orders-then", "point", "drill"), needs: "kraftgo", isDone: is("orders-then", backupstatus.Done)},
		{kind: "undelete", page: "/backup", row: "fresh", form: values("as", "fresh-again"), needs: "kraftgo", isDone: is("fresh-again", backupstatus.Done)},
		{kind: "unmark", page: "/backup", row: "drill", confirm: "drill", needs: "kraftgo", isDone: hasMark(false)},
		{kind: "cancel-restore", page: "/backup", needs: "kraftgo", prepare: func() { w.stallRestore("orders", "stalled") }, isDone: is("stalled", backupstatus.Failed)},
	}
}

func startBackedUpNode(t *testing.T) (*world, *user) {
	w := startWorld(t, 1, false, withBackup(t, map[string]string{"offsets.topic.replication.factor": "1"}))
	u := w.newUser(w.url)
	u.want("/backup", "Newest consistent restore point", " ago restore point ", "Retention window 7 d", w.bucket)
	return w, u
}

// deleteTopic deletes a topic, wants some texts in the review, and returns the result.
func (u *user) deleteTopic(name string, texts ...string) response {
	u.Helper()
	return u.do("/apply", applyForm(u.want("/change/delete-topic?topic="+name, texts...), name))
}

func TestWithoutABackupTheConsoleSaysSo(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	u.want("/backup", "This cluster has no backup", "--bucket-key-file")
	u.want("/change/mark", "has no backup")
	u.want("/change/restore?topic=t", "has no backup")
	u.wantText(u.deleteTopic("t", "permanently deleted", "since the cluster has no backup"), http.StatusOK, "Topic t was deleted. It cannot be undeleted.")
}

func TestTheResultOfADeletionLeadsToThatVeryTopic(t *testing.T) {
	t.Parallel()
	w, u := startBackedUpNode(t)
	w.createTopic("scratch", 1, 1, "backup.enable=false")
	u.wantText(u.deleteTopic("scratch", "permanently deleted", "since it has backup.enable=false"), http.StatusOK, "It cannot be undeleted.")

	w.createTopic("t", 1, 1)
	w.produce(&kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"})
	u.wantText(u.do("/change/trim?topic=t", values("until", "end")), http.StatusOK, "restored as a copy")
	result := u.wantText(u.deleteTopic("t", "can be undeleted from the backup for 7 d"), http.StatusOK, "It can be undeleted until")
	link := result.find(`href="(/change/undelete[^"]*)"`)[0]
	w.createTopic("t", 2, 1)
	u.wantText(u.do(link, values()), http.StatusUnprocessableEntity, "topic t exists")
	u.deleteTopic("t", "2 partitions")
	u.wantText(u.do("/apply", applyForm(u.do(link, values()), "")), http.StatusOK, "The restore of topic t has begun")
	u.want("/backup", "t done t", "1 partition, 2 offsets")
}

func TestFormsOfTheBackupRefuseWrongInput(t *testing.T) {
	t.Parallel()
	w, u := startBackedUpNode(t)
	w.createTopic("t", 1, 1)
	w.mark("drill")
	const restore = "/change/restore?topic=t"
	for want, form := range map[string][]string{
		"a name of its own": {"as", "t"}, "either a time or a mark": {"as", "c", "at", "-1m", "point", "drill"}, "is none of these": {"as", "c", "at", "offset:3"},
		"choose a later time": {"as", "c", "at", "-2d"}, "the time \"<img": {"as", "c", "at", hostile},
	} {
		u.wantText(u.do(restore, values(form...)), http.StatusUnprocessableEntity, want)
	}
	for _, review := range []response{u.do("/change/mark", values("name", hostile)), u.do(restore, values("as", hostile)), u.do(restore, values("as", "c", "point", hostile))} {
		u.wantText(review, http.StatusUnprocessableEntity, "<img src=x", "Review")
	}
	u.wantText(u.do(withQuery("/change/unmark", "name", hostile), nil), http.StatusOK, "There is no such mark", hostile)
	u.wantText(u.do(withQuery("/change/undelete", "topic", hostile, "id", hostile), values()), http.StatusUnprocessableEntity, "no such deleted topic", hostile)
	u.wantText(u.do(withQuery("/change/cancel-restore", "topic", hostile, "id", hostile), nil), http.StatusUnprocessableEntity, "does not know the restore "+hostile)

	review := u.wantText(u.do(restore, values("as", "c", "at", "2999-01-01 10:00")), http.StatusOK, "--at 2999-01-01T10:00:00.999Z")
	u.do("/apply", applyForm(review, ""))
	u.want("/backup", "c done t", "set retention.ms=-1")
}

func TestACancellationDoesNotEndALaterRestore(t *testing.T) {
	t.Parallel()
	w, u := startBackedUpNode(t)
	w.createTopic("t", 1, 1)
	w.produce(&kgo.Record{Topic: "t"})
	w.stallRestore("t", "copy")
	u.want("/backup", "copy waiting t", "broker 1")
	review := u.do(u.linkOf(action{kind: "cancel-restore", page: "/backup"}), nil)
	w.check(backups.CancelTopicRestore(w.ctx, w.cluster, "copy"))
	_, err := backups.RestoreTopic(w.ctx, w.cluster, "t", backupstatus.TopicOptions{As: "copy", Point: "before-copy"})
	w.check(err)
	u.wantText(u.do("/apply", applyForm(review, "")), http.StatusUnprocessableEntity, "this restore is not running")
	u.want("/backup", "copy waiting t", "it was cancelled")
}

func TestTroubleOfTheBackupIsLinkedAndWarnedOf(t *testing.T) {
	t.Parallel()
	w, u := startBackedUpNode(t)
	w.createTopic("t", 1, 1)
	w.eventually("the bucket is a file", func() error {
		if err := os.RemoveAll(w.bucket); err != nil {
			return err
		}
		return os.WriteFile(w.bucket, nil, 0o600)
	})
	wait.Until(t, "the cluster reports the failure", func() bool {
		h, _ := health.Get(w.ctx, w.cluster) // empty after an error
		return slices.ContainsFunc(h.Problems, func(p operate.Problem) bool { return p.Kind == operate.BackupFailing })
	})
	if r := u.want("/", "the newest consistent point of the backup is"); !strings.Contains(r.body, `<a href="/backup">Show the details`) {
		t.Errorf("the overview has no link from the problem to /backup: %s", r.text())
	}
	u.want("/backup", "warning the newest consistent point of the backup is")
	u.wantText(u.deleteTopic("t", "The backup has a problem"), http.StatusOK, "Records may be lost")
}
