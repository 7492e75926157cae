package console_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestAReviewHasTheWarningsOfTheCommands(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1, "cleanup.policy=compact", "min.compaction.lag.ms=3600000")
	review := func(change, want string, form ...string) {
		t.Helper()
		u.wantText(u.do("/change/"+change, values(form...)), http.StatusOK, want)
	}
	review("grant", "can never match", "who", "ann", "what", "read", "type", "topic", "name", "*.private", "deny", "on")
	review("set-quota", "no wildcards", "user", "app-*", "fetch", "1MB")
	review("alter-topic?topic=t", "preallocate is not honored", "settings", "preallocate=true")
	review("create-topic", "has no bucket", "name", "new", "settings", "replication.bucket.enable=true")
	review("alter-topic?topic=t", "at least two racks", "settings", "replication.bucket.enable=true")
	review("alter-topic?topic=t", "To confirm, type t", "settings", "min.compaction.lag.ms=0")
}

func TestAReviewRefusesARetentionInTheWrongUnit(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	for change, form := range map[string][]string{
		"create-topic":        {"name", "new", "settings", "retention.ms=604800"},
		"alter-topic?topic=t": {"settings", "retention.ms=604800"},
		"alter-broker?broker=1&setting=log.retention.ms": {"value", "604800"},
	} {
		u.wantText(u.do("/change/"+change, values(form...)), http.StatusUnprocessableEntity, "write 604800ms")
		form[len(form)-1] += "ms"
		u.wantText(u.do("/change/"+change, values(form...)), http.StatusOK, "retention.ms=604800ms")
	}
}

func TestAReviewHasTheRuleOfTheTopicPolicy(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	_, err := kadm.NewClient(w.client()).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
		{Name: config.PolicyMaxPartitions, Value: new("1")}, {Name: config.PolicyConfigs, Value: new("backup.enable=true")}, {Name: config.PolicyProtected, Value: new("t")},
	})
	w.check(err)
	review := func(change, want string, form ...string) {
		t.Helper()
		if got := u.do("/change/"+change, values(form...)).text(); !strings.Contains(got, want) {
			t.Errorf("%s lacks %q:\n%s", change, want, got)
		}
	}
	review("create-topic", "max.partitions is 1", "name", "new", "partitions", "2")
	review("add-partitions?topic=t", "max.partitions is 1", "partitions", "2")
	review("alter-topic?topic=t", "the rule backup.enable=true", "settings", "backup.enable=false")
	review("delete-topic?topic=t", "protected has t")

	w.createTopic("u", 1, 1)
	u.want("/topics/t", "it cannot be deleted")
	u.lack(u.want("/topics/u", "Partitions"), "it cannot be deleted")
	if got := u.want("/topics", "protected").find(`>(protected)<`); len(got) != 1 {
		t.Errorf("the list marks %d topics as protected, want 1", len(got))
	}
}

func TestATopicShowsOwnSettingsWhileTheyAreUnset(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	u.want("/topics/t", "replication.bucket.enable false", "schema.validation.value")
}
