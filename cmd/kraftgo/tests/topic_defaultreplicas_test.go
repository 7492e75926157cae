package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestOnlyALoneBrokerReportsOneReplicaAsItsDefault(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, map[string]string{"min.insync.replicas": "2"})
	wantReported := func(want string) {
		t.Helper()
		got := commandtest.Parse[[]operate.Setting](t, sh.Must(t, "", "config", "get", "broker", "1", "default.replication.factor", "--format", "json"))
		if *got[0].Value != want {
			t.Errorf("the broker reports %s, want %s", *got[0].Value, want)
		}
	}
	wantReported("1")
	if out, _, _ := sh.Run("", "cluster", "check"); out == "" || strings.Contains(out, "default.replication.factor is 1") {
		t.Errorf("the check does not go by three replicas:\n%s", out)
	}
	sh.Ends(t, 0, "", "config set brokers default.replication.factor=3")
	wantReported("3")
	sh.Ends(t, 0, "", "config unset brokers default.replication.factor")
	node.Join(nil)
	wantReported("3")
}
