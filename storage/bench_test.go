package storage

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// benchLog opens a log on the real disk. The log keeps records of any age.
func benchLog(b *testing.B, o Options) *Log {
	b.Helper()
	c := testConfig(vfs.OS, &testCheckpointStore{})
	c.Dir = b.TempDir() + "/t-0"
	o.RetentionAge = Unlimited
	l, _, err := Open(c, o)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(l.Abandon)
	return l
}

func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{100, 1 << 10, 16 << 10} {
		for _, idempotent := range []bool{false, true} {
			b.Run(fmt.Sprintf("bytes=%d/idempotent=%v", size, idempotent), func(b *testing.B) {
				l := benchLog(b, Options{Replicated: true, SegmentBytes: 64 << 20})
				t := testBatch{valueBytes: size, timestamp: 1}
				if idempotent {
					t.idPlusOne = 1
				}
				raw := t.encode()
				b.SetBytes(int64(len(raw)))
				b.ReportAllocs()
				var next wire.Sequence
				for b.Loop() {
					if idempotent { // each batch gets the next sequence
						raw[53], raw[54], raw[55], raw[56] = byte(next>>24), byte(next>>16), byte(next>>8), byte(next)
						next++
					}
					if _, code, err := l.AppendAsLeader(Append{Batches: raw, LeaderEpoch: 1}); code != 0 || err != nil {
						b.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
					}
				}
			})
		}
	}
}

// BenchmarkCheckpoint measures for how long a checkpoint after 512 MiB keeps a busy log from syncing.
func BenchmarkCheckpoint(b *testing.B) {
	l := benchLog(b, Options{Replicated: true})
	raw := testBatch{valueBytes: 16 << 10}.encode()
	for b.Loop() {
		b.StopTimer()
		for range 512 << 20 / len(raw) {
			if _, code, err := l.AppendAsLeader(Append{Batches: raw}); code != 0 || err != nil {
				b.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
			}
		}
		if err := l.Sync(); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
		if _, err := l.Checkpoint(); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkAppendAndSync(b *testing.B) {
	l := benchLog(b, Options{Replicated: true})
	raw := testBatch{valueBytes: 1 << 10}.encode()
	b.ReportAllocs()
	for b.Loop() {
		if _, code, err := l.AppendAsLeader(Append{Batches: raw}); code != 0 || err != nil {
			b.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
		}
		if err := l.Sync(); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkRead(b *testing.B) {
	l := benchLog(b, Options{Replicated: true, SegmentBytes: 16 << 20})
	raw := testBatch{valueBytes: 1 << 10}.encode()
	for range 50_000 {
		if _, code, err := l.AppendAsLeader(Append{Batches: raw}); code != 0 || err != nil {
			b.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
		}
	}
	if err := l.Sync(); err != nil {
		b.Fatal(err)
	}
	for name, offsetOf := range map[string]func(i int) wire.Offset{
		"tail":   func(int) wire.Offset { return l.End() - 5 },
		"random": func(i int) wire.Offset { return wire.Offset(i * 7919 % 50_000) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			i := 0
			for b.Loop() {
				s, code, err := l.Read(offsetOf(i), 64<<10, l.End(), true)
				if code != 0 || err != nil || s.Len() == 0 {
					b.Fatalf("Read returned %d bytes, %v, %v; want batches", s.Len(), code, err)
				}
				s.Release()
				i++
			}
		})
	}
}
