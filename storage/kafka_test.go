package storage

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// testdata/kafka-4.4 is a log directory of Apache Kafka 4.4.0 after a clean stop. It has one
// partition of a topic with small segments (index.interval.bytes=512). It was written by an
// idempotent producer, a producer with compression, and a transactional producer. The
// transactional producer has committed 13 transactions and aborted 7, and has left another one
// open.
const (
	kafkaSample = "testdata/kafka-4.4/sample-0"
	kafkaEnd    = wire.Offset(161)
)

// copySample returns a copy of the sample without the files that have one of the suffixes.
func copySample(t *testing.T, without ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "sample-0")
	if err := os.CopyFS(dir, os.DirFS(kafkaSample)); err != nil {
		t.Fatal(err)
	}
	for _, suffix := range without {
		names, err := filepath.Glob(dir + "/*" + suffix)
		if err != nil || len(names) == 0 {
			t.Fatalf("the sample has no file with the suffix %s (%v)", suffix, err)
		}
		for _, n := range names {
			if err := os.Remove(n); err != nil {
				t.Fatal(err)
			}
		}
	}
	return dir
}

// sampleTime returns the time just after the last record of the sample, when its producers have not
// expired.
func sampleTime(t *testing.T, l *Log) time.Time {
	t.Helper()
	s, err := l.BatchOfMaxTimestamp()
	if err != nil || s.Len() == 0 {
		t.Fatalf("BatchOfMaxTimestamp returned %d bytes, %v; want a batch", s.Len(), err)
	}
	defer s.Release()
	newest, _, err := l.activeLocked().NewestTimestamp()
	if err != nil {
		t.Fatal(err)
	}
	return time.UnixMilli(int64(newest) + 1)
}

// openSample opens a copy of the sample at the time that sampleTime returns.
func openSample(t *testing.T, dir string, kept Kept) (*Log, OpenReport) {
	t.Helper()
	probe, _, err := Open(Config{Dir: dir, Kept: kept}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	now := sampleTime(t, probe)
	probe.Abandon()
	l, r, err := Open(Config{Dir: dir, Kept: kept, Now: func() time.Time { return now }}, Options{IndexInterval: 512})
	if err != nil {
		t.Fatal(err)
	}
	return l, r
}

// The checks for damage find nothing in the files that Kafka has written.
func TestKafkasDirectoryIsSound(t *testing.T) {
	l, _ := openSample(t, copySample(t), Kept{RecoveryPoint: kafkaEnd, Clean: true})
	if damages, reindexed := verifyAll(t, l); len(damages) > 0 || reindexed > 0 || len(l.currentSegments()) < 2 {
		t.Errorf("found the corruption %v and %d wrong indexes in %d segments; want no corruption and no wrong index in at least 2 segments", damages, reindexed, len(l.currentSegments()))
	}
	l.Abandon()
}

func TestKafkasDirectoryOpensClean(t *testing.T) {
	l, r := openSample(t, copySample(t), Kept{RecoveryPoint: kafkaEnd, Clean: true})
	if r.BytesRead != 0 || r.BytesCut != 0 || r.Suspect != "" || l.End() != kafkaEnd || l.Start() != 0 {
		t.Fatalf("opened with %+v, start %d, end %d; want no bytes read or cut, start 0, end 161", r, l.Start(), l.End())
	}
	checkSample(t, l)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// If an operator has removed the indexes of a segment, they are rebuilt, also after a clean stop.
// Kafka does the same.
func TestRemovedIndexesAreRebuiltAfterACleanStop(t *testing.T) {
	l, _ := openSample(t, copySample(t, ".index", ".timeindex", ".txnindex"), Kept{RecoveryPoint: kafkaEnd, Clean: true})
	checkSample(t, l)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// checkSample compares the records, producers, aborted transactions and epochs of the log with
// those of the sample.
func checkSample(t *testing.T, l *Log) {
	t.Helper()
	var want []byte
	for _, s := range l.currentSegments() {
		b, err := os.ReadFile(s.Path + segment.LogSuffix)
		if err != nil {
			t.Fatal(err)
		}
		want = append(want, b...)
	}
	if got := readAll(t, l, 0, l.End(), 700); !bytes.Equal(got, want) {
		t.Fatalf("read %d bytes; want the %d bytes of the files, but byte %d is the first that differs", len(got), len(want), firstDifference(got, want))
	}
	if p := l.ActiveProducers(); len(p) != 3 {
		t.Errorf("producers are %+v, want 3", p)
	}
	aborted, err := l.AbortedTransactions(0, l.End())
	if err != nil || len(aborted) != 7 {
		t.Errorf("%d aborted transactions (%v), want 7", len(aborted), err)
	}
	if e, o := l.EpochEndOffset(0); e != 0 || o != l.End() {
		t.Errorf("EpochEndOffset(0) = %d, %d; want epoch 0 and the end of Kafka's log", e, o)
	}
}

func TestRebuiltIndexesAreKafkasByteForByte(t *testing.T) {
	dir := copySample(t, ".index", ".timeindex", ".txnindex", ".snapshot", "leader-epoch-checkpoint")
	l, r := openSample(t, dir, Kept{})
	if r.BytesCut != 0 || r.Suspect != "" || l.End() != kafkaEnd {
		t.Fatalf("recovered with %+v, end %d; want nothing cut, and end 161", r, l.End())
	}
	checkSample(t, l)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := os.ReadDir(kafkaSample)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range names {
		want, err := os.ReadFile(filepath.Join(kafkaSample, n.Name()))
		if err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(filepath.Join(dir, n.Name()))
		if os.IsNotExist(err) && filepath.Ext(n.Name()) == format.SnapshotSuffix && n.Name()[:20] != "00000000000000000161" {
			// This snapshot was written at the end of a segment. Recovery writes only the one at
			// the end of the log.
			continue
		}
		if err != nil {
			t.Error(err)
			continue
		}
		if n.Name() == format.EpochsFile {
			want = format.AddChecksum(want) // blanks, which Kafka skips
		}
		if filepath.Ext(n.Name()) == format.SnapshotSuffix {
			compareSnapshots(t, got, want)
		} else if !bytes.Equal(got, want) {
			t.Errorf("%s has %d bytes; want the %d bytes of Kafka's file, but byte %d is the first that differs", n.Name(), len(got), len(want), firstDifference(got, want))
		}
	}
}

// compareSnapshots compares the content of two snapshots. The order of their entries may differ.
func compareSnapshots(t *testing.T, got, want []byte) {
	t.Helper()
	var a, b producerTable
	// With this expiration time, no producer has expired.
	if err := a.loadSnapshot(got, 0, 1<<62); err != nil {
		t.Fatal(err)
	}
	if err := b.loadSnapshot(want, 0, 1<<62); err != nil {
		t.Fatal(err)
	}
	if len(a.states) != len(b.states) {
		t.Fatalf("snapshot has %d producers, want the %d of Kafka's", len(a.states), len(b.states))
	}
	for id, p := range b.states {
		ours := a.states[id]
		if ours == nil {
			t.Errorf("producer %d of Kafka's snapshot is missing", id)
			continue
		}
		// kraftgo's snapshot also has older batches and the time of the last write. Kafka's format
		// has neither, so they are not compared.
		newest := *ours
		newest.wroteAt = p.wroteAt
		if newest.keptCount > 1 {
			newest.batches = [format.MaxKeptBatches]format.KeptBatch{ours.batches[ours.keptCount-1]}
			newest.keptCount = 1
		}
		if newest != *p {
			t.Errorf("producer %d is %+v, want Kafka's %+v", id, newest, *p)
		}
	}
}

func TestAppendsGoOnWhereKafkaStopped(t *testing.T) {
	l, _ := openSample(t, copySample(t), Kept{RecoveryPoint: kafkaEnd, Clean: true})
	r, code, err := l.AppendAsLeader(Append{Batches: testBatch{records: 2}.encode(), LeaderEpoch: 1})
	if code != 0 || err != nil || r.First != kafkaEnd || r.Last != kafkaEnd+1 {
		t.Fatalf("append returned %+v, %v, %v; want offsets 161 and 162", r, code, err)
	}
	if e, o := l.EpochEndOffset(0); e != 0 || o != kafkaEnd {
		t.Errorf("EpochEndOffset(0) = %d, %d; want epoch 0 and the end of Kafka's log", e, o)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := vfs.OS.Stat(l.Dir() + "/00000000000000000163.snapshot"); err != nil {
		t.Errorf("Close wrote no producer snapshot at the end of the log: %v", err)
	}
}
