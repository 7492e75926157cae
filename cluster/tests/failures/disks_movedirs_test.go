package failures

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// A broker leads one partition, and follows another. While a producer writes, both replicas move
// between two log directories of the broker. No record is lost, and none is there twice.
func TestReplicasMoveBetweenLogDirectories(t *testing.T) {
	t.Parallel()
	second := filepath.Join(t.TempDir(), "second")
	a := kraftgotest.Start(t, map[string]string{"log.dirs": second})
	b := a.Join(map[string]string{"log.dirs": ""})
	ctx, c := nodetest.Context(t), nodetest.Client(t, a, kgo.DefaultProduceTopic("t"))
	admin := kadm.NewClient(c)
	wait.Until(t, "two brokers can get replicas", func() bool {
		r, err := admin.CreateTopic(ctx, 2, 2, nil, "t")
		return err == nil && r.Err == nil
	})
	stop := make(chan struct{})
	var writer sync.WaitGroup
	written := 0
	writer.Go(func() {
		for ; ; written++ {
			select {
			case <-stop:
				return
			default:
			}
			r := kgo.StringRecord(strconv.Itoa(written))
			if err := c.ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Errorf("record %d: %v", written, err)
				return
			}
		}
	})
	dirs := []string{filepath.Join(a.Dir(), "logs"), second}
	for i := range 6 {
		request := kadm.AlterReplicaLogDirsReq{}
		request.Add(dirs[i%2], kadm.TopicsSet{"t": {0: {}, 1: {}}})
		responses, err := admin.AlterBrokerReplicaLogDirs(ctx, a.Broker(), request)
		if err != nil {
			t.Fatal(err)
		}
		responses.Each(func(r kadm.AlterReplicaLogDirsResponse) {
			if r.Err != nil {
				t.Errorf("move %s-%d to %s: %v", r.Topic, r.Partition, r.Dir, r.Err)
			}
		})
		wait.Until(t, "both replicas are in "+dirs[i%2], func() bool {
			described, err := admin.DescribeBrokerLogDirs(ctx, a.Broker(), nil)
			if err != nil {
				t.Fatal(err)
			}
			there := described[dirs[i%2]].Topics["t"]
			return len(there) == 2 && !there[0].IsFuture && !there[1].IsFuture
		})
	}
	close(stop)
	writer.Wait()
	if err := c.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	a.Restart()
	reader := nodetest.Client(t, b, kgo.ConsumeTopics("t"))
	var got []int
	for len(got) < written {
		fetches := reader.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("got %d of %d records", len(got), written)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			n, err := strconv.Atoi(string(r.Value))
			if err != nil {
				t.Error(err)
			}
			got = append(got, n)
		})
	}
	slices.Sort(got)
	for i, n := range got {
		if i != n {
			t.Fatalf("record %d is missing or there twice", min(i, n))
		}
	}
}

// A node starts while one of its disks is missing, and again after an empty directory has taken the
// place of that disk. Each time it serves the records that it has. If another node has the records
// of a partition, this node does not lead the partition with an empty replica.
func TestANodeStartsWithoutOneOfItsDisks(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	dir := t.TempDir()
	second := filepath.Join(dir, "disk", "second")
	if err := os.Mkdir(filepath.Dir(second), 0o700); err != nil {
		t.Fatal(err)
	}
	a := kraftgotest.Start(t, map[string]string{"log.dirs": second})
	b := a.Join(map[string]string{"log.dirs": ""})
	const partitions = 8
	ctx, c := nodetest.Context(t), nodetest.Client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	admin := kadm.NewClient(c)
	wait.Until(t, "two brokers can get replicas", func() bool {
		r, err := admin.CreateTopic(ctx, partitions, 2, nil, "t")
		return err == nil && r.Err == nil
	})
	for i := range int32(partitions) {
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: i, Value: []byte("kept")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	// awaitInSync waits until broker a has the wanted number of replicas in sync.
	awaitInSync := func(want int) {
		t.Helper()
		wait.Until(t, fmt.Sprintf("%d replicas of the broker are in sync", want), func() bool {
			request := kmsg.NewPtrMetadataRequest()
			topic := kmsg.NewMetadataRequestTopic()
			topic.Topic = kmsg.StringPtr("t")
			request.Topics = append(request.Topics, topic)
			m, err := request.RequestWith(ctx, c)
			if err != nil {
				return false
			}
			n := 0
			for _, p := range m.Topics[0].Partitions {
				if slices.Contains(p.ISR, a.Broker()) {
					n++
				}
			}
			return n == want
		})
	}
	awaitInSync(partitions)
	entries, err := os.ReadDir(second)
	if err != nil {
		t.Fatal(err)
	}
	onSecond := 0
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "t-") {
			onSecond++
		}
	}
	if onSecond == 0 || onSecond == partitions {
		t.Fatalf("the second directory has %d of %d replicas, want some of them", onSecond, partitions)
	}
	for _, state := range []struct {
		name   string
		change func() error
		want   int
	}{
		{"the disk is missing", func() error { return os.Rename(filepath.Dir(second), filepath.Join(dir, "away")) }, partitions - onSecond},
		// The missing directory was on the same file system as the node's first log directory. So
		// no disk was replaced by an empty one: the directory was removed, or only moved, and its
		// records may still be somewhere. The node does not make an empty directory in its place.
		{"the disk is there, and not the directory", func() error { return os.Mkdir(filepath.Dir(second), 0o700) }, partitions - onSecond},
		{"an empty directory is there", func() error { return os.Mkdir(second, 0o700) }, partitions},
	} {
		a.Stop()
		if err := state.change(); err != nil {
			t.Fatal(err)
		}
		a.Start()
		t.Log(state.name)
		awaitInSync(state.want)
	}
	reader := nodetest.Client(t, a, kgo.ConsumeTopics("t"))
	for got := 0; got < partitions; {
		fetches := reader.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("got %d of %d records", got, partitions)
		}
		got += fetches.NumRecords()
	}
}

// If the list of a node's replicas is damaged, the node does not start. The error names the command
// that makes the list anew.
func TestTheErrorOfADamagedManifestNamesTheNextStep(t *testing.T) {
	t.Parallel()
	a := kraftgotest.Start(t, nil)
	a.Stop()
	manifest := filepath.Join(a.Dir(), "logs", "kraftgo.manifest")
	text, err := os.ReadFile(manifest)
	if err != nil {
		t.Fatal(err)
	}
	text[3]++
	if err := os.WriteFile(manifest, text, 0o600); err != nil {
		t.Fatal(err)
	}
	nodetest.WantError(t, a.Resume(), "kraftgo.manifest", "kraftgo storage repair")
}
