package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestDoubtfulSettingsAreAcceptedWithAWarning(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	for _, c := range [][2]string{
		{"topic create t --config retention.ms=7ms", ""},
		{"topic create u --config retention.ms=9d --config retention.ms=1d", "more than once"},
		{"topic alter t --config retention.ms=604800", "write 7d"},
		{"topic alter t --config retention.ms=0s", "from 604800 to 0 can delete records"},
		{"config set topic t retention.ms=30d retention.bytes=-1 min.compaction.lag.ms=0", ""},
		{"config unset topic t retention.ms", "from 2592000000 to 604800000 can delete records"},
		{"config unset topic u retention.ms", ""},
		{"topic alter t --config cleanup.policy=compact", "from delete to compact can delete records"},
		{"topic alter t --config retention.ms=1h", ""},
		{"config set brokers log.retention.ms=1d", "from 604800000 to 86400000 can delete records"},
		{"topic create w --config replication.bucket.enable=true", "no effect on broker 1, which has no bucket"},
		{"topic alter t --config replication.bucket.enable=TRUE", "at least two racks"},
		{"config set topic u replication.bucket.enable=true", "has no bucket"},
		{"config set topic u replication.bucket.enable=false", ""},
		{"apply " + commandtest.WriteFile(t, "topics: [{name: x, settings: {replication.bucket.enable: true}}]"), "has no bucket"},
		{"apply " + commandtest.WriteFile(t, "topics: [{name: v, settings: {retention.ms: 7, cleanup.policy: compact}}]"), ":1: retention.ms=7 is only"},
	} {
		_, notes, code := sh.Run("", strings.Fields(c[0])...)
		if code != 0 || !strings.Contains(notes, c[1]) || c[1] == "" && notes != "" {
			t.Errorf("%s: got exit %d and %q, want 0 and %q", c[0], code, notes, c[1])
		}
	}
}

func TestALimitInTheWrongUnitIsRefusedBeforeItDeletesRecords(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Ends(t, 0, "", "topic create t --partitions 1")
	sh.Ends(t, 0, "", "topic create state --config cleanup.policy=compact")
	before := sh.Must(t, "", "export") + sh.Must(t, "", "config", "get", "broker", "1")
	for line, text := range map[string]string{
		"config set topic t retention.ms=604800":                                                             "write 7d. It is refused, since it can delete records. If you mean it, write 604800ms",
		"config set topic t retention.bytes=10":                                                              "write 10B",
		"config set topic state delete.retention.ms=86400":                                                   "write 1d",
		"config set topic state retention.ms=3600 cleanup.policy=delete":                                     "write 3600ms",
		"config set brokers log.retention.ms=168":                                                            "only 168 milliseconds",
		"config set broker 1 log.retention.bytes=500":                                                        "as in 500MB",
		"topic alter t --partitions 2 --config retention.ms=0":                                               "-1 stands for no limit",
		"topic create new --config retention.ms=604800":                                                      "write 7d",
		"topic create t new --if-not-exists --config retention.ms=604800":                                    "write 7d",
		"topic undelete gone --config retention.ms=604800":                                                   "write 7d",
		"apply " + commandtest.WriteFile(t, "topics: [{name: new, settings: {retention.ms: 7}}]"):            ":1: topic new: retention.ms=7 is only",
		"apply --force " + commandtest.WriteFile(t, "topics: [{name: t, settings: {retention.ms: 604800}}]"): "write 604800ms",
	} {
		sh.Ends(t, 2, "", line, text)
	}
	if after := sh.Must(t, "", "export") + sh.Must(t, "", "config", "get", "broker", "1"); after != before {
		t.Errorf("the cluster has\n%s\nwant it as before:\n%s", after, before)
	}

	sh.Ends(t, 0, "", "topic create t --if-not-exists --config retention.ms=604800")
	sh.Ends(t, 0, "", "config set topic state retention.ms=3600") // a compacted topic ignores it
	sh.Ends(t, 0, "", "config set topic t retention.ms=604800ms retention.bytes=10B")
	export := sh.Must(t, "", "export", "--only", "topics")
	sh.StartBroker(t, nil)
	sh.Ends(t, 0, export, "apply -", "retention.ms=604800", "made 2 changes")
}

func TestOwnSettingsAreShownWhileTheyAreUnset(t *testing.T) {
	t.Parallel()
	q := commandtest.NewShell(t).StartQueue(t)
	for line, own := range map[string]string{"config get topic TOPIC --all": "replication.bucket.enable", "config get group GROUP --all": "kraftgo.share.ordering"} {
		if got := q.Must(line); strings.Contains(got, own) != q.IsKraftgo {
			t.Errorf("%s: want %s in kraftgo, and only there; got\n%s", line, own, got)
		}
	}
	if !q.IsKraftgo {
		return
	}
	q.Want("config get topic TOPIC backup.enable", 0, "true", "default")
	q.Must("config unset topic TOPIC backup.enable")
	if got := q.Must("config get topic TOPIC"); strings.Contains(got, "backup.enable") {
		t.Errorf("want no defaults without --all; got\n%s", got)
	}
}

func TestAMisspeltSettingGetsASuggestion(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	for _, line := range []string{"set group g kraftgo.share.order=key", "get group g kraftgo.share.order", "unset group g kraftgo.share.order"} {
		sh.Ends(t, 2, "", "config "+line, "did you mean kraftgo.share.ordering?")
	}
}

func TestSettingsOfAMissingGroupAreAcceptedWithANote(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	sh.Ends(t, 0, "", "group reset billing --topic t --to start --yes")
	sh.Ends(t, 0, "", "config set group biling consumer.session.timeout.ms=50000", "group biling does not exist yet", "did you mean billing?")
	if _, notes, code := sh.Run("", "config", "set", "group", "billing", "consumer.session.timeout.ms=50000"); code != 0 || notes != "" {
		t.Errorf("for a group that exists: got exit %d and %q, want 0 and no note", code, notes)
	}
}

func TestBrokersWithABucketAndRacksCauseNoWarning(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	bucket := t.TempDir()
	first := sh.StartBroker(t, map[string]string{"broker.rack": "a", "cluster.replication.bucket.url": bucket})
	first.Join(map[string]string{"broker.rack": "b", "cluster.replication.bucket.url": bucket})
	sh.WaitForAgreement(t)
	if _, notes, code := sh.Run("", "topic", "create", "t", "--config", "replication.bucket.enable=true"); code != 0 || strings.Contains(notes, "no effect") {
		t.Errorf("got exit %d and %q, want 0 and no warning", code, notes)
	}
}
