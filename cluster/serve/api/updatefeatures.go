package api

import (
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// In version 0 every update is an upgrade. As in Kafka, the field AllowDowngrade of that version is
// ignored. Before version 2, the response to a successful request lists every feature of the
// request.
var updateFeaturesHandler = handle(message.KeyUpdateFeatures, func(b *Broker, r *listen.Request, m *message.UpdateFeaturesRequest) message.Response {
	var updates []control.FeatureUpdate
	for _, u := range m.FeatureUpdates {
		upgradeType := control.UpgradeType(u.UpgradeType)
		if r.Header.Version == 0 {
			upgradeType = control.Upgrade
		}
		updates = append(updates, control.FeatureUpdate{Name: u.Feature, Level: u.MaxVersionLevel, Type: upgradeType})
	}
	var refusal *control.Refusal
	return b.changeMetadata(r, m.TimeoutMs, func(image *metadata.Image) (records []metadata.Record) {
		if records, refusal = control.UpdateFeatures(image, b.ID, updates); m.ValidateOnly {
			return nil
		}
		return records
	}, func(failure *control.Refusal) message.Response {
		if refusal == nil {
			refusal = failure
		}
		if refusal != nil {
			return &message.UpdateFeaturesResponse{ErrorCode: refusal.Code, ErrorMessage: textOrNil(refusal.Message)}
		}
		a := &message.UpdateFeaturesResponse{}
		if r.Header.Version < 2 {
			for _, u := range m.FeatureUpdates {
				a.Results = append(a.Results, message.UpdateFeaturesResponseResult{Feature: u.Feature, ErrorMessage: textOrNil(wire.ErrNone.String())})
			}
		}
		return a
	})
})
