package console_test

import (
	"net/http"
	"testing"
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
	review("create-topic", "only 7 milliseconds", "name", "new", "settings", "retention.ms=7")
	review("alter-topic?topic=t", "preallocate is not honored", "settings", "preallocate=true")
	review("alter-topic?topic=t", "To confirm, type t", "settings", "min.compaction.lag.ms=0")
	review("alter-broker?broker=1&setting=log.retention.ms", "only 7 milliseconds", "value", "7")
}
