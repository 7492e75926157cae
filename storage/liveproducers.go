package storage

import (
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// LiveProducers returns the producers that a copy of the batches from an offset on has to remember.
// It returns nil if that may be all. It does not wait for the log's lock.
func (s Source) LiveProducers(from wire.Offset) *logcopy.LiveProducers {
	if live := s.Log.liveProducers.Load(); from < live.Below() {
		return live
	}
	return nil
}

// publishProducersLocked is called after producers may have been forgotten. A damaged log publishes
// none, since it has not read the batches after the damage.
func (l *Log) publishProducersLocked() {
	if l.suspect.damagedAt != noOffset {
		l.liveProducers.Store(nil)
		return
	}
	l.liveProducers.Store(logcopy.NewLiveProducers(l.End(), slices.Collect(maps.Keys(l.mu.producers.states))))
}

// inheritProducersLocked is called after batches were copied. It lets this log pass on what its
// source has forgotten.
func (l *Log) inheritProducersLocked(ofSource *logcopy.LiveProducers) {
	if live := ofSource.UpTo(l.End()); live.Below() > l.liveProducers.Load().Below() {
		l.liveProducers.Store(live)
	}
}
