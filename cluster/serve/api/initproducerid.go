package api

import (
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

var initProducerIDHandler = handle(message.KeyInitProducerID, func(b *Broker, r *listen.Request, m *message.InitProducerIDRequest) message.Response {
	fail := func(code wire.ErrorCode) message.Response {
		return &message.InitProducerIDResponse{ErrorCode: code, ProducerID: wire.NoProducerID, ProducerEpoch: -1, OngoingTxnProducerID: -1, OngoingTxnProducerEpoch: -1}
	}
	switch {
	case m.TransactionalID != nil && !b.may(r, auth.Write, auth.TransactionalID, *m.TransactionalID):
		return fail(wire.ErrTransactionalIDAuthorizationFailed)
	case m.TransactionalID == nil && !b.mayOnAny(r, auth.Write, auth.Topic) && !b.mayCluster(r, auth.IdempotentWrite):
		return fail(wire.ErrClusterAuthorizationFailed)
	case m.TransactionalID != nil && *m.TransactionalID == "":
		return fail(wire.ErrInvalidRequest)
	case m.TransactionalID != nil:
		admit := func() bool { return b.admitTransactionalID(r, *m.TransactionalID) }
		b.Transactions.InitProducerIDIf(admit, r.Header.Version, m, func(a *message.InitProducerIDResponse) { r.Reply(a) })
		return nil
	case (m.ProducerID == wire.NoProducerID) != (m.ProducerEpoch == -1):
		return fail(wire.ErrInvalidRequest)
	}
	r.BeginWait()
	ctx, cancel := b.waitContext(r, boundedTimeout(adminTimeoutMs))
	defer cancel()
	id, err := b.ProducerIDs.Next(ctx)
	if err != nil {
		b.Log.Warn("could not get a producer id", "error", err)
		// Kafka returns this error too. All clients try again after it, while old clients would
		// give up after REQUEST_TIMED_OUT.
		return fail(wire.ErrCoordinatorLoadInProgress)
	}
	return &message.InitProducerIDResponse{ProducerID: id, OngoingTxnProducerID: -1, OngoingTxnProducerEpoch: -1}
})
