package tests

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestEachStepOfAMigrationNamesADefaultThatDeletesMore(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := kraftgotest.Start(t, map[string]string{"log.retention.hours": "8760"}).Client()
	sh.StartBroker(t, nil)
	sh.Ends(t, 0, "", "topic create a b c -b "+source)
	const fix = "config set brokers log.retention.ms=31536000000"
	sh.Ends(t, 0, "", "mirror create old --dry-run --from "+source, fix, "protects a, b, c")
	sh.Ends(t, 0, "", "mirror create old --from "+source, fix)
	sh.Ends(t, 0, "", "mirror status old", fix)
	sh.Ends(t, 2, "", "mirror cutover old --quiet 1ms --dry-run", fix)
	sh.Ends(t, 2, "", "mirror cutover old --quiet 1ms --wait", fix, "--accept-defaults")
	sh.Ends(t, 0, "", "mirror cutover old a --quiet 1ms --accept-defaults", fix, "topic a is writable")
	sh.Ends(t, 0, "", "mirror failover old b --yes", fix)
	sh.WaitForOutput(t, fix, "cluster", "health")
	sh.Ends(t, 0, "", fix)
	sh.Ends(t, 0, "", "mirror cutover old --quiet 1ms", "topic c is writable")
}
