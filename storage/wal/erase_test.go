package wal

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal/waltest"
	"github.com/kraftgo/kraftgo/wire"
)

// isOnDisk reports whether a file has a text, also after a power loss.
func isOnDisk(t *testing.T, fs *vfs.Mem, text string) bool {
	t.Helper()
	after := fs.Crash(rand.New(rand.NewPCG(1, 1)))
	names, err := listFiles(after, "/d")
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		b, err := readFile(after, name, nil, maxFileSize)
		if err != nil {
			t.Fatal(err)
		}
		return bytes.Contains(b, []byte(text))
	})
}

func TestRecordsLeaveTheFilesInTime(t *testing.T) {
	for name, c := range map[string]struct {
		pause, limit time.Duration // between two later records; until the first must be gone
		fileBytes    int64
	}{
		"idle":    {time.Hour, 30 * time.Second, 1 << 20},
		"trickle": {2 * time.Second, 30 * time.Second, 1 << 20},
		// The first file is never full.
		"busy": {30 * time.Millisecond, 10 * time.Minute, 96 << 20},
		// The files are reused all the time, but the small groups never reach the end of the first record.
		"remnant": {30 * time.Millisecond, 10 * time.Minute, 64 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := testFS(t)
				l := New(Options{FS: fs, Dir: "/d", DirectoryID: testDirectoryID, MaxBytes: 2 * c.fileBytes, MinFileBytes: c.fileBytes})
				defer l.Close()
				addFile(t, l)
				k := newDurableWaiter()
				client := mustClient(t, l, partition0, k)
				mustAdd(t, client, 0, 0, strings.Repeat("x", 58<<10)+"secret", 1, 0)
				k.wait(t, 1)
				if !isOnDisk(t, fs, "secret") {
					t.Fatal("the record is in no file")
				}
				later := []byte("later")
				if name == "remnant" {
					later = make([]byte, 24<<10)
				}
				for end := time.Now().Add(c.limit); time.Now().Before(end); {
					if time.Sleep(min(c.pause, time.Until(end))); time.Now().Before(end) && !client.Add(0, 0, later, 2, 0) {
						t.Fatalf("an Add was refused: %s", describeFiles(l))
					}
				}
				if isOnDisk(t, fs, "secret") {
					t.Errorf("the record is still in a file after %s", c.limit)
				}
			})
		})
	}
}

func TestRecordsStayUntilTheirLogIsSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := testFS(t)
		l := New(testOptions(fs))
		defer l.Close()
		addFile(t, l)
		k := newDurableWaiter()
		c, _ := l.Client(partition0, k.durable, func() error { return syscall.EIO })
		mustAdd(t, c, 0, 0, "only copy", 1, 0)
		time.Sleep(time.Hour)
		if got := replayed(t, fs); !slices.Equal(got, []string{"0:0+0=only copy"}) {
			t.Fatalf("Replay returns %q, want the record that is synced nowhere else", got)
		}
		l.StopErasing()
		c.Close()
		time.Sleep(time.Hour)
		if got := replayed(t, fs); len(got) != 1 {
			t.Errorf("Replay returns %q after StopErasing, want the record of the abandoned log", got)
		}
	})
}

func TestZerosDoNotLandOnANewRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, release := testFS(t), make(chan struct{})
		var holdsWrite atomic.Bool
		l := New(testOptions(vfs.Inject(fs, func(op vfs.Op, name string) error {
			if op == vfs.OpWrite && name == "/d/"+fileNamePrefix+"1" && holdsWrite.Swap(false) {
				<-release
			}
			return nil
		})))
		defer l.Close()
		addFile(t, l)
		k := newDurableWaiter()
		c := mustClient(t, l, partition0, k)
		mustAdd(t, c, 0, 0, "old", 1, 0)
		synctest.Wait()
		holdsWrite.Store(true)
		time.Sleep(eraseTick + time.Second)
		if holdsWrite.Load() {
			t.Fatal("the first file is not being erased")
		}
		large := strings.Repeat("x", 14<<10) // too large for the rest of the second file
		mustAdd(t, c, 0, 3, large, 2, 0)
		synctest.Wait()
		close(release)
		k.wait(t, 2)
		synctest.Wait()
		if got := replayed(t, fs); !slices.Equal(got, []string{"0:0+3=" + large}) {
			t.Errorf("Replay returns %d entries, want the new record", len(got))
		}
	})
}

// The power fails during every write. Replay must then return each acknowledged record that is not
// synced elsewhere, and none that a void has cancelled. Nothing may look like corruption.
func TestAPowerLossDuringErasureChangesNoRecovery(t *testing.T) {
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			fs, random := testFS(t), rand.New(rand.NewPCG(seed, 0))
			var durable, added, synced, voided atomic.Int64 // numbers of records, from 1
			var crashing sync.Mutex
			crashes := rand.New(rand.NewPCG(seed, 1))
			compresses := seed >= 8
			var hasCompressed atomic.Bool
			l := New(compressing(Options{Dir: "/d", DirectoryID: testDirectoryID, MaxBytes: 512 << 10, MinFileBytes: 160 << 10, FS: vfs.Inject(fs, func(op vfs.Op, _ string) error {
				if op != vfs.OpSync {
					return nil
				}
				crashing.Lock()
				acknowledged, cancelled, after, delay := durable.Load(), voided.Load(), fs.Crash(crashes), time.Duration(crashes.IntN(3))*100*time.Millisecond
				crashing.Unlock()
				if compresses && !hasCompressed.Load() && waltest.HasCompressedGroup(after, "/d") {
					hasCompressed.Store(true)
				}
				got := map[int64]bool{}
				err := Replay(after, "/d", testDirectoryID, func(entries []Entry) error {
					for _, e := range entries {
						if got[e.Position] = true; e.Position <= cancelled {
							return fmt.Errorf("record %d is back after its void", e.Position)
						}
					}
					return nil
				})
				for n := synced.Load() + 1; n <= acknowledged && err == nil; n++ {
					if !got[n] {
						err = fmt.Errorf("record %d is lost", n)
					}
				}
				if damage, findErr := FindDamage(after, "/d", testDirectoryID); err != nil || findErr != nil || len(damage) > 0 {
					t.Errorf("seed %d: %v, %v, corruption %v", seed, err, findErr, damage)
				}
				time.Sleep(delay) // so that records come during the erasure
				return nil
			})}, compresses))
			defer l.Close()
			var c *Client
			var syncing sync.Mutex
			syncLog := func() error {
				syncing.Lock()
				defer syncing.Unlock()
				n := c.Added()
				synced.Store(added.Load())
				c.Synced(n)
				return nil
			}
			c, _ = l.Client(partition0, func(end wire.Offset, _ uint64) { durable.Store(max(durable.Load(), int64(end))) }, syncLog)
			for range 150 {
				time.Sleep(time.Duration(random.IntN(10)*random.IntN(10)) * 50 * time.Millisecond)
				if random.IntN(20) == 0 {
					if _ = syncLog(); c.Void() == nil {
						voided.Store(added.Load())
					}
				} else if n := added.Add(1); !c.Add(0, n, bytes.Repeat([]byte("secret"), 1<<random.IntN(14)), wire.Offset(n), 0) {
					_ = syncLog()
				}
			}
			if time.Sleep(30 * time.Second); isOnDisk(t, fs, "secret") {
				t.Errorf("seed %d: records are left after 30 s without traffic", seed)
			}
			if compresses && (!hasCompressed.Load() || waltest.HasCompressedGroup(fs, "/d")) {
				t.Errorf("seed %d: want compressed groups during the run, and none at its end", seed)
			}
		})
	}
}
