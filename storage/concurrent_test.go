package storage

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Readers follow the log while batches are appended and synced, and new segments are started. They
// must get all records up to End at any moment, undamaged and without a gap.
func TestReadsDuringAppendsAndSyncs(t *testing.T) {
	const batches, readers = 3000, 3
	c := testConfig(vfs.OS, &testCheckpointStore{})
	c.Dir, c.Schedule = t.TempDir()+"/t-0", nil
	c.Files = segment.NewFileCache(vfs.OS, 2) // so small that files are often closed and opened again
	var mu sync.Mutex
	durable := wire.Offset(0)
	c.OnDurable = func(o wire.Offset) {
		mu.Lock()
		defer mu.Unlock()
		if o <= durable {
			t.Errorf("OnDurable was called with %d after %d; want ascending offsets", o, durable)
		}
		durable = o
	}
	l, _, err := Open(c, Options{SegmentBytes: 16 << 10, IndexInterval: 256})
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	for range readers {
		wg.Go(func() { readUpTo(t, l, batches) })
	}
	b := testBatch{valueBytes: 100, timestamp: 1}.encode()
	for i := range batches {
		if _, code, err := l.AppendAsLeader(Append{Batches: b, LeaderEpoch: wire.LeaderEpoch(i / 1000)}); code != 0 || err != nil {
			t.Errorf("AppendAsLeader returned %v, %v; want no error", code, err)
			break
		}
	}
	wg.Wait()
	if err := l.Sync(); err != nil || l.Durable() != batches {
		t.Fatalf("durable up to %d (%v), want all records", l.Durable(), err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if n := c.Files.Len(); n != 0 {
		t.Errorf("%d files are open after Close, want none", n)
	}
}

// readUpTo reads the log from its start until it has read all records below target.
func readUpTo(t *testing.T, l *Log, target wire.Offset) {
	buf := make([]byte, 64<<10)
	deadline := wait.NewDeadline(t)
	for at := wire.Offset(0); at < target; {
		deadline.Check("read up to %d in a log that ends at %d, want %d", at, l.End(), target)
		upTo := l.End()
		s, code, err := l.Read(at, 8<<10, upTo, true)
		if code != 0 || err != nil {
			t.Errorf("read from %d: %v, %v; want no error", at, code, err)
			return
		}
		n, err := s.ReadInto(buf)
		s.Release()
		if err != nil {
			t.Errorf("read from %d: %v", at, err)
			return
		}
		for rest := buf[:n]; len(rest) > 0; {
			h, r, err := batch.Next(rest)
			if err != nil || h.CheckCRC() != nil || h.BaseOffset() != at {
				t.Errorf("the batch that should begin at offset %d begins at %d, or is corrupt (%v)", at, h.BaseOffset(), err)
				return
			}
			if h.NextOffset() > upTo {
				t.Errorf("read below %d: got a batch up to %d; want none past the limit", upTo, h.NextOffset())
				return
			}
			at, rest = h.NextOffset(), r
		}
	}
}

// A Slice can be read after SetLogStart has deleted its segment from the log. It can still be read
// after EmptyTrash has removed the segment's file from the disk, one minute later.
func TestSliceOutlivesItsSegment(t *testing.T) {
	c := testConfig(vfs.OS, &testCheckpointStore{})
	c.Dir = t.TempDir() + "/t-0"
	now := time.UnixMilli(1_000_000)
	c.Now = func() time.Time { return now }
	l, _, err := Open(c, Options{SegmentBytes: 1024})
	if err != nil {
		t.Fatal(err)
	}
	for range 30 {
		mustAppend(t, l, testBatch{valueBytes: 100})
	}
	s, _, err := l.Read(0, 500, l.End(), true)
	if err != nil {
		t.Fatal(err)
	}
	if code, err := l.SetLogStart(25); code != 0 || err != nil {
		t.Fatalf("SetLogStart returned %v, %v; want no error", code, err)
	}
	if _, code, _ := l.Read(0, 500, l.End(), true); code != wire.ErrOffsetOutOfRange {
		t.Fatalf("read below the start: %v, want OFFSET_OUT_OF_RANGE", code)
	}
	if next, err := l.EmptyTrash(); err != nil || !next.Equal(now.Add(time.Minute)) {
		t.Fatalf("EmptyTrash returned %v, %v; want files that are due in a minute", next, err)
	}
	now = now.Add(time.Minute)
	if next, err := l.EmptyTrash(); err != nil || !next.IsZero() {
		t.Fatalf("EmptyTrash returned %v, %v after a minute; want no files left", next, err)
	}
	if h, err := batch.Parse(readSlice(t, &s)); err != nil || h.CheckCRC() != nil {
		t.Fatalf("slice of the deleted segment has no valid batch (%v), want the first one", err)
	}
	s.Release()
}

// readSlice returns the bytes of a slice. The caller releases the slice.
func readSlice(t *testing.T, s *Slice) []byte {
	t.Helper()
	b := make([]byte, s.Len())
	if _, err := s.ReadInto(b); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestSendToASocket(t *testing.T) {
	for name, fs := range map[string]vfs.FS{"sendfile": vfs.OS, "copy": testFS(t)} {
		t.Run(name, func(t *testing.T) {
			c := testConfig(fs, &testCheckpointStore{})
			if fs == vfs.OS {
				c.Dir = t.TempDir() + "/t-0"
			}
			l, _, err := Open(c, Options{})
			if err != nil {
				t.Fatal(err)
			}
			for range 400 { // more than a socket buffers
				mustAppend(t, l, testBatch{valueBytes: 10_000})
			}
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer ln.Close()
			received := make(chan []byte, 1)
			go func() {
				defer close(received)
				conn, err := ln.Accept()
				if err != nil {
					t.Error(err)
					return
				}
				b, err := io.ReadAll(conn)
				if err != nil {
					t.Error(err)
				}
				received <- b
			}()
			conn, err := net.Dial("tcp", ln.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			raw, err := conn.(*net.TCPConn).SyscallConn()
			if err != nil {
				t.Fatal(err)
			}
			s, _, err := l.Read(3, 1<<30, l.End(), true)
			if err != nil {
				t.Fatal(err)
			}
			want := readSlice(t, &s)
			if n, err := s.SendTo(raw); err != nil || n != int64(len(want)) {
				t.Fatalf("SendTo returned %v, %v; want %d bytes", n, err, len(want))
			}
			s.Release()
			conn.Close()
			if got := <-received; string(got) != string(want) {
				t.Fatalf("%d bytes arrived; want the %d bytes that were sent; the first difference is at byte %d", len(got), len(want), firstDifference(got, want))
			}
		})
	}
}

func TestRetentionByTimeAndSize(t *testing.T) {
	// The log has four segments of ten records each. Their timestamps are 4, 3, 2 and 1 days old.
	day := int64(24 * 3600 * 1000) // milliseconds
	for name, c := range map[string]struct {
		o             Options
		highWatermark wire.Offset
		wantSegments  int
	}{
		"time":                        {Options{RetentionAge: 50 * time.Hour}, 40, 2},
		"not past the high watermark": {Options{RetentionAge: 36 * time.Hour}, 10, 3},
		"everything":                  {Options{RetentionAge: time.Hour}, 40, 0},
		"size":                        {Options{RetentionAge: Unlimited, RetentionBytes: 1}, 40, 1},
		"unlimited":                   {Options{RetentionAge: Unlimited}, 40, 4},
		"a compacted topic":           {Options{RetentionAge: time.Hour, KeepOld: true}, 40, 4},
	} {
		t.Run(name, func(t *testing.T) {
			k := &testCheckpointStore{}
			cfg := testConfig(testFS(t), k)
			cfg.Now = func() time.Time { return time.UnixMilli(4 * day) }
			o := c.o
			o.SegmentAge = 12 * time.Hour
			l, _, err := Open(cfg, o)
			if err != nil {
				t.Fatal(err)
			}
			for i := range 40 {
				mustAppend(t, l, testBatch{timestamp: wire.Timestamp(int64(i/10) * day)})
			}
			if _, err := l.Retain(c.highWatermark); err != nil {
				t.Fatal(err)
			}
			if n := len(l.currentSegments()); n != c.wantSegments || l.Start() != wire.Offset(10*(4-c.wantSegments)) || l.End() != 40 {
				t.Fatalf("%d segments are left, from %d to %d; want %d, from %d to 40", n, l.Start(), l.End(), c.wantSegments, 10*(4-c.wantSegments))
			}
			if r := mustAppend(t, l, testBatch{timestamp: wire.Timestamp(4 * day)}); r.First != 40 {
				t.Fatalf("append returned %+v, want offset 40", r)
			}
		})
	}
}
