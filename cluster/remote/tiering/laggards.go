package tiering

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// A leader asks for pieces when a follower has been out of sync for lagPatience, and again every lagRepeat.
const (
	lagPatience = 10 * time.Second
	lagRepeat   = 5 * time.Minute
)

// laggards is what a leader does for followers that are out of sync. Their disks may be full of
// records that only packs have, and a leader with room would not make a piece of these for a day.
type laggards struct {
	awaited wire.Offset // up to which they may wait for pieces
	nextAt  time.Time   // when awaited is raised; zero: all are in sync
}

func (l *laggards) note(now time.Time, hasLaggard bool, highWatermark wire.Offset) {
	switch {
	case !hasLaggard:
		*l = laggards{}
	case l.nextAt.IsZero():
		l.nextAt = now.Add(lagPatience)
	case !now.Before(l.nextAt):
		*l = laggards{highWatermark, now.Add(lagRepeat)}
	}
}

// hasLaggard reports whether a running broker has a replica of a partition that is out of sync.
func hasLaggard(m *metadata.Image, id wire.TopicIDPartition) bool {
	t := m.TopicByID(id.Topic)
	if t == nil || int(id.Partition) >= len(t.Partitions) {
		return false
	}
	p := &t.Partitions[id.Partition]
	return slices.ContainsFunc(p.Replicas, func(b wire.BrokerID) bool {
		return !slices.Contains(p.ISR, b) && m.Broker(b) != nil && !m.Broker(b).Fenced
	})
}
