package e2e

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
)

// groupRun writes numbered records to a topic all the time, and notes those that the members of a
// group have processed. The topic and the group are called "moving".
type groupRun struct {
	t          *testing.T
	seeds      []string
	client     *kgo.Client
	partitions int
	endWriter  func()

	mu        sync.Mutex
	acked     []string
	processed map[string]int // how often, by value
}

const movingName = "moving"

func startGroupRun(t *testing.T, nodes []*process, partitions int) *groupRun {
	r := &groupRun{t: t, seeds: clientAddrs(nodes), partitions: partitions, processed: map[string]int{}}
	r.client = r.newClient(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.DefaultProduceTopic(movingName))
	if _, err := kadm.NewClient(r.client).CreateTopic(t.Context(), int32(partitions), int16(len(nodes)), nil, movingName); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for i, tick := 0, time.Tick(2*time.Millisecond); ctx.Err() == nil; i++ {
			<-tick
			r.client.Produce(t.Context(), kgo.StringRecord(strconv.Itoa(i)), func(record *kgo.Record, err error) {
				r.mu.Lock()
				defer r.mu.Unlock()
				if err == nil {
					r.acked = append(r.acked, string(record.Value))
				}
			})
		}
	})
	r.endWriter = func() { cancel(); writing.Wait() }
	t.Cleanup(r.endWriter)
	return r
}

func (r *groupRun) newClient(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(r.seeds...), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(c.CloseAllowingRebalance)
	return c
}

func (r *groupRun) process(value string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.processed[value]++
}

// startMember starts a member with franz-go, and returns a function that ends it.
func (r *groupRun) startMember(protocol string) (end func()) {
	options := []kgo.Opt{kgo.ConsumerGroup(movingName), kgo.ConsumeTopics(movingName), kgo.HeartbeatInterval(300 * time.Millisecond), kgo.BlockRebalanceOnPoll(), kgo.FetchMaxWait(time.Second)}
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	c, done := r.newClient(options...), make(chan struct{})
	ctx, cancel := context.WithCancel(r.t.Context())
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			c.PollFetches(ctx).EachRecord(func(record *kgo.Record) { r.process(string(record.Value)) })
			c.AllowRebalance()
		}
		c.CloseAllowingRebalance()
	}()
	return func() { cancel(); <-done }
}

// startProgram starts a member of the protocol "consumer" from a program in the folder clients.
func (r *groupRun) startProgram(command ...string) (end func()) {
	return startMemberProgram(r.t, append(command, r.seeds[0], movingName, movingName, "consumer"), r.process)
}

// startMemberProgram starts a program that prints the value of each record, until its input ends.
func startMemberProgram(t *testing.T, command []string, process func(value string)) (end func()) {
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	stderr, done := &tail{}, make(chan error, 1)
	cmd.Stderr = stderr
	in, _ := cmd.StdinPipe()   // Start fails if this has
	out, _ := cmd.StdoutPipe() // or this
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			process(lines.Text())
		}
		done <- cmd.Wait()
	}()
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s wrote to stderr:\n%s", command[0], stderr)
		}
	})
	return func() {
		in.Close()
		select {
		case err := <-done:
			if err != nil {
				t.Fatalf("%s: %v", command[0], err)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%s does not end", command[0])
		}
	}
}

// await waits until problem returns "".
func (r *groupRun) await(problem func() string) {
	r.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); problem() != ""; pauseFor(r.t, 100*time.Millisecond) {
		if time.Now().After(deadline) {
			r.t.Fatal(problem())
		}
	}
}

// awaitStable waits until the group has a type, and a number of members with equal shares, and until
// the records that were written before are processed.
func (r *groupRun) awaitStable(groupType groups.GroupType, members int) {
	r.t.Helper()
	r.await(func() string {
		groups, err := groups.DescribeMany(r.t.Context(), operate.NewClient(r.client), movingName)
		if err != nil {
			return err.Error()
		}
		g, even := groups[0], 0
		for _, m := range g.Members {
			if len(m.Assignment[movingName]) == r.partitions/members {
				even++
			}
		}
		if g.Type != groupType || g.State != "Stable" || len(g.Members) != members || even != members {
			return fmt.Sprintf("the group is %s and %s, and %d of %d members have their share; want %s, with %d. The members: %+v",
				g.Type, g.State, even, len(g.Members), groupType, members, g.Members)
		}
		return ""
	})
	r.awaitProcessed()
}

func (r *groupRun) awaitProcessed() {
	r.t.Helper()
	r.mu.Lock()
	waiting := r.acked
	r.mu.Unlock()
	r.await(func() string {
		r.mu.Lock()
		defer r.mu.Unlock()
		for ; len(waiting) > 0; waiting = waiting[1:] {
			if r.processed[waiting[0]] == 0 {
				return "record " + waiting[0] + " is not processed"
			}
		}
		return ""
	})
}

func (r *groupRun) finish() {
	r.endWriter()
	if err := r.client.Flush(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
	r.awaitProcessed()
	r.mu.Lock()
	defer r.mu.Unlock()
	repeated := 0
	for _, n := range r.processed {
		repeated += min(n-1, 1)
	}
	if r.t.Logf("%d records, %d of them processed more than once", len(r.acked), repeated); len(r.acked) < r.partitions {
		r.t.Error("too few records were written for the test to mean anything")
	}
}

// Each client works with the protocol of KIP-848: alone, with another one, and with a classic member.
func TestClientsWithTheConsumerProtocol(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, command := range map[string]func(t *testing.T) []string{
		"kgo": func(*testing.T) []string { return nil },
		"java44": func(t *testing.T) []string {
			return []string{"java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", compileJava(t, "java44", "Member.java"), "Member"}
		},
		"librdkafka": func(t *testing.T) []string {
			return []string{filepath.Join(requireClient(t, "librdkafka"), "venv", "bin", "python"), clientSource(t, "librdkafka", "member.py")}
		},
		"platformatic": func(t *testing.T) []string {
			return []string{"node", clientSource(t, "platformatic", "member.mjs"), requireClient(t, "platformatic", "node")}
		},
	} {
		t.Run(name, func(t *testing.T) {
			command := command(t)
			r := startGroupRun(t, []*process{startNodeForClient(t)}, 6)
			start := func() func() { return r.startProgram(command...) }
			if command == nil {
				start = func() func() { return r.startMember("consumer") }
			}
			endFirst := start()
			r.awaitStable(groups.ConsumerGroup, 1)
			r.startMember("classic")
			r.awaitStable(groups.ConsumerGroup, 2)
			endSecond := start()
			r.awaitStable(groups.ConsumerGroup, 3)
			endFirst()
			endSecond()
			r.awaitStable(groups.ClassicGroup, 1)
			r.finish()
		})
	}
}

// The members of a group are replaced by those of the other protocol, and back, a sixth at a time.
// Each broker restarts on the way there, and is killed on the way back. MIGRATION_MEMBERS sets their
// number; each has three partitions.
func TestAGroupMigratesUnderLoad(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	nodes, members := startThreeNodes(t), make([]func(), envInt("MIGRATION_MEMBERS", 12))
	r := startGroupRun(t, nodes, 3*len(members))
	for i := range members {
		members[i] = r.startMember("classic")
	}
	r.awaitStable(groups.ClassicGroup, len(members))
	for _, protocol := range []groups.GroupType{groups.ConsumerGroup, groups.ClassicGroup} {
		for round := range 6 {
			for i := round; i < len(members); i += 6 {
				members[i]()
				members[i] = r.startMember(string(protocol))
			}
			if node := nodes[round/2]; round%2 == 0 {
				map[groups.GroupType]func(){groups.ConsumerGroup: node.stop, groups.ClassicGroup: node.kill}[protocol]()
				node.restart()
				waitUntilInSync(t, kadm.NewClient(r.client), movingName)
			}
			r.awaitProcessed()
		}
		r.awaitStable(protocol, len(members))
	}
	r.finish()
}

func TestClientToolsWithConsumerGroups(t *testing.T) {
	tier.Second(t)
	k, p := kafkaTools(t), startNodeForClient(t)
	r := startGroupRun(t, []*process{p}, 2)
	end := r.startMember("consumer")
	r.awaitStable(groups.ConsumerGroup, 1)
	const groups = "consumer.group.ConsumerGroupCommand"
	with := func(args ...string) []string { return append([]string{"--bootstrap-server", p.clientAddr}, args...) }
	k.run("", "GroupsCommand", with("--list"), []string{`moving +Consumer +consumer`})
	k.run("", groups, with("--describe", "--group", movingName, "--members", "--verbose"), []string{`2 +moving:0,1 +2 +moving:0,1`})
	k.run("", groups, with("--describe", "--group", movingName, "--state"), []string{`uniform +Stable +1`})
	k.run("", "kafka.admin.ConfigCommand", with("--alter", "--group", movingName, "--add-config", "consumer.session.timeout.ms=50000"), []string{"Completed"})
	end()
	k.run("", groups, with("--reset-offsets", "--group", movingName, "--topic", movingName, "--to-earliest", "--execute"), []string{`moving +1 +0`})
	k.run("", groups, with("--delete", "--group", movingName), []string{"successful"})
}
