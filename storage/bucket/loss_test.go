package bucket

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

// flippingStore changes the last byte of each sealed object that it returns, by the next of its masks.
type flippingStore struct {
	store.Memory
	masks []byte
}

func (s *flippingStore) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	content, err := s.Memory.Get(ctx, name, limit, buffer)
	if err == nil && name != descriptorName {
		content[len(content)-1] ^= s.masks[0]
		s.masks = s.masks[1:]
	}
	return content, err
}

func TestOnlyDamageThatRepeatsIsALoss(t *testing.T) {
	for name, c := range map[string]struct {
		masks         []byte
		fails, isLost bool
	}{
		"in the store":     {[]byte{1, 1, 1}, false, true},
		"in two transfers": {[]byte{1, 2, 0}, false, false},
		"in each transfer": {[]byte{1, 2, 4}, true, false},
	} {
		b := newBucket(&flippingStore{masks: c.masks}, testKey)
		if err := b.PutDescriptor(t.Context(), Descriptor{}); err != nil {
			t.Fatal(err)
		}
		ref := must(b.PutMetadata(t.Context(), 1, []byte("content")))
		check := &Check{Bucket: b, Limit: time.Hour}
		err := check.tryObject(t.Context(), metadataFolder, ref, true, lostOther)
		if (err != nil) != c.fails || IsLost(err) || (check.Losses.First != nil) != c.isLost {
			t.Errorf("corruption %s: got the error %v and the loss %v; want %t and %t", name, err, check.Losses.First, c.fails, c.isLost)
		}
	}
}

// absentStore answers "not found" to the reads with the numbers from first to last.
type absentStore struct {
	store.Memory
	reads, first, last int
}

func (s *absentStore) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	s.reads++
	if s.first <= s.reads && s.reads <= s.last {
		return nil, store.ErrNotFound
	}
	return s.Memory.Get(ctx, name, limit, buffer)
}

func TestAnOutageOfAnyLengthIsNoLoss(t *testing.T) {
	for last := 1; last <= 3*lossReadings; last++ {
		b := newBucket(&absentStore{first: 1, last: last}, testKey)
		must(0, b.PutDescriptor(t.Context(), Descriptor{}))
		p := &Point{Metadata: must(b.PutMetadata(t.Context(), 1, []byte("content")))}
		if _, err := b.Metadata(t.Context(), p); IsLost(err) {
			t.Errorf("an outage of %d reads gives the loss %v", last, err)
		}
	}
}

func TestAnEmptyMountPointGetsNoObjects(t *testing.T) {
	dir := t.TempDir()
	b := newBucket(store.Directory(dir), testKey)
	_, putErr := b.PutMetadata(t.Context(), 1, []byte("content"))
	_, listErr := b.ListPoints(t.Context(), 0, 0)
	for _, err := range []error{putErr, listErr, b.PutPoint(t.Context(), &Point{})} {
		if !errors.Is(err, ErrNoBackup) {
			t.Errorf("got the error %v, want %v", err, ErrNoBackup)
		}
	}
	if entries := must(os.ReadDir(dir)); len(entries) > 0 {
		t.Errorf("the mount point has %v, want it empty", entries)
	}
}
