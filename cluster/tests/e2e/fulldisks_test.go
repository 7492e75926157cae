package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/storage/room"
)

// tinyDisks is three nodes with disks of 64 MiB, and the topics "quiet" and "noisy".
type tinyDisks struct {
	smallDisks
	admin *kadm.Client
	ctx   context.Context
}

func startOnTinyDisks(t *testing.T, fileSystem string) *tinyDisks {
	tier.Second(t)
	if os.Getuid() != 0 {
		t.Skip("needs root, to mount disks")
	}
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	t.Cleanup(cancel)
	c := &tinyDisks{smallDisks: smallDisks{t: t}, ctx: ctx}
	// A busy machine must not decide who is in sync.
	c.args = []string{"--set", "cluster.slow.aside.enable=false", "--set", "offsets.topic.num.partitions=1", "--set", "transaction.state.log.num.partitions=1"}
	for range 3 {
		c.addNodeOn(mountTiny(t, fileSystem))
	}
	c.admin = kadm.NewClient(c.client())
	c.awaitWell()
	_, err := c.admin.CreateTopics(ctx, 1, 3, nil, "quiet", "noisy")
	c.must("create the topics", err)
	for _, p := range c.nodes {
		eventually(t, "the reserve is allocated", func() error {
			_, err := os.Stat(filepath.Join(p.dir, "logs", room.ReserveFile+"-95"))
			return err
		})
	}
	return c
}

func mountTiny(t *testing.T, fileSystem string) (mount string) {
	var err error
	if fileSystem == "ext4" {
		_, mount, err = newDisk(t, "64M", "-m", "0") // the other program is root here
	} else {
		mount = t.TempDir()
		err = sh("mount", "-t", "tmpfs", "-o", "size=64m,nr_inodes=1000", "tiny", mount)
		t.Cleanup(func() { _ = sh("umount", "-l", mount) })
	}
	if err != nil {
		t.Fatal(err)
	}
	return mount
}

func (c *tinyDisks) must(what string, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("%s: %v", what, err)
	}
}

func (c *tinyDisks) awaitHealth(what string, isWanted func([]operate.Problem) bool) {
	c.t.Helper()
	client := operate.NewClient(c.client())
	eventuallyWithin(c.t, 90*time.Second, what, func() error {
		h, err := health.Get(c.ctx, client)
		if err == nil && !isWanted(h.Problems) {
			err = fmt.Errorf("%+v", h.Problems)
		}
		return err
	})
}

func (c *tinyDisks) awaitWell() {
	c.t.Helper()
	c.awaitHealth("the cluster is healthy", func(all []operate.Problem) bool { return len(all) == 0 })
}

// awaitFull waits until the health says that some disks are full, with a text.
func (c *tinyDisks) awaitFull(least int, text string) {
	c.t.Helper()
	c.awaitHealth("disks are full: "+text, func(all []operate.Problem) bool {
		isOther := func(p operate.Problem) bool {
			return p.Kind != operate.DiskFull || !strings.Contains(p.Text+p.Why, text)
		}
		return len(slices.DeleteFunc(slices.Clone(all), isOther)) >= least
	})
}

func (c *tinyDisks) produce(client *kgo.Client, topic string) error {
	return client.ProduceSync(c.ctx, &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr()
}

func (c *tinyDisks) awaitRefusal(topic string) {
	c.t.Helper()
	client := c.client(kgo.DisableIdempotentWrite(), kgo.RecordRetries(1))
	eventually(c.t, "a producer is refused", func() error {
		if err := c.produce(client, topic); !errors.Is(err, kerr.KafkaStorageError) {
			return fmt.Errorf("it gets %v", err)
		}
		why, err := health.WriteProblems(c.ctx, operate.NewClient(client), topic, nil, true)
		if text := fmt.Sprint(why); !strings.Contains(text, "is full") && !strings.Contains(text, "no space left") {
			return fmt.Errorf("the reason is %s (error %v)", text, err)
		}
		return nil
	})
}

// beginTransaction writes a record in a transaction, and returns the function that commits it.
func (c *tinyDisks) beginTransaction(topic string) (commit func()) {
	client := c.client(kgo.TransactionalID(topic), kgo.TransactionTimeout(5*time.Minute))
	c.must("begin", client.BeginTransaction())
	c.must("write in the transaction", c.produce(client, topic))
	return func() { c.must("commit", client.EndTransaction(c.ctx, kgo.TryCommit)) }
}

// readInGroup has a new group read the first committed record, and commit its offset.
func (c *tinyDisks) readInGroup(topic, group string) {
	c.t.Helper()
	client := c.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit())
	defer client.Close()
	var records []*kgo.Record
	for len(records) == 0 && c.ctx.Err() == nil {
		records = client.PollFetches(c.ctx).Records()
	}
	if len(records) == 0 || records[0].Offset != 0 {
		c.t.Fatalf("group %s has not read the first record of %s", group, topic)
	}
	eventually(c.t, "the group commits", func() error { return client.CommitRecords(c.ctx, records[0]) })
}

// flood writes to "noisy" until stop is called. The channel gets the number of records when all have
// their responses.
func (c *tinyDisks) flood() (stop func() <-chan int64) {
	client := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(20), kgo.UnknownTopicRetries(-1))
	var isStopped atomic.Bool
	sent := make(chan int64, 1)
	go func() {
		count := int64(0)
		for value := make([]byte, 20_000); !isStopped.Load() && c.ctx.Err() == nil; count++ {
			client.Produce(c.ctx, &kgo.Record{Topic: "noisy", Value: value}, nil)
		}
		_ = client.Flush(c.ctx) // the caller compares the count with the log
		sent <- count
	}()
	return func() <-chan int64 {
		isStopped.Store(true)
		return sent
	}
}

// crowd lets another program take all blocks or all inodes of a node's disk.
func (c *tinyDisks) crowd(p *process, takesInodes bool) (undo func()) {
	dir := filepath.Join(filepath.Dir(p.dir), "other")
	c.must("make a folder", os.Mkdir(dir, 0o700))
	size := 1 << 20
	if takesInodes {
		size = 0
	}
	for i := 0; ; i++ {
		if os.WriteFile(fmt.Sprint(dir, "/", i), make([]byte, size), 0o600) == nil {
			continue
		}
		if size /= 4; size < 1024 {
			return func() { c.must("make room", os.RemoveAll(dir)) }
		}
	}
}

func (c *tinyDisks) restartAll() {
	for _, p := range c.nodes {
		p.kill()
	}
	restartTogether(c.nodes...)
}

func (c *tinyDisks) trim() error {
	var end kadm.Offsets
	end.AddOffset("noisy", 0, -1, -1)
	results, err := c.admin.DeleteRecords(c.ctx, end)
	return errors.Join(err, results.Error())
}

func (c *tinyDisks) shortenRetention() error {
	results, err := c.admin.AlterTopicConfigs(c.ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("1")}}, "noisy")
	if err != nil {
		return err
	}
	return results[0].Err
}

func TestFullDisksLeaveAllButProducersWorking(t *testing.T) {
	t.Parallel()
	for fileSystem, remedy := range map[string]func(*tinyDisks) error{"ext4": (*tinyDisks).trim, "tmpfs": (*tinyDisks).shortenRetention} {
		t.Run(fileSystem, func(t *testing.T) {
			c := startOnTinyDisks(t, fileSystem)
			commit := c.beginTransaction("quiet")
			stop := c.flood()
			c.awaitFull(2, "topic noisy has")
			c.awaitRefusal("quiet")
			for _, p := range c.nodes {
				c.crowd(p, false)
			}
			commit()
			c.readInGroup("quiet", "before")
			c.restartAll()
			c.readInGroup("quiet", "after")

			counted := stop()
			eventuallyWithin(t, time.Minute, "the producer has all its responses", func() error {
				if err := remedy(c); err != nil || len(counted) > 0 {
					return err
				}
				return errors.New("it still waits")
			})
			sent := <-counted
			c.awaitWell()
			eventually(t, "the log has each record of the flood once", func() error {
				ends, err := c.admin.ListEndOffsets(c.ctx, "noisy")
				if end := ends["noisy"][0].Offset; end != sent {
					return fmt.Errorf("it ends at %d (error %v), want %d", end, err, sent)
				}
				return nil
			})
			c.must("write to another topic", c.produce(c.client(), "quiet"))
		})
	}
}

func TestOneFullDiskStopsOnlyPartitionsThatNeedIt(t *testing.T) {
	c := startOnTinyDisks(t, "tmpfs")
	_, err := c.admin.CreateTopic(c.ctx, 1, 3, map[string]*string{"min.insync.replicas": new("3")}, "strict")
	c.must("create a topic", err)
	commit := c.beginTransaction("strict")
	undo := c.crowd(c.nodes[0], true)
	c.awaitFull(1, "inodes")
	eventually(t, "the full node has left the ISRs that can spare it", func() error {
		topics, err := c.admin.ListTopicsWithInternal(c.ctx)
		for name, want := range map[string]int{"quiet": 2, "strict": 3, "__transaction_state": 3} {
			if p := topics[name].Partitions[0]; len(p.ISR) != want || p.Leader == c.nodes[0].brokerID {
				return fmt.Errorf("%s is %+v (error %v)", name, p, err)
			}
		}
		return nil
	})
	c.must("write without the full node", c.produce(c.client(), "quiet"))
	c.awaitRefusal("strict")
	commit()
	c.readInGroup("strict", "g")
	c.nodes[0].stop()
	c.nodes[0].restart()
	undo()
	c.awaitWell()
	c.must("write with room", c.produce(c.client(), "strict"))
}

// A clean stop would give each of these logs several files.
func TestFullDisksKeepInodesForARestart(t *testing.T) {
	c := startOnTinyDisks(t, "tmpfs")
	const partitions = 60
	_, err := c.admin.CreateTopic(c.ctx, partitions, 3, nil, "wide")
	c.must("create a topic", err)
	client := c.client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	for range partitions {
		c.must("write", c.produce(client, "wide"))
	}
	c.crowd(c.nodes[0], true)
	c.awaitFull(1, "inodes")
	c.nodes[0].stop()
	c.nodes[0].restart()
	eventually(t, "the topic is deleted", func() error {
		_, err := c.admin.DeleteTopic(c.ctx, "wide")
		return err
	})
	c.awaitWell()
}

func TestFullDisksWithoutAReserveAreStillRead(t *testing.T) {
	c := startOnTinyDisks(t, "tmpfs")
	c.must("write", c.produce(c.client(), "quiet"))
	var undos []func()
	for _, p := range c.nodes {
		undos = append(undos, c.crowd(p, false))
		c.must("take the reserve", os.Rename(filepath.Join(p.dir, "logs", room.ReserveFile), filepath.Join(p.dir, "../other/taken")))
	}
	c.awaitFull(3, "is full")
	c.awaitRefusal("quiet")
	if fetches := c.client(kgo.ConsumeTopics("quiet")).PollFetches(c.ctx); fetches.NumRecords() != 1 {
		t.Errorf("read %d records (error %v), want the one that was acknowledged", fetches.NumRecords(), fetches.Err())
	}
	for _, undo := range undos {
		undo()
	}
	c.awaitWell()
	c.must("write with room", c.produce(c.client(), "quiet"))
}

func TestANodeWithoutItsLogsStartsWhenItsFullDiskHasRoom(t *testing.T) {
	c := startOnTinyDisks(t, "tmpfs")
	c.must("write", c.produce(c.client(), "quiet"))
	p := c.nodes[2]
	p.kill()
	c.must("remove the logs and the reserve", os.RemoveAll(filepath.Join(p.dir, "logs")))
	undo := c.crowd(p, false)
	log := &tail{}
	p.stderrCopy = log
	var start sync.WaitGroup
	start.Go(p.restart)
	defer start.Wait()
	eventually(t, "the node waits for room", func() error {
		if !strings.Contains(log.String(), "will start again when there is space") {
			return fmt.Errorf("its log is: %s", log)
		}
		return nil
	})
	undo()
	start.Wait()
	c.awaitWell()
	if info, err := os.Stat(filepath.Join(p.dir, "logs/quiet-0/00000000000000000000.log")); err != nil || info.Size() == 0 {
		t.Errorf("the node has not copied the record (error %v)", err)
	}
}
