package protocol

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// A client connects to a listener that the controller does not have, for example one that an
// operator has opened on a single node. The changes that the client requests reach the controller
// through that node.
func TestAListenerOfOneNodeServesChanges(t *testing.T) {
	t.Parallel()
	controller := kraftgotest.Start(t, nil)
	extraListener := port.Reserve(t)
	controller.Join(map[string]string{"listeners": "PLAINTEXT://" + port.Reserve(t) + ",OWN://" + extraListener, "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OWN:PLAINTEXT"})
	admin := kadm.NewClient(nodetest.ManualClient(t, []string{extraListener}))
	created, err := admin.CreateTopic(nodetest.Context(t), 1, 1, nil, "t")
	if err = errors.Join(err, created.Err); err != nil {
		t.Errorf("create a topic: %v", err)
	}
	brokers, err := admin.ListBrokers(nodetest.Context(t))
	if err != nil || len(brokers) != 1 {
		t.Errorf("the listener shows the brokers %+v (%v), want only the one that has it", brokers, err)
	}
}
