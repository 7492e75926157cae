package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
)

// storeWithFaults fills three nodes and their bucket with what level 5 has added. The first node has
// the only vote and all topics of users, so a test can start it alone.
func (s *sites) storeWithFaults() {
	flags := s.createBucket()
	s.storeForkedBucket(flags)
	s.command("config", "set", "brokers", "cluster.voters=1", "cluster.balance.enable=false")
	s.storeStrictTopic()
	s.command("topic", "create", "logged", "--partitions", "1")

	small := filepath.Join(s.dir, "small")
	must(os.Mkdir(small, 0o700), syscall.Mount("tmpfs", small, "tmpfs", 0, "size=64m"))
	flags = append(flags, "--seed", s.nodes[0].gossip)
	for _, name := range []string{"second", "small/third"} {
		s.nodes = append(s.nodes, s.start("join", name, siteHost, flags...))
	}

	s.degradeBrokers(small)
	s.writeNumbered("logged", 0, 100) // last, so that no checkpoint syncs their segment
}

// storeForkedBucket starts the first node from a stale snapshot, and lets it adopt its bucket. Both
// histories have 40 records of orders in common. At the mark abandoned, a record of that name follows.
// At the mark adopted, there are 100 orders.
func (s *sites) storeForkedBucket(flags []string) {
	data := filepath.Join(s.dir, "first")
	snapshot := filepath.Join(s.dir, "snapshot")
	start := func(command string) {
		s.nodes = []*node{s.start(command, "first", siteHost, flags...)}
		s.address = s.nodes[0].client
		s.connect()
	}
	mark := func(name string) {
		s.await("the mark "+name+" exists", func() bool { return s.tryCommand("bucket", "mark", name) == nil })
	}

	start("init")
	s.command("topic", "create", "orders", "--partitions", "1")
	s.writeNumbered("orders", 0, 40)
	mark("common")
	must(s.nodes[0].end(syscall.SIGTERM), exec.Command("cp", "-a", data, snapshot).Run())

	start("start")
	must(s.client.ProduceSync(s.ctx, &kgo.Record{Topic: "orders", Value: []byte("abandoned")}).FirstErr())
	mark("abandoned")
	must(s.nodes[0].end(syscall.SIGTERM), os.RemoveAll(data), os.Rename(snapshot, data))

	start("start")
	s.writeNumbered("orders", 40, 100)
	s.await("the bucket is adopted", func() bool { return s.tryCommand("bucket", "adopt") == nil })
	mark("adopted")
}

// storeStrictTopic stores a topic that takes only dates. The schema with the id 1 has a nested message
// behind a map, and so hashes of their own kind.
func (s *sites) storeStrictTopic() {
	s.register("account", "1.proto", `syntax = "proto3"; message Account { map<int32, bool> m = 1; message Credit { int32 credit = 1; } }`)
	s.register("strict-value", "2.json", `{"$schema":"http://json-schema.org/draft-07/schema#","type":"string","format":"date"}`)
	s.command("topic", "create", "strict", "--partitions", "1", "--config", "schema.validation.value=strict")
}

// degradeBrokers makes the third broker slow and fills its disk, and gives the second one clock skew.
func (s *sites) degradeBrokers(disk string) {
	second := s.nodes[1].process.Process
	third := s.nodes[2].process.Process
	go func() {
		for s.ctx.Err() == nil && third.Signal(syscall.SIGSTOP) == nil {
			time.Sleep(400 * time.Millisecond)
			_ = third.Signal(syscall.SIGCONT) // if the process has ended, so does the loop
			time.Sleep(100 * time.Millisecond)
		}
	}()
	s.awaitProblem("broker-slow")

	if err := os.WriteFile(filepath.Join(disk, "ballast"), make([]byte, 64<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		must(errors.New("the disk has not run full"), err)
	}
	s.awaitProblem("disk-full")

	must(second.Signal(syscall.SIGSTOP), chaos.SetClockSkew(second.Pid, 3*time.Hour), second.Signal(syscall.SIGCONT))
	s.awaitProblem("clock-far-off")
	time.Sleep(15 * time.Second) // health may report a condition before the controller records it
}

func (s *sites) awaitProblem(kind operate.ProblemKind) {
	s.await("health has "+string(kind), func() bool {
		h, err := health.Get(s.ctx, operate.NewClient(s.client))
		return err == nil && slices.ContainsFunc(slices.Concat(h.Problems, h.Notes), func(p operate.Problem) bool { return p.Kind == kind })
	})
}
