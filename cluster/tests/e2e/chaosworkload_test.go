package e2e

import (
	"bytes"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
	"github.com/kraftgo/kraftgo/cluster/tests/support/workload"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// chaosWorkload runs package workload on a testbed, as the simulation of real nodes does in
// simulated time.
type chaosWorkload struct {
	running atomic.Pointer[workload.Workload] // nil: it has not started yet
	// disks has a lock for each node. A fault holds it, since a disk with an open file cannot be
	// unmounted, and the start of a node renames files.
	disks [3]sync.RWMutex
}

// logDirs returns the two log directories of the node whose disk is mounted at a path.
func logDirs(mount string) []string {
	return []string{filepath.Join(mount, "data", "logs"), filepath.Join(mount, "second")}
}

// prepareNode gives a node that has not started yet the settings that the workload needs, and
// watches its log for reports of damage.
func (c *chaosWorkload) prepareNode(a *testbed, p *process, mount string) {
	settings := workload.BrokerSettings(a.random)
	settings["log.dirs"] = logDirs(mount)[1]
	delete(settings, "cluster.disk.scrub.ms") // the other topics are too large to be read every second
	p.args = slices.Clone(p.args)
	for name, value := range settings {
		p.args = append(p.args, "--set", name+"="+value)
	}
	p.stderrCopy = &lineWriter{onLine: func(line string) {
		if m, w := damageLine.FindStringSubmatch(line), c.running.Load(); m != nil && w != nil {
			partition, _ := strconv.Atoi(m[2]) // it has only digits
			w.CheckDamageReport(p.brokerID, m[1], int32(partition), line)
		}
	}}
}

var damageLine = regexp.MustCompile(`msg="corrupt records .* topic=([\w.-]+) partition=(\d+)`)

// lineWriter calls onLine with each line that is written to it.
type lineWriter struct {
	onLine func(string)
	rest   []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	for w.rest = append(w.rest, p...); ; {
		line, rest, ok := bytes.Cut(w.rest, []byte("\n"))
		if !ok {
			return len(p), nil
		}
		w.onLine(string(line))
		w.rest = rest
	}
}

// start starts the workload with all operations. It ends with the test.
func (c *chaosWorkload) start(a *testbed, seed uint64) *workload.Workload {
	t := a.t
	var brokers []int32
	for _, n := range a.nodes {
		brokers = append(brokers, n.brokerID)
	}
	w, err := workload.Start(workload.Options{
		Client: kgoOptions(t, a.admin), Brokers: brokers, Seed: seed, Operations: workload.Operations(), CheckPause: 2 * time.Second, OrdersQueue: seed%2 == 0,
		UseDisk: func(broker int32, use func(vfs.FS, []string)) {
			if i := slices.Index(brokers, broker); c.disks[i].TryRLock() {
				defer c.disks[i].RUnlock()
				use(vfs.OS, logDirs(a.mounts[i]))
			}
		},
		Note: func(format string, args ...any) {
			t.Logf("         "+time.Now().UTC().Format("04:05.000")+" "+format, args...)
		},
		Broken: func(text string) { t.Errorf("broken: %s", text) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	c.running.Store(w)
	return w
}

// faults returns the faults of a testbed, each of which goes through cause.
func (c *chaosWorkload) faults(a *testbed) chaos.Faults {
	all := chaos.Faults{}
	for name := range faults {
		all[name] = func(i int) func() { return c.cause(a, name, i) }
	}
	return all
}

// cause causes a fault on node i. The workload does not touch the disks of the nodes with the fault
// until undo has returned.
func (c *chaosWorkload) cause(a *testbed, name string, i int) (undo func()) {
	disks := c.disks[i : i+1]
	if strings.HasSuffix(name, " of all") {
		disks = c.disks[:]
	}
	for k := range disks {
		disks[k].Lock()
	}
	end := faults[name](a, i)
	return func() {
		end()
		for k := range disks {
			disks[k].Unlock()
		}
	}
}
