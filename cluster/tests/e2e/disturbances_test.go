package e2e

import (
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
)

// disturbances are what a cluster must bear without an election or a fenced broker. Each takes some seconds.
var disturbances = map[string]func(a *testbed, i int){
	"a pause of a second": func(a *testbed, i int) {
		a.nodes[i].suspend()
		pauseFor(a.t, time.Second)
		_ = a.nodes[i].cmd.Process.Signal(syscall.SIGCONT) // the process exists
		pauseFor(a.t, 2*time.Second)
	},
	"a busy CPU": func(a *testbed, _ int) {
		// Four loops for each processor.
		_ = exec.Command("timeout", "8", "sh", "-c", "for i in $(seq $((4 * $(nproc)))); do while :; do :; done & done; wait").Run() // timeout ends all of them
	},
	"5 % of the packets lost": func(a *testbed, i int) {
		undo := a.router.impair(i, 50, 0)
		pauseFor(a.t, 15*time.Second)
		undo()
	},
}

// The test needs root, and runs for DISTURBANCE_SECONDS.
func TestDisturbancesCauseNoFailover(t *testing.T) {
	tier.Second(t)
	seconds := envInt("DISTURBANCE_SECONDS", 0)
	if seconds == 0 || os.Getuid() != 0 {
		t.Skip("needs root, and DISTURBANCE_SECONDS")
	}
	a := newTestbed(t, 1, false)
	admin := newAdminClient(t, a.nodes)
	if _, err := admin.CreateTopic(t.Context(), 12, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	waitUntilInSync(t, admin, "t")
	w, err := acked.Start(acked.Options{Seeds: clientAddrs(a.nodes), Topic: "t", Partitions: 12, Rate: 50, ValueSize: 100})
	if err != nil {
		t.Fatal(err)
	}
	names := slices.Sorted(maps.Keys(disturbances))
	for begin, n := time.Now(), 0; time.Since(begin) < time.Duration(seconds)*time.Second; n++ {
		name, i := names[n%3], n/3%3
		disturbances[name](a, i)
		a.faultCounts[name]++
		for _, p := range a.nodes {
			if log := p.stderr.String(); strings.Contains(log, "broker fenced") || strings.Contains(log, "not the controller any more") {
				t.Fatalf("there was a failover after %s on node %d", name, i+1)
			}
		}
	}
	t.Logf("no election and no fenced broker after %v", a.faultCounts)
	checkRecords(t, w)
}
