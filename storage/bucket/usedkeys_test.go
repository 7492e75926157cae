package bucket

import (
	"errors"
	"slices"
	"testing"
)

func TestAKeyWithAMarkerIsOneOfTheBackup(t *testing.T) {
	ctx := t.Context()
	h := newHistory(ctx, 2)
	rotated := newBucket(h.Store, otherKey)
	if _, err := rotated.Descriptor(ctx); err == nil {
		t.Fatal("an unused key opens the backup; want an error")
	}
	must(0, rotated.PutKeyMarker(ctx))
	if d, err := rotated.Descriptor(ctx); err != nil || !slices.Contains(d.Keys, rotated.Keys[0].ID) {
		t.Fatalf("got the keys %v and the error %v, want the marked key", d.Keys, err)
	}

	p := &Point{Name: PointName{Number: 3, ID: 1}, Metadata: must(rotated.PutMetadata(ctx, 3, []byte("content")))}
	must(0, rotated.PutPoint(ctx, p))
	_, loss := h.Metadata(ctx, p)
	if err := h.checkSkippable(ctx, loss); !errors.Is(err, ErrUnknownKey) {
		t.Errorf("without the marked key, its object gives %v; want that it is not skipped as corrupt", err)
	}

	must(0, h.Store.Delete(ctx, keysFolder+rotated.Keys[0].ID))
	if _, err := rotated.Descriptor(ctx); err != nil {
		t.Errorf("after the loss of the marker, got the error %v; want that the newest point proves the key", err)
	}
}
