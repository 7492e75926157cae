package api

import (
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// If the unregistered broker is running, the response to its next heartbeat says that it was
// removed, and it stops.
var unregisterBrokerHandler = handle(message.KeyUnregisterBroker, func(b *Broker, r *listen.Request, m *message.UnregisterBrokerRequest) message.Response {
	r.BeginWait()
	b.Supervisor.PrepareUnregister(m.BrokerID)
	var refusal *control.Refusal
	return b.changeMetadata(r, adminTimeoutMs, func(image *metadata.Image) (records []metadata.Record) {
		if refusal = b.Supervisor.CheckUnregister(m.BrokerID); refusal != nil {
			return nil
		}
		records, refusal = control.Unregister(image, m.BrokerID)
		return records
	}, func(failure *control.Refusal) message.Response {
		if refusal == nil {
			refusal = failure
		}
		if refusal != nil {
			return &message.UnregisterBrokerResponse{ErrorCode: refusal.Code, ErrorMessage: textOrNil(refusal.Message)}
		}
		return &message.UnregisterBrokerResponse{ErrorCode: wire.ErrNone}
	})
})
