package failures

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

func TestTheReserveFollowsItsSetting(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, map[string]string{"cluster.disk.reserve.bytes": "1200000"})
	awaitAllocated := func(bytes int) {
		line := regexp.MustCompile(fmt.Sprintf(`(?m)^kraftgo_log_directory_reserve_bytes{.*} %d$`, bytes))
		wait.Until(t, fmt.Sprint(bytes, " bytes are allocated"), func() bool {
			metrics, _ := nodetest.GetAdmin(t, n, "/metrics")
			return line.MatchString(metrics)
		})
	}
	awaitAllocated(900_000)
	nodetest.SetForAll(t, n, "cluster.disk.reserve.bytes=1100000")
	awaitAllocated(825_000)
}
