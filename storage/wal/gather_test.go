package wal

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// crowdedLog returns a log whose last group showed that many clients write, and the client that wrote it.
func crowdedLog(t *testing.T, fs vfs.FS, k *durableWaiter) (*Log, *Client) {
	l := New(Options{FS: fs, Dir: "/d", DirectoryID: testDirectoryID, MinFileBytes: 1 << 20})
	addFile(t, l)
	c := mustClient(t, l, partition0, k)
	for i := range int64(minCrowdEntries) {
		c.Stage(0, i, []byte("x"), wire.Offset(i+1), 0)
	}
	c.Write(true)
	k.wait(t, minCrowdEntries)
	synctest.Wait()
	return l, c
}

// With one processor and a disk that takes no time, each goroutine would write a group of its own.
// One time in 61, Go's scheduler lets a goroutine that yields go on at once. So only most bursts share.
func TestGoroutinesThatAreReadyShareAWrite(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const bursts = 12
	shared := 0
	for clients := int32(30); clients < 30+bursts; clients++ {
		if writesOfBurst(t, clients) < clients {
			shared++
		}
	}
	if shared <= bursts/2 {
		t.Errorf("%d of %d bursts have shared a write, want most of them", shared, bursts)
	}
}

// writesOfBurst returns how many writes store one entry of each of some clients that are ready at once.
func writesOfBurst(t *testing.T, clients int32) (n int32) {
	synctest.Test(t, func(t *testing.T) {
		var writes atomic.Int32
		fs := testFS(t)
		l, _ := crowdedLog(t, vfs.Inject(fs, func(op vfs.Op, _ string) error {
			if op == vfs.OpWrite {
				writes.Add(1)
			}
			return nil
		}), newDurableWaiter())
		defer l.Close()
		writes.Store(0)
		var running sync.WaitGroup
		for i := range wire.Partition(clients) {
			k := newDurableWaiter()
			c := mustClient(t, l, wire.TopicIDPartition{Topic: wire.TopicID{2}, Partition: i}, k)
			running.Go(func() {
				c.Stage(0, 0, []byte("x"), 1, 0)
				c.Write(true)
				k.wait(t, 1)
			})
		}
		running.Wait()
		n = writes.Load()
		if entries := len(replayed(t, fs)); entries != int(clients)+minCrowdEntries {
			t.Errorf("%d entries are stored, want %d", entries, clients+minCrowdEntries)
		}
	})
	return n
}

func TestAVoidThatJoinsAGatheredGroupCancelsItsEntries(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		fs := testFS(t)
		l, c := crowdedLog(t, fs, newDurableWaiter())
		defer l.Close()
		c.Stage(0, minCrowdEntries, []byte("x"), minCrowdEntries+1, 0)
		voided := make(chan error)
		go func() { voided <- c.Void() }()
		c.Write(true)
		if err := <-voided; err != nil || len(replayed(t, fs)) > 0 {
			t.Errorf("after Void (%v), Replay returns %v, want nothing", err, replayed(t, fs))
		}
	})
}

// nullFile takes no time for a write.
type nullFile struct{ vfs.File }

func (nullFile) WriteAt(b []byte, _ int64) (int, error) { return len(b), nil }
func (nullFile) Sync() error                            { return nil }
func (nullFile) Close() error                           { return nil }

// BenchmarkSerialEntry measures the work for an entry that only one goroutine at a time can do in a
// log directory: the copy into the group and the checksum, without the disk.
func BenchmarkSerialEntry(b *testing.B) {
	for _, size := range []int{270, 16 << 10} {
		b.Run(fmt.Sprint("bytes=", size), func(b *testing.B) {
			l := New(Options{FS: testFS(b), Dir: "/d"})
			defer l.Close()
			l.mu.free = []*file{{handles: handles{nullFile{}, nullFile{}, nullFile{}}, size: 1 << 60}}
			c, err := l.Client(partition0, func(wire.Offset, uint64) {}, func() error { return nil })
			if err != nil {
				b.Fatal(err)
			}
			bytes := make([]byte, size)
			b.SetBytes(int64(size))
			for i := 0; b.Loop(); i++ {
				if !c.Stage(0, 0, bytes, 1, 0) {
					b.Fatal("the entry was refused")
				}
				if i%64 == 0 {
					c.Write(true)
				}
			}
		})
	}
}
