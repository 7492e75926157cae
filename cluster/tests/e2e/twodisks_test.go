package e2e

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
)

// failFileSystem makes a mounted ext4 file system fail all operations from now on. Writes that were
// not synced are lost.
func failFileSystem(t *testing.T, mount string) {
	t.Helper()
	f, err := os.Open(mount)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const shutdown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	flags := uint32(withoutFlush)
	if _, _, e := syscall.Syscall(syscall.SYS_IOCTL, f.Fd(), shutdown, uintptr(unsafe.Pointer(&flags))); e != 0 {
		t.Fatal(e)
	}
}

// A node has two disks, and one of them fails while a client writes. Other nodes take over the
// partitions on the failed disk, and the process of the node goes on. When the failed disk is back,
// the replicas on this disk are in sync again, and no acknowledged record is missing.
func TestOneOfTwoDisksFails(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	image, failingMount, err := newDisk(t, "300M")
	if err != nil {
		t.Skipf("this test needs root and a loop device: %v", err)
	}
	_, soundMount, err := newDisk(t, "300M") // as large as the other one, so that each gets about half of the replicas
	if err != nil {
		t.Fatal(err)
	}
	a := &process{t: t, dir: filepath.Join(soundMount, "data"), args: []string{"--set", "log.dirs=" + filepath.Join(failingMount, "logs")}}
	a.startNew("init")
	nodes := []*process{a, joinNode(t, a), joinNode(t, a)}
	(&testCluster{t: t, nodes: nodes}).waitUntilHealthy()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(nodes[0].clientAddr, nodes[1].clientAddr), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(acked.RetryPause))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	const partitions = 12
	for {
		r, err := admin.CreateTopic(ctx, partitions, 3, map[string]*string{"min.insync.replicas": kadm.StringPtr("2")}, "t")
		if err == nil && r.Err == nil {
			break
		}
		if ctx.Err() != nil {
			t.Fatal(err, r.Err)
		}
		pauseFor(t, 100*time.Millisecond)
	}
	w, err := acked.Start(acked.Options{Seeds: []string{nodes[0].clientAddr, nodes[1].clientAddr, nodes[2].clientAddr}, Topic: "t", Partitions: partitions, Rate: 50, ValueSize: 200})
	if err != nil {
		t.Fatal(err)
	}
	// onDisk has the partitions whose replica of node 0 is on the disk that will fail.
	described, err := admin.DescribeBrokerLogDirs(ctx, int32(a.brokerID), nil)
	if err != nil {
		t.Fatal(err)
	}
	onDisk := described[filepath.Join(failingMount, "logs")].Topics["t"]
	if len(onDisk) < partitions/3 {
		t.Fatalf("the disk that will fail has %d of %d replicas, want about a half", len(onDisk), partitions)
	}
	// await waits until done returns true for all partitions on the disk, and returns how long that
	// took.
	await := func(what string, done func(kadm.PartitionDetail) bool) time.Duration {
		t.Helper()
		for begun := time.Now(); ; pauseFor(t, 20*time.Millisecond) {
			m, err := admin.Metadata(ctx, "t")
			left := 0
			for p := range onDisk {
				if d, isKnown := m.Topics["t"].Partitions[p]; err != nil || !isKnown || !done(d) {
					left++
				}
			}
			if left == 0 {
				return time.Since(begun)
			}
			if ctx.Err() != nil {
				t.Fatalf("%d of %d partitions on the disk are not %s\n%s", left, len(onDisk), what, a.stderr)
			}
		}
	}
	waitForWrites(t, w)
	failFileSystem(t, failingMount)
	self := int32(a.brokerID)
	t.Logf("%d partitions were led elsewhere after %s", len(onDisk), await("led elsewhere", func(p kadm.PartitionDetail) bool {
		return p.Leader >= 0 && p.Leader != self && !slices.Contains(p.ISR, self)
	}))
	select {
	case <-a.exited:
		t.Fatalf("the process ended:\n%s", a.stderr)
	default:
	}
	m, err := admin.Metadata(ctx, "t")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range m.Topics["t"].Partitions {
		if _, isOnDisk := onDisk[p.Partition]; !isOnDisk && !slices.Contains(p.ISR, self) {
			t.Errorf("the replica of partition %d is on the disk that works, but is not in sync any more: %+v", p.Partition, p)
		}
	}
	for sh("umount", failingMount) != nil { // until the node has closed its files
		if ctx.Err() != nil {
			t.Fatalf("the disk is still in use\n%s", a.stderr)
		}
		pauseFor(t, 100*time.Millisecond)
	}
	pauseFor(t, 3*time.Second) // the node looks for the disk, and must not create anything in the empty directory
	if names, err := os.ReadDir(failingMount); err != nil || len(names) > 0 {
		t.Errorf("without the disk, the node has created %v (%v)", names, err)
	}
	if err := sh("mount", "-o", "loop", image, failingMount); err != nil {
		t.Fatal(err)
	}
	t.Logf("the replicas on the disk were in sync again %s after the disk was back", await("in sync again", func(p kadm.PartitionDetail) bool { return slices.Contains(p.ISR, self) }))
	if err := w.Stop(ctx); err != nil {
		t.Fatal(err)
	}
	if v, err := w.Check(ctx); err != nil || !v.OK() {
		t.Errorf("got %v, %v; want all acknowledged records", v, err)
	}
	if strings.Contains(a.stderr.String(), "panic") {
		t.Error(a.stderr)
	}
}
