package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// When the disk of one node of three hangs, kraftgo stops the node, but the process does not end. When
// the disk works again, the same process starts the node again by itself, and all acknowledged records
// are there.
func TestANodeStartsAgainWhenItsDiskAnswers(t *testing.T) {
	freezeDiskOfFounder(t, 3, "the node cannot go on", 2)
}

func TestASoleNodeWaitsForItsDisk(t *testing.T) {
	freezeDiskOfFounder(t, 1, "the node waits for it", 1)
}

// freezeDiskOfFounder freezes the disk until the founder has logged a text. It must then have started
// so many times in all.
func freezeDiskOfFounder(t *testing.T, nodes int, logged string, starts int) {
	tier.Second(t)
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("needs root, to freeze a disk")
	}
	_, mount, err := newDisk(t, "256M")
	if err != nil {
		t.Skipf("could not create a disk for the node: %v", err)
	}
	p := &process{t: t, dir: filepath.Join(mount, "data"), args: []string{"--set", "cluster.disk.hang.ms=1000"}}
	p.startNew("init")
	all := []*process{p}
	for len(all) < nodes {
		other := &process{t: t, dir: filepath.Join(t.TempDir(), "data")}
		other.startNew("join", "--seed", p.gossipAddr)
		all = append(all, other)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(clientAddrs(all)...), kgo.DefaultProduceTopic("t"), kgo.ConsumeTopics("t"), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	produce := func(s string) {
		t.Helper()
		if err := client.ProduceSync(t.Context(), kgo.StringRecord(s)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	produce("before")
	thaw := freeze(t, mount)
	client.Produce(t.Context(), kgo.StringRecord("meanwhile"), nil)
	for deadline := time.Now().Add(20 * time.Second); !strings.Contains(p.stderr.String(), logged); pauseFor(t, 10*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Error("the node did not notice within 20 s that its disk hangs")
			break
		}
	}
	thaw()
	produce("after")
	// The second ready line shows that the process has started the node again. The node serves
	// requests a little before this line is printed. So the line may still be missing here,
	// although the last record was acknowledged.
	for deadline := time.Now().Add(20 * time.Second); int(p.readyLines.Load()) != starts; pauseFor(t, 10*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the process has started its node %d times, want %d", p.readyLines.Load(), starts)
		}
	}
	var got []string
	reading, stopReading := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stopReading()
	for len(got) < 3 {
		f := client.PollFetches(reading)
		if err := f.Err(); err != nil {
			t.Fatalf("read %q, want 3 records: %v", got, err)
		}
		f.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if got[0] != "before" || got[1] != "meanwhile" || got[2] != "after" {
		t.Errorf("the topic has the records %q, want before, meanwhile and after", got)
	}
}
