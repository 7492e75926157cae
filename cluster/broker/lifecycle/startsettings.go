package lifecycle

import (
	"context"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// StartSettingsRequest reports the settings of a broker's start that the cluster may keep.
type StartSettingsRequest struct {
	Broker   wire.BrokerID         `json:"Broker"`
	Epoch    wire.BrokerEpoch      `json:"Epoch"`
	Settings control.StartSettings `json:"Settings"`
}

// Plan returns the records that the report adds to an image.
func (r StartSettingsRequest) Plan(m *metadata.Image) []metadata.Record {
	return control.NoteStartSettings(m, r.Broker, r.Epoch, r.Settings)
}

// NoteStartSettings serves a broker's report, and returns the index of the metadata that has it.
func (c *Controller) NoteStartSettings(ctx context.Context, r StartSettingsRequest) (wire.Index, error) {
	err := c.Change(ctx, r.Plan)
	return c.Image().Index(), err
}
