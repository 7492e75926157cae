package control

import (
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// Room decides which disks can take the replicas that replace lost ones. A full disk would stop a
// second broker while the first is missing. A nil Room has room everywhere.
type Room struct {
	loads       loads
	diskPercent int
	arriving    map[string]int64        // bytes of the replicas that are being added, by diskKey
	yielding    map[wire.BrokerID]int64 // see [LoadReport]
	// Refused has the brokers that were passed over since their disks are too full, or not known.
	Refused []wire.BrokerID
}

// NewRoom returns the room that the brokers have reported at the metadata m. No disk is to get fuller
// than diskPercent.
func NewRoom(m *metadata.Image, reports map[wire.BrokerID]LoadReport, diskPercent int) *Room {
	r := &Room{diskPercent: diskPercent, arriving: map[string]int64{}, yielding: map[wire.BrokerID]int64{}}
	for id, report := range reports {
		r.yielding[id] = report.Yielding
	}
	r.loads.update(time.Time{}, m, reports)
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			// A part of such a replica may be on the disk already, so this errs on the safe side.
			for _, id := range without(t.Partitions[i].Adding, t.Partitions[i].ISR) {
				r.take(id, wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)})
			}
		}
		return true
	})
	return r
}

// fits reports whether a broker's disk has room for a replica of a partition.
func (r *Room) fits(id wire.BrokerID, p wire.TopicIDPartition) bool {
	if r == nil {
		return true
	}
	d, isReported := r.loads.disks[id]
	bytes := r.loads.of(p.Topic, p.Partition).bytes
	if yielding := r.yielding[id]; yielding > 0 && d.Total > 0 {
		// The report does not say which of several disks has these files, so they count for each
		// in proportion to its free room.
		d.MostFree += int64(float64(yielding) * float64(d.MostFree) / float64(max(d.Free, d.MostFree, 1)))
		d.Free += yielding
	}
	left := d.Free - r.arriving[r.loads.diskKey(id)] - bytes
	if isReported && d.Total <= 0 || isReported && bytes >= 0 && left >= d.Total/100*int64(100-r.diskPercent) && (d.MostFree == 0 || bytes < d.MostFree) {
		return true
	}
	r.Refused = union(r.Refused, []wire.BrokerID{id})
	return false
}

// take counts a replica of a partition as arriving on a broker.
func (r *Room) take(id wire.BrokerID, p wire.TopicIDPartition) {
	if r != nil {
		r.arriving[r.loads.diskKey(id)] += max(0, r.loads.of(p.Topic, p.Partition).bytes)
	}
}
