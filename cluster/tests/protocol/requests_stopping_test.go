package protocol

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Requests that wait for a controller do not delay the stop of a broker that has none. They get an
// error after which clients try again. If Stop reached its time limit, they would get no response.
func TestRequestsThatWaitForAControllerEndWhenTheBrokerStops(t *testing.T) {
	t.Parallel()
	controller := kraftgotest.Start(t, map[string]string{"controlled.shutdown.timeout.ms": "100"})
	n := controller.Join(nil)
	controller.Stop()

	send := func(version int16, m message.Request) *nodetest.RawClient {
		c := nodetest.DialRaw(t, n)
		c.Send(version, m)
		name := `kraftgo_requests_total{request="` + message.Name(m.APIKey()) + `"}`
		wait.Until(t, "the broker has read the request", func() bool { return nodetest.Metric(t, n, name) > 0 })
		return c
	}
	find := send(4, &message.FindCoordinatorRequest{CoordinatorKeys: []string{"a", "b"}})
	create := send(5, &message.CreateTopicsRequest{TimeoutMs: 60_000, Topics: []message.CreateTopicsRequestTopic{{Name: "t", NumPartitions: 1, ReplicationFactor: 1}}})
	n.Stop()

	var found message.FindCoordinatorResponse
	if find.Read(4, &found); len(found.Coordinators) != 2 || found.Coordinators[1].ErrorCode != wire.ErrCoordinatorNotAvailable {
		t.Errorf("FindCoordinator: got %+v, want COORDINATOR_NOT_AVAILABLE for both keys", found)
	}
	var created message.CreateTopicsResponse
	if create.Read(5, &created); len(created.Topics) != 1 || created.Topics[0].ErrorCode != wire.ErrNotController && created.Topics[0].ErrorCode != wire.ErrRequestTimedOut {
		t.Errorf("CreateTopics: got %+v, want NOT_CONTROLLER or REQUEST_TIMED_OUT", created)
	}
}
