package lifecycle

import (
	"context"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// ReserveSchemaIDs reserves a block of ids for the leader of the schema registry, and returns the first one.
func (c *Controller) ReserveSchemaIDs(ctx context.Context, above int32) (first int32, err error) {
	var refusal *control.Refusal
	err = c.Change(ctx, func(m *metadata.Image) (records []metadata.Record) {
		records, first, refusal = control.ReserveSchemaIDs(m, above)
		return records
	})
	if err == nil && refusal != nil {
		return 0, refusal
	}
	return first, err
}
