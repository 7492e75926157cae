package inspect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// smallLog returns the directory of a node that was stopped in good order. Its log has two
// segments, three leader epochs, compressed batches, and transactions that were committed, aborted
// and left open.
func smallLog(t testing.TB) *vfs.Mem {
	t.Helper()
	n := newNode(t, storage.Options{SegmentBytes: 1024, IndexInterval: 150})
	n.append(t, batch.Template{}, 2, storage.FromClient)
	n.produce(t, 0, 3, compress.None)
	n.produce(t, 1, 2, compress.None)
	n.produce(t, 2, 1, compress.Zstd)
	n.endTransaction(t, 1, false)
	n.newLeader()
	n.produce(t, 0, 2, compress.None)
	n.produce(t, 1, 1, compress.None)
	n.endTransaction(t, 1, true)
	n.produce(t, 2, 3, compress.Gzip)
	n.endTransaction(t, 2, false)
	n.newLeader()
	n.produce(t, 0, 1, compress.None)
	n.produce(t, 1, 1, compress.None)
	n.stop(t)
	return n.fs
}

// answers starts a node with a copy of the files. It returns what this node responds to reads by
// offset and by time, and which transactions the node returns as aborted.
func answers(t testing.TB, fsys *vfs.Mem) string {
	t.Helper()
	n := &node{fs: fsys.Copy()}
	n.now.Store(5000)
	n.start(t)
	defer n.stop(t)
	var out strings.Builder
	describe := func(what string, s storage.Slice, err error) {
		b := make([]byte, s.Len())
		if _, rerr := s.ReadInto(b); err != nil || rerr != nil {
			t.Fatalf("%s: %v, %v; want no error", what, err, rerr)
		}
		s.Release()
		fmt.Fprintf(&out, "%s: %x\n", what, b)
	}
	for o := n.log.Start(); o < n.log.End(); o++ {
		s, _, err := n.log.Read(o, 1, n.log.End(), true)
		describe(fmt.Sprint("offset ", o), s, err)
		aborted, err := n.log.AbortedTransactions(o, n.log.End())
		fmt.Fprintln(&out, aborted, err)
	}
	for at := range wire.Timestamp(20) { // the records have times from 996 on
		s, err := n.log.BatchAtTimestamp(990+at, 0)
		describe(fmt.Sprint("time ", 990+at), s, err)
	}
	return out.String()
}

// A check finds each single flipped bit in the files of a log, except those after which the node
// still answers all reads correctly. Only index entries, .txncrc files and the manifest have such bits.
// An index entry only says where a search begins. So it may also have the offset of another record in the
// same batch, or of a later batch, if each search still finds its record. In the manifest, a
// checksum may have capital letters. A wrong .txncrc file only makes the node rebuild its index.
func TestEveryFlippedBitIsFound(t *testing.T) {
	whole := smallLog(t)
	if found, r := checkPath(t, whole, "/d"); len(found) > 0 || r.Segments != 2 {
		t.Fatalf("before a bit is flipped, the check found %+v in %d segments; want nothing in 2", found, r.Segments)
	}
	rightAnswers := answers(t, whole)
	names, err := whole.List("/d/orders-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range append(names, "../"+format.ManifestFile, "../"+format.SlotsFile) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fsys := whole.Copy()
			path := "/d/orders-0/" + name
			b, err := vfs.ReadFile(fsys, path, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			f, err := fsys.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			for bit := range len(b) * 8 {
				at, mask := int64(bit/8), byte(1)<<(bit%8)
				if _, err := f.WriteAt([]byte{b[at] ^ mask}, at); err != nil {
					t.Fatal(err)
				}
				if found, _ := checkPath(t, fsys, "/d"); len(damageIn(found)) == 0 && !isHarmless(t, name, fsys, rightAnswers) {
					t.Errorf("bit %d of byte %d was flipped, and the check found %+v; want corruption", bit%8, at, found)
				}
				if _, err := f.WriteAt(b[at:at+1], at); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// isHarmless reports whether a node answers correctly, although a bit in a file was flipped.
func isHarmless(t *testing.T, name string, fsys *vfs.Mem, rightAnswers string) bool {
	t.Helper()
	mayBeHarmless := strings.HasSuffix(name, indexSuffix) || strings.HasSuffix(name, timeIndexSuffix) || strings.HasSuffix(name, format.ManifestFile) ||
		strings.HasSuffix(name, segment.TxnSumSuffix)
	return mayBeHarmless && answers(t, fsys) == rightAnswers
}
