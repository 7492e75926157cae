package quota

import (
	"net/netip"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
)

const (
	// maxConnectionWait is the longest that a connection waits for its turn. It is shorter than ten
	// seconds, because some clients close a connection on which they have got no response for ten
	// seconds.
	maxConnectionWait = 5 * time.Second
	// refusalDelay is how long a refused connection stays open. A connection is refused if its turn
	// would come only after maxConnectionWait. Without the delay, clients that connect again at
	// once would do so very often.
	refusalDelay = time.Second
)

// ConnectionLimits limits the new connections of each IP address (KIP-612). It may be used by any
// number of goroutines.
type ConnectionLimits struct{ meters *Meters }

// NewConnectionLimits returns ConnectionLimits that have counted no connections yet.
func NewConnectionLimits() *ConnectionLimits { return &ConnectionLimits{NewMeters(ConnectionRate)} }

// Admit returns for how long a new connection from an address has to wait. If ok is false, the
// connection is to be closed after this time, because too many others wait before it.
func (a *ConnectionLimits) Admit(m *metadata.Image, now time.Time, address string) (wait time.Duration, ok bool) {
	if m.QuotaCount() == 0 {
		return 0, true
	}
	limit, ok := ResolveAddressLimit(m, ConnectionRate, address)
	if !ok {
		return 0, true
	}
	if wait := a.meters.Spend(now, limit, 1); wait <= maxConnectionWait {
		return wait, true
	}
	a.meters.Spend(now, limit, -1)
	return refusalDelay, false
}

// ResolveAddressLimit returns the limit that a quota sets for an IP address; false: there is none.
// The parameter key names the quota: ConnectionRate.
func ResolveAddressLimit(m *metadata.Image, key, address string) (Limit, bool) {
	own := metadata.QuotaEntityPart{Set: true, Name: address}
	setOn := metadata.QuotaEntity{IP: own}
	rate, ok := m.QuotasOf(setOn).Value(key)
	if !ok && strings.Contains(address, ":") {
		setOn, rate, ok = resolveIPv6(m, key, address)
	}
	if !ok {
		setOn = metadata.QuotaEntity{IP: metadata.QuotaEntityPart{Set: true, Default: true}}
		rate, ok = m.QuotasOf(setOn).Value(key)
	}
	return Limit{Rate: rate, SetOn: setOn, Entity: metadata.QuotaEntity{IP: own}}, ok
}

// resolveIPv6 looks for a quota of an IPv6 address that is written in another way, such as with
// capital letters.
func resolveIPv6(m *metadata.Image, key, address string) (setOn metadata.QuotaEntity, rate float64, ok bool) {
	want, err := netip.ParseAddr(address)
	if err != nil {
		return setOn, 0, false
	}
	m.Quotas(func(q *metadata.Quotas) bool {
		if !strings.Contains(q.Entity.IP.Name, ":") {
			return true
		}
		if a, err := netip.ParseAddr(q.Entity.IP.Name); err == nil && a == want {
			setOn = q.Entity
			rate, ok = q.Value(key)
		}
		return !ok
	})
	return setOn, rate, ok
}
