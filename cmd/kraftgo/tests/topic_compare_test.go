package tests

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/compare"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// replaceInLog changes bytes in the batches of a stopped node, and corrects their checksums.
func replaceInLog(t *testing.T, node *kraftgotest.Node, partition, old, replacement string) {
	t.Helper()
	name := filepath.Join(node.Dir(), "logs", partition, "00000000000000000000.log")
	data, err := os.ReadFile(name)
	if err != nil || !bytes.Contains(data, []byte(old)) {
		t.Fatalf("want %q in %s, got error %v", old, name, err)
	}
	data = bytes.ReplaceAll(data, []byte(old), []byte(replacement))
	for rest := data; len(rest) > 21 && rest[16] == 2; {
		size := 12 + binary.BigEndian.Uint32(rest[8:])
		binary.BigEndian.PutUint32(rest[17:], crc32.Checksum(rest[21:size], crc32.MakeTable(crc32.Castagnoli)))
		rest = rest[size:]
	}
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestAReplicaThatDiffersIsNamedAndCopiedAgain(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	nodes := sh.StartThreeBrokers(t, nil)
	for topic, policy := range map[string]string{"state": "compact", "events": "delete"} {
		sh.Must(t, "", "topic", "create", topic, "--partitions", "1", "--replicas", "3", "--config", "cleanup.policy="+policy, "--config", "min.insync.replicas=2")
		sh.WaitForTopic(t, topic)
		sh.Must(t, fmt.Sprintf(`{"version":1,"partitions":[{"topic":%q,"partition":0,"replicas":[3,1,2]}]}`, topic), "reassign", "apply", "-", "--watch")
		sh.Must(t, "tea\x1b[2J:right\ncake:right\ncake:newer\n", "produce", topic, "--key-separator", ":", "--compression", "none")
	}
	sh.Must(t, "", "topic", "compare", "state", "events")

	nodes[3].Stop()
	if out, stderr, code := sh.Run("", "topic", "compare"); code != 1 || !strings.Contains(out, "state:0: the replica on broker 3 was not compared") {
		t.Errorf("with broker 3 down: got exit %d, %q and %q; want 1 and that broker", code, out, stderr)
	}
	sh.Fails(t, 2, "broker 3 is down", "topic", "compare", "state:0", "--copy-again", "3")
	sh.Fails(t, 2, "min.insync.replicas=1", "topic", "compare", "state:0", "--copy-again", "2")
	sh.Must(t, "", "config", "set", "topic", "events", "min.insync.replicas=1")
	sh.Fails(t, 2, "on broker 3 is down or not in sync", "topic", "compare", "events:0", "--copy-again", "2")
	sh.Fails(t, 1, "needs one partition", "topic", "compare", "state", "--copy-again", "2")
	replaceInLog(t, nodes[3], "state-0", "right", "wrong")
	replaceInLog(t, nodes[3], "events-0", "right", "wrong")
	nodes[3].Start()
	sh.Must(t, "", "cluster", "health", "--wait", "1m")
	wait.Until(t, "all replicas are read again", func() bool {
		out, _, _ := sh.Run("", "topic", "compare", "state", "events")
		return strings.Count(out, " between the offsets ") == 2
	})
	out, stderr, code := sh.Run("", "topic", "compare")
	for _, want := range []string{"state:0: 1 key differs", "agree: 1,2 | 3", `key "tea\x1b[2J": offset 0 on broker 1,2; another record at offset 0 on broker 3`} {
		if code != 1 || !strings.Contains(out, want) || strings.Contains(out, "events") || !strings.Contains(stderr, "state:0 --copy-again") {
			t.Errorf("got exit %d, %q and %q; want 1, %q and the next step", code, out, stderr, want)
		}
	}
	out, _, _ = sh.Run("", "topic", "compare", "events", "--format", "json")
	if got := commandtest.Parse[[]compare.ReplicaComparison](t, out)[0]; got.ByKey || got.Differences != 2 || !reflect.DeepEqual(got.Groups, [][]int32{{1, 2}, {3}}) {
		t.Errorf("got %+v, want 2 records that differ on broker 3", got)
	}

	// The replica that differs leads, and is replaced.
	sh.Must(t, "", "topic", "elect", "state")
	sh.Must(t, "", "topic", "compare", "state:0", "--copy-again", "3")
	wait.Until(t, "the replicas agree, in their old order and with their old leader", func() bool {
		p := commandtest.Parse[[]operate.TopicDescription](t, sh.Must(t, "", "topic", "describe", "state", "--format", "json"))[0].Partitions[0]
		_, _, code := sh.Run("", "topic", "compare", "state")
		return code == 0 && p.Leader == 3 && reflect.DeepEqual(p.Replicas, []int32{3, 1, 2})
	})
	if got := sh.Must(t, "", "consume", "state", "--from", "start", "--until", "end"); got != "right\nright\nnewer\n" {
		t.Errorf("the new copy has %q, want the records of the other replicas", got)
	}

	// The operator may side with the minority.
	sh.Must(t, "", "topic", "compare", "events:0", "--copy-again", "1", "--from", "3")
	wait.Until(t, "broker 1 has the records of broker 3", func() bool {
		out, _, _ := sh.Run("", "topic", "compare", "events")
		return strings.Contains(out, "agree: 1,3 | 2")
	})

	// An interrupted copy brings the replica back, and its error has a command that does so too.
	client, err := kgo.NewClient(kgo.SeedBrokers(nodes[1].Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err = moves.CopyAgain(ctx, operate.NewClient(client), moves.ReplicaCopy{Topic: "events", Broker: 2, Source: 3}, func(e moves.Event) {
		if _, ok := e.(moves.ReplicaDropped); ok {
			interrupt()
		}
	})
	_, restore, _ := strings.Cut(fmt.Sprint(err), "echo '")
	plan, line, ok := strings.Cut(restore, "' | kraftgo ")
	if !ok || !strings.Contains(err.Error(), "assigned again") {
		t.Fatalf("got error %v, want that the replicas are assigned again, and a command", err)
	}
	sh.Must(t, plan, strings.Fields(line)...)
	wait.Until(t, "three replicas agree", func() bool {
		out, _, _ := sh.Run("", "topic", "compare", "events", "--format", "json")
		return reflect.DeepEqual(commandtest.Parse[[]compare.ReplicaComparison](t, out)[0].Groups, [][]int32{{1, 2, 3}})
	})
}

// Transactions write and delete keys, while cleaners remove records, tombstones and markers.
func TestSoundReplicasAgreeUnderLoad(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	nodes := sh.StartThreeBrokers(t, map[string]string{"log.cleaner.backoff.ms": "20", "log.flush.offset.checkpoint.interval.ms": "50", "transaction.state.log.num.partitions": "2"})
	sh.Must(t, "", "topic", "create", "state", "--partitions", "1", "--replicas", "3", "--config", "cleanup.policy=compact",
		"--config", "segment.ms=50", "--config", "delete.retention.ms=1ms", "--config", "min.cleanable.dirty.ratio=0.01")
	sh.WaitForTopic(t, "state")
	client, err := kgo.NewClient(kgo.SeedBrokers(nodes[1].Client()), kgo.TransactionalID("writer"), kgo.DefaultProduceTopic("state"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var stop atomic.Bool
	var written atomic.Int64
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop.Store(true)
	writer.Go(func() {
		for !stop.Load() {
			records := make([]*kgo.Record, 20)
			for i := range records {
				records[i] = &kgo.Record{Key: fmt.Append(nil, rand.IntN(300))}
				if rand.IntN(3) > 0 {
					records[i].Value = fmt.Append(nil, rand.Int())
				}
			}
			err := client.BeginTransaction()
			if err == nil {
				err = client.ProduceSync(t.Context(), records...).FirstErr()
			}
			if err == nil {
				err = client.EndTransaction(t.Context(), rand.IntN(4) > 0)
			}
			if err != nil {
				t.Errorf("could not write: %v", err)
				return
			}
			written.Add(int64(len(records)))
		}
	})
	wait.Until(t, "records are written", func() bool { return written.Load() > 0 })
	sh.Must(t, "", "cluster", "health", "--wait", "1m")
	compare := func() {
		if out, stderr, code := sh.Run("", "topic", "compare"); code != 0 {
			t.Fatalf("got exit %d, want 0:\n%s%s", code, out, stderr)
		}
	}
	// Each round has a deadline of its own, since a busy machine may need long for all of them.
	for rounds := 0; rounds < 20 || written.Load() <= 5000; rounds++ {
		before := written.Load()
		compare()
		wait.Until(t, "more records are written", func() bool { return written.Load() > before })
	}
	wait.Until(t, "most records are cleaned away", func() bool {
		compare()
		return int64(strings.Count(sh.Must(t, "", "consume", "state", "--from", "start", "--until", "end"), "\n")) < written.Load()/2
	})
}
