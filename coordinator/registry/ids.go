package registry

import (
	"context"
	"fmt"

	"github.com/kraftgo/kraftgo/wire/mutant"
)

// IDs is the part of the metadata that says which ids may have been given.
type IDs interface {
	// Reserve has the controller reserve a block of ids above an id, and above all that were reserved before.
	Reserve(ctx context.Context, above int32) (first, last int32, err error)
	// Reserved returns the highest id that is reserved, and the highest one that must not be given any more.
	Reserved() (highest, skipped int32)
}

// idBlock has the ids that one leadership may still give. Only the holder of the turn uses it.
type idBlock struct {
	source     IDs
	used, last int32
}

// take returns the next id. The parameter highest is the highest one in the log.
func (b *idBlock) take(ctx context.Context, highest int32) (int32, error) {
	if mutant.SchemaIDsFromLog.On() {
		return highest + 1, nil
	}
	_, skipped := b.source.Reserved()
	// b.used rises only after a success, since skipped falls again when an unreadable note is repaired.
	used := max(b.used, highest, skipped)
	if used >= b.last {
		first, last, err := b.source.Reserve(ctx, used)
		if err != nil {
			return 0, fmt.Errorf("reserve ids of schemas: %w", err)
		}
		used, b.last = first-1, last
	}
	b.used = used + 1
	return b.used, nil
}

// cover makes sure that an id which an import has chosen is reserved.
func (b *idBlock) cover(ctx context.Context, id int32) error {
	if highest, _ := b.source.Reserved(); id <= max(highest, b.last) {
		return nil
	}
	first, last, err := b.source.Reserve(ctx, id)
	if err != nil {
		return fmt.Errorf("reserve ids of schemas: %w", err)
	}
	b.used, b.last = first-1, last
	return nil
}
