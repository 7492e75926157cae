package api

import (
	"strconv"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// These are Kafka's endpoint types in DescribeCluster (KIP-919).
const endpointBrokers, endpointControllers = 1, 2

var describeClusterHandler = handle(message.KeyDescribeCluster, func(b *Broker, r *listen.Request, m *message.DescribeClusterRequest) message.Response {
	image := b.Controller.Image()
	a := &message.DescribeClusterResponse{EndpointType: endpointBrokers, ControllerID: wire.NoBroker, ClusterAuthorizedOperations: operationsOmitted}
	switch {
	case m.Registry != "" && b.Registry != nil:
		a.Registry = b.serveRegistry(r, m.Registry)
		return a
	case m.Clients != "" && b.Clients != nil:
		b.reportClients(r, m.Clients, a)
		return a
	case m.CheckRecord != "":
		a.CheckRecord, a.ErrorCode = b.checkRecord(r, m.CheckRecord)
		return a
	case m.Schedules != "" && b.Schedules != nil:
		a.Schedules, a.ErrorCode = b.describeSchedules(r, m.Schedules)
		return a
	case m.Timers != "" && b.Schedules != nil:
		a.Timers, a.ErrorCode = b.listTimers(r, m.Timers)
		return a
	case m.EndpointType == endpointControllers:
		a.ErrorCode, a.ErrorMessage = wire.ErrMismatchedEndpointType, textOrNil("The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER")
		return a
	case m.EndpointType != endpointBrokers:
		a.ErrorCode, a.ErrorMessage = wire.ErrUnsupportedEndpointType, textOrNil("Unsupported endpoint type "+strconv.Itoa(int(m.EndpointType)))
		return a
	}
	a.ClusterID, a.ControllerID = image.ClusterID(), b.controllerID(image, r.Listener())
	if m.IncludeClusterAuthorizedOperations {
		a.ClusterAuthorizedOperations = b.allowedClusterOperations(r)
	}
	if m.WithHistory && b.mayClusterQuietly(r, auth.Describe) {
		mayDescribe := func(group, topic string) bool {
			return b.mayQuietly(r, auth.Describe, auth.Group, group) && b.mayQuietly(r, auth.Describe, auth.Topic, topic)
		}
		a.History = admincall.History.Response.Encode(b.Metrics.History(mayDescribe))
		if l, ok := b.Metrics.LargestLag(mayDescribe); ok {
			a.LargestLag = admincall.LargestLag.Encode(admincall.GroupLag{Group: l.Group, Records: l.Records})
		}
	}
	if m.WithNotes && b.mayClusterQuietly(r, auth.Describe) {
		a.Notes = brokerNotes(image)
	}
	image.Brokers(func(i *metadata.BrokerInfo) bool {
		e, ok := listenerEndpoint(i, r.Listener())
		if ok && (!i.Fenced || m.IncludeFencedBrokers) {
			a.Brokers = append(a.Brokers, message.DescribeClusterResponseBroker{BrokerID: i.Broker, Host: e.Host, Port: int32(e.Port), Rack: i.Rack, IsFenced: i.Fenced})
		}
		return true
	})
	return a
})

// brokerNotes returns the controller's notes about brokers as JSON, or "" if there are none.
func brokerNotes(m *metadata.Image) string {
	var notes []admincall.BrokerNote
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		unreached := control.UnreachedNote(m, b)
		n := admincall.BrokerNote{Broker: int32(b.Broker), Internal: b.Internal, Reason: unreached.Reason, Failure: control.FailureOf(m, b.Broker)}
		n.Cordoned = control.Cordoned(m, b)
		for _, id := range unreached.Callers {
			n.Callers = append(n.Callers, int32(id))
		}
		if s := control.SuccessorOf(m, b); s != nil {
			n.Successor = new(int32(s.Broker))
		}
		if s, isAside := control.SlowNoteOf(m, b.Broker); isAside {
			n.Slow = &admincall.SlowNote{Cause: string(s.Cause), DelayMs: s.DelayMs, OthersMs: s.OthersMs, ProbationMs: s.RejoinWait().Milliseconds()}
		}
		if s, isOnProbation := control.ProbationOf(m, b.Broker); isOnProbation {
			n.ProbationLeftMs = max(s.Probation().Milliseconds()-s.KeptUpMs, 1)
		}
		if len(n.Callers) > 0 || n.Successor != nil || n.Slow != nil || n.ProbationLeftMs > 0 || n.Failure != "" || n.Cordoned {
			notes = append(notes, n)
		}
		return true
	})
	if len(notes) == 0 {
		return ""
	}
	return admincall.BrokerNotes.Response.Encode(notes)
}
