package bucket

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/wire"
)

func TestTheFateOfAnObject(t *testing.T) {
	n := needs{horizon: 50, packed: []numberRange{{45, 50}}, hidden: []numberRange{{10, 20}}}
	n.named.add(Ref{Number: 3, ID: 1, Size: 99})
	object := func(folder string, number int64) string { return Ref{Number: number, ID: 1}.name(folder) }
	for name, want := range map[string]fate{
		"logs/000000000001-notes":               keepForeign,
		object(piecesFolder, 50):                keepRecent,
		object(piecesFolder, 50) + ".partial-a": keepRecent,
		object(piecesFolder, 3) + ".partial-a":  deletePartial,
		object(piecesFolder, 3):                 keepNamed,
		object(tablesFolder, 3):                 keepNamed,
		object(piecesFolder, 49):                deleteUnnamed,
		object(packsFolder, 45):                 keepPacked,
		object(packsFolder, 44):                 deleteUnnamed,
		PointName{Number: 45}.String():          keepPacked,
		PointName{Number: 44}.String():          deleteUnnamed,
		object(piecesFolder, 9):                 deleteUnnamed,
		object(piecesFolder, 10):                keepHidden,
		object(piecesFolder, 20):                keepHidden,
		object(piecesFolder, 21):                deleteUnnamed,
		object(metadataFolder, 15):              deleteUnnamed,
	} {
		if got := n.fateOf(name[:strings.Index(name, "/")+1], name); got != want {
			t.Errorf("%s is %s; want %s", name, got, want)
		}
	}
}

func TestALargeSetDeniesNoMember(t *testing.T) {
	var s refSet
	for i := range int64(2 * exactRefs) {
		s.add(Ref{Number: i, ID: 1, Size: 7})
	}
	claimed := 0
	for i := range int64(2 * exactRefs) {
		if !s.mayHave(Ref{Number: i, ID: 1}) {
			t.Fatalf("the set lacks member %d", i)
		}
		if s.mayHave(Ref{Number: i, ID: 2}) {
			claimed++
		}
	}
	if claimed > 10 || s.exact != nil {
		t.Errorf("the set claims %d others, and has a map of %d; want next to none, and no map", claimed, len(s.exact))
	}
}

// rationedStore fails when it has served a number of reads and deletions, and denies one object.
type rationedStore struct {
	store.Store
	left   atomic.Int64
	denied string
}

func (s *rationedStore) admit(name string) error {
	if s.left.Add(-1) < 0 || name == s.denied {
		return errors.New("refused")
	}
	return nil
}

func (s *rationedStore) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	if err := s.admit(name); err != nil {
		return nil, err
	}
	return s.Store.Get(ctx, name, limit, buffer)
}

func (s *rationedStore) Delete(ctx context.Context, name string) error {
	if err := s.admit(name); err != nil {
		return err
	}
	return s.Store.Delete(ctx, name)
}

// longLog is a point with one chain. Each number has a piece of it, and one that is garbage.
type longLog struct {
	*Bucket
	store           *rationedStore
	point           *Point
	rows            []Row
	pieces, garbage []string
}

func newLongLog(ctx context.Context, pieces int64) *longLog {
	l := &longLog{store: &rationedStore{Store: &store.Memory{}}}
	l.store.left.Store(1 << 30)
	l.Bucket = newBucket(l.store, testKey)
	must(0, l.PutDescriptor(ctx, Descriptor{Cluster: "c", ID: 1}))
	c := Chain{ID: 1, End: EmptyAt(0)}
	for n := int64(1); n <= pieces; n++ {
		c = must(l.Extend(ctx, c, n, Extension{Fill: fillTo(wire.Offset(n))}))
		l.pieces = append(l.pieces, c.Head.name(piecesFolder))
		l.garbage = append(l.garbage, must(l.put(ctx, piecesFolder, n, nil)).name(piecesFolder))
	}
	l.rows = []Row{{Chain: c, End: c.End}}
	l.point = l.putPoint(ctx, pieces+1, l.rows)
	return l
}

func (l *longLog) putPoint(ctx context.Context, n int64, rows []Row) *Point {
	p := &Point{Name: PointName{Number: n}, PacksFrom: n, Table: must(l.PutTable(ctx, n, rows)), Metadata: must(l.PutMetadata(ctx, n, nil))}
	must(0, l.PutPoint(ctx, p))
	return p
}

func (l *longLog) newCheck() *Check {
	return &Check{Bucket: l.Bucket, Point: l.point, Rows: l.rows, Limit: time.Hour}
}

// wantLeft checks that all pieces are left, and this part of the garbage.
func (l *longLog) wantLeft(t *testing.T, garbage []string) {
	t.Helper()
	got := slices.DeleteFunc(names(l.Store), func(name string) bool { return !strings.HasPrefix(name, piecesFolder) })
	if want := slices.Sorted(slices.Values(slices.Concat(l.pieces, garbage))); !slices.Equal(got, want) {
		t.Errorf("broken: %d objects are left, want the %d pieces and %d of the garbage", len(got), len(l.pieces), len(garbage))
	}
}

func TestASweepThatCannotReadAListKeepsWhatThatMayName(t *testing.T) {
	ctx := t.Context()
	for list, held := range map[int][2]int{63: {0, 65}, 127: {62, 129}, 199: {0, 200}} {
		l := newLongLog(ctx, 200)
		must(0, l.Store.Put(ctx, l.pieces[list], []byte("damaged")))
		if result := must(NewSweep(l.point.Name).Run(ctx, l.Bucket, nil)); result.Held == 0 || !IsLost(result.WhyHeld) {
			t.Errorf("the result is %+v, want pieces that are held for a loss", result)
		}
		l.wantLeft(t, l.garbage[held[0]:held[1]])

		l = newLongLog(ctx, 200)
		l.store.denied = l.pieces[list]
		s := NewSweep(l.point.Name)
		if _, err := s.Run(ctx, l.Bucket, nil); err == nil {
			t.Error("a denied list gives no error, want one")
		}
		l.wantLeft(t, l.garbage[held[0]:held[1]])
		l.store.denied = ""
		must(s.Run(ctx, l.Bucket, nil))
		l.wantLeft(t, nil)
	}
}

func TestASweepKeepsTheNextChainOfALaterRoot(t *testing.T) {
	ctx := t.Context()
	l := newLongLog(ctx, 70)
	s := NewSweep(l.putPoint(ctx, 80, nil).Name)
	l.store.left.Store(2)
	_, _ = s.Run(ctx, l.Bucket, nil) // reads the horizon, and can delete nothing
	l.store.left.Store(1 << 30)
	parked := l.rows[0].Chain
	parked.ID++
	root := l.putPoint(ctx, 81, []Row{{Next: parked}})
	l.store.denied = root.Table.name(tablesFolder)
	if result, err := s.Run(ctx, l.Bucket, []PointName{root.Name}); err == nil || result.Deleted > 0 {
		t.Errorf("without the root's table: %+v and the error %v, want only an error", result, err)
	}
	l.store.denied = ""
	must(s.Run(ctx, l.Bucket, []PointName{root.Name}))
	l.wantLeft(t, nil)
}

func TestALockedObjectStopsNoSweep(t *testing.T) {
	l := newLongLog(t.Context(), 3*deletionBatch)
	l.store.denied = l.garbage[0]
	if _, err := l.Sweep(t.Context(), l.point.Name); err == nil {
		t.Error("got no error, want one")
	}
	l.wantLeft(t, l.garbage[:1])
}

func TestSweepsAndAuditsGoOnWhereTheyStopped(t *testing.T) {
	ctx := t.Context()
	l := newLongLog(ctx, 12*fanOut)
	inSmallSteps := func(what string, run func() error) {
		for range 200 {
			l.store.left.Store(8) // fewer than the chain has lists
			if run() == nil {
				return
			}
		}
		t.Fatalf("the %s does not end", what)
	}
	s := NewSweep(l.point.Name)
	inSmallSteps("sweep", func() error {
		_, err := s.Run(ctx, l.Bucket, nil)
		return err
	})
	l.wantLeft(t, nil)

	must(0, l.store.Store.Delete(ctx, l.pieces[10]))
	must(0, l.store.Store.Delete(ctx, l.pieces[400]))
	audit, check := NewAudit(l.point, l.rows), l.newCheck()
	inSmallSteps("audit", func() error { return audit.Run(ctx, check) })
	if got := check.Losses.Chains[1]; got != 401 {
		t.Errorf("the chain is lost up to offset %d, want 401", got)
	}
}

func TestASampleReadsOneListOfEachLevel(t *testing.T) {
	l := newLongLog(t.Context(), 12*fanOut)
	for seed := range uint64(50) {
		l.store.left.Store(3)
		if err := l.newCheck().Sample(t.Context(), seed, false); err != nil {
			t.Fatalf("sample %d with three requests: %v", seed, err)
		}
	}
}

func TestAnOlderPointIsSampledToo(t *testing.T) {
	ctx := t.Context()
	h := newHistory(ctx, 8)
	old := h.points[1]
	for _, name := range []string{"nothing", old.Name.String(), old.Table.name(tablesFolder), old.Metadata.name(metadataFolder)} {
		s := h.Store.(*store.Memory).Clone()
		must(0, s.Delete(ctx, name))
		c := &Check{Bucket: newBucket(s, testKey), Point: h.points[7], Limit: time.Hour}
		must(0, c.SampleOlder(ctx, 2, 0, false))
		if (c.Losses.First == nil) != (name == "nothing") || c.Point.Name != old.Name {
			t.Errorf("after the loss of %s, point %d has the loss %v", name, c.Point.Name.Number, c.Losses.First)
		}
	}
}
