package bucket

import (
	"context"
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
		check := &Check{Bucket: b, Readings: len(c.masks), Limit: time.Hour}
		err := check.tryObject(t.Context(), metadataFolder, ref, true, lostOther)
		if (err != nil) != c.fails || IsLost(err) || (check.Losses.First != nil) != c.isLost {
			t.Errorf("damage %s: got the error %v and the loss %v; want %t and %t", name, err, check.Losses.First, c.fails, c.isLost)
		}
	}
}
