package quorum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

var voteKey = []byte("LastVoteCand")

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func numberedEntries(from, to, term uint64) (entries []*raft.Log) {
	for i := from; i <= to; i++ {
		entries = append(entries, &raft.Log{Index: i, Term: term, Data: fmt.Appendf(nil, "command %d of term %d", i, term)})
	}
	return entries
}

// describeStore returns all that raft can read from a store.
func describeStore(s Store) string {
	term, _ := s.GetUint64([]byte(currentTermKey))
	vote, _ := s.Get(voteKey)
	text := fmt.Sprintf("term %d, vote %s", term, vote)
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	for i := first; i <= last && i > 0; i++ {
		var entry raft.Log
		err := s.GetLog(i, &entry)
		text += fmt.Sprintf("\n%d %d %d %.40s %v", entry.Index, entry.Term, entry.Type, entry.Data, err)
	}
	return text
}

// writeHistory fills a store as raft does, so that its free pages have older versions of its log.
func writeHistory(t testing.TB, s Store) {
	must(t, s.SetUint64([]byte(currentTermKey), 1), s.StoreLogs(numberedEntries(1, 50, 1)))
	must(t, s.SetUint64([]byte(currentTermKey), 2), s.Set(voteKey, []byte("n2")), s.DeleteRange(45, 50))
	for _, entry := range numberedEntries(45, 52, 2) {
		must(t, s.StoreLog(entry))
	}
}

func openVerified(dir string) (*logFile, error) {
	file, _, err := openFiles(dir, slog.New(slog.DiscardHandler), hclog.NewNullLogger())
	return file, err
}

// Each wrong bit in raft.db is either harmless, or the file is refused by its name. That includes the bits of
// bbolt's pages, where one can hide the last entries or the vote, or bring back an older log.
func TestNoFlippedBitOfTheLogGoesUnnoticed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, err := openLogFile(dir)
	must(t, err)
	writeHistory(t, file)
	want := describeStore(file)
	must(t, file.Close())
	intact, err := os.ReadFile(file.name)
	must(t, err)
	f, err := os.OpenFile(file.name, os.O_WRONLY, 0)
	must(t, err)
	defer f.Close()

	// Each page begins with its header and its elements. Of the other bytes, a sample is enough.
	const headBytes = 112
	random := rand.New(rand.NewPCG(1, 2))
	refused := 0
	for at, original := range intact[:len(bytes.TrimRight(intact, "\x00"))] {
		for bit := range 8 {
			if at%os.Getpagesize() >= headBytes && (original == 0 || random.IntN(32) > 0) {
				continue
			}
			_, err := f.WriteAt([]byte{original ^ 1<<bit}, int64(at))
			must(t, err)
			file, err := openVerified(dir)
			if errors.Is(err, ErrDamaged) && strings.Contains(err.Error(), f.Name()) {
				refused++
			} else if err != nil {
				t.Fatalf("bit %d of byte %d: got %v, want ErrDamaged with the file's name", bit, at, err)
			} else if got := describeStore(file); got != want {
				t.Fatalf("bit %d of byte %d: the log has\n%s\nwant\n%s", bit, at, got, want)
			} else if must(t, file.Close()); !file.atOpen.isSealed { // the open has written a new seal
				_, err = f.WriteAt(intact, 0)
				must(t, err)
			}
			_, err = f.WriteAt([]byte{original}, int64(at))
			must(t, err)
		}
	}
	if refused == 0 {
		t.Error("no flip was refused, so the test has missed the file's content")
	}
}

// Until an upgrade is finalized, a node can go back to a release that uses raft-boltdb, and be upgraded again.
func TestOlderReleasesShareTheLog(t *testing.T) {
	dir := t.TempDir()
	model := raft.NewInmemStore()
	for term := uint64(1); term <= 5; term++ {
		var file interface {
			Store
			Close() error
		}
		var err error
		if term%2 == 1 {
			file, err = raftboltdb.NewBoltStore(filepath.Join(dir, logFileName))
		} else {
			file, err = openVerified(dir)
		}
		must(t, err)
		if got, want := describeStore(file), describeStore(model); got != want {
			t.Fatalf("in term %d the log has\n%s\nwant\n%s", term, got, want)
		}
		for _, s := range []Store{file, model} {
			last, _ := s.LastIndex()
			from := max(last, 3) - 2
			if last > 0 {
				must(t, s.DeleteRange(from, last))
			}
			must(t, s.SetUint64([]byte(currentTermKey), term), s.Set(voteKey, fmt.Append(nil, term)), s.StoreLogs(numberedEntries(from, from+60, term)))
		}
		must(t, file.Close())
	}
}

// The check of the pages must accept every file that bbolt writes, with deep trees and long entries too.
func TestAnIntactLogIsNeverRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	random := rand.New(rand.NewPCG(3, 4))
	first, next := uint64(1), uint64(1)
	for range 30 {
		file, err := openLogFile(dir)
		if err != nil || file.atOpen.lastDamaged != 0 || !file.atOpen.isSealed && next > 1 {
			t.Fatalf("with the entries %d to %d, the open fails with %v, or finds corruption or no seal", first, next-1, err)
		}
		entries := numberedEntries(next, next+random.Uint64N(800), 1)
		entries[0].Data = make([]byte, random.IntN(100_000))
		must(t, file.StoreLogs(entries))
		next += uint64(len(entries))
		switch count := 1 + random.Uint64N(next-first); random.IntN(6) {
		case 0:
			must(t, file.DeleteRange(first, first+count-1))
			first += count
		case 1:
			must(t, file.DeleteRange(next-count, next-1))
			next -= count
		}
		must(t, file.Close())
	}
}

// Garbage in place of an entry has no checksum, so it is decoded like an entry of an older release.
// A node with a memory limit must survive that, to report the damage.
func TestALengthInADamagedEntryAllocatesNothing(t *testing.T) {
	const claimedBytes = 1 << 28
	mapWithATime := binary.BigEndian.AppendUint32([]byte{0x81, 0xa1, 'x', 0xc9}, claimedBytes)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := decodeEntry(1, append(mapWithATime, 0xff), new(raft.Log))
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || allocated >= claimedBytes {
		t.Errorf("got the error %v after allocating %d bytes, want an error and no buffer of that length", err, allocated)
	}
}

// bbolt's bytes are valid only within their transaction.
func TestADecodedEntryOwnsItsBytes(t *testing.T) {
	value, err := encodeEntry(&raft.Log{Index: 1, Data: []byte("command"), Extensions: []byte("more")})
	var entry raft.Log
	must(t, err, decodeEntry(1, value, &entry))
	clear(value)
	if string(entry.Data) != "command" || string(entry.Extensions) != "more" {
		t.Errorf("the entry has changed to %q and %q with the bytes that it was decoded from", entry.Data, entry.Extensions)
	}
}

func FuzzWalkBolt(f *testing.F) {
	file, err := openLogFile(f.TempDir())
	must(f, err)
	writeHistory(f, file)
	must(f, file.Close())
	intact, err := os.ReadFile(file.name)
	must(f, err)
	f.Add(uint16(0), []byte{})
	f.Add(uint16(3*4096+10), []byte{0xff, 0xff})
	f.Fuzz(func(t *testing.T, at uint16, patch []byte) {
		b := slices.Clone(intact)
		copy(b[int(at)%len(b):], patch)
		var scan logScan
		_, err := walkBolt(bytes.NewReader(b), int64(len(b)), func(bucket string, key, value []byte) {
			if bucket == entriesBucket && key != nil {
				scan.addEntry(key, value, func(*raft.Log) {})
			}
		})
		if bytes.Equal(b, intact) && (err != nil || scan.last != 52) {
			t.Errorf("the intact file ends at %d (%v), want 52", scan.last, err)
		}
	})
}
