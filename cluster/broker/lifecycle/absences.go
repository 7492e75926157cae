package lifecycle

import (
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// Absences has the time at which each absent broker became absent. A broker is absent while it is
// fenced or unregistered. The metadata has no times, so every node notes by its own clock when such
// a change arrived. A node that becomes the controller uses the times that it has noted before. A
// node that starts, or installs a snapshot of the metadata, does not know the earlier times, and
// counts from then on. Any goroutine may use an Absences; the zero value is ready.
type Absences struct {
	mu       sync.Mutex // no other mutex is locked while this one is
	byBroker map[wire.BrokerID]absence
}

type absence struct {
	epoch wire.BrokerEpoch // the broker's epoch when the absence began; 0: not known
	since time.Time
}

// Follow must be called with every new image of the metadata, in order. It notes which brokers have
// become absent since the last image, and which were unfenced. The parameter records has the
// changes since the last image. It is nil if they are not known, as after a snapshot: then all
// absences count from now.
func (a *Absences) Follow(now time.Time, m *metadata.Image, records []metadata.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if records == nil || a.byBroker == nil {
		a.byBroker = map[wire.BrokerID]absence{}
		m.Brokers(func(b *metadata.BrokerInfo) bool {
			if b.Fenced {
				a.byBroker[b.Broker] = absence{b.Epoch, now}
			}
			return true
		})
		// Unregistered brokers count only while the metadata still has replicas on them.
		for _, id := range control.UnregisteredReplicaHolders(m) {
			a.byBroker[id] = absence{since: now}
		}
	}
	for _, r := range records {
		switch r := r.(type) {
		case *metadata.RegisterBroker:
			// The broker stays fenced until it is ready. Since its process is alive now, an earlier
			// absence does not count any more, and a new one begins.
			if b := m.Broker(r.Broker); b != nil {
				a.byBroker[r.Broker] = absence{b.Epoch, now}
			}
		case *metadata.BrokerState:
			if _, isAbsent := a.byBroker[r.Broker]; !r.Fenced {
				delete(a.byBroker, r.Broker)
			} else if !isAbsent {
				a.byBroker[r.Broker] = absence{r.Epoch, now}
			}
		case *metadata.UnregisterBroker:
			if _, isAbsent := a.byBroker[r.Broker]; !isAbsent {
				a.byBroker[r.Broker] = absence{r.Epoch, now}
			}
		}
	}
}

// absentSince returns the time at which a broker became absent. It returns the parameter now if
// that time is not known, or if the broker became absent with another epoch. Epoch -1 stands for
// any epoch.
func (a *Absences) absentSince(now time.Time, id wire.BrokerID, epoch wire.BrokerEpoch) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n, isAbsent := a.byBroker[id]; isAbsent && (epoch < 0 || n.epoch == epoch) {
		return n.since
	}
	return now
}
