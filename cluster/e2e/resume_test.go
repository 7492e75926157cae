package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// When the disk of a node hangs, kraftgo stops the node, but the process does not end. When the
// disk works again, the same process starts the node again by itself, and all acknowledged records
// are there.
func TestANodeStartsAgainWhenItsDiskAnswers(t *testing.T) {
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
	client, err := kgo.NewClient(kgo.SeedBrokers(p.clientAddr), kgo.DefaultProduceTopic("t"), kgo.ConsumeTopics("t"), kgo.AllowAutoTopicCreation())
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
	for deadline := time.Now().Add(20 * time.Second); !strings.Contains(p.stderr.String(), "the node cannot go on"); pauseFor(t, 10*time.Millisecond) {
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
	for deadline := time.Now().Add(20 * time.Second); p.readyLines.Load() < 2; pauseFor(t, 10*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the process has not started its node again after 20 s")
		}
	}
	var got []string
	for len(got) < 3 {
		f := client.PollFetches(t.Context())
		if err := f.Err(); err != nil {
			t.Fatal(err)
		}
		f.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if got[0] != "before" || got[1] != "meanwhile" || got[2] != "after" {
		t.Errorf("the topic has the records %q, want before, meanwhile and after", got)
	}
}
