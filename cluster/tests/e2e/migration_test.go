package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// migrate stops all nodes of an older release, and starts them with this one.
func migrate(nodes ...*process) {
	for _, p := range nodes {
		p.stop()
	}
	launchMigration(nodes...)
	for _, p := range nodes {
		p.awaitReady()
	}
}

func launchMigration(nodes ...*process) {
	for _, p := range nodes {
		p.program = binary(p.t)
		p.launch("start", "--migrate")
	}
}

// wantRefusal checks that this release does not start a stopped node.
func (p *process) wantRefusal(text string, args ...string) {
	p.t.Helper()
	p.program = binary(p.t)
	p.launch("start", args...)
	p.awaitRefusal(text)
}

// awaitRefusal waits until a node that was launched has ended with an error that has the text.
func (p *process) awaitRefusal(text string) {
	p.t.Helper()
	select {
	case <-p.exited:
	case <-time.After(time.Minute):
		p.t.Fatalf("the node still runs: %s\nwant a refusal with %q", p.stderr, text)
	}
	if p.cmd.ProcessState.Success() || !strings.Contains(p.stderr.String(), text) {
		p.t.Fatalf("the node has ended with %v: %s\nwant a refusal with %q", p.cmd.ProcessState, p.stderr, text)
	}
}

// A cluster of an older release, with compacted topics and open transactions, is migrated, and killed at each stage of
// that. One node is away meanwhile. In the end each node has all that was committed, and nothing that was aborted or deleted.
func TestAMigrationSurvivesKills(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, release := range []string{releaseOfLevel2, releaseOfLevel6} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			older, last := releasedBinary(t, release), releasedBinary(t, lastRelease)
			u := startUpgradeRun(t, older)
			a, b, late := u.nodes[0], u.nodes[1], u.nodes[2]
			kept, dropped := u.beginHeld("kept"), u.beginHeld("dropped")
			u.load.start()
			u.awaitCleaning(a)

			_, notes, err := runCommand(t, time.Minute, "", binary(t), "kubernetes", "prepare", "--name", "events", "--pods", "3", "-b", a.clientAddr)
			if err == nil || !strings.Contains(string(notes), "'helm uninstall events'") {
				t.Errorf("the chart's hook: %v: %s\nwant a refusal that names the way to migrate", err, notes)
			}

			// A node that was refused goes on with its release.
			u.change(a, func(p *process) {
				p.stop()
				p.wantRefusal("or stop all nodes and start each with --migrate")
				p.wantRefusal("while an older release runs at", "--migrate")
			}, older)
			u.check(a, "after the refusals")

			u.load.stop()
			late.kill()
			a.kill()
			b.stop()

			// A supervisor starts the older release again, beside a node that waits for a majority.
			launchMigration(a)
			u.waitUntil("the node waits", func() bool { return strings.Contains(a.stderr.String(), "waiting for a controller") })
			b.launch("start")
			a.awaitRefusal("while an older release runs at")
			b.kill()

			killMigration(u, a, b)
			launchMigration(a, b)
			a.awaitReady()
			b.awaitReady()
			late.program = binary(t)
			late.restart()
			u.waitUntilHealthy()

			// The migration ends at the level of the last release, which can still take over.
			u.load.start()
			u.change(b, (*process).stop, last)
			u.check(b, "with the last release")
			u.change(b, (*process).kill, binary(t))
			u.endHeld(kept, dropped)
		})
	}
}

// killMigration begins a migration several times, and kills the nodes ever later: while they elect a controller, around
// its commit, and while they open their logs.
func killMigration(u *upgradeRun, nodes ...*process) {
	const elected = "this node is the controller"
	for _, stage := range []struct {
		line  string
		delay time.Duration
	}{
		{"starting", 20 * time.Millisecond}, {elected, 0}, {elected, 3 * time.Millisecond}, {"was migrated|ready", 0},
		{elected, 10 * time.Millisecond}, {elected, 40 * time.Millisecond}, {elected, 200 * time.Millisecond},
	} {
		launchMigration(nodes...)
		line := regexp.MustCompile(stage.line)
		for !slices.ContainsFunc(nodes, func(p *process) bool { return line.MatchString(p.stderr.String()) }) {
			u.must("wait for the line "+stage.line, u.ctx.Err())
			time.Sleep(time.Millisecond)
		}
		time.Sleep(stage.delay)
		for _, p := range nodes {
			p.kill()
			lines := strings.Split(strings.TrimSpace(p.stderr.String()), "\n")
			u.t.Logf("broker %d was killed after: %s", p.brokerID, lines[len(lines)-1])
		}
	}
}

// A node that was down while the last release finalized needs no flag, also if its only peer cannot form a quorum without it.
func TestANodeThatMissedTheFinalizeCompletesTheQuorum(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := startMixedCluster(t, releasedBinary(t, releaseOfLevel6))
	last := releasedBinary(t, lastRelease)
	for _, p := range m.nodes {
		m.switchProgram(p, last)
	}
	peer, lost, late := m.nodes[0], m.nodes[1], m.nodes[2]
	late.stop()
	if _, notes, err := runCommand(t, time.Minute, "", last, "cluster", "upgrade", "finalize", "-b", peer.clientAddr); err != nil {
		t.Fatalf("finalize: %v: %s", err, notes)
	}
	peer.stop()
	lost.kill()
	// This cache may or may not have the finalize yet. Without it, the peer knows the level only from its Raft log.
	if err := os.Remove(filepath.Join(peer.dir, "metadata", "feed.log")); err != nil {
		t.Fatal(err)
	}

	peer.program, late.program = m.current, m.current
	peer.launch("start")
	m.waitUntil("the peer waits", func() bool { return strings.Contains(peer.stderr.String(), "waiting for a controller") })
	late.restart()
	peer.awaitReady()
}

// Commands still say what a cluster of an older level lacks, and what its finalizing would turn on.
func TestCommandsExplainAnOlderCluster(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xzf", "../../../testdata/released/c8718d7/clean.tar.gz", "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpack the directory of the first release: %v, %s", err, out)
	}
	p := &process{t: t, dir: filepath.Join(dir, "data"), program: releasedBinary(t, lastRelease)}
	p.startNew("start")
	const advice = "run 'kraftgo cluster upgrade finalize'"
	for line, want := range map[string]string{
		"produce orders --transactional-id x": advice, "txn describe x": advice, "txn abort x": advice, "cluster upgrade finalize --dry-run": "for the levels 2 to 7",
	} {
		_, notes, err := runCommand(t, time.Minute, "", binary(t), append(strings.Fields(line), "-b", p.clientAddr)...)
		if !strings.Contains(string(notes), want) || (err != nil) != (want == advice) {
			t.Errorf("%s: %v: %s\nwant %q", line, err, notes, want)
		}
	}
}
