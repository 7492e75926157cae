package storage

import (
	"errors"
	"sync"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
)

// IsNew reports whether an append has created the log's directory, and no sync has made the
// directory durable yet. It takes no lock, so [Config.Schedule] may call it.
func (l *Log) IsNew() bool { return l.syncer.isNew.Load() }

// firstSync is the sync of a log whose directory is not durable yet. It holds Log.syncing.
type firstSync struct {
	l    *Log
	work syncWork
	file *segment.File
	err  error
}

// RunFirstSyncs runs the requested syncs of many new logs. It returns the logs for which the caller
// must still call [Log.RunSync]: those that need a sync of their own, or have requested another.
// The first sync of a log alone waits for the disk six times. Here all new logs share two calls of
// syncAll, which makes all files and names durable that were written before the call, and their
// calls of [CheckpointStore].Begin are made at the same time. If syncAll fails, all new logs are closed.
func RunFirstSyncs(logs []*Log, syncAll func() error) (more []*Log) {
	var shared []*firstSync
	for _, l := range logs {
		if s := l.syncer.beginFirstSync(); s != nil {
			shared = append(shared, s)
		} else {
			more = append(more, l)
		}
	}
	if len(shared) > 0 {
		performFirstSyncs(shared, syncAll)
	}
	for _, s := range shared {
		_ = s.l.syncer.endSync(s.work, s.file, s.err) // an error closes the log
		s.l.syncing.Unlock()
		if !s.l.syncer.syncState.CompareAndSwap(syncRunning, syncIdle) {
			more = append(more, s.l)
		}
	}
	return more
}

// beginFirstSync returns nil, and changes nothing, if the log needs a sync of its own.
func (y *syncer) beginFirstSync() *firstSync {
	l := y.log
	if !l.syncing.TryLock() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.checkOpenLocked() != nil || !l.mu.dirMade || y.dirDurable || len(y.unsynced) > 0 || len(l.snapshots.pending) > 0 || l.config.TopicID.IsZero() {
		l.syncing.Unlock()
		return nil
	}
	y.syncState.Store(syncRunning)
	s := &firstSync{l: l}
	s.work, s.file = y.takeSyncWorkLocked()
	return s
}

// performFirstSyncs keeps the order of performSync: partition.metadata gets its name when its
// content is durable, and the keeper hears of the files when their names are.
func performFirstSyncs(all []*firstSync, syncAll func() error) {
	for _, step := range []func(*firstSync) error{(*firstSync).writeUnnamedOwner, (*firstSync).nameOwner} {
		for _, s := range all {
			if s.err == nil {
				s.err = step(s)
			}
		}
		if err := syncAll(); err != nil {
			for _, s := range all {
				s.err = errors.Join(s.err, err)
			}
			return
		}
	}
	var keepers sync.WaitGroup
	for _, s := range all {
		if s.err == nil {
			keepers.Go(func() { s.err = s.l.config.Keeper.Begin() })
		}
	}
	keepers.Wait()
}

func (s *firstSync) ownerPath() string { return s.l.config.Dir + "/" + format.OwnerFile }

// writeUnnamedOwner writes the content of partition.metadata to a temporary file, which Open removes.
func (s *firstSync) writeUnnamedOwner() error {
	l := s.l
	f, err := l.config.FS.Create(s.ownerPath() + ".tmp")
	if err != nil {
		return err
	}
	_, err = f.WriteAt(format.EncodeOwner(l.config.TopicID, l.config.Partition), 0)
	return errors.Join(err, f.Close())
}

func (s *firstSync) nameOwner() error {
	return s.l.config.FS.Rename(s.ownerPath()+".tmp", s.ownerPath())
}
