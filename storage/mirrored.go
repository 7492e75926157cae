package storage

import (
	"slices"
	"sort"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// AppendMirrored appends batches of another cluster with their offsets, as the leader in an epoch. It writes
// this epoch into them, since the replicas find by the epochs where their logs diverge. Otherwise it is like
// [Log.AppendAsFollower]. The log keeps a producer of these batches only while its transaction is open.
// If the log does not end at end, it refuses with OFFSET_OUT_OF_RANGE.
func (l *Log) AppendMirrored(batches []byte, epoch wire.LeaderEpoch, end wire.Offset) (Appended, wire.ErrorCode, error) {
	for rest := batches; len(rest) > 0; {
		h, after, err := batch.Next(rest)
		if err != nil {
			return Appended{}, wire.ErrCorruptMessage, nil
		}
		h.SetLeaderEpoch(epoch)
		rest = after
	}
	return l.appendInSpans(batches, func(part []byte) (Appended, wire.ErrorCode, error) {
		r, code, err := l.appendMirroredSpan(part, end)
		end = r.Last + 1
		return r, code, err
	})
}

func (l *Log) appendMirroredSpan(batches []byte, end wire.Offset) (Appended, wire.ErrorCode, error) {
	l.mu.Lock()
	if l.End() != end {
		l.mu.Unlock()
		return Appended{}, wire.ErrOffsetOutOfRange, nil
	}
	r, code, err := l.appendFollowerLocked(batches, nil, nil)
	mustSync := l.syncer.mustSyncLocked()
	l.mu.Unlock()
	if r.Bytes > 0 && mustSync {
		l.RequestSync()
	}
	return r, code, err
}

// OpenTransactions returns the producers that have an open transaction, the oldest transaction first.
func (l *Log) OpenTransactions() []Producer {
	if l.transactions.unstableCount.Load() == 0 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.transactions.mu.Lock()
	open := slices.Clone(l.transactions.mu.open)
	l.transactions.mu.Unlock()
	var list []Producer
	for _, t := range open {
		if p := l.mu.producers.states[t.id]; p != nil {
			list = append(list, p.describe())
		}
	}
	return list
}

// EpochEndForClients is [Log.EpochEndOffset] for consumers, which may have their epoch from the source of a
// mirror. The log does not know where such an epoch ends. But it has the source's records up to the offset at
// which it became writable, so that offset is the result.
func (l *Log) EpochEndForClients(epoch wire.LeaderEpoch) (wire.LeaderEpoch, wire.Offset) {
	end := l.End()
	found, at := l.epochs.endOffset(epoch, end)
	l.epochs.mu.Lock()
	defer l.epochs.mu.Unlock()
	entries := l.epochs.mu.entries
	i := sort.Search(len(entries), func(i int) bool { return entries[i].epoch > epoch })
	if found == wire.NoLeaderEpoch || i == len(entries) || entries[i].epoch.InSameRange(epoch) {
		return found, at
	}
	for _, e := range entries[i:] {
		if !e.epoch.IsMirrored() {
			return epoch, e.start
		}
	}
	return epoch, end
}
