package tier_test

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

func TestTheNewestPieceHidesNoOther(t *testing.T) {
	w := newWorld(t, 2)
	for deadline := wait.NewDeadline(t); w.log.LocalStart() < 50; {
		deadline.Check("the local log starts at %d, want 50", w.log.LocalStart())
		w.append()
		w.upload()
		w.moveToTier()
	}
	place := must(bucket.DecodePlace(w.log.Tiers().Remote().Place))
	pieces := must(w.bucket.Pieces(t.Context(), &w.chain))
	newest := slices.IndexFunc(pieces, func(p bucket.Piece) bool { return p.Ref == place.Last })
	must(0, w.bucket.Store.Put(t.Context(), pieces[newest].Name(), []byte("damaged")))
	w.newReader()
	for i, p := range pieces[:newest+1] {
		part, code, err := w.log.Tiers().AwaitAny(t.Context(), storage.Request{From: p.From, UpTo: p.To, MinOneBatch: true})
		isRead := err == nil && code == wire.ErrNone
		if isRead {
			part.Slice.Release()
		}
		if isRead != (i < newest) {
			t.Errorf("piece %d: got %v and the error %v, want one only for piece %d", i, code, err, newest)
		}
	}
}
