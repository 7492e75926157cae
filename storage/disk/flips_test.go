package disk

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

const flipEpochs = 4

func flipOptions(fs vfs.FS) Options {
	o := options(fs)
	o.LogOptions = func(Replica) storage.Options { return storage.Options{IndexInterval: 200} }
	return o
}

// flipTimestamp returns timestamps that mostly rise, so that a segment's largest is not always its last.
func flipTimestamp(i int) wire.Timestamp { return wire.Timestamp(1000 + 10*i + 45*(i*7%3)) }

// fillForFlips writes a log with two segments, several leader epochs, transactions and a trimmed start.
func fillForFlips(t *testing.T, l *storage.Log) {
	must := func(code wire.ErrorCode, err error) {
		t.Helper()
		if code != wire.ErrNone || err != nil {
			t.Fatal(code, err)
		}
	}
	const steps = 24
	for i := range steps {
		epoch := wire.LeaderEpoch(i * flipEpochs / steps)
		producer := wire.ProducerID(10 + i/3)
		a := storage.Append{LeaderEpoch: epoch, Origin: storage.FromCoordinator}
		var err error
		var b batch.Builder
		if i%3 < 2 {
			b.Reset(batch.Template{Transactional: true, Idempotent: true, ProducerID: producer, BaseSequence: wire.Sequence(i % 3)})
			must(wire.ErrNone, b.Append(flipTimestamp(i), nil, []byte("value"), nil))
			a.Batches, err = b.Finish()
		} else {
			a.Batches, err = batch.BuildMarker(&b, batch.Marker{ProducerID: producer, Commit: i%2 == 0}, flipTimestamp(i), epoch)
		}
		must(wire.ErrNone, err)
		_, code, err := l.AppendAsLeader(a)
		must(code, err)
		if i == steps/2 {
			must(wire.ErrNone, l.Roll())
		}
	}
	must(wire.ErrNone, l.Sync())
	must(l.SetLogStart(3))
}

// askLog returns what clients can learn from a log, by question. A read that fails has no answer.
func askLog(l *storage.Log) map[string]string {
	answers := map[string]string{"range": fmt.Sprint(l.Start(), l.End(), l.LastStableOffset(l.End())), "producers": fmt.Sprint(l.ProducerCount())}
	note := func(question string, s storage.Slice, err error, more ...any) {
		defer s.Release()
		b := make([]byte, s.Len())
		if err == nil && len(b) > 0 {
			_, err = s.ReadAt(b, 0)
		}
		if err == nil {
			answers[question] = fmt.Sprintf("%x %v", b, more)
		}
	}
	for o := l.Start(); o < l.End(); o++ {
		s, aborted, code, err := l.ReadCommitted(o, 1, l.End(), true)
		note(fmt.Sprint("offset ", o), s, err, aborted, code)
		s, err = l.BatchAtTimestamp(flipTimestamp(int(o)), l.Start())
		note(fmt.Sprint("time ", flipTimestamp(int(o))), s, err)
	}
	s, err := l.BatchOfMaxTimestamp()
	note("newest", s, err)
	for epoch := range wire.LeaderEpoch(flipEpochs + 1) {
		answers[fmt.Sprint("epoch ", epoch)] = fmt.Sprint(l.EpochEndOffset(epoch))
	}
	return answers
}

func filesBelow(t *testing.T, fs vfs.FS, dir string) (files []string) {
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if info, _ := fs.Stat(dir + "/" + name); info.IsDir {
			files = append(files, filesBelow(t, fs, dir+"/"+name)...)
		} else {
			files = append(files, dir+"/"+name)
		}
	}
	return files
}

// A log's records have checksums, but the files that lead to them are in Kafka's formats, which have none.
// No bit of such a file may change an answer, also before the scrubber has seen it. The open or a read may
// fail instead, or the replica may become suspect.
func TestNoFlippedBitOfALogDirectoryChangesAnAnswer(t *testing.T) {
	t.Parallel()
	intact := newFS(t)
	d, _ := mustOpen(t, flipOptions(intact))
	if err := d.Add(firstReplica); err != nil {
		t.Fatal(err)
	}
	fillForFlips(t, d.Log(firstReplica.Key()))
	want := askLog(d.Log(firstReplica.Key()))
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	files := filesBelow(t, intact, "/d")
	if !slices.ContainsFunc(files, func(name string) bool { return strings.HasSuffix(name, segment.TxnSumSuffix) }) {
		t.Fatalf("the directory has the files %q, want an index of aborted transactions with its checksum", files)
	}
	for _, name := range files {
		if path.Ext(name) == segment.LogSuffix {
			continue
		}
		content, err := vfs.ReadFile(intact, name, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		step := 1
		if path.Ext(name) == ".snapshot" { // long, and under one checksum
			step = 29
		}
		for bit := 0; bit < 8*len(content); bit += step {
			fs, flipped := intact.Copy(), slices.Clone(content)
			flipped[bit/8] ^= 1 << (bit % 8)
			if err := vfs.WriteFile(fs, name, flipped); err != nil {
				t.Fatal(err)
			}
			if problem := changedAnswer(fs, want); problem != "" {
				t.Errorf("bit %d of byte %d of %s: %s", bit%8, bit/8, name, problem)
				break
			}
		}
	}
}

// changedAnswer opens a directory as a node does, and returns an answer that is not the wanted one, or "".
func changedAnswer(fs vfs.FS, want map[string]string) string {
	d, _, err := Open(flipOptions(fs))
	if err != nil {
		return ""
	}
	defer d.Close()
	if d.Log(firstReplica.Key()) == nil && d.Add(firstReplica) != nil {
		return ""
	}
	l := d.Log(firstReplica.Key())
	if l.Suspect() != "" {
		return ""
	}
	got := askLog(l)
	for _, question := range slices.Sorted(maps.Keys(got)) {
		if got[question] != want[question] {
			return fmt.Sprintf("the answer for %s is %s, want %s", question, got[question], want[question])
		}
	}
	return ""
}
