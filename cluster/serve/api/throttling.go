package api

import (
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/security/quota"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Quotas measures what the clients of this broker use. As in Kafka, each broker enforces the quotas
// for itself. The controller counts the partitions that clients create and delete. But a topic that
// is created on first use is counted by the broker that the client has asked for the topic.
type Quotas struct{ produced, fetched, worked, partitions *clientQuota }

// clientQuota is one quota, with what the clients have used of it.
type clientQuota struct {
	limits *quota.Resolver
	meters *quota.Meters
}

// NewQuotas returns quotas of which clients have used nothing yet.
func NewQuotas() *Quotas {
	newQuota := func(key string) *clientQuota {
		return &clientQuota{limits: quota.NewResolver(key), meters: quota.NewMeters(key)}
	}
	return &Quotas{produced: newQuota(quota.ProduceBytes), fetched: newQuota(quota.FetchBytes), worked: newQuota(quota.RequestPercentage), partitions: newQuota(quota.ControllerMutation)}
}

// QuotaUsage returns what clients have lately used of the quota with a key.
func (b *Broker) QuotaUsage(key string) []quota.Usage {
	q := b.Quotas
	byKey := map[string]*clientQuota{quota.ProduceBytes: q.produced, quota.FetchBytes: q.fetched, quota.RequestPercentage: q.worked, quota.ControllerMutation: q.partitions}
	return byKey[key].meters.Usage(b.Now())
}

// limitOf returns the quota that holds for the client of a request; false: there is none.
func (q *clientQuota) limitOf(m *metadata.Image, r *listen.Request) (quota.Limit, bool) {
	if m.QuotaCount() == 0 {
		return quota.Limit{}, false
	}
	c := r.Caller()
	return q.limits.Resolve(m, c.Principal.Name, c.ClientID)
}

// throttleMs returns the throttle time of a response for a client that has to wait. It is rounded
// up, since a client that came back earlier would get nothing again.
func throttleMs(wait time.Duration) int32 {
	return int32((wait + time.Millisecond - 1).Milliseconds())
}

// spendProduced notes that the client of a request has written records, and returns for how many
// milliseconds it is throttled. The response has the number, so that the client waits by itself.
func (b *Broker) spendProduced(r *listen.Request, bytes int) int32 {
	if bytes == 0 {
		return 0
	}
	limit, ok := b.Quotas.produced.limitOf(b.Controller.Image(), r)
	if !ok {
		return 0
	}
	return throttleMs(b.Quotas.produced.meters.Spend(b.Now(), limit, float64(bytes)))
}

// maxQuotaPerFetch limits a response to the records that the consumer's quota allows in this time.
// The consumer waits for about as long afterwards. Kafka's limit is ten seconds by default.
const maxQuotaPerFetch = 5 * time.Second

// limitByQuota limits the bytes of a consumer's fetch. If the consumer has to wait, it gets none,
// and the response is sent at once.
func (b *Broker) limitByQuota(r *listen.Request, maxBytes int) (_ int, isOverQuota bool) {
	q := b.Quotas.fetched
	limit, ok := q.limitOf(b.Controller.Image(), r)
	if !ok {
		return maxBytes, false
	}
	if q.meters.WaitTime(b.Now(), limit) > 0 {
		return 0, true
	}
	// With a limit of 0 bytes, a fetch would not wait for new records.
	return int(min(float64(maxBytes), max(1, limit.Rate*maxQuotaPerFetch.Seconds()))), false
}

// spendDelivered is spendFetched for a member of a share group. Its records are acquired, so they are sent
// in any case.
func (b *Broker) spendDelivered(r *listen.Request, size int) int32 {
	b.Metrics.FetchedBytes.Add(float64(size))
	clientOf(r).CountDelivered(size)
	q := b.Quotas.fetched
	if limit, ok := q.limitOf(b.Controller.Image(), r); ok {
		return throttleMs(q.meters.Spend(b.Now(), limit, float64(size)))
	}
	return 0
}

// spendFetched notes that a consumer gets the records in the results, and returns for how many
// milliseconds it is throttled. Other consumers that share its quota may have got records since
// limitByQuota. If the consumer has to wait because of them, spendFetched removes the records.
func (f *fetch) spendFetched() int32 {
	size := 0
	for i := range f.results {
		size += f.results[i].size
	}
	var wait time.Duration
	q := f.broker.Quotas.fetched
	if limit, ok := q.limitOf(f.broker.Controller.Image(), f.request); ok {
		if wait, ok = q.meters.SpendUnlessWaiting(f.broker.Now(), limit, float64(size)); !ok {
			f.releaseRecords()
			size = 0
		}
	}
	f.broker.Metrics.FetchedBytes.Add(float64(size))
	clientOf(f.request).CountDelivered(size)
	return throttleMs(wait)
}

// measureWork begins to measure how much work a request is, if there is a quota for that. Without
// such a quota, it does not read the clock. Requests of brokers are exempt. As in Kafka, requests
// of clients that are not authenticated yet are exempt too.
func (b *Broker) measureWork(r *listen.Request) {
	if _, isBroker := r.Transport().(interface{ PeerBroker() wire.BrokerID }); isBroker {
		return
	}
	if _, ok := b.Quotas.worked.limitOf(b.Controller.Image(), r); ok {
		r.MeasureWork(b)
	}
}

// ChargeWork implements [listen.WorkMeter].
func (b *Broker) ChargeWork(r *listen.Request, now time.Time, took time.Duration) (throttleMs int32) {
	q := b.Quotas.worked
	limit, ok := q.limitOf(b.Controller.Image(), r)
	if !ok {
		return 0
	}
	return int32(q.meters.Spend(now, limit, 100*took.Seconds()).Milliseconds())
}

// applyControllerThrottle throttles the client of a relayed request for as long as the controller's
// response says.
func (b *Broker) applyControllerThrottle(r *listen.Request, frame []byte) {
	if b.Controller.Image().QuotaCount() == 0 {
		return // so that most responses need not be decoded
	}
	_, body, err := message.SplitResponse(frame, r.Header.Key, r.Header.Version)
	if err != nil {
		return // the client reports it
	}
	response, ok := message.NewRequest(r.Header.Key).NewResponse().(message.Throttled)
	if ok && response.Decode(body, r.Header.Version) == nil {
		r.ThrottleFor(*response.ThrottleTime())
	}
}
