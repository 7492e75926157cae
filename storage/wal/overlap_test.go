package wal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal/waltest"
	"github.com/kraftgo/kraftgo/wire"
)

// reorderingDisk holds each write of a log with two files, until the test completes it.
type reorderingDisk struct {
	files   *vfs.Mem
	log     *Log
	client  *Client
	durable *durableWaiter
	added   int

	mu       sync.Mutex
	holds    bool
	inFlight []chan error
}

func newReorderingDisk(t *testing.T, compresses bool) *reorderingDisk {
	d := &reorderingDisk{files: testFS(t), durable: newDurableWaiter()}
	o := testOptions(vfs.Inject(d.files, d.hold))
	o.MaxBytes, o.MinFileBytes = 1<<20, 32<<10
	o.MayGrow = func(int64) bool { return false }
	d.log = New(compressing(o, compresses))
	addFile(t, d.log)
	addFile(t, d.log)
	d.client, d.holds = mustClient(t, d.log, partition0, d.durable), true
	t.Cleanup(func() {
		for range d.inFlight {
			d.complete(0, syscall.EIO)
		}
		d.log.Close()
	})
	return d
}

func (d *reorderingDisk) hold(op vfs.Op, _ string) error {
	if op != vfs.OpSync || !d.holds {
		return nil
	}
	result := make(chan error)
	d.mu.Lock()
	d.inFlight = append(d.inFlight, result)
	d.mu.Unlock()
	return <-result
}

// add adds an entry whose position is its number, unless the files are full.
func (d *reorderingDisk) add(size int) {
	if d.client.Add(0, int64(d.added), []byte(strings.Repeat("x", size)), wire.Offset(d.added+1), 0) {
		d.added++
	}
	synctest.Wait()
}

func (d *reorderingDisk) complete(i int, err error) {
	result := d.inFlight[i]
	d.inFlight = slices.Delete(d.inFlight, i, i+1)
	result <- err
	synctest.Wait()
}

// The disk completes writes in any order, and fails some. A power cut after any step leaves all
// durable entries without a gap, and nothing that counts as damage.
func TestOverlappingWrites(t *testing.T) {
	most := 0
	for seed := range uint64(80) {
		synctest.Test(t, func(t *testing.T) {
			d, random := newReorderingDisk(t, seed%2 == 1), rand.New(rand.NewPCG(seed, 0))
			synced := 0
			for range 100 {
				switch n := random.IntN(100); {
				case n < 10:
					synced = d.added
					d.client.Synced(d.client.Added())
					d.log.syncClients()
				case n < 60 || len(d.inFlight) == 0:
					d.add(random.IntN(6000))
				case n == 60:
					d.complete(random.IntN(len(d.inFlight)), syscall.EIO)
				default:
					d.complete(random.IntN(len(d.inFlight)), nil)
				}
				most = max(most, len(d.inFlight))
				if err := checkPowerCut(d.files.Crash(random), synced, int(d.durable.end)); err != nil {
					t.Fatalf("seed %d: broken: %v", seed, err)
				}
			}
			if got := waltest.HasCompressedGroup(d.files, "/d"); got != (seed%2 == 1) {
				t.Errorf("seed %d: has compressed groups: %t, want them with odd seeds", seed, got)
			}
		})
	}
	if most != maxInFlight {
		t.Errorf("at most %d writes were in flight, want %d", most, maxInFlight)
	}
}

func checkPowerCut(fs vfs.FS, synced, durable int) error {
	next := int64(synced)
	err := Replay(fs, "/d", testDirectoryID, func(all []Entry) error {
		for _, e := range all {
			if e.Position > next {
				return fmt.Errorf("entry %d is replayed without entry %d", e.Position, next)
			}
			next = max(next, e.Position+1)
		}
		return nil
	})
	found, findErr := FindDamage(fs, "/d", testDirectoryID)
	switch {
	case next < int64(durable):
		return fmt.Errorf("durable entries are lost: %d to %d", next, durable-1)
	case len(found) > 0:
		return fmt.Errorf("a power loss counts as corruption: %v", found)
	}
	removals := 0
	_ = Remove(vfs.Inject(fs, func(op vfs.Op, _ string) error {
		if op == vfs.OpRemove {
			removals++
		}
		if removals > 1 {
			return syscall.EIO
		}
		return nil
	}), "/d")
	if found, _ := FindDamage(fs, "/d", testDirectoryID); len(found) > 0 {
		return fmt.Errorf("an interrupted Remove counts as corruption: %v", found)
	}
	return errors.Join(err, findErr)
}

// Fourteen groups of one block fill the first file and most of the second. The last three overlap.
func TestDamageIsFoundInAllButTheLastWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups, groupsPerFile = 14, 8
		d := newReorderingDisk(t, false)
		for i := range groups {
			if d.add(1); i < groups-maxInFlight {
				d.complete(0, nil)
			}
		}
		for i := range int64(groups) {
			name, from := fmt.Sprint("/d/", fileNamePrefix, 1+i/groupsPerFile), i%groupsPerFile*blockSize
			for _, at := range []int64{from, from + headerSize} {
				fs := d.files.Copy()
				f, err := fs.Open(name)
				if err != nil {
					t.Fatal(err)
				}
				_, _ = f.WriteAt([]byte{0xee}, at)
				found, err := FindDamage(fs, "/d", testDirectoryID)
				isFound := len(found) == 1 && found[0].File == name && found[0].From == from
				if err != nil || isFound != (i < groups-maxInFlight) {
					t.Errorf("group %d, corrupt at byte %d: found %v (%v)", i, at, found, err)
				}
			}
		}
	})
}

// Replay chooses its files by their first headers.
func TestDamageThatHidesAFileIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reused, second = "/d/" + fileNamePrefix + "1", "/d/" + fileNamePrefix + "2"
		d := newReorderingDisk(t, false)
		write := func(groups int) {
			for range groups {
				d.add(1)
				d.complete(0, nil)
			}
		}
		write(9)
		d.client.Synced(d.client.Added())
		d.log.syncClients()
		oldBlock, _ := readFile(d.files, reused, nil, blockSize)
		write(13)
		for name, c := range map[string]struct {
			file  string
			at    int64
			bytes []byte
		}{
			"a lower number":     {reused, 23, []byte{1}},
			"a lost first write": {reused, 0, oldBlock},
			"a file of zeros":    {second, 0, make([]byte, 32<<10)},
		} {
			fs := d.files.Copy()
			f, _ := fs.Open(c.file)
			_, _ = f.WriteAt(c.bytes, c.at)
			if found, err := FindDamage(fs, "/d", testDirectoryID); len(found) != 1 || found[0].File != c.file {
				t.Errorf("%s: found %v (%v), want corruption in %s", name, found, err, c.file)
			}
		}
	})
}
