package logdirs

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/wire"
)

// ErrOffline is the error for a replica in a directory that does not work.
var ErrOffline = errors.New("the replica is in a log directory that is offline")

// Add calls [disk.Disk.Add] for the directory of each replica. A new replica gets the directory
// that was chosen with [Set.Prefer], or the directory with the most free space per replica. Add
// leaves out replicas that are offline.
func (s *Set) Add(replicas ...disk.Replica) error { return s.add(replicas, (*disk.Disk).Add) }

// AddLost calls [disk.Disk.AddLost] for the directory of each replica. It chooses the directories
// as Add does.
func (s *Set) AddLost(replicas ...disk.Replica) error { return s.add(replicas, (*disk.Disk).AddLost) }

func (s *Set) add(replicas []disk.Replica, add func(*disk.Disk, ...disk.Replica) error) error {
	if len(s.others) == 0 {
		return add(s.first, replicas...)
	}
	byDisk := map[*disk.Disk][]disk.Replica{}
	var places []*place // read when the first new replica comes
	for _, r := range replicas {
		if s.IsOffline(r.Key()) {
			continue
		}
		d := s.holder(r.Key())
		if d == nil {
			if places == nil {
				places = s.places()
			}
			d = s.choose(places, r.DirName())
		}
		byDisk[d] = append(byDisk[d], r)
	}
	var errs []error
	for d, list := range byDisk {
		errs = append(errs, add(d, list...))
	}
	return errors.Join(errs...)
}

// place is a directory that can get new replicas.
type place struct {
	disk     *disk.Disk
	free     float64 // bytes
	replicas int
}

// places returns the directories that can get new replicas. If there is none, it returns the first
// directory.
func (s *Set) places() []*place {
	var all []*place
	for _, d := range s.working() {
		if s.options.MayPlace == nil || s.options.MayPlace(d.Dir()) {
			all = append(all, &place{d, float64(freeBytes(d.Dir())), len(d.Replicas())})
		}
	}
	// A full directory may have the most bytes free: its reserve may be larger, or it may lack inodes.
	if roomy := slices.DeleteFunc(slices.Clone(all), func(p *place) bool { return p.disk.Room().IsFull() }); len(roomy) > 0 {
		return roomy
	}
	if len(all) == 0 {
		all = append(all, &place{disk: s.first})
	}
	return all
}

// choose returns the directory for a new replica, and counts the replica there.
func (s *Set) choose(places []*place, name string) *disk.Disk {
	s.mu.Lock()
	preferred := s.preferred[name]
	delete(s.preferred, name)
	s.mu.Unlock()
	best, most := places[0], -1.0
	for _, p := range places {
		if p.disk.Dir() == preferred {
			best = p
			break
		}
		if share := p.free / float64(p.replicas+1); share > most {
			best, most = p, share
		}
	}
	best.replicas++
	return best.disk
}

// Prefer chooses the directory for a replica that does not exist yet. The broker forgets the choice
// when it stops, as Kafka does.
func (s *Set) Prefer(replica wire.TopicPartition, path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.preferred[replica.String()] = path
}

// Room returns the guard of the disk that has a replica, or nil.
func (s *Set) Room(key wire.TopicIDPartition) *room.Guard {
	if d := s.holder(key); d != nil {
		return d.Room()
	}
	return nil
}

// FreeingBytes is [disk.Disk.FreeingBytes] for the directory at a path.
func (s *Set) FreeingBytes(path string) int64 {
	if d := s.workingAt(path); d != nil {
		return d.FreeingBytes()
	}
	return 0
}

// Relieve calls [disk.Disk.Relieve] for a log directory, if that works.
func (s *Set) Relieve(path string) {
	if d := s.workingAt(path); d != nil {
		d.Relieve()
	}
}

// Pin notes that a client has chosen the directory of a replica. The broker forgets that when it stops.
func (s *Set) Pin(replica wire.TopicPartition) { s.pinned.Store(replica, true) }

// IsPinned reports whether [Set.Pin] was called for a replica.
func (s *Set) IsPinned(replica wire.TopicPartition) bool {
	_, ok := s.pinned.Load(replica)
	return ok
}

// Delete calls [disk.Disk.Delete] for the directories that have the replicas.
func (s *Set) Delete(keys ...wire.TopicIDPartition) error {
	if len(s.others) == 0 {
		return s.first.Delete(keys...)
	}
	byDisk := map[*disk.Disk][]wire.TopicIDPartition{}
	var errs []error
	for _, key := range keys {
		if d := s.holder(key); d != nil {
			byDisk[d] = append(byDisk[d], key)
		} else if !s.IsOffline(key) {
			errs = append(errs, disk.ErrUnknownReplica)
		}
	}
	s.ForgetOffline(keys...)
	for d, list := range byDisk {
		errs = append(errs, d.Delete(list...))
	}
	return errors.Join(errs...)
}

// SetAside calls [disk.Disk.SetAside] for the directory that has the replica.
func (s *Set) SetAside(key wire.TopicIDPartition) error {
	if d := s.holder(key); d != nil {
		return d.SetAside(key)
	}
	return disk.ErrUnknownReplica
}

// IsOffline reports whether a replica is in a directory that does not work.
func (s *Set) IsOffline(key wire.TopicIDPartition) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if _, ok := s.offline[key]; ok {
		return true
	}
	for _, x := range s.others { // the disk may have failed just now
		if x.disk != nil && x.disk.Err() != nil && x.disk.Log(key) != nil && !s.isCopyLocked(key, x.path) {
			return true
		}
	}
	return false
}

// ForgetOffline is called with replicas that are not assigned to the broker any more. If they are
// assigned to it again, they get another directory. Their former directory still has them when it
// is opened again. The function [Options.OnReturn] must then make sure that they are deleted there.
func (s *Set) ForgetOffline(keys ...wire.TopicIDPartition) {
	if len(s.others) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		delete(s.offline, key)
	}
}

// MayLackReplicas reports whether a directory is missing, or was replaced or given up. Then
// replicas that are assigned to the broker may be in none of the directories.
func (s *Set) MayLackReplicas() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.list.HasLost || s.hasClosedDirectoryLocked()
}

// hasClosedDirectoryLocked reports whether one of the log directories is not open.
func (s *Set) hasClosedDirectoryLocked() bool {
	return slices.ContainsFunc(s.others, func(x *directory) bool { return x.disk == nil })
}

// MarkMissing is called with the replicas that are assigned to the broker, although none of its
// open directories has them. The caller has reported these replicas to the controller before. If a
// directory is missing, it may have the replicas. They are then offline until that directory is
// back, and areOffline is true. If no directory is missing, the replicas are lost, and must be
// added with [Set.AddLost].
func (s *Set) MarkMissing(keys []wire.TopicIDPartition) (areOffline bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if areOffline = s.hasClosedDirectoryLocked(); areOffline {
		for _, key := range keys {
			s.offline[key] = nil
		}
	}
	if s.list.HasLost {
		s.list.HasLost = false
		err = s.writeListLocked()
	}
	return areOffline, err
}

// hasRoom reports whether enough of a disk that was full is free to open its directory again. This
// is a twentieth of the disk, but at most 1 GiB, the default size of a segment. With less free
// space, the disk could be full again at once. A node whose main log directory was full waits for
// as much.
func hasRoom(path string) bool {
	s, err := room.Stat(path)
	return err == nil && s.Free >= min(s.Size/20, 1<<30)
}

// freeBytes returns how many bytes a process may still write to the disk of a directory.
func freeBytes(dir string) int64 {
	s, _ := room.Stat(dir) // 0 after an error
	return s.Free
}

// checkMove returns why a replica cannot be moved to a directory; nil: it can.
func (s *Set) checkMove(path string) error {
	for _, d := range s.Directories() {
		if d.Path == path {
			if d.Err != nil {
				return fmt.Errorf("%w: %w", ErrOffline, d.Err)
			}
			return nil
		}
	}
	return ErrUnknownDirectory
}

// ErrUnknownDirectory is the error for a path that is not one of the log directories.
var ErrUnknownDirectory = errors.New("the broker has no such log directory")
