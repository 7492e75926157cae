package calls

import (
	"context"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/wire"
)

// NoteStartSettings calls [lifecycle.Controller.NoteStartSettings].
func (c *Client) NoteStartSettings(ctx context.Context, r lifecycle.StartSettingsRequest) (wire.Index, error) {
	return callControllerJSON[lifecycle.StartSettingsRequest, wire.Index](ctx, c, callStartSettings, r)
}
