package feed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// allBrokers is the resource of settings that apply to all brokers.
var allBrokers = metadata.Resource{Type: metadata.ResourceBroker}

// retentionEntry returns an entry of term 3 with a command that sets log.retention.ms to i. Its
// index is 2*i, so the indexes have gaps, as in the raft log.
func retentionEntry(i int) Entry {
	v := fmt.Sprint(i)
	c := metadata.Command{Term: 3, Records: []metadata.Record{&metadata.ConfigRecord{Resource: allBrokers, Name: "log.retention.ms", Value: &v}}}
	return Entry{Index: wire.Index(2 * i), Term: 3, Data: c.AppendTo(nil)}
}

// newLocalCopy returns an empty LocalCopy, which is closed at the end of the test.
func newLocalCopy(t testing.TB, o Options) *LocalCopy {
	t.Helper()
	r := NewLocalCopy(o)
	t.Cleanup(r.Close)
	return r
}

// applyEntries applies the entries retentionEntry(from) to retentionEntry(to).
func applyEntries(t testing.TB, r *LocalCopy, from, to int) {
	t.Helper()
	for i := from; i <= to; i++ {
		if err := r.Apply(retentionEntry(i)); err != nil {
			t.Fatal(err)
		}
	}
}

// snapshotBytes returns the encoded state, by which two states can be compared.
func snapshotBytes(t testing.TB, r *LocalCopy) []byte {
	t.Helper()
	var b bytes.Buffer
	if _, err := r.Snapshot().WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// A LocalCopy gets each command several times, and some after newer ones. It also gets a snapshot
// that is older than its state. Each command takes effect once, and the listener is called once for
// each index, in order.
func TestEachIndexTakesEffectOnce(t *testing.T) {
	var seen []wire.Index
	r := newLocalCopy(t, Options{Listener: func(m *metadata.Image, _ []metadata.Record) { seen = append(seen, m.Index()) }})
	for i := 1; i <= 50; i++ {
		applyEntries(t, r, max(1, i-7), i)
		applyEntries(t, r, max(1, i-3), i)
	}
	older := newLocalCopy(t, Options{})
	applyEntries(t, older, 1, 20)
	if err := r.Restore(bytes.NewReader(snapshotBytes(t, older))); err != nil {
		t.Fatal(err)
	}
	if err := r.WaitPublished(t.Context(), 100); err != nil {
		t.Fatal(err)
	}
	for i, index := range seen {
		if index != wire.Index(2*(i+1)) {
			t.Fatalf("the listener was called for the indexes %v; want each even index from 2 to 100 once, in order", seen)
		}
	}
	want := newLocalCopy(t, Options{})
	applyEntries(t, want, 1, 50)
	if !bytes.Equal(snapshotBytes(t, r), snapshotBytes(t, want)) {
		t.Fatal("the state differs from that of a LocalCopy that got each command once; want equal states")
	}
}

// A LocalCopy that cannot decode a command calls Fatal, and applies no further command.
func TestNothingIsAppliedAfterAnUnknownRecord(t *testing.T) {
	var fatal error
	r := newLocalCopy(t, Options{Fatal: func(err error) { fatal = err }})
	applyEntries(t, r, 1, 3)
	e := retentionEntry(4)
	e.Data = []byte{99}
	if err := r.Apply(e); !errors.Is(err, metadata.ErrUnknownRecord) || !errors.Is(fatal, metadata.ErrUnknownRecord) {
		t.Fatalf("apply a command of an unknown version: got error %v, and Fatal was called with %v; want ErrUnknownRecord in both", err, fatal)
	}
	if err := r.Apply(retentionEntry(5)); err == nil || r.Image().Index() != 6 || r.FatalError() == nil {
		t.Fatalf("apply the next command: got error %v, index %d; want an error, and index 6", err, r.Image().Index())
	}
}

func TestACommandOfAForkIsAFatalErrorAndNoPanic(t *testing.T) {
	var fatal error
	r := newLocalCopy(t, Options{Fatal: func(err error) { fatal = err }})
	c := metadata.Command{Term: 1, Records: []metadata.Record{&metadata.Cluster{ID: "c"}, &metadata.BrokerState{Broker: 2}}}
	if err := r.Apply(Entry{Index: 1, Term: 1, Data: c.AppendTo(nil)}); !errors.Is(err, ErrMisfit) || fatal == nil {
		t.Fatalf("got error %v, and Fatal was called with %v; want ErrMisfit in both", err, fatal)
	}
	if _, err := r.Chunk(time.Now(), 0, 0, 100); err == nil || r.Image().ClusterID() != "" {
		t.Error("a part of the command is in a snapshot or in the image, want it in neither")
	}
}

// recentEntries returns the same entries as a list that keeps all of them. It returns false only
// for indexes below droppedUpTo.
func TestRingAgainstAList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := recentEntries{maxEntries: rapid.IntRange(1, 8).Draw(t, "entries"), maxBytes: rapid.IntRange(1, 60).Draw(t, "bytes")}
		var all []Entry
		index := wire.Index(0)
		resetAt := wire.Index(0)
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			if rapid.IntRange(0, 15).Draw(t, "reset") == 0 {
				index += 5
				all, resetAt = nil, index
				r.reset(index)
				continue
			}
			index += wire.Index(rapid.IntRange(1, 3).Draw(t, "gap"))
			e := Entry{Index: index, Data: make([]byte, rapid.IntRange(0, 20).Draw(t, "size"))}
			all = append(all, e)
			r.add(e)
			from := wire.Index(rapid.IntRange(0, int(index)).Draw(t, "from"))
			limit := rapid.IntRange(0, 50).Draw(t, "max")
			got, ok := r.entriesAbove(from, limit)
			if from < resetAt && ok {
				t.Fatalf("entriesAbove(%d) returned true after a reset at %d; want false", from, resetAt)
			}
			if !ok {
				if from >= r.droppedUpTo {
					t.Fatalf("entriesAbove(%d) returned false, though all entries above %d are kept; want true", from, r.droppedUpTo)
				}
				continue
			}
			var want []Entry
			bytes := 0
			for _, e := range all {
				if e.Index > from && (len(want) == 0 || bytes+len(e.Data) <= limit) {
					want = append(want, e)
					bytes += len(e.Data)
				} else if e.Index > from {
					break
				}
			}
			if len(got) != len(want) || len(want) > 0 && !reflect.DeepEqual(got, want) {
				t.Fatalf("entries above %d: got %v, want %v", from, got, want)
			}
		}
		if len(r.entries) > r.maxEntries {
			t.Fatalf("%d entries are kept, want at most %d", len(r.entries), r.maxEntries)
		}
	})
}

// testSource is a Source that calls a LocalCopy directly. It encodes and decodes each response.
type testSource struct {
	local           *LocalCopy
	failingRequests atomic.Int64         // how many of the next requests fail
	alter           func(*FetchResponse) // changes each response before it is sent; nil: responses stay as they are
	fetches         atomic.Int64         // how many times Fetch was called
}

func (s *testSource) String() string { return "test source" }

func (s *testSource) Fetch(ctx context.Context, index wire.Index, maxBytes int, wait time.Duration) (FetchResponse, error) {
	s.fetches.Add(1)
	if s.failingRequests.Add(-1) >= 0 {
		return FetchResponse{}, errors.New("cut")
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	a := s.local.Fetch(ctx, index, maxBytes)
	if s.alter != nil {
		s.alter(&a)
	}
	return DecodeFetchResponse(a.AppendTo(nil))
}

func (s *testSource) Chunk(_ context.Context, snapshot wire.Index, offset int64, maxBytes int) (Chunk, error) {
	if s.failingRequests.Add(-1) >= 0 {
		return Chunk{}, errors.New("cut")
	}
	// The chunks are so small that a snapshot takes several.
	c, err := s.local.Chunk(time.Now(), snapshot, offset, min(maxBytes, 100))
	if err != nil {
		return c, err
	}
	return DecodeChunk(c.AppendTo(nil))
}

// startTestPuller starts a Puller for r. The Puller is closed at the end of the test.
func startTestPuller(t *testing.T, r *LocalCopy, store *Store, sources ...Source) *Puller {
	t.Helper()
	p := StartPuller(PullerOptions{
		Copy: r, Store: store, Needed: func() bool { return true }, Sources: func() []Source { return sources },
		Log: slog.New(slog.DiscardHandler), Retry: time.Millisecond,
	})
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}

// waitForIndex waits until r has applied the command at the index, and the listener has returned
// for it.
func waitForIndex(t *testing.T, r *LocalCopy, index wire.Index) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := r.WaitPublished(ctx, index); err != nil {
		t.Fatal(err)
	}
}

// The Puller prefers the first source in its list. All requests to this source fail, and so do the
// first requests to the second source. From the second source, the Puller gets a snapshot, then the
// commands after the snapshot, and then each new command. In the end both states are equal.
func TestPullerCatchesUpAndFollows(t *testing.T) {
	leader := newLocalCopy(t, Options{KeepEntries: 10}) // so the first entries can only be fetched in a snapshot
	applyEntries(t, leader, 1, 100)
	source, failing := &testSource{local: leader}, &testSource{local: leader}
	source.failingRequests.Store(3)
	failing.failingRequests.Store(1 << 40)
	r := newLocalCopy(t, Options{})
	startTestPuller(t, r, nil, failing, source)
	waitForIndex(t, r, 200)
	for i := 101; i <= 150; i++ {
		applyEntries(t, leader, i, i)
		waitForIndex(t, r, wire.Index(2*i))
	}
	if !bytes.Equal(snapshotBytes(t, leader), snapshotBytes(t, r)) {
		t.Fatal("the state differs from that of the source; want equal states")
	}
}

// The first source in the list is the best one. It fails at first, so the Puller uses the second
// source. The Puller must return to the best source when that source responds again, since only the
// best source gets the last command.
func TestPullerReturnsToTheBestSource(t *testing.T) {
	leader, behind := newLocalCopy(t, Options{}), newLocalCopy(t, Options{})
	applyEntries(t, leader, 1, 20)
	applyEntries(t, behind, 1, 20)
	best, second := &testSource{local: leader}, &testSource{local: behind}
	best.failingRequests.Store(5)
	r := newLocalCopy(t, Options{})
	startTestPuller(t, r, nil, best, second)
	waitForIndex(t, r, 40)
	applyEntries(t, leader, 21, 21)
	waitForIndex(t, r, 42)
	if second.fetches.Load() == 0 {
		t.Fatal("the second source got no request; want some while the best source fails")
	}
}

// The Puller does not use responses that belong to another history, and turns to the next source.
func TestPullerRefusesAnotherHistory(t *testing.T) {
	leader := newLocalCopy(t, Options{})
	applyEntries(t, leader, 1, 20)
	// The LocalCopy r is at index 10 of term 3 when the Puller gets these responses.
	for name, alter := range map[string]func(*FetchResponse){
		"an older index":            func(a *FetchResponse) { a.Entries = append([]Entry{{Index: 4, Term: 3}}, a.Entries...) },
		"a lower term":              func(a *FetchResponse) { a.Entries = append([]Entry{{Index: 11, Term: 2}}, a.Entries...) },
		"fewer commands than r has": func(a *FetchResponse) { a.Applied, a.Entries = 3, nil },
	} {
		t.Run(name, func(t *testing.T) {
			wrong, right := &testSource{local: leader, alter: alter}, &testSource{local: leader}
			r := newLocalCopy(t, Options{})
			applyEntries(t, r, 1, 5)
			startTestPuller(t, r, nil, wrong, right)
			waitForIndex(t, r, 40)
			if wrong.fetches.Load() == 0 {
				t.Fatal("the source of another history got no request; want at least one")
			}
			if !bytes.Equal(snapshotBytes(t, leader), snapshotBytes(t, r)) {
				t.Fatal("the state differs from that of the source; want equal states")
			}
		})
	}
}

// A source has another state than this broker. The Puller notices this at the first command that it
// gets from the source. It calls OnDifference, and turns to the next source. Brokers with equal
// states have equal hashes.
func TestPullerReportsASourceWithAnotherState(t *testing.T) {
	leader, different := newLocalCopy(t, Options{}), newLocalCopy(t, Options{})
	applyEntries(t, leader, 1, 20)
	v := "differs"
	c := metadata.Command{Term: 3, Records: []metadata.Record{&metadata.ConfigRecord{Resource: allBrokers, Name: "log.retention.bytes", Value: &v}}}
	if err := different.Apply(Entry{Index: 2, Term: 3, Data: c.AppendTo(nil)}); err != nil {
		t.Fatal(err)
	}
	applyEntries(t, different, 2, 20)
	r := newLocalCopy(t, Options{})
	applyEntries(t, r, 1, 5) // up to index 10, so the first command that it fetches has the index 12
	bad, good := &testSource{local: different}, &testSource{local: leader}
	differences := make(chan *Difference, 1)
	p := StartPuller(PullerOptions{
		Copy: r, Needed: func() bool { return true }, Sources: func() []Source { return []Source{bad, good} },
		OnDifference: func(s Source, d *Difference) {
			if s != Source(bad) {
				t.Errorf("OnDifference was called for %v, which has the same state: %v", s, d)
			}
			differences <- d
		},
		Log: slog.New(slog.DiscardHandler), Retry: time.Millisecond,
	})
	d := <-differences
	waitForIndex(t, r, 40)
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	ours, _ := r.HashAt(d.Index)
	theirs, _ := different.HashAt(d.Index)
	if d.Index != 12 || d.Ours != ours || d.Theirs != theirs {
		t.Errorf("OnDifference was called with %v; want index 12, the hash %s of this broker and %s of the source", d, ours, theirs)
	}
	for i := 6; i <= 20; i++ {
		a, oka := r.HashAt(wire.Index(2 * i))
		b, okb := leader.HashAt(wire.Index(2 * i))
		if a != b || !oka || !okb {
			t.Errorf("at index %d, brokers with equal states have the hashes %s and %s; want the same", 2*i, a, b)
		}
	}
	if _, ok := r.HashAt(13); ok {
		t.Error("HashAt returned a hash for an index without a command")
	}
}

// After a restart, the store has all fetched commands. If its log was cut or a bit in it was
// flipped, the store is used up to the damage, and the Puller fetches the rest again. If its
// snapshot is damaged, the Puller fetches everything again.
func TestADamagedStoreIsUsedUpToTheDamage(t *testing.T) {
	leader := newLocalCopy(t, Options{KeepEntries: 15})
	applyEntries(t, leader, 1, 30)
	dir := t.TempDir()
	r := newLocalCopy(t, Options{})
	s, damage, err := OpenStore(dir, r)
	if err != nil || damage != nil {
		t.Fatalf("open an empty store: error %v, corruption %v; want neither", err, damage)
	}
	p := StartPuller(PullerOptions{
		Copy: r, Store: s, Needed: func() bool { return true }, Sources: func() []Source { return []Source{&testSource{local: leader}} },
		Log: slog.New(slog.DiscardHandler),
	})
	waitForIndex(t, r, 60)
	// The leader does not keep the first entries, so it has sent a snapshot up to index 60. The
	// entries 31 to 40, with the indexes 62 to 80, are in the store's log.
	applyEntries(t, leader, 31, 40)
	waitForIndex(t, r, 80)
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	log, err := os.ReadFile(filepath.Join(dir, logFile))
	if err != nil || len(log) < 200 {
		t.Fatalf("the store's log has %d bytes, %v; want at least 200", len(log), err)
	}
	snapshot, err := os.ReadFile(filepath.Join(dir, snapshotFile))
	if err != nil {
		t.Fatal(err)
	}
	// checkRestart opens a store with these files, and checks how far they are used. Then it starts
	// a Puller, which must fetch the rest.
	checkRestart := func(what string, snapshot, log []byte, undamaged bool) {
		t.Helper()
		dir := t.TempDir()
		for name, b := range map[string][]byte{snapshotFile: snapshot, logFile: log} {
			if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		restored := newLocalCopy(t, Options{})
		s, damage, err := OpenStore(dir, restored)
		if err != nil {
			t.Fatalf("%s: open the store: %v", what, err)
		}
		if index := restored.Image().Index(); undamaged && (index != 80 || damage != nil) || !undamaged && index > 0 && (index < 60 || index > 80) {
			t.Fatalf("%s: the store was read up to index %d, corruption %v; want undamaged files to be read up to index 80, without corruption, and corrupt files up to an index from 60 to 80, or not at all", what, index, damage)
		}
		startTestPuller(t, restored, s, &testSource{local: leader})
		waitForIndex(t, restored, 80)
		if !bytes.Equal(snapshotBytes(t, leader), snapshotBytes(t, restored)) {
			t.Fatalf("%s: the state differs from that of the source", what)
		}
	}
	checkRestart("undamaged", snapshot, log, true)
	for n := 0; n < len(log); n += 7 {
		checkRestart(fmt.Sprintf("log cut at %d", n), snapshot, log[:n], false)
		flipped := bytes.Clone(log)
		flipped[n] ^= 4
		checkRestart(fmt.Sprintf("a bit flipped in the log at %d", n), snapshot, flipped, false)
	}
	damaged := bytes.Clone(snapshot)
	damaged[len(damaged)/2] ^= 1
	checkRestart("a bit flipped in the snapshot", damaged, log, false)
}

// filesIn returns the name, the modification time and the content of each file in a directory.
func filesIn(t *testing.T, dir string) (out []string) {
	t.Helper()
	list, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range list {
		info, err := e.Info()
		if err != nil {
			t.Fatal(err)
		}
		b, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, fmt.Sprintf("%s %s %x", e.Name(), info.ModTime(), b))
	}
	return out
}

// writeStore writes a store with a snapshot of the entries 1 to 9, and a log with the entry 10. The
// entry i has the index 2*i, see retentionEntry. writeStore returns the store's directory.
func writeStore(t *testing.T) string {
	t.Helper()
	dir, r := t.TempDir(), newLocalCopy(t, Options{})
	s, _, err := OpenStore(dir, r)
	if err != nil {
		t.Fatal(err)
	}
	applyEntries(t, r, 1, 9)
	if err := s.WriteSnapshot(r); err != nil {
		t.Fatal(err)
	}
	applyEntries(t, r, 10, 10)
	if err := errors.Join(s.Append(2*9, []Entry{retentionEntry(10)}, r), s.Close()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// flipBit damages a file.
func flipBit(t *testing.T, name string) {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)/2] ^= 1
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// The snapshot is damaged, so the first start uses neither file, and all commands are fetched
// again, from the first one on. The commands that were fetched since then are in the store at each
// later start. The damaged files are not deleted.
func TestCommandsFetchedAfterDamageAreKept(t *testing.T) {
	dir := writeStore(t)
	flipBit(t, filepath.Join(dir, snapshotFile))
	for start := range 3 {
		r := newLocalCopy(t, Options{})
		s, damage, err := OpenStore(dir, r)
		if err != nil {
			t.Fatal(err)
		}
		if first := start == 0; first != (damage != nil) || first != (r.Image().Index() == 0) {
			t.Fatalf("start %d: corruption %v, index %d; want corruption and index 0 at start 0 only", start, damage, r.Image().Index())
		}
		before := r.Image().Index()
		next := int(before)/2 + 1 // each start fetches one entry; this is its number
		applyEntries(t, r, next, next)
		if err := errors.Join(s.Append(before, []Entry{retentionEntry(next)}, r), s.Close()); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{snapshotFile, logFile} {
		if info, err := os.Stat(filepath.Join(dir, name+damagedSuffix)); err != nil || info.Size() == 0 {
			t.Errorf("%s was not kept under another name: %v", name, err)
		}
	}
}

// ReadStore changes no file, whichever of them is damaged or missing.
func TestReadStoreChangesNothing(t *testing.T) {
	for _, damaged := range []string{"", snapshotFile, logFile} {
		dir := writeStore(t)
		if damaged != "" {
			flipBit(t, filepath.Join(dir, damaged))
		}
		before := filesIn(t, dir)
		if damage, err := ReadStore(dir, newLocalCopy(t, Options{})); err != nil || (damage != nil) != (damaged != "") {
			t.Errorf("%q corrupt: got corruption %v, error %v; want corruption only if a file is corrupt, and no error", damaged, damage, err)
		}
		if after := filesIn(t, dir); !reflect.DeepEqual(before, after) {
			t.Errorf("%q corrupt: ReadStore changed the files from\n%q to\n%q", damaged, before, after)
		}
	}
	empty := t.TempDir()
	if damage, err := ReadStore(empty, newLocalCopy(t, Options{})); damage != nil || err != nil || len(filesIn(t, empty)) != 0 {
		t.Errorf("read an empty directory: corruption %v, error %v, files %q; want none", damage, err, filesIn(t, empty))
	}
}

// A newer kraftgo wrote the snapshot or the log. The error names the release to install, and the
// files stay as they are.
func TestOpenStoreKeepsFilesOfANewerVersion(t *testing.T) {
	raise := metadata.Command{Term: 3, Records: []metadata.Record{&metadata.Feature{Name: metadata.VersionFeature, Level: metadata.MaxLevel + 1, Release: "7.5"}}}
	for _, newer := range []string{snapshotFile, logFile} {
		dir := writeStore(t)
		if newer == snapshotFile {
			state, b := metadata.NewState(), bytes.Buffer{}
			if _, err := state.Apply(2*9, 3, raise); err != nil {
				t.Fatal(err)
			}
			if _, err := state.Snapshot().WriteTo(&b); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(dir, snapshotFile), b.Bytes(), 0o600); err != nil {
				t.Fatal(err)
			}
		} else {
			r := newLocalCopy(t, Options{})
			s, _, err := OpenStore(dir, r)
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(s.Append(2*10, []Entry{{Index: 2 * 11, Term: 3, Data: raise.AppendTo(nil)}}, r), s.Close()); err != nil {
				t.Fatal(err)
			}
		}
		before := filesIn(t, dir)
		_, _, err := OpenStore(dir, newLocalCopy(t, Options{}))
		if !errors.Is(err, metadata.ErrUnknownRecord) || !strings.Contains(err.Error(), "install kraftgo 7.5 or newer") {
			t.Errorf("newer %s: got error %v; want ErrUnknownRecord, and the release 7.5", newer, err)
		}
		if after := filesIn(t, dir); !reflect.DeepEqual(before, after) {
			t.Errorf("newer %s: OpenStore changed the files from\n%q to\n%q", newer, before, after)
		}
	}
}

// Between two calls of Append, the LocalCopy gets commands from raft. The next Append writes a
// snapshot, so that these commands are not missing in the store. Opening an undamaged store does
// not change the modification time of its log.
func TestStoreAlsoHasCommandsFromRaft(t *testing.T) {
	dir := t.TempDir()
	r := newLocalCopy(t, Options{})
	s, _, err := OpenStore(dir, r)
	if err != nil {
		t.Fatal(err)
	}
	applyForAppend := func(i int) []Entry { applyEntries(t, r, i, i); return []Entry{retentionEntry(i)} }
	for i := 1; i <= 3; i++ {
		if err := s.Append(wire.Index(2*i-2), applyForAppend(i), r); err != nil {
			t.Fatal(err)
		}
	}
	applyEntries(t, r, 4, 9) // as from raft: not passed to Append
	if err := s.Append(2*9, applyForAppend(10), r); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	written := time.Now().Add(-time.Hour).Truncate(time.Second)
	if err := os.Chtimes(filepath.Join(dir, logFile), written, written); err != nil {
		t.Fatal(err)
	}
	restored := newLocalCopy(t, Options{})
	s, damage, err := OpenStore(dir, restored)
	if err != nil || damage != nil {
		t.Fatalf("open the store again: error %v, corruption %v; want neither", err, damage)
	}
	defer s.Close()
	if !bytes.Equal(snapshotBytes(t, r), snapshotBytes(t, restored)) {
		t.Fatal("the state differs after the store was opened again; want equal states")
	}
	if info, err := os.Stat(filepath.Join(dir, logFile)); err != nil || !info.ModTime().Equal(written) {
		t.Errorf("after opening the store, its log of %d bytes has the modification time %[3]s, error %[4]v; want %[2]s as before", info.Size(), written, info.ModTime(), err)
	}
}

// A response that can be decoded stays the same when it is encoded and decoded again.
func FuzzDecodeFetchResponse(f *testing.F) {
	a := FetchResponse{Entries: []Entry{retentionEntry(1), retentionEntry(2)}, Applied: 9}
	f.Add(a.AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := DecodeFetchResponse(b)
		if err != nil {
			return
		}
		decoded, err := DecodeFetchResponse(a.AppendTo(nil))
		if err != nil || !reflect.DeepEqual(a, decoded) {
			t.Fatalf("response %+v became %+v when it was encoded and decoded, error %v", a, decoded, err)
		}
		_, _ = DecodeChunk(b) // must not panic
	})
}
