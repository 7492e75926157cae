package api

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// While some brokers may still run an older kraftgo, transactions are refused. A transactional
// producer then gets a message that says what to do. The response to InitProducerId has no field
// for a message. So its error code is one after which clients send FindCoordinator, and the
// response to that has the message.
func TestTransactionalProducersGetTheReasonOfTheirRefusal(t *testing.T) {
	b := newTestBroker(t)
	id := "payments"
	initialized := b.call(&message.InitProducerIDRequest{TransactionalID: &id, ProducerID: wire.NoProducerID, ProducerEpoch: -1}, 4).(*message.InitProducerIDResponse)
	if initialized.ErrorCode != wire.ErrCoordinatorNotAvailable {
		t.Errorf("InitProducerId: error %v, want COORDINATOR_NOT_AVAILABLE", initialized.ErrorCode)
	}
	found := b.call(&message.FindCoordinatorRequest{KeyType: coordinatorTransaction, CoordinatorKeys: []string{id}}, 4).(*message.FindCoordinatorResponse)
	coordinator, text := found.Coordinators[0], ""
	if coordinator.ErrorMessage != nil {
		text = *coordinator.ErrorMessage
	}
	if coordinator.ErrorCode != wire.ErrInvalidRequest || !strings.Contains(text, "kraftgo cluster upgrade finalize") {
		t.Errorf("FindCoordinator: error %v with the message %q, want INVALID_REQUEST with the command to run", coordinator.ErrorCode, text)
	}
}
