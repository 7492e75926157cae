package wal

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal/waltest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// compressing returns options with which every run is compressed, if isOn is set.
func compressing(o Options, isOn bool) Options {
	o.MayCompress, o.CompressesAlways = func() bool { return isOn }, isOn
	return o
}

// textBytes returns bytes that shrink to about a third.
func textBytes(random *rand.Rand, size int) (b []byte) {
	for len(b) < size {
		b = fmt.Appendf(b, `{"type":"order","customer":"%012x"}`, random.Int64N(1<<48))
	}
	return b[:size]
}

// noiseBytes returns bytes that do not shrink, and are no batch.
func noiseBytes(random *rand.Rand, size int) (b []byte) {
	for b = make([]byte, 17); len(b) < size; {
		b = binary.BigEndian.AppendUint64(b, random.Uint64())
	}
	return b[:size]
}

// compressedBatchBytes returns what would shrink, behind the header of a compressed batch.
func compressedBatchBytes(_ *rand.Rand, size int) []byte {
	b := make([]byte, max(size, batch.HeaderSize))
	b[16], b[22] = batch.Magic, byte(compress.LZ4)
	return b
}

// limitedLog is a log on a disk whose speed a test sets. Its clock must be that of a bubble.
type limitedLog struct {
	*Log
	t              *testing.T
	files          *vfs.Mem
	random         *rand.Rand
	bytesPerSecond atomic.Int64
	isAllowed      atomic.Bool
	tries          atomic.Int64 // groups with a run that was to be compressed
}

func newLimitedLog(t *testing.T) *limitedLog {
	l := &limitedLog{t: t, files: testFS(t), random: rand.New(rand.NewPCG(1, 2))}
	l.bytesPerSecond.Store(100e6)
	l.isAllowed.Store(true)
	slowFiles := vfs.Inject(l.files, func(op vfs.Op, _ string) error {
		if op == vfs.OpSync {
			l.mu.Lock()
			transfer := time.Duration(l.mu.bytesInFlight * int64(time.Second) / l.bytesPerSecond.Load())
			l.mu.Unlock()
			time.Sleep(time.Millisecond + transfer)
		}
		return nil
	})
	l.Log = New(Options{FS: slowFiles, Dir: "/d", DirectoryID: testDirectoryID, MinFileBytes: 32 << 20, MayGrow: func(int64) bool { return false }, MayCompress: func() bool {
		l.tries.Add(1)
		return l.isAllowed.Load()
	}})
	t.Cleanup(func() { l.Close() })
	addFile(t, l.Log)
	return l
}

// write writes groups of one entry, without a pause. It returns their size on disk, as a share of that of the entries.
func (l *limitedLog) write(c *Client, groups int, bytes func(*rand.Rand, int) []byte) float64 {
	const entryBytes = 200 << 10
	used := func() (n int64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, f := range l.mu.files {
			n += f.used
		}
		return n
	}
	before := used()
	for range groups {
		if !c.Stage(0, 0, bytes(l.random, entryBytes), 1, 0) {
			l.t.Fatalf("an entry was refused: %s", describeFiles(l.Log))
		}
		c.Write(true)
	}
	return float64(used()-before) / float64(groups*entryBytes)
}

func TestCompressionIsTriedOnlyWhereItPays(t *testing.T) {
	for name, c := range map[string]struct {
		bytes             func(*rand.Rand, int) []byte
		bytesPerSecond    int64
		isRefused         bool
		isTried, isShrunk bool
	}{
		"text on a slow disk":      {bytes: textBytes, bytesPerSecond: 100e6, isTried: true, isShrunk: true},
		"text on a fast disk":      {bytes: textBytes, bytesPerSecond: 500e6},
		"before the finalize":      {bytes: textBytes, bytesPerSecond: 100e6, isRefused: true, isTried: true},
		"compressed batches":       {bytes: compressedBatchBytes, bytesPerSecond: 100e6},
		"bytes that do not shrink": {bytes: noiseBytes, bytesPerSecond: 100e6},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLimitedLog(t)
			l.bytesPerSecond.Store(c.bytesPerSecond)
			l.isAllowed.Store(!c.isRefused)
			client := mustClient(t, l.Log, partition0, newDurableWaiter())
			l.write(client, 50, c.bytes)
			l.tries.Store(0)
			share := l.write(client, 10, c.bytes)
			isOnDisk := waltest.HasCompressedGroup(l.files, "/d")
			if tries := l.tries.Load(); tries > 0 != c.isTried || share < 0.6 != c.isShrunk || isOnDisk != c.isShrunk {
				t.Errorf("%s: %d tries, %.2f bytes per byte, compressed on disk: %t; want tries: %t, compressed: %t", name, tries, share, isOnDisk, c.isTried, c.isShrunk)
			}
		})
	}
}

// A writer that waits for the CPU makes most writes look slow, but not all.
func TestAFewQuickWritesShowThatTheDiskIsNotTheLimit(t *testing.T) {
	for _, quickEvery := range []int{20, 1000} {
		m, now := unmeasuredDisk, time.Now()
		for i := range 1000 {
			s := writeSample{inFlight: 200 << 10, backlog: 200 << 10, begun: now, took: 10 * time.Millisecond}
			if i%quickEvery == 0 {
				s.took = m.latency
			}
			m = m.after(s)
		}
		if got, want := m.isLimit(now), quickEvery == 1000; got != want {
			t.Errorf("with one quick write in %d, the disk is the limit: %t, want %t", quickEvery, got, want)
		}
	}
}

func TestCompressionFollowsTheLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimitedLog(t)
		a, b := mustClient(t, l.Log, partition0, newDurableWaiter()), mustClient(t, l.Log, partition1, newDurableWaiter())
		check := func(when string, c *Client, want bool) {
			t.Helper()
			if share := l.write(c, 1, textBytes); share < 0.6 != want {
				t.Fatalf("%s: %.2f bytes per byte, want compressed: %t", when, share, want)
			}
		}
		check("the first write", a, false)
		l.write(a, 50, noiseBytes)
		check("a log whose bytes have not shrunk", a, false)
		check("another log", b, true)
		l.mu.Lock()
		l.mu.compression.plainBytes += retryAfterBytes
		l.mu.Unlock()
		check("the first log, much later", a, true)
		time.Sleep(time.Second)
		check("after a short pause", a, true)
		time.Sleep(limitTime)
		check("after a long pause", a, false)
		if a.IsDiskLimit() {
			t.Error("the disk still counts as the limit after a long pause")
		}
	})
}

// A sync of 56 KiB costs less than a second write of it in full, and more than a compressed one.
func TestTheBypassRuleLearnsTheRatio(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimitedLog(t)
		clients := make([]*Client, 100)
		for i := range clients {
			clients[i] = mustClient(t, l.Log, wire.TopicIDPartition{Partition: wire.Partition(i)}, newDurableWaiter())
		}
		check := func(when string, backlog int64, want bool) {
			t.Helper()
			time.Sleep(time.Second) // earlier decisions expire
			for _, c := range clients {
				c.SetBypassed(backlog)
			}
			if got := clients[0].ShouldBypass(1 << 10); got != want {
				t.Errorf("%s: logs with %d bytes each bypass: %t, want %t", when, backlog, got, want)
			}
			for _, c := range clients {
				c.SetBypassed(0)
			}
		}
		check("before any write", 56<<10, true)
		l.write(clients[1], 80, textBytes)
		check("after text", 56<<10, false)
		check("after text", 100<<10, true)
		l.write(clients[1], 30, noiseBytes)
		check("after bytes that do not shrink", 56<<10, true)
	})
}

// A burst has saturated the directory. Then the load falls to what compressed groups can carry.
func TestADirectoryReturnsToCompressedGroupsWhenItsSyncsAreSmall(t *testing.T) {
	for name, c := range map[string]struct {
		bytes     func(*rand.Rand, int) []byte
		syncBytes int64
		want      bool
	}{
		"text in small syncs":  {textBytes, 40 << 10, false},
		"text in large syncs":  {textBytes, 80 << 10, true},
		"noise in small syncs": {noiseBytes, 20 << 10, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLimitedLog(t)
			clients := make([]*Client, 200)
			for i := range clients {
				clients[i] = mustClient(t, l.Log, wire.TopicIDPartition{Partition: wire.Partition(i)}, newDurableWaiter())
			}
			l.write(clients[0], 80, c.bytes)
			backlog, got := int64(100<<10), false
			for range 20 {
				for _, client := range clients {
					client.SetBypassed(backlog)
					client.NoteSyncWait(c.syncBytes, 100*time.Millisecond)
				}
				got = clients[0].ShouldBypass(1 << 10)
				backlog = 35 << 10
				time.Sleep(100 * time.Millisecond)
			}
			if got != c.want {
				t.Errorf("%s: the logs still bypass: %t, want %t", name, got, c.want)
			}
		})
	}
}

// Groups mix runs with voids, with entries that are too large for a run, and with those that do not shrink.
func TestReplayReturnsWhatCompressedGroupsWereGiven(t *testing.T) {
	kinds := []func(*rand.Rand, int) []byte{textBytes, textBytes, textBytes, noiseBytes, compressedBatchBytes}
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			fs, random := testFS(t), rand.New(rand.NewPCG(seed, 0))
			l := New(compressing(Options{FS: fs, Dir: "/d", DirectoryID: testDirectoryID, MinFileBytes: 16 << 20, MayGrow: func(int64) bool { return false }}, true))
			defer l.Close()
			addFile(t, l)
			clients := []*Client{mustClient(t, l, partition0, newDurableWaiter()), mustClient(t, l, partition1, newDurableWaiter())}
			var want []string
			for position := range int64(100) {
				number := random.IntN(len(clients))
				b := kinds[random.IntN(len(kinds))](random, random.IntN(2<<random.IntN(20)))
				if !clients[number].Stage(0, position, b, 1, 0) {
					t.Fatalf("seed %d: an entry was refused: %s", seed, describeFiles(l))
				}
				want = append(want, fmt.Sprintf("%d:0+%d=%s", number, position, b))
				switch random.IntN(30) {
				case 0:
					if err := clients[0].Void(); err != nil {
						t.Fatal(err)
					}
					want = slices.DeleteFunc(want, func(e string) bool { return strings.HasPrefix(e, "0:") })
				case 1, 2:
					clients[0].Write(true)
				}
			}
			clients[0].Write(true)
			synctest.Wait()
			if got := replayed(t, fs.Crash(random)); !slices.Equal(got, want) || !waltest.HasCompressedGroup(fs, "/d") {
				t.Errorf("seed %d: Replay returns %d entries; want the %d that were added, from compressed groups", seed, len(got), len(want))
			}
		})
	}
}

// A flipped bit or a lost sector in a compressed group never reaches the decoder. It is damage,
// unless the group is the last one, whose write may have been torn.
func TestDamageInACompressedGroupChangesNoEntry(t *testing.T) {
	const groups, name = 3, "/d/" + fileNamePrefix + "1"
	fs, random := testFS(t), rand.New(rand.NewPCG(1, 1))
	l := New(compressing(Options{FS: fs, Dir: "/d", DirectoryID: testDirectoryID, MinFileBytes: 64 << 10, MayGrow: func(int64) bool { return false }}, true))
	defer l.Close()
	addFile(t, l)
	c := mustClient(t, l, partition0, newDurableWaiter())
	for i := range int64(groups) {
		c.Stage(0, i, textBytes(random, 12<<10), 1, 0)
		c.Write(true)
	}
	all := replayed(t, fs)
	content, err := vfs.ReadFile(fs, name, 1<<20)
	if err != nil || len(all) != groups {
		t.Fatalf("Replay returns %d entries (%v), want %d", len(all), err, groups)
	}
	from := 0
	for i := range groups {
		h, _, _, _ := format.ParseWALHeader(content[from:])
		if content[from+headerSize] != entryCompressed || h.Length <= blockSize {
			t.Fatalf("group %d has %d bytes, want a compressed one of several blocks", i, h.Length)
		}
		check := func(at int, b []byte) {
			damaged := fs.Copy()
			f, _ := damaged.Open(name)
			_, _ = f.WriteAt(b, int64(at))
			found, err := FindDamage(damaged, "/d", testDirectoryID)
			if got := replayed(t, damaged); !slices.Equal(got, all[:i]) || err != nil || len(found) > 0 != (i < groups-1) {
				t.Fatalf("group %d with %d wrong bytes at %d: %d entries, damage %v (%v); want the entries before it", i, len(b), at, len(got), found, err)
			}
		}
		for at := from + headerSize; at < from+h.Length; at += 1 + (at-from)/256 {
			check(at, []byte{content[at] ^ 1<<random.IntN(8)})
		}
		for at := from; at < from+h.Length; at += 512 {
			check(at, make([]byte, 512))
		}
		from += roundUp(h.Length)
	}
}

// The eraser must not skip the place that a group has until it is compressed.
func TestOldRecordsBehindACompressedGroupAreErased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, compressed := testFS(t), make(chan struct{})
		l := New(Options{FS: fs, Dir: "/d", DirectoryID: testDirectoryID, MinFileBytes: 64 << 10, CompressesAlways: true, MayCompress: func() bool {
			<-compressed
			return true
		}})
		defer l.Close()
		// The file is as a first use has left it, which a durable group has retired.
		addFile(t, l)
		f := l.mu.free[0]
		f.number, f.dirtyEnd, l.mu.filesBegun, l.mu.lowestFile = 1, f.size, 1, 2
		if err := vfs.WriteSync(f.handles[0], []byte("secret"), 20<<10); err != nil {
			t.Fatal(err)
		}
		mustAdd(t, mustClient(t, l, partition0, newDurableWaiter()), 0, 0, strings.Repeat("x", 40<<10), 1, 0)
		synctest.Wait()
		erased := start(func() error { return l.eraseFile(f, 1) })
		time.Sleep(time.Second)
		close(compressed)
		if err := <-erased; err != nil || isOnDisk(t, fs, "secret") {
			t.Errorf("the eraser has returned %v; want the old record gone", err)
		}
	})
}

// Zeros shrink to almost nothing.
func TestRecoveryAfterExtremeCompressionIsBounded(t *testing.T) {
	const fileBytes, entryBytes, entries = 2 << 20, 256 << 10, 200
	for _, files := range []int{1, 8} {
		fs := testFS(t)
		l := New(compressing(Options{FS: fs, Dir: "/d", DirectoryID: testDirectoryID, MinFileBytes: fileBytes, MayGrow: func(int64) bool { return false }}, true))
		defer l.Close()
		for range files {
			addFile(t, l)
		}
		c := mustClient(t, l, partition0, newDurableWaiter())
		for range entries {
			c.Stage(0, 0, make([]byte, entryBytes), 1, 0)
			c.Write(true)
		}
		total, most := 0, 0
		err := Replay(fs, "/d", testDirectoryID, func(some []Entry) error {
			total, most = total+len(some), max(most, len(some)*entryBytes)
			return nil
		})
		limit := maxReplayBytes + maxRunBytes
		if files > 1 {
			limit = maxExpansion*fileBytes + entryBytes // a file ends early if another one is free
		}
		if err != nil || total != entries || most > limit {
			t.Errorf("%d files: Replay returns %d entries, up to %d bytes at once (%v); want %d, and at most %d", files, total, most, err, entries, limit)
		}
	}
}

func blockOf(b []byte) []byte { return appendCompressed(nil, b)[compressedHeadSize:] }

func TestInvalidCompressedEntriesAreRefused(t *testing.T) {
	write := appendWrite(nil, &Entry{Bytes: []byte("abc")})
	for name, block := range map[string][]byte{
		"too large":    blockOf(appendWrite(nil, &Entry{Bytes: make([]byte, maxRunBytes)})),
		"a void":       blockOf(appendKey(nil, entryVoid, partition0)),
		"nested":       blockOf(appendCompressed(nil, write)),
		"a part":       blockOf(write[:len(write)-1]),
		"not a block":  write,
		"a false size": binary.AppendUvarint([]byte{0}, 1<<31),
	} {
		group := append(binary.BigEndian.AppendUint32(append(make([]byte, headerSize), entryCompressed), uint32(len(block))), block...)
		h := format.WALHeader{Length: len(group), Entries: 1, File: 1, LowestFile: 1}
		h.Seal(group, testDirectoryID)
		fs := testFS(t)
		f, _ := fs.Create("/d/" + fileNamePrefix + "1")
		_, _ = f.WriteAt(group, 0)
		if err := Replay(fs, "/d", testDirectoryID, func([]Entry) error { return nil }); err == nil {
			t.Errorf("%s: Replay returns no error, want one", name)
		}
	}
}

// Any input either is refused, or is a bounded number of bytes of segments. As such bytes, it comes back unchanged.
func FuzzDecompress(f *testing.F) {
	f.Add(blockOf(appendWrite(appendWrite(nil, &Entry{Bytes: make([]byte, 900)}), &Entry{Key: partition1, Bytes: []byte("abc")})))
	f.Add(blockOf(make([]byte, maxRunBytes+1)))
	f.Fuzz(func(t *testing.T, b []byte) {
		entries, _ := decompress(b)
		total := 0
		for _, e := range entries {
			total += writeHeadSize + len(e.Bytes)
			if e.Void || e.isCompressed || total > maxRunBytes {
				t.Fatalf("got %+v after %d bytes, want bytes of a segment, and at most %d", e, total, maxRunBytes)
			}
		}
		b = b[:min(len(b), maxRunBytes-writeHeadSize)]
		e, _, _ := nextEntry(appendCompressed(nil, appendWrite(nil, &Entry{Bytes: b})))
		if entries, err := decompress(e.Bytes); len(entries) != 1 || !bytes.Equal(entries[0].Bytes, b) {
			t.Fatalf("got %d entries back (%v), want the one that was compressed", len(entries), err)
		}
	})
}
