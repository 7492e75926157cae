package bucket

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

func TestWhatARestoreNeeds(t *testing.T) {
	pieces := Chain{ID: 1, Start: 10, Head: Ref{Number: 3}, End: EmptyAt(50)}
	trimmed := pieces
	trimmed.Start = 50
	for name, c := range map[string]struct {
		row  Row
		have wire.Offset
		want need
	}{
		"no chain":                 {Row{End: EmptyAt(70)}, 0, need{}},
		"only an incomplete chain": {Row{Next: pieces, End: EmptyAt(0)}, 0, need{}},
		"only pieces":              {Row{Chain: pieces, End: pieces.End}, 0, need{10, true, 0}},
		"only packs":               {Row{Chain: Chain{ID: 1}, End: EmptyAt(70), PacksFrom: 4}, 0, need{0, false, 4}},
		"both":                     {Row{Chain: pieces, End: EmptyAt(70), PacksFrom: 4}, 0, need{10, true, 4}},
		"the log has some pieces":  {Row{Chain: pieces, End: EmptyAt(70), PacksFrom: 4}, 49, need{49, true, 4}},
		"the log has all pieces":   {Row{Chain: pieces, End: EmptyAt(70), PacksFrom: 4}, 50, need{50, false, 4}},
		"the log is complete":      {Row{Chain: pieces, End: EmptyAt(70), PacksFrom: 4}, 70, need{}},
		"trimmed past the pieces":  {Row{Chain: trimmed, End: EmptyAt(70), PacksFrom: 4}, 0, need{50, false, 4}},
		"all records are deleted":  {Row{Chain: trimmed, End: trimmed.End}, 0, need{}},
	} {
		if got, ok := needOf(&c.row, c.have); got != c.want || ok != (c.want != need{}) {
			t.Errorf("%s: got %+v and %t, want %+v", name, got, ok, c.want)
		}
	}
}

// strayTo is fillTo for another history. Its batches differ only in their timestamps.
func strayTo(end wire.Offset) Fill {
	return func(b []byte, limit int, at Mark) ([]byte, Mark, error) {
		b, at, err := fillTo(end)(b, limit, at)
		batch.Header(b).SetLogAppendTime(1)
		return b, at, err
	}
}

// forked is a log with a piece for each offset, each of which has a twin from a deposed leader.
type forked struct {
	*history
	pieces []Ref
}

func newForked(ctx context.Context, points, piecesPerPoint int, hasLinks bool) *forked {
	f := &forked{history: newHistory(ctx, 0)}
	for n := int64(1); n <= int64(points); n++ {
		for range piecesPerPoint {
			c := f.row.Chain
			must(f.Extend(ctx, c, n, Extension{Fill: strayTo(c.End.Offset + 1)}))
			c = must(f.Extend(ctx, c, n, Extension{Fill: fillTo(c.End.Offset + 1)}))
			if !hasLinks { // as version 0.4 names pieces
				c.Head = must(f.put(ctx, piecesFolder, n, must(f.get(ctx, piecesFolder, c.Head, maxObjectBytes, nil))))
			}
			f.row = Row{Chain: c, End: c.End}
			f.pieces = append(f.pieces, c.Head)
		}
		f.addPoint(ctx, false)
	}
	return f
}

func (f *forked) addPoint(ctx context.Context, isRoot bool) {
	n := int64(len(f.points) + 1)
	p := &Point{Name: PointName{n, n, NewID(), true}, Table: must(f.PutTable(ctx, n, []Row{f.row}))}
	if n > 1 {
		p.Parent = f.points[n-2].Name
	}
	if isRoot {
		p.Roots = []PointName{p.Name}
	}
	must(0, f.PutPoint(ctx, p))
	f.points = append(f.points, p)
}

// gapsOf reads a row around its losses, and returns the gaps as text. All other offsets must come, with their own batches.
func gapsOf(ctx context.Context, b *Bucket, p *Point, row Row) string {
	var gaps []string
	next := row.Chain.Start
	log := Log{Row: &row}
	log.Visit = func(batches []byte) error {
		for ; len(batches) > 0; next++ {
			h := batch.Header(batches)
			if h.BaseOffset() != next || h.MaxTimestamp() == 1 {
				return fmt.Errorf("a wrong batch in the place of offset %d", next)
			}
			batches = batches[h.Size():]
		}
		return nil
	}
	log.Skip = func(from, to wire.Offset) error {
		gaps = append(gaps, fmt.Sprint(from, "-", to))
		next += to - from
		return nil
	}
	if _, err := b.ReadAround(ctx, p, []Log{log}, nil); err != nil || next != row.End.Offset {
		return fmt.Sprintf("the error %v at offset %d", err, next)
	}
	return strings.Join(gaps, " ")
}

// gapsWithout is gapsOf for the newest point, after some objects were deleted.
func (h *history) gapsWithout(ctx context.Context, objects ...string) string {
	s := h.Store.(*store.Memory).Clone()
	for _, name := range objects {
		must(0, s.Delete(ctx, name))
	}
	return gapsOf(ctx, newBucket(s, testKey), h.points[len(h.points)-1], h.row)
}

func TestALostPieceCostsOnlyItsOwnRecords(t *testing.T) {
	ctx := t.Context()
	linked := newForked(ctx, 27, 5, true)
	linked.row.Chain.ID++ // as after a graft
	for _, p := range linked.points {
		must(0, linked.Store.Delete(ctx, p.Name.String())) // as after the window
	}
	for name, f := range map[string]*forked{"by links": linked, "by tables": newForked(ctx, 135, 1, false)} {
		for _, i := range []int{0, 1, fanOut - 2, fanOut - 1, fanOut, 2*fanOut - 1, 133, 134} {
			if got, want := f.gapsWithout(ctx, f.pieces[i].name(piecesFolder)), fmt.Sprint(i, "-", i+1); got != want {
				t.Errorf("%s, without piece %d: got the gaps %q, want %q", name, i, got, want)
			}
		}
	}
}

func TestOnlyProvenPiecesStandBeforeALostOne(t *testing.T) {
	ctx := t.Context()
	for name, c := range map[string]struct {
		hasLinks bool
		lost     []int
		want     string
	}{
		"the linked piece is lost too, and its twin is not": {true, []int{68, 69}, "65-70"},
		"the piece that the table names is lost too":        {true, []int{64, 68, 69}, "64-70"},
		"two lists":                            {true, []int{63, 69}, "63-64 69-70"},
		"no table names the pieces in between": {false, []int{69}, "65-70"},
		"no table names the list itself":       {false, []int{63}, "60-64"},
	} {
		f := newForked(ctx, 14, 5, c.hasLinks)
		var objects []string
		for _, i := range c.lost {
			objects = append(objects, f.pieces[i].name(piecesFolder))
		}
		if got := f.gapsWithout(ctx, objects...); got != c.want {
			t.Errorf("%s: got the gaps %q, want %q", name, got, c.want)
		}
	}
}

// The chain goes on from the middle of a piece, in a root. The rest of that piece is of an abandoned history.
func TestAnAbandonedHistoryFillsNoGap(t *testing.T) {
	ctx := t.Context()
	f := newForked(ctx, 1, 2, true)
	f.row.Chain = must(f.Extend(ctx, f.row.Chain, 2, Extension{Fill: fillTo(5)}))
	f.addPoint(ctx, false)
	f.row.Chain.End.Offset = 3
	f.row.Chain = must(f.Extend(ctx, f.row.Chain, 3, Extension{Fill: fillTo(6)}))
	f.row.End = f.row.Chain.End
	f.addPoint(ctx, true)
	if got := f.gapsWithout(ctx, f.row.Chain.Head.name(piecesFolder)); got != "0-6" {
		t.Errorf("got the gaps %q, want 0-6", got)
	}
}

func TestALostPackOrPointCostsOnlyItsOwnRecords(t *testing.T) {
	ctx := t.Context()
	h := newHistory(ctx, 8)
	wanted := map[string]string{h.points[5].Name.String(): "50-60", h.points[6].Name.String(): "60-70"}
	for _, p := range h.points[5:] {
		for _, ref := range p.Packs {
			parts, _, _ := h.readPack(ctx, ref, nil, nil)
			wanted[ref.name(packsFolder)] = fmt.Sprint(parts[0].from, "-", parts[0].to)
		}
	}
	for object, want := range wanted {
		if got := h.gapsWithout(ctx, object); got != want {
			t.Errorf("without %s: got the gaps %q, want %q", object, got, want)
		}
	}
}

func TestDamageInAPackSparesItsOtherPartitions(t *testing.T) {
	ctx := t.Context()
	h := newHistory(ctx, 0)
	h.TargetBytes = defaultTargetBytes
	packer := h.NewPacker(1)
	var rows []Row
	for id := uint64(1); id <= 3; id++ {
		rows = append(rows, Row{Chain: Chain{ID: id}, End: must(packer.Add(ctx, id, EmptyAt(0), fillTo(3000))), PacksFrom: 1})
	}
	p := &Point{Name: PointName{Number: 1}, Packs: must(packer.Finish(ctx))}
	name := p.Packs[0].name(packsFolder)
	sound := must(h.getSealed(ctx, name, maxObjectBytes, nil))
	flipped := func(at int) []byte {
		b := slices.Clone(sound)
		b[at] ^= 1
		return b
	}
	for what, c := range map[string]struct {
		content []byte
		isLost  [3]bool
	}{
		"a bit in the middle": {flipped(len(sound) / 2), [3]bool{false, true, false}},
		"a bit in the list":   {flipped(headerBytes), [3]bool{true, true, true}},
		"a bit of the key id": {flipped(len(objectMagic)), [3]bool{true, true, true}},
		"the end is cut":      {sound[:len(sound)-9], [3]bool{false, false, true}},
		"it is empty":         {nil, [3]bool{true, true, true}},
	} {
		must(0, h.Store.Put(ctx, name, c.content))
		for _, p.Partitions = range []int{1, 100} { // replicas must agree, whether they read whole packs or not
			for i, row := range rows {
				_, err := h.ReadAround(ctx, p, []Log{{Row: &row, Visit: func([]byte) error { return nil }}}, nil)
				want := map[bool]string{true: "0-3000"}[c.isLost[i]]
				if got := gapsOf(ctx, h.Bucket, p, row); got != want || IsLost(err) != c.isLost[i] {
					t.Errorf("%s, log %d: got the gaps %q, and without Skip the error %v; want %q", what, i, got, err, want)
				}
			}
		}
	}
}

func TestOnlyALossIsSkipped(t *testing.T) {
	ctx := t.Context()
	h := newHistory(ctx, 8)
	rotated := newBucket(h.Store, otherKey)
	must(0, rotated.PutDescriptor(ctx, must(h.Descriptor(ctx))))
	denied := &troubledStore{Store: h.Store, trouble: func(int, []byte) error { return errors.New("denied") }}
	for want, b := range map[string]*Bucket{
		"lacks its key": rotated, "there is no backup": newBucket(&store.Memory{}, testKey), "denied": newBucket(denied, testKey),
	} {
		if got := gapsOf(ctx, b, h.points[7], h.row); !strings.Contains(got, want) {
			t.Errorf("got %q, want an error with %q", got, want)
		}
	}
}

// troubledStore passes each download to trouble, with the number of the earlier ones of that object.
type troubledStore struct {
	store.Store
	trouble func(earlier int, content []byte) error

	mu    sync.Mutex
	reads map[string]int
}

func (s *troubledStore) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	content, err := s.Store.Get(ctx, name, limit, buffer)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	if s.reads == nil {
		s.reads = map[string]int{}
	}
	earlier := s.reads[name]
	s.reads[name]++
	s.mu.Unlock()
	return content, s.trouble(earlier, content)
}

func TestEachTransferIsRetriedByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t.Context(), 8)
		s := &troubledStore{Store: h.Store, trouble: func(earlier int, content []byte) error {
			if earlier == 0 {
				return errors.New("the connection is reset")
			}
			if earlier < 5 {
				content[headerBytes+earlier] ^= 1
			}
			return nil
		}}
		if got := gapsOf(t.Context(), newBucket(s, testKey).Retrying(Briefly), h.points[7], h.row); got != "" {
			t.Errorf("got %q, want all records", got)
		}
		if got := s.reads[h.points[5].Packs[0].name(packsFolder)]; got != 6 {
			t.Errorf("the first pack was read %d times, want 6, of which 5 fail", got)
		}
	})
}

func TestOneLogUsesSeveralRequestsAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForked(t.Context(), 1, 5*transfers, true)
		s := &troubledStore{Store: f.Store, trouble: func(int, []byte) error {
			time.Sleep(time.Second)
			return nil
		}}
		begin := time.Now()
		got := gapsOf(t.Context(), newBucket(s, testKey), f.points[0], f.row)
		if took := time.Since(begin); got != "" || took != 6*time.Second {
			t.Errorf("got the gaps %q after %s, want none after the list and five rounds of a second", got, took)
		}
	})
}
