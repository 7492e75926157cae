package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

const testKey, otherKey = "a key of thirty-two characters ..", "another key of as many characters"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newBucket(s store.Store, keys ...string) *Bucket {
	return &Bucket{Store: s, Address: "memory", Keys: must(ParseKeys([]byte(strings.Join(keys, "\n")))), TargetBytes: 200}
}

func TestSealedObjectsOpenOnlyUnchanged(t *testing.T) {
	keys, random := must(ParseKeys([]byte(testKey))), rand.NewChaCha8([32]byte{})
	for _, size := range []int{0, 1, blockBytes - 1, blockBytes, blockBytes + 1, 3 * blockBytes} {
		plain := make([]byte, size)
		must(random.Read(plain))
		sealed := must(keys[0].seal("name", slices.Clone(plain)))
		if got, err := keys.open("name", slices.Clone(sealed), len(sealed)); err != nil || !bytes.Equal(got, plain) || len(sealed) != sealedSize(size) {
			t.Fatalf("%d bytes: got %d and the error %v, want them back", size, len(got), err)
		}
		cut := sealed[:max(0, len(sealed)-blockBytes-tagBytes)]
		_, cutErr := keys.open("name", slices.Clone(cut), len(cut))
		_, nameErr := keys.open("other", slices.Clone(sealed), len(sealed))
		if !errors.Is(cutErr, ErrDamaged) || !errors.Is(nameErr, ErrDamaged) {
			t.Errorf("%d bytes: got the errors %v without a block and %v with another name, want corruption", size, cutErr, nameErr)
		}
		for at := 0; at < len(sealed); at += 1 + at/3 {
			flipped := slices.Clone(sealed)
			flipped[at] ^= 4
			if _, err := keys.open("name", flipped, len(sealed)); !errors.Is(err, ErrDamaged) {
				t.Errorf("%d bytes with a flipped bit at %d: got the error %v, want corruption", size, at, err)
			}
		}
	}
}

func TestKeyFilesAsPeopleSaveThem(t *testing.T) {
	want := must(ParseKeys([]byte(testKey)))[0].ID
	for _, text := range []string{testKey + "\n", "\uFEFF" + testKey + "\r\n", "# since May\r\r  " + testKey + " \n\n" + otherKey} {
		if keys, err := ParseKeys([]byte(text)); err != nil || keys[0].ID != want {
			t.Errorf("%q: got %v and the error %v, want the id %s first", text, keys, err, want)
		}
	}
	for _, text := range []string{"", "short", "\xff\xfea\x00" + testKey, strings.Repeat("k", maxKeyFileBytes+1)} {
		if _, err := ParseKeys([]byte(text)); err == nil {
			t.Errorf("%.40q: got no error, want one", text)
		}
	}
}

// fillTo returns a log that has a batch for each offset below end.
func fillTo(end wire.Offset) Fill {
	return func(b []byte, limit int, at Mark) ([]byte, Mark, error) {
		for limit += len(b); len(b) < limit && at.Offset < end; {
			b = append(b, must(batch.Empty(at.Offset, at.Offset+1, 0))...)
			at.Position = logcopy.Position{Offset: at.Offset + 1}
		}
		return b, at, nil
	}
}

// The lists in pieces give all of them from the start on, over several levels, and need none before it.
func TestPiecesAreFoundFromTheNewest(t *testing.T) {
	b, ctx := newBucket(&store.Memory{}, testKey), t.Context()
	c, refs := Chain{ID: 1, End: EmptyAt(0)}, []Ref{}
	for n := 1; n <= fanOut*fanOut+2*fanOut+3; n++ {
		for ; n%500 == 0 && int(c.Start) < n/7; c.Start++ {
			_ = b.Store.Delete(ctx, refs[c.Start].name(piecesFolder))
		}
		c = must(b.Extend(ctx, c, 1, Extension{Fill: fillTo(wire.Offset(n))}))
		if refs = append(refs, c.Head); n > 2*fanOut+2 && n%211 != 0 && n%fanOut > 1 {
			continue
		}
		var got []Ref
		for _, p := range must(b.Pieces(ctx, &c)) {
			got = append(got, p.Ref)
		}
		if !slices.Equal(got, refs[c.Start:]) {
			t.Fatalf("with %d pieces from offset %d on, %d are found", n, c.Start, len(got))
		}
	}
}

// history writes points of one log, which grows by ten offsets for each, and keeps its last 35.
type history struct {
	*Bucket
	row    Row
	points []*Point
}

func newHistory(ctx context.Context, points int) *history {
	h := &history{Bucket: newBucket(&store.Memory{}, testKey), row: Row{Chain: Chain{ID: 1, End: EmptyAt(0)}, End: EmptyAt(0)}}
	must(0, h.PutDescriptor(ctx, Descriptor{Cluster: "c", ID: 1}))
	for parent := (&Point{}); len(h.points) < points; parent = h.points[len(h.points)-1] {
		n, row := parent.Name.Number+1, &h.row
		end := wire.Offset(10 * n)
		for n%3 == 0 && row.Chain.End.Offset < end-10 {
			row.Chain = must(h.Extend(ctx, row.Chain, n, Extension{Fill: fillTo(end - 10)}))
			row.End, row.PacksFrom = row.Chain.End, n
		}
		must(h.put(ctx, packsFolder, n, []byte("of an upload that has failed")))
		packer := h.NewPacker(n)
		row.End, row.PacksFrom, row.Chain.Start = must(packer.Add(ctx, 1, row.End, fillTo(end))), max(row.PacksFrom, 1), max(0, end-35)
		p := &Point{
			Name: PointName{n, 1000 * n, NewID(), true}, Parent: parent.Name, Packs: must(packer.Finish(ctx)), PacksFrom: row.PacksFrom,
			Table: must(h.PutTable(ctx, n, []Row{*row})), Metadata: must(h.PutMetadata(ctx, n, []byte("metadata"))),
		}
		must(0, h.PutPoint(ctx, p))
		h.points = append(h.points, p)
	}
	return h
}

// verify reads a point as a restore does, and checks its offsets.
func verify(ctx context.Context, b *Bucket, number int64) error {
	p, err := b.Choose(ctx, strings.TrimPrefix(fmt.Sprint(number), "0"), time.Time{})
	if err != nil {
		return err
	}
	rows, err := b.Table(ctx, p)
	if _, metadataErr := b.Metadata(ctx, p); err != nil || metadataErr != nil {
		return errors.Join(err, metadataErr)
	}
	next := rows[0].Chain.Start
	err = b.Read(ctx, p, []Log{{Row: &rows[0], Visit: func(batches []byte) error {
		for ; len(batches) > 0; batches, next = batches[batch.Header(batches).Size():], next+1 {
			if got := batch.Header(batches).BaseOffset(); got != next {
				return fmt.Errorf("got offset %d, want %d", got, next)
			}
		}
		return nil
	}}}, nil)
	if err == nil && next != wire.Offset(10*number) {
		return fmt.Errorf("the log ends at %d, want %d", next, 10*number)
	}
	return err
}

func names(s store.Store) (all []string) {
	for name := range s.List(context.Background(), "", "") {
		all = append(all, name)
	}
	return all
}

func TestEveryObjectOfAPointIsChecked(t *testing.T) {
	ctx := t.Context()
	h := newHistory(ctx, 8)
	if err := verify(ctx, h.Bucket, 8); err != nil {
		t.Fatal(err)
	}
	needed, folders := must(h.Named(ctx, h.points[7])), map[string]bool{}
	needed[descriptorName] = true
	for name := range needed {
		folders[strings.Split(name, "/")[0]] = true
		content := must(h.Store.Get(ctx, name, 1<<20, nil))
		for at := -1; at < len(content); at += 7 {
			s := h.Store.(*store.Memory).Clone()
			if _ = s.Delete(ctx, name); at >= 0 {
				flipped := slices.Clone(content)
				flipped[at] ^= 1
				_ = s.Put(ctx, name, flipped)
			}
			if verify(ctx, newBucket(s, testKey), 8) == nil {
				t.Fatalf("%s with a flipped bit at %d (-1: missing): got no error, want one", name, at)
			}
		}
	}
	if len(folders) != 6 {
		t.Errorf("the point has the kinds %v, want all six", folders)
	}
	if err := verify(ctx, newBucket(h.Store, otherKey), 8); err == nil || !strings.Contains(err.Error(), "the key is not one of the backup") {
		t.Errorf("another key: got the error %v, want one about the key", err)
	}
	if err := verify(ctx, newBucket(h.Store, otherKey, testKey), 8); err != nil {
		t.Errorf("a new key before the old one: %v", err)
	}
}

func TestASweepLeavesWhatKeptPointsNeed(t *testing.T) {
	ctx := t.Context()
	h := newHistory(ctx, 14)
	strangers := []string{"logs/000000000001-notes", "packs/1-2", "readme"}
	for _, name := range strangers {
		_ = h.Store.Put(ctx, name, []byte("of somebody else"))
	}
	for i, horizon := range h.points {
		must(h.Sweep(ctx, horizon.Name))
		for _, p := range h.points[i:] {
			if err := verify(ctx, h.Bucket, p.Name.Number); err != nil {
				t.Fatalf("point %d after a sweep from %d: %v", p.Name.Number, horizon.Name.Number, err)
			}
		}
	}
	named := must(h.Named(ctx, h.points[13]))
	left := slices.DeleteFunc(names(h.Store), func(name string) bool {
		pack, isPack := parseRef(packsFolder, name)
		return named[name] || strings.Contains(name, "/000000000014-") || isPack && pack.Number >= h.points[13].PacksFrom
	})
	if want := append([]string{descriptorName}, strangers...); !slices.Equal(left, want) {
		t.Errorf("beside the last point, the bucket has %v, want %v", left, want)
	}
}

func TestTheHorizonMovesSlowly(t *testing.T) {
	name := func(n int64) PointName { return PointName{Number: n, Time: 1000 * n} }
	later := []PointName{name(2), name(3), name(4), name(5)}
	for what, c := range map[string]struct {
		now, exact, want int64
		later            []PointName
	}{
		"within the window": {11, 9, 1, later}, "one is too old": {12, 9, 2, later}, "a clock far ahead": {1e9, 9, 3, later},
		"the last consistent point": {1e9, 2, 2, later}, "a listing with a gap": {1e9, 9, 1, later[1:]},
	} {
		parent := &Point{Name: name(9), Horizon: name(1), LastExact: name(c.exact)}
		if got := NextHorizon(parent, c.later, time.Unix(c.now, 0), 10*time.Second); got.Number != c.want {
			t.Errorf("%s: the horizon is %d, want %d", what, got.Number, c.want)
		}
	}
}

func TestALoosePointIsChosenOnlyByItsNumber(t *testing.T) {
	ctx := t.Context()
	h := newHistory(ctx, 2)
	must(0, h.PutPoint(ctx, &Point{Name: PointName{Number: 3, Time: 3000}, LastExact: h.points[1].Name, WhyLoose: []string{"t:0: no leader"}}))
	if _, err := h.Choose(ctx, "", time.Time{}); err == nil || !strings.Contains(err.Error(), "t:0: no leader") || !strings.Contains(err.Error(), "--point 2 chooses the consistent") {
		t.Errorf("got the error %v, want one that offers both points", err)
	}
	if byNumber, byTime := must(h.Choose(ctx, "3", time.Time{})), must(h.Choose(ctx, "", time.UnixMilli(1999))); byNumber.Name.Number != 3 || byTime.Name.Number != 1 {
		t.Errorf("got the points %d and %d, want 3 and 1", byNumber.Name.Number, byTime.Name.Number)
	}
}

func FuzzDecodeRows(f *testing.F) {
	f.Add(AppendRows(nil, []Row{newHistory(f.Context(), 4).row, {End: EmptyAt(7)}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		rows, err := DecodeRows(b)
		if again, _ := DecodeRows(AppendRows(nil, rows)); err == nil && !slices.Equal(again, rows) {
			t.Errorf("%v comes back as %v", rows, again)
		}
	})
}
