package logdirs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/pace"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// Options says which log directories a broker has, and how they are opened.
type Options struct {
	First disk.Options
	// More are the paths of the other directories. They are absolute.
	More []string
	// DiskOptions returns the options for a directory in More. It is required unless More is empty.
	// The Set replaces the fields Dir, OnOffline and HadFault of these options.
	DiskOptions func(path string) disk.Options
	// KeepsMissing makes Open fail if a directory that the broker has used is neither in More nor readable.
	// Otherwise its replicas count as lost. It is for containers, where a volume that is left out is not mounted.
	KeepsMissing bool
	// MayPlace reports whether new replicas may be placed in a directory; nil: in all of them.
	MayPlace func(path string) bool

	// OnFailure is called when another directory than the first one has failed. From then on, its
	// replicas must refuse requests. OnFailure must not block.
	OnFailure func(path string, err error)
	// OnOffline is called next, with the replicas that the directory has. It returns nil when the
	// cluster counts on them no more. After an error it is called again. It is also called again
	// before each attempt to open the directory.
	OnOffline func(ctx context.Context, replicas []wire.TopicIDPartition) error
	// OnReturn is called when a directory that was offline works again.
	OnReturn func(path string, report disk.Report)
	// OnRefused is called, while Open runs, with each directory that is not used, and the reason.
	OnRefused func(path string, why error)

	// Exchange is called when a replica was copied to another directory. It must close the
	// partition, call finish, and open the partition again. The function finish puts the new log in
	// the place of the old one.
	Exchange func(r disk.Replica, finish func() error) error
	// OnMoved is called after a move has ended; err is nil if the replica is in the new directory.
	OnMoved func(r disk.Replica, path string, err error)

	// RetryInterval is the time between two attempts to open a directory that is offline. The
	// default is 2 s.
	RetryInterval time.Duration
}

// Set has the log directories of a broker. Any goroutine may use it.
type Set struct {
	options Options
	first   *disk.Disk
	others  []*directory    // never changes after Open
	ctx     context.Context // ends when Close is called
	stop    context.CancelFunc
	running sync.WaitGroup
	isOpen  bool // Open has returned
	moved   *moveResults

	// mu is locked for short times only. The one file that is written under it is listFile, when
	// the list changes.
	mu   sync.RWMutex
	list list
	// offline has the replicas in directories that do not work. The value is the directory, or nil
	// if it is not known which one.
	offline map[wire.TopicIDPartition]*directory
	// preferred has, by the name of a replica that does not exist yet, the path of its directory.
	preferred map[string]string
	cleaner   disk.CleanerOptions
	scrubber  disk.ScrubberOptions
	intervals *disk.Intervals                 // nil: those of the options count
	moves     map[wire.TopicIDPartition]*move // those that were requested, and have not ended
	copying   *move                           // the one that runs; nil: none
	lastMove  chan struct{}                   // closed when the newest move has ended; nil: there was none
	pinned    sync.Map                        // has the wire.TopicPartition of each call of Pin
	moveRate  pace.Limiter                    // has a lock of its own
	// cleaned and scrubbed have the counts of the disks that were closed. They are kept here
	// because the disk of a directory that is opened again counts from zero.
	cleaned  storage.Cleaned
	scrubbed disk.Scrubbed
}

// Open opens the log directories. It returns an error if the first one cannot be opened. The report
// is about all of them together: it has the replicas of all, and is lossy if one of them is.
func Open(o Options) (*Set, disk.Report, error) {
	o.RetryInterval = cmp.Or(o.RetryInterval, 2*time.Second)
	o.First.FS = cmp.Or(o.First.FS, vfs.OS)
	s := &Set{options: o, offline: map[wire.TopicIDPartition]*directory{}, preferred: map[string]string{}, moves: map[wire.TopicIDPartition]*move{}}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.moved = newMoveResults(s.ctx, o.First.Duties)
	first, report, err := disk.Open(s.withCleaningLimit(o.First))
	if err != nil {
		s.stop()
		return nil, report, err
	}
	s.first = first
	if err := s.openOthers(&report); err != nil {
		return nil, report, errors.Join(err, s.Close())
	}
	s.isOpen = true
	for _, x := range s.others {
		s.running.Go(x.run)
	}
	return s, report, nil
}

// withCleaningLimit returns the options o with another function BeforeClean. This function also
// keeps the cleaner from changing records that a move has not copied yet (see copiedTo).
func (s *Set) withCleaningLimit(o disk.Options) disk.Options {
	before := o.BeforeClean
	o.BeforeClean = func(key wire.TopicIDPartition) (wire.Offset, error) {
		limit := s.copiedTo(key)
		if before == nil {
			return limit, nil
		}
		allowed, err := before(key)
		return min(limit, allowed), err
	}
	return o
}

// openOthers opens all directories except the first one, and adds what it found to the report.
func (s *Set) openOthers(report *disk.Report) (err error) {
	if s.list, err = readList(s.options.First.FS, s.first.Dir()); err != nil {
		return err
	}
	if err := s.forgetFormerDirectories(); err != nil {
		return err
	}
	for _, path := range s.options.More {
		if path == s.first.Dir() || slices.ContainsFunc(s.others, func(x *directory) bool { return x.path == path }) {
			continue // named twice
		}
		x := &directory{set: s, path: path, failed: make(chan error, 1)}
		found, err := x.open()
		if errors.Is(err, errRefused) {
			if s.options.OnRefused != nil {
				s.options.OnRefused(path, err)
			}
			continue
		}
		s.others = append(s.others, x)
		if err != nil {
			x.reason = err
			continue
		}
		report.Lossy = report.Lossy || found.Lossy
		report.Restored += found.Restored
		report.WALDamage = append(report.WALDamage, found.WALDamage...)
		report.DamagedFiles = append(report.DamagedFiles, found.DamagedFiles...)
		maps.Copy(report.Replicas, found.Replicas)
	}
	var errs []error
	for _, d := range s.working() {
		errs = append(errs, s.dropCopies(d))
	}
	return errors.Join(errs...)
}

// Close closes all directories.
func (s *Set) Close() error {
	s.stop()
	s.running.Wait()
	if !s.isOpen { // otherwise the goroutine of each directory has closed it
		for _, x := range s.others {
			x.close()
		}
	}
	return s.first.Close()
}

// opened returns the directories that are open, the first one first. Some may have failed.
func (s *Set) opened() []*disk.Disk {
	all := []*disk.Disk{s.first}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, x := range s.others {
		if x.disk != nil {
			all = append(all, x.disk)
		}
	}
	return all
}

// working returns the directories that work, the first one first.
func (s *Set) working() []*disk.Disk {
	return slices.DeleteFunc(s.opened(), func(d *disk.Disk) bool { return d != s.first && d.Err() != nil })
}

// holder returns the directory that has a replica; nil: no directory that works has it.
func (s *Set) holder(key wire.TopicIDPartition) *disk.Disk {
	for _, d := range s.working() {
		if d.Log(key) == nil {
			continue
		}
		s.mu.RLock()
		isCopy := s.isCopyLocked(key, d.Dir())
		s.mu.RUnlock()
		if !isCopy {
			return d
		}
	}
	return nil
}

// IgnoresCase reports whether [disk.Disk.IgnoresCase] holds for one of the directories.
func (s *Set) IgnoresCase() bool { return slices.ContainsFunc(s.opened(), (*disk.Disk).IgnoresCase) }

// Dir returns the path of the first directory.
func (s *Set) Dir() string { return s.first.Dir() }

// Err returns the error that took the first directory offline, or nil.
func (s *Set) Err() error { return s.first.Err() }

// State is the state of a log directory.
type State struct {
	Path string
	// ID is zero if the directory was never opened.
	ID  wire.UUID
	Err error // why the directory is offline; nil: it works
}

// Directories returns the state of all directories, the first one first.
func (s *Set) Directories() []State {
	all := []State{{s.first.Dir(), s.first.UUID(), s.first.Err()}}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, x := range s.others {
		state := State{Path: x.path, Err: x.reason}
		if k := s.knownLocked(x.path); k != nil {
			state.ID, _ = wire.ParseUUID(k.ID) // zero if an operator has written something else
		}
		if x.disk != nil && state.Err == nil {
			state.Err = x.disk.Err()
		}
		all = append(all, state)
	}
	return all
}

// Paths returns the paths of all directories, the first one first.
func (s *Set) Paths() []string {
	var paths []string
	for _, d := range s.Directories() {
		paths = append(paths, d.Path)
	}
	return paths
}

// DirOf returns the path of the directory that has a replica; "": none has it.
func (s *Set) DirOf(key wire.TopicIDPartition) string {
	if d := s.holder(key); d != nil {
		return d.Dir()
	}
	return ""
}

// Log returns a replica's log, or nil if no directory that works has the replica.
func (s *Set) Log(key wire.TopicIDPartition) *storage.Log {
	if d := s.holder(key); d != nil {
		return d.Log(key)
	}
	return nil
}

// Watermark calls [disk.Disk.Watermark] for the directory that has the replica. It returns 0 if no
// directory that works has it.
func (s *Set) Watermark(key wire.TopicIDPartition) wire.Offset {
	if d := s.holder(key); d != nil {
		return d.Watermark(key)
	}
	return 0
}

// Disks returns the directories that work.
func (s *Set) Disks() []*disk.Disk { return s.working() }

// Replicas returns the replicas in all directories that work, sorted by name.
func (s *Set) Replicas() []disk.Replica {
	var all []disk.Replica
	working := s.working()
	for _, d := range working {
		list := d.Replicas()
		s.mu.RLock()
		all = append(all, slices.DeleteFunc(list, func(r disk.Replica) bool { return s.isCopyLocked(r.Key(), d.Dir()) })...)
		s.mu.RUnlock()
	}
	if len(working) > 1 {
		slices.SortFunc(all, func(a, b disk.Replica) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), bytes.Compare(a.TopicID[:], b.TopicID[:]))
		})
	}
	return all
}

// ClearLossMarker calls [disk.Disk.ClearLossMarker] for all directories that work.
func (s *Set) ClearLossMarker() error {
	var errs []error
	for i, d := range s.working() {
		if err := d.ClearLossMarker(); err != nil && (i == 0 || d.Err() == nil) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// SetCleaner calls [disk.Disk.SetCleaner] for all directories, also for those that are opened
// later. The directories share the memory and the rate.
func (s *Set) SetCleaner(o disk.CleanerOptions) {
	s.mu.Lock()
	o.MapBytes /= int64(1 + len(s.others))
	o.BytesPerSecond /= float64(1 + len(s.others))
	s.cleaner = o
	s.mu.Unlock()
	for _, d := range s.working() {
		d.SetCleaner(o)
	}
}

// SetScrubber calls [disk.Disk.SetScrubber] for all directories, also for those that are opened
// later.
func (s *Set) SetScrubber(o disk.ScrubberOptions) {
	s.mu.Lock()
	s.scrubber = o
	s.mu.Unlock()
	for _, d := range s.working() {
		d.SetScrubber(o)
	}
}

// SetIntervals calls [disk.Disk.SetIntervals] for all directories, also for those that are opened
// later.
func (s *Set) SetIntervals(i disk.Intervals) {
	s.mu.Lock()
	s.intervals = &i
	s.mu.Unlock()
	for _, d := range s.working() {
		d.SetIntervals(i)
	}
}

// Cleaned returns what was cleaned in all directories since Open.
func (s *Set) Cleaned() storage.Cleaned {
	s.mu.RLock()
	total := s.cleaned
	s.mu.RUnlock()
	for _, d := range s.opened() {
		total.Add(d.Cleaned())
	}
	return total
}

// Scrubbed returns what was checked and repaired in all directories since Open.
func (s *Set) Scrubbed() disk.Scrubbed {
	s.mu.RLock()
	total := s.scrubbed
	s.mu.RUnlock()
	for _, d := range s.opened() {
		total.Add(d.Scrubbed())
	}
	return total
}

// RunMaintenance calls [disk.Disk.RunMaintenance] for the first directory. It is for simulations
// with one directory.
func (s *Set) RunMaintenance() { s.first.RunMaintenance() }

// CheckLog calls [disk.Disk.CheckLog] for the directory that has the replica.
func (s *Set) CheckLog(key wire.TopicIDPartition, at wire.Offset) {
	if d := s.holder(key); d != nil {
		d.CheckLog(key, at)
	}
}

// Damages returns the damaged ranges in all directories that work.
func (s *Set) Damages() map[wire.TopicIDPartition][]disk.Damage {
	all := map[wire.TopicIDPartition][]disk.Damage{}
	for _, d := range s.working() {
		maps.Copy(all, d.Damages())
	}
	return all
}

// Uncleanable returns the compacted logs that cannot be cleaned, in all directories that work.
func (s *Set) Uncleanable() map[wire.TopicIDPartition]error {
	all := map[wire.TopicIDPartition]error{}
	for _, d := range s.working() {
		maps.Copy(all, d.Uncleanable())
	}
	return all
}

// formerDirectoryError is the error of Open for a directory that still has replicas, although the
// settings do not name it any more.
func formerDirectoryError(path string, replicas int) error {
	return fmt.Errorf("the setting log.dirs does not name %s any more, and this directory has %d replicas of this broker. Name it again. To go on without them, rename the directory first: the broker then fetches the replicas from other brokers, and what only this directory has is lost", path, replicas)
}
