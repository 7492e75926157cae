package inspect

import (
	"os"
	"path"
	"testing"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// fuzzedFiles are the files whose readers are fuzzed, with an example of each in kafkaClean, or ""
// if only kraftgo has such a file.
var fuzzedFiles = []struct{ name, example string }{
	{"mixed-0/00000000000000000000.log", "mixed-0/00000000000000000024.log"},
	{"mixed-0/00000000000000000000.index", "mixed-0/00000000000000000000.index"},
	{"mixed-0/00000000000000000000.timeindex", "mixed-0/00000000000000000000.timeindex"},
	{"mixed-0/00000000000000000024.txnindex", "mixed-0/00000000000000000024.txnindex"},
	{"mixed-0/00000000000000000024.snapshot", "mixed-0/00000000000000000024.snapshot"},
	{"mixed-0/leader-epoch-checkpoint", "mixed-0/leader-epoch-checkpoint"},
	{"mixed-0/partition.metadata", "mixed-0/partition.metadata"},
	{"__consumer_offsets-0/00000000000000000000.log", "__consumer_offsets-0/00000000000000000000.log"},
	{"__transaction_state-0/00000000000000000000.log", "__transaction_state-0/00000000000000000000.log"},
	{format.RecoveryPointFile, format.RecoveryPointFile},
	{format.ManifestFile, ""},
	{format.SlotsFile, ""},
	{format.WALPrefix + "1", ""},
}

// Whatever a file contains, Check and Dump end without a panic, and Check finds the same twice.
func FuzzReaders(f *testing.F) {
	small := smallLog(f).Copy()
	for i, file := range fuzzedFiles {
		b, err := vfs.ReadFile(small, "/d/"+file.name, 1<<20)
		if file.example != "" {
			b, err = os.ReadFile(kafkaClean + "/" + file.example)
		}
		if err != nil {
			b = nil // a clean stop leaves no write-ahead log
		}
		f.Add(uint8(i), b)
	}
	fsys := loadDirectory(f, kafkaKilled)
	f.Fuzz(func(t *testing.T, number uint8, content []byte) {
		file := fuzzedFiles[int(number)%len(fuzzedFiles)]
		name, partition := "/d/"+file.name, path.Dir("/d/"+file.name)
		original, err := vfs.ReadFile(fsys, name, 1<<20)
		defer func() {
			if isNotExist(err) {
				remove(t, fsys, name)
			} else if err := vfs.WriteFile(fsys, name, original); err != nil {
				t.Fatal(err)
			}
		}()
		if err := vfs.WriteFile(fsys, name, content); err != nil {
			t.Fatal(err)
		}
		first, _ := checkPath(t, fsys, partition)
		if again, _ := checkPath(t, fsys, partition); describe(first) != describe(again) {
			t.Errorf("the first check found\n%sand the second\n%swant the same", describe(first), describe(again))
		}
		s, err := openPlace(fsys, place{logDirectory: "/d", file: name})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Dump(DumpOptions{Records: true}, func(Item) error { return nil }); err != nil {
			t.Errorf("Dump returned %v, want no error", err)
		}
	})
}
