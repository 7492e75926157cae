package api

import (
	"sync/atomic"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// RackTraffic counts the bytes of records that this broker has sent directly to other racks.
type RackTraffic struct {
	Replication atomic.Int64
	Consumers   atomic.Int64 // only those that name their rack
}

// rackCounter returns the counter for the records of a fetch; nil: they are not known to leave the rack.
func (f *fetch) rackCounter(m *message.FetchRequest) *atomic.Int64 {
	b := f.broker
	if b.Rack == nil {
		return nil
	}
	if f.follower == wire.NoBroker {
		if m.RackID == "" || m.RackID == *b.Rack {
			return nil
		}
		return &b.RackTraffic.Consumers
	}
	if f.isFullFetch { // a follower keeps its rack for longer than its session
		f.session.CrossesRacks = b.Controller.Image().Broker(f.follower).IsOutside(b.Rack)
	}
	if !f.session.CrossesRacks {
		return nil
	}
	return &b.RackTraffic.Replication
}
