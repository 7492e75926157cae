package api

import (
	"net"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/admin/clients"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// This file counts requests for the list of clients, and serves those about the metrics of clients (KIP-714).

// trackRequest counts a request for its client. A connection gets its client with the first request after ApiVersions
// and the login, and keeps it.
func (b *Broker) trackRequest(r *listen.Request, m message.Request) {
	if r.Header.Key == message.KeyAPIVersions || b.Clients == nil || r.IsRelayed() {
		return
	}
	if _, isTracked := r.State.(*clients.Connection); !isTracked {
		if _, isBroker := r.Transport().(interface{ PeerBroker() wire.BrokerID }); isBroker {
			return
		}
		caller := r.Caller()
		library, _ := r.Software()
		_, port, _ := net.SplitHostPort(r.RemoteAddr()) // "" if it has none
		r.State = b.Clients.Connect(r.Context(), clientreport.Key{
			ClientID: caller.ClientID, User: caller.Principal.Name, Address: caller.Host, Library: library, Version: r.SoftwareVersion(),
		}, port)
	}
	if c := r.State.(*clients.Connection).Client; c != nil {
		r.Account = c
		c.CountRequest(len(r.Body))
		c.Note(clients.Joins, groupOf(m))
	}
}

// clientOf returns the client for which a request counts, or nil.
func clientOf(r *listen.Request) *clients.Client {
	c, _ := r.Account.(*clients.Client)
	return c
}

// groupOf returns the group for which a consumer or a transaction sends a request, or "".
func groupOf(m message.Request) string {
	switch m := m.(type) {
	case *message.JoinGroupRequest:
		return m.GroupID
	case *message.HeartbeatRequest:
		return m.GroupID
	case *message.ConsumerGroupHeartbeatRequest:
		return m.GroupID
	case *message.ShareGroupHeartbeatRequest:
		return m.GroupID
	case *message.StreamsGroupHeartbeatRequest:
		return m.GroupID
	case *message.OffsetCommitRequest:
		return m.GroupID
	case *message.TxnOffsetCommitRequest:
		return m.GroupID
	}
	return ""
}

// noteTopic notes that the client of a request uses a topic, which has a name or else an id.
func (b *Broker) noteTopic(r *listen.Request, use clients.Use, name string, id wire.TopicID) {
	c := clientOf(r)
	if c != nil && name == "" {
		if t := b.Controller.Image().TopicByID(id); t != nil {
			name = t.Name
		}
	}
	c.Note(use, name)
}

// countRelayed counts the error codes in the controller's response to a relayed request.
func countRelayed(r *listen.Request, frame []byte) {
	if c := clientOf(r); c != nil {
		response := message.NewRequest(r.Header.Key).NewResponse()
		if _, body, err := message.SplitResponse(frame, r.Header.Key, r.Header.Version); err == nil && response.Decode(body, r.Header.Version) == nil {
			c.CountResponse(response)
		}
	}
}

// reportClients answers a call of [admincall.Clients] in a DescribeCluster request.
func (b *Broker) reportClients(r *listen.Request, query string, a *message.DescribeClusterResponse) {
	if !b.mayCluster(r, auth.Describe) {
		a.ErrorCode = wire.ErrClusterAuthorizationFailed
		return
	}
	q, err := admincall.Clients.Request.Decode(query)
	if err != nil {
		a.ErrorCode, a.ErrorMessage = wire.ErrInvalidRequest, textOrNil("The query for clients is not valid: "+err.Error())
		return
	}
	r.AwaitMemory()
	r.BeginLongWork()
	a.Clients = admincall.Clients.Response.Encode(b.Clients.Report(q, clients.Visible{
		Topic: func(name string) bool { return b.mayQuietly(r, auth.Describe, auth.Topic, name) },
		Group: func(name string) bool { return b.mayQuietly(r, auth.Describe, auth.Group, name) },
	}))
}

func (b *Broker) metricsRules(m *metadata.Image) clients.Rules {
	s := &b.settingsIn(m).Clients
	return clients.Rules{Image: m, HasDefaults: s.AsksForMetrics, MaxBytes: s.MetricsMaxBytes}
}

var getTelemetrySubscriptionsHandler = handle(message.KeyGetTelemetrySubscriptions, func(b *Broker, r *listen.Request, m *message.GetTelemetrySubscriptionsRequest) message.Response {
	c, ok := r.State.(*clients.Connection)
	if !ok {
		return &message.GetTelemetrySubscriptionsResponse{ErrorCode: wire.ErrInvalidRequest}
	}
	return c.Subscribe(b.metricsRules(b.Controller.Image()), m)
})

var pushTelemetryHandler = handle(message.KeyPushTelemetry, func(b *Broker, r *listen.Request, m *message.PushTelemetryRequest) message.Response {
	c, ok := r.State.(*clients.Connection)
	if !ok {
		return &message.PushTelemetryResponse{ErrorCode: wire.ErrInvalidRequest}
	}
	return &message.PushTelemetryResponse{ErrorCode: c.Push(b.metricsRules(b.Controller.Image()), m)}
})

// decodeNullPush decodes a push whose metrics are null as an empty one, and reports whether body is
// such a push. The protocol forbids null there, but librdkafka sends it if it has none of the
// metrics. Closing its connection would make it write the records in flight twice.
func decodeNullPush(m message.Request, body []byte, version int16) bool {
	const (
		lengthAt    = 16 + 4 + 1 + 1 // after the instance, the subscription, Terminating and the compression
		null, empty = 0, 1           // as compact lengths
	)
	if m.APIKey() != message.KeyPushTelemetry || len(body) <= lengthAt || body[lengthAt] != null {
		return false
	}
	mended := slices.Clone(body)
	mended[lengthAt] = empty
	return m.Decode(mended, version) == nil
}
