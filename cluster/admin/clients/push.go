package clients

import (
	"crypto/rand"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// pusher is the state of the instance that pushes on a connection.
type pusher struct {
	id       wire.UUID
	pushedAt time.Time
	hasEnded bool
}

// instance has the last push of an instance.
type instance struct {
	pushedAt, expiresAt time.Time
	metrics             []metric
	bytes               int
}

const (
	maxInstances  = 1000 // of one client
	instanceBytes = 160
	metricBytes   = 24 // besides its name
)

// Subscribe answers a client that asks what it is to push. The response offers no compression: the default metrics take
// 2 kB, and Java would load a native library for it. Counters are to be totals, so that a lost push loses nothing.
func (c *Connection) Subscribe(r Rules, m *message.GetTelemetrySubscriptionsRequest) *message.GetTelemetrySubscriptionsResponse {
	id := m.ClientInstanceID
	if id.IsZero() {
		_, _ = rand.Read(id[:]) // it never fails
	}
	o := c.orderFor(r, id)
	return &message.GetTelemetrySubscriptionsResponse{
		ClientInstanceID: id, SubscriptionID: o.id, PushIntervalMs: int32(o.interval.Milliseconds()), TelemetryMaxBytes: int32(r.MaxBytes),
		RequestedMetrics: o.prefixes, AcceptedCompressionTypes: []int8{},
	}
}

// Push takes the metrics of a client, and returns the code of the response.
func (c *Connection) Push(r Rules, m *message.PushTelemetryRequest) wire.ErrorCode {
	id, now := m.ClientInstanceID, c.tracker.now()
	if id.IsZero() || id == c.pusher.id && c.pusher.hasEnded {
		return wire.ErrInvalidRequest
	}
	o := c.orderFor(r, id)
	switch {
	case m.SubscriptionID != o.id:
		return wire.ErrUnknownSubscriptionID
	// Clients shift their pushes at random. The time counts for the connection, whatever ids it uses.
	case now.Sub(c.pusher.pushedAt) < o.interval/4 && !(m.Terminating && id == c.pusher.id):
		return wire.ErrThrottlingQuotaExceeded
	case m.CompressionType != 0:
		return wire.ErrUnsupportedCompressionType
	case len(m.Metrics) > r.MaxBytes:
		return wire.ErrTelemetryTooLarge
	}
	c.pusher = pusher{id, now, m.Terminating}
	metrics, err := decodeMetrics(m.Metrics)
	if err != nil {
		return wire.ErrInvalidRecord
	}
	if len(metrics) > 0 || !m.Terminating { // a client that closes may have dropped its metrics already
		c.Client.store(id, &instance{pushedAt: now, expiresAt: now.Add(max(3*o.interval, keepTime)), metrics: metrics})
	}
	return wire.ErrNone
}

func (i *instance) measure() int {
	i.bytes = instanceBytes
	for _, m := range i.metrics {
		if i.bytes += metricBytes; defaultNames[m.name] == "" {
			i.bytes += len(m.name)
		}
	}
	return i.bytes
}

// total returns the value of a counter, or 0 if the instance lacks it or is nil.
func (i *instance) total(name string) int64 {
	if i != nil {
		if at := slices.IndexFunc(i.metrics, func(m metric) bool { return m.name == name }); at >= 0 {
			return int64(min(max(i.metrics[at].value, 0), 1e18))
		}
	}
	return 0
}

// store replaces the metrics of an instance. If half of the budget is in use, it keeps only the default ones.
func (c *Client) store(id wire.UUID, i *instance) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.instances[id]
	c.failed.add(i.total(clientreport.FailedRecords)-last.total(clientreport.FailedRecords), i.pushedAt)
	c.retried.add(i.total(clientreport.RetriedRecords)-last.total(clientreport.RetriedRecords), i.pushedAt)
	if c.dropInstanceLocked(id); c.isClosed || len(c.instances) == maxInstances {
		return
	}
	if !c.tracker.reserve(i.measure(), budgetBytes/2) {
		i.metrics = slices.Clone(slices.DeleteFunc(i.metrics, func(m metric) bool { return defaultNames[m.name] == "" }))
		if !c.tracker.reserve(i.measure(), budgetBytes) {
			return
		}
	}
	if c.instances == nil {
		c.instances = map[wire.UUID]*instance{}
	}
	c.instances[id] = i
}

func (c *Client) dropInstanceLocked(id wire.UUID) {
	if i := c.instances[id]; i != nil {
		c.tracker.release(i.bytes)
		delete(c.instances, id)
	}
}
