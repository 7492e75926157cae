package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
)

// The tests recognize these addresses in the stored data, and do not connect to them.
const (
	sourceAddress = "127.0.0.1:19092"
	siteHost      = "127.0.0.2"
)

// sites fills two clusters with what level 3 has added. The secure node source is the source of the
// mirrors. The nodes first and second have the mirrors, the groups and the balancer's notes.
// After an error its methods panic, which storeSites turns into an error again.
type sites struct {
	ctx         context.Context
	binary, dir string
	nodes       []*node // source, first, second
	source      *secureNode
	client      *kgo.Client // of first and second
	address     string      // for client, and for commands
}

// failure is the value of a panic that storeSites recovers from.
type failure struct{ error }

func must(errs ...error) {
	if err := errors.Join(errs...); err != nil {
		panic(failure{err})
	}
}

// storeSites calls fill, which runs nodes in dir, and ends these with a signal. The clients stay
// connected until then, so that their records stay in flight.
func storeSites(binary, dir string, fill func(*sites), stopSignal syscall.Signal) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	s := &sites{ctx: ctx, binary: binary, dir: dir}
	defer func() {
		for _, n := range slices.Backward(s.nodes) {
			err = errors.Join(err, n.end(stopSignal))
		}
		if r := recover(); r != nil {
			f, ok := r.(failure)
			if !ok {
				panic(r)
			}
			err = errors.Join(f.error, err)
		}
	}()
	fill(s)
	return nil
}

// storeBothClusters starts the three nodes, and fills them.
func (s *sites) storeBothClusters() {
	must(os.WriteFile(filepath.Join(s.dir, "secret"), []byte("the secret of a released cluster with mirrors"), 0o600))
	s.nodes = append(s.nodes, s.start("init", "source", "127.0.0.1", "--secure", "--client", sourceAddress))
	s.nodes = append(s.nodes, s.start("init", "first", siteHost, "--secret-file", filepath.Join(s.dir, "secret")))
	s.address = s.nodes[1].client
	var err error
	s.source, err = newSecureNode(s.ctx, filepath.Join(s.dir, "source"), sourceAddress)
	must(err)
	s.connect()
	s.storeBalancerNotes()
	s.storeMirrors()
	s.connect() // the second node was restarted, and heartbeats are not retried
	s.storeConsumerGroup()
	s.storeShareGroup()
}

func (s *sites) connect() {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.address), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(50*time.Millisecond))
	must(err)
	s.client = c
}

func (s *sites) start(command, name, host string, flags ...string) *node {
	for _, setting := range []string{"log.retention.ms=-1", "default.replication.factor=1", "transaction.state.log.num.partitions=2", fmt.Sprint("transaction.max.timeout.ms=", math.MaxInt32)} {
		flags = append(flags, "--set", setting)
	}
	n, err := start(s.binary, command, filepath.Join(s.dir, name), host, flags...)
	must(err)
	return n
}

// command runs a command of the released program against the nodes first and second.
func (s *sites) command(words ...string) { must(s.tryCommand(words...)) }

func (s *sites) tryCommand(words ...string) error {
	if out, err := exec.CommandContext(s.ctx, s.binary, append(words, "-b", s.address)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", words, err, out)
	}
	return nil
}

func (s *sites) await(what string, isDone func() bool) {
	for !isDone() {
		if time.Sleep(100 * time.Millisecond); s.ctx.Err() != nil {
			must(fmt.Errorf("wait until %s: %w", what, s.ctx.Err()))
		}
	}
}

// replicasOn counts the partitions of a topic whose only replica is on a broker.
func (s *sites) replicasOn(topic string, broker int32) (n int) {
	topics, _ := kadm.NewClient(s.client).ListTopics(s.ctx, topic) // the callers ask again
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if slices.Equal(p.Replicas, []int32{broker}) {
			n++
		}
	})
	return n
}

// place moves partition 0 of a topic to a broker.
func (s *sites) place(topic string, broker int32) {
	var moves kadm.AlterPartitionAssignmentsReq
	moves.Assign(topic, 0, []int32{broker})
	moved, err := kadm.NewClient(s.client).AlterPartitionAssignments(s.ctx, moves)
	must(err, moved.Error())
	s.await(topic+" has moved", func() bool { return s.replicasOn(topic, broker) == 1 })
}

// storeBalancerNotes starts the second node. The balancer moves half of the topic spread to it, and
// is paused. The topic pinned is assigned by hand.
func (s *sites) storeBalancerNotes() {
	s.command("topic", "create", "spread", "--partitions", "12")
	s.command("topic", "create", "pinned", "--partitions", "1", "--config", "balance=never")
	s.command("config", "set", "brokers", "cluster.balance.delay.ms=0")
	s.nodes = append(s.nodes, s.start("join", "second", siteHost, "--secret-file", filepath.Join(s.dir, "secret"), "--seed", s.nodes[1].gossip))
	s.await("the balancer has moved partitions", func() bool {
		return s.replicasOn("spread", 2) >= 6 && s.replicasOn("spread", 1)+s.replicasOn("spread", 2) == 12
	})
	s.command("cluster", "balance", "pause")
	s.place("pinned", 2)
	s.command("config", "set", "topic", "pinned", "balance=auto")
}

// storeMirrors creates a mirror for each state. It has the name of the state, and copies the topic
// of that name, with the records a=1 and b=2. The mirror following also copies an offset of the
// group readers, an ACL and a quota. The failover aborts a transaction with the record c=open.
func (s *sites) storeMirrors() {
	source, here := s.source, operate.NewClient(s.client)
	plain := source.client(source.admin)
	admin := kadm.NewClient(plain)
	states := []string{"following", "paused", "stopped", "switching", "cut-over", "failed-over"}
	for _, name := range states {
		_, err := admin.CreateTopic(s.ctx, 1, 1, map[string]*string{"max.message.bytes": new("2000000")}, name)
		source.write(plain, name, 0, "a=1", "b=2")
		must(err, source.err)
	}
	open := source.client(source.admin, kgo.TransactionalID("open"), kgo.TransactionTimeout(math.MaxInt32*time.Millisecond))
	must(open.BeginTransaction())
	source.write(open, "failed-over", 0, "c=open")
	offsets := kadm.Offsets{}
	offsets.AddOffset("following", 0, 1, -1)
	must(source.err, admin.CommitAllOffsets(s.ctx, "readers", offsets))
	_, err := admin.CreateACLs(s.ctx, kadm.NewACLs().Topics("following").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead).Allow("User:alice").AllowHosts("*"))
	must(err)
	_, err = admin.AlterClientQuotas(s.ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1 << 20}},
	}})
	must(err)
	for _, name := range states {
		words := []string{"mirror", "create", name, "--from", sourceAddress, "--from-config", filepath.Join(s.dir, "source", "admin.properties"), "--topics", name}
		if name == "following" {
			words = append(words, "--groups", "readers", "--acls", "--quotas", "--rate", "1000000")
		}
		s.command(words...)
		s.await(name+" is copied", func() bool {
			ends, _ := kadm.NewClient(s.client).ListEndOffsets(s.ctx, name)
			return ends[name][0].Offset == 2 && name != "failed-over" || ends[name][0].Offset == 3
		})
	}
	s.await("the offset is copied", func() bool {
		copied, _ := kadm.NewClient(s.client).FetchOffsets(s.ctx, "readers")
		return copied["following"][0].At == 1
	})
	s.command("mirror", "pause", "paused")
	s.command("mirror", "cutover", "cut-over")
	s.command("mirror", "failover", "failed-over", "--yes")
	_, err = admin.DeleteTopic(s.ctx, "stopped")
	must(err)
	hasState := func(name string) bool {
		m, _ := mirrors.Get(s.ctx, here, name)
		return len(m.TopicStates) == 1 && string(m.TopicStates[0].State) == name
	}

	// A failover stays unfinished if a partition has no leader.
	s.place("switching", 2)
	must(s.nodes[2].end(syscall.SIGTERM))
	ctx, cancel := context.WithCancel(s.ctx)
	_, _ = mirrors.FailOver(ctx, here, "switching", mirrors.CutOverOptions{OnWait: func([]string) { cancel() }}) // the state is checked below
	cancel()
	s.nodes[2] = s.start("start", "second", siteHost)
	for _, name := range states {
		s.await("a topic is "+name, func() bool { return hasState(name) })
	}
}
