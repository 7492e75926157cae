package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// The backup and the tier of a release go on through a migration or a rolling upgrade, a step back and the finalize. The
// points of each stage can be restored, and those before the finalize by the last release too.
func TestABucketIsContinuedThroughAnUpgrade(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, release := range []string{releaseOfLevel4, releaseOfLevel6, lastRelease} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			testBucketThroughUpgrade(t, release)
		})
	}
}

func testBucketThroughUpgrade(t *testing.T, release string) {
	older, newer := releasedBinary(t, release), binary(t)
	bucket, key := t.TempDir(), filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte(strings.Repeat("k", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	var nodes []*process
	for i := range 3 {
		p := &process{t: t, dir: t.TempDir(), program: older, args: []string{"--bucket", bucket, "--bucket-key-file", key, "--set", "cluster.bucket.interval.ms=500"}}
		if i == 0 {
			p.startNew("init")
		} else {
			p.startNew("join", "--seed", nodes[0].gossipAddr)
		}
		nodes = append(nodes, p)
	}
	run := func(p *process, input string, words ...string) string {
		t.Helper()
		out, notes, err := runCommand(t, 2*time.Minute, input, newer, append(words, "-b", p.clientAddr)...)
		if err != nil {
			t.Fatalf("%v: %v\n%s%s", words, err, out, notes)
		}
		return string(out)
	}
	run(nodes[0], "", "topic", "create", "plain", "--partitions", "1", "--replicas", "3")
	run(nodes[0], "", "topic", "create", "tiered", "--partitions", "1", "--replicas", "3", "--config", "remote.storage.enable=true", "--config", "local.retention.ms=1")
	written, writtenAt := "", map[string]string{}
	check := func(p *process, want string) {
		t.Helper()
		for _, topic := range []string{"plain", "tiered"} {
			if got := run(p, "", "consume", topic, "--from", "start", "--until", "end"); got != want {
				t.Fatalf("%s has %q, want %q", topic, got, want)
			}
		}
	}
	stage := func(name string) {
		run(nodes[0], "", "cluster", "health", "--wait", "90s")
		run(nodes[0], name+"\n", "produce", "plain")
		run(nodes[0], name+"\n", "produce", "tiered")
		written += name + "\n"
		writtenAt[name] = written
		for _, p := range nodes {
			wait.Until(t, "the records leave the disks", func() bool {
				files, _ := filepath.Glob(p.dir + "/logs/tiered-0/*.log") // the pattern is valid
				return len(files) == 0
			})
		}
		wait.Until(t, "a point is marked", func() bool { // a change of leaders makes a point loose
			_, err := runKraftgo(t, "bucket", "mark", name, "-b", nodes[0].clientAddr)
			return err == nil
		})
		check(nodes[0], written)
	}
	change := func(p *process, program string) {
		p.stop()
		p.program = program
		p.restart()
	}
	restore := func(program, mark string) {
		p := &process{t: t, dir: t.TempDir(), program: program}
		p.startNew("init", "--restore", bucket, "--bucket-key-file", key, "--point", mark)
		check(p, writtenAt[mark])
		p.kill()
	}

	stage("released")
	if release != lastRelease {
		migrate(nodes...)
		older = releasedBinary(t, lastRelease)
	}
	for i, p := range nodes {
		change(p, newer)
		stage(fmt.Sprint("upgraded", i+1))
	}
	restore(older, "upgraded3")
	change(nodes[1], older)
	stage("back")
	change(nodes[1], newer)
	run(nodes[0], "", "cluster", "health", "--wait", "90s")
	run(nodes[0], "", "cluster", "upgrade", "finalize")
	stage("finalized")
	for _, mark := range []string{"released", "upgraded2", "finalized"} {
		restore(newer, mark)
	}
}
