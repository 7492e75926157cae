package api

import (
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/security/quota"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// partitionQuota counts the partitions that one request creates or deletes, against the quota of
// its client (KIP-599). Requests that are only validated count too, as in Kafka.
type partitionQuota struct {
	now    func() time.Time
	meters *quota.Meters // nil: no quota holds for the client
	quota  quota.Limit
	// isStrict is true if changes are refused while the client has to wait. Old clients do not know
	// the error code. Their changes are made, and they wait afterwards.
	isStrict bool

	counted int           // partitions that were admitted
	wait    time.Duration // for which the client is throttled
}

// partitionQuota returns the partitionQuota of a request, which has not counted anything yet. The
// parameter strictFrom is the first version of the request whose clients know
// THROTTLING_QUOTA_EXCEEDED.
func (b *Broker) partitionQuota(r *listen.Request, strictFrom int16) *partitionQuota {
	c := &partitionQuota{now: b.Now, isStrict: r.Header.Version >= strictFrom}
	if limit, ok := b.Quotas.partitions.limitOf(b.Controller.Image(), r); ok {
		c.quota, c.meters = limit, b.Quotas.partitions.meters
	}
	return c
}

// restart takes back what was counted. The functions that plan the change of the request call it
// first, since [Broker.changeMetadata] may call them more than once.
func (c *partitionQuota) restart() {
	if c.counted > 0 {
		c.meters.Spend(c.now(), c.quota, -float64(c.counted))
	}
	c.counted, c.wait = 0, 0
}

// withQuotaCheck restarts the count, and returns d with the quota as a condition for new
// partitions.
func (c *partitionQuota) withQuotaCheck(d control.TopicRules) control.TopicRules {
	c.restart()
	d.Admit = c.admit
	return d
}

// admit counts partitions, or returns the refusal if the client still has to wait for its quota.
func (c *partitionQuota) admit(partitions int) *control.Refusal {
	if c.meters == nil {
		return nil
	}
	if !c.isStrict {
		c.wait = c.meters.Spend(c.now(), c.quota, float64(partitions))
	} else if wait, ok := c.meters.SpendUnlessWaiting(c.now(), c.quota, float64(partitions)); !ok {
		c.wait = wait
		return &control.Refusal{Code: wire.ErrThrottlingQuotaExceeded}
	}
	c.counted += partitions
	return nil
}

// throttleMs returns for how many milliseconds the client is throttled.
func (c *partitionQuota) throttleMs() int32 { return throttleMs(c.wait) }
