package backup

import (
	"cmp"
	"sort"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/descriptors"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// maxTailFiles bounds the files that deleted topics keep open.
	maxTailFiles = 4000
	// maxTailBytes is how far the backup of a log may be behind at its deletion.
	maxTailBytes = 256 << 20
)

// tailFileLimit lowers maxTailFiles in a process with few descriptors. KeepTail would otherwise wait
// for a descriptor, while only the release of a tail can free one.
func tailFileLimit() int { return min(cmp.Or(descriptors.Limit()/5, maxTailFiles), maxTailFiles) }

// tail is the end of a deleted partition's log, which its last leader keeps for the next point.
type tail struct {
	partition *replica.Partition
	epoch     wire.LeaderEpoch
	log       *ledLog
	from, end wire.Offset
	pin       *storage.Pin // of the records between these; nil: there are none
	files     int
	expiry    *time.Timer
}

// KeepTail is called when a partition that this broker has led is deleted, before its log is closed.
func (s *Service) KeepTail(p *replica.Partition, epoch wire.LeaderEpoch) {
	if !s.hasBucket() {
		return
	}
	l, log := s.leader, p.Log()
	l.mu.Lock()
	defer l.mu.Unlock()
	// No other replica will lead, so the records above the high watermark are final too.
	t := &tail{partition: p, epoch: epoch, log: l.logs[p.ID], from: log.LocalStart(), end: log.End()}
	if t.log == nil {
		t.log = &ledLog{}
	}
	if t.log.isKeptOut {
		return
	}
	if row := &t.log.row; (source{log, epoch, t.end}).continues(&row.Chain, row.End) {
		t.from = row.End.Offset
	}
	if from := t.from; from < t.end && log.BytesFrom(from) > maxTailBytes {
		t.from += wire.Offset(sort.Search(int(t.end-from), func(i int) bool { return log.BytesFrom(from+wire.Offset(i)) <= maxTailBytes }))
	}
	if t.from < t.end {
		var ok bool
		t.pin = storage.Source{Log: log}.Pin(t.from, t.end)
		if t.files, ok = t.pin.Detach(tailFileLimit() - l.tailFiles); !ok {
			t.pin.Release()
			return
		}
		l.tailFiles += t.files
	}
	t.expiry = time.AfterFunc(tailLimit, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.dropTailLocked(p.ID)
	})
	l.tails[p.ID] = t
	l.hasTails.Store(true)
}

func (l *leader) dropTailLocked(id wire.TopicIDPartition) {
	t := l.tails[id]
	if t == nil {
		return
	}
	delete(l.tails, id)
	l.hasTails.Store(len(l.tails) > 0)
	if t.expiry.Stop(); t.pin != nil {
		l.tailFiles -= t.files
		t.pin.Release()
	}
}

// dropTails ends the tails for which isOver is true.
func (l *leader) dropTails(isOver func(wire.TopicID) bool) {
	if !l.hasTails.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.tails {
		if isOver(id.Topic) {
			l.dropTailLocked(id)
		}
	}
}
