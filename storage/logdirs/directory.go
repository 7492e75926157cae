package logdirs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// directory is a log directory other than the first one. The function Open of this package opens it
// for the first time. After that, only the goroutine in run closes it, and opens it again.
type directory struct {
	set    *Set
	path   string
	failed chan error // gets the error that took the disk offline
	// hadFault means that the disk has failed since it was last opened. An error because the disk
	// was full does not count, unless a sync has returned it. The disk may lack the file that marks
	// this failure.
	hadFault bool

	// The following fields are guarded by Set.mu.
	disk   *disk.Disk // nil: not open
	reason error      // why the directory is not open, or has failed; nil: it works
}

// errRefused means that a directory that the broker has never used cannot be used, for example
// because it has files of something else. The broker leaves it alone.
var errRefused = errors.New("the broker cannot use the directory")

// errMissing means that a directory that the broker has used is missing. Its whole disk may be
// missing.
var errMissing = errors.New("the log directory is missing")

// forgetFormerDirectories is for directories that were in the setting log.dirs, and are not in it
// any more. It removes them from listFile. If such a directory still has replicas,
// forgetFormerDirectories returns an error instead. If the directory is gone, its replicas are
// lost.
func (s *Set) forgetFormerDirectories() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := slices.DeleteFunc(slices.Clone(s.list.Directories), func(k knownDirectory) bool { return !slices.Contains(s.options.More, k.Path) })
	if len(kept) == len(s.list.Directories) {
		return nil
	}
	for _, k := range s.list.Directories {
		if slices.Contains(s.options.More, k.Path) {
			continue
		}
		found, err := disk.ReadManifest(s.options.First.FS, k.Path)
		if err == nil && found.UUID.String() == k.ID && len(found.Replicas) > 0 {
			return formerDirectoryError(k.Path, len(found.Replicas))
		}
		if err != nil && s.options.KeepsMissing {
			return fmt.Errorf("%s is not in log.dirs any more, and may have replicas: mount its volume and name it again (in the Helm chart: storage.extra)", k.Path)
		}
		s.list.HasLost = s.list.HasLost || err != nil || found.UUID.String() != k.ID
	}
	s.list.Directories = kept
	return s.writeListLocked()
}

// open opens the directory, and makes it part of the set. The error wraps errRefused if the broker
// has never used the directory, and cannot use it now.
func (x *directory) open() (disk.Report, error) {
	s := x.set
	s.mu.RLock()
	var known knownDirectory
	if k := s.knownLocked(x.path); k != nil {
		known = *k
	}
	s.mu.RUnlock()
	isNew, err := check(s.options.First.FS, x.path, known)
	if err == nil && isNew && known.ID != "" {
		err = s.checkGone(x.path)
	}
	if err == nil && isNew {
		if err = os.Mkdir(x.path, 0o700); errors.Is(err, os.ErrExist) {
			err = nil
		}
	}
	if err != nil && known.ID == "" {
		return disk.Report{}, fmt.Errorf("%w: %w", errRefused, err)
	}
	if err != nil {
		return disk.Report{}, err
	}
	o := s.withCleaningLimit(s.options.DiskOptions(x.path))
	o.Dir, o.OnOffline, o.HadFault = x.path, x.onFailure, x.hadFault
	d, report, err := disk.Open(o)
	if err != nil {
		if known.ID == "" {
			err = fmt.Errorf("%w: %w", errRefused, err)
		}
		return report, err
	}
	if s.isOpen { // otherwise Open does this when all directories are open
		err = s.dropCopies(d)
	}
	if err == nil {
		err = x.add(d, isNew)
	}
	if err != nil {
		return report, errors.Join(err, d.Close())
	}
	return report, nil
}

// onFailure is called by the directory's disk when it has failed.
func (x *directory) onFailure(err error) {
	select {
	case x.failed <- err:
	default: // the disk has failed before, and run has not noticed yet
	}
	if x.set.options.OnFailure != nil {
		x.set.options.OnFailure(x.path, err)
	}
}

// check finds out what is at the path of a log directory. It returns an error if the directory
// cannot be used now. isNew means that there is no log directory yet: nothing is at the path, or a
// directory that has no files except lost+found, hidden ones, and those that an interrupted first
// [disk.Open] has left.
func check(fsys vfs.FS, path string, known knownDirectory) (isNew bool, err error) {
	found, err := disk.ReadManifest(fsys, path)
	if err == nil && found.UUID.String() == known.ID {
		return false, nil
	}
	// The mount point is checked before the cases below. If the right disk is not mounted, there
	// may still be a log directory without replicas at the path, which a broker has made there at
	// such a time. The cases below would accept that directory.
	if mount := mountOf(path); known.ID != "" && mount != known.Mount {
		return false, fmt.Errorf("%w: the disk of %s was mounted at %s, but the path is now on the disk mounted at %s. Mount the right disk", errMissing, path, known.Mount, mount)
	}
	switch {
	case err == nil && len(found.Replicas) == 0:
		// The log directory has no replicas. Another broker has left it so, or this broker was
		// killed just after it had created the directory.
		return false, nil
	case err == nil && known.ID != "":
		return false, fmt.Errorf("%w: %s has a log directory with %d replicas, but not the one that this broker last used there. The right one has the id %s in its kraftgo.manifest. Bring it back, or make an empty directory there to give it up",
			errMissing, path, len(found.Replicas), known.ID)
	case err == nil:
		return false, fmt.Errorf("%s has %d replicas of another broker", path, len(found.Replicas))
	case !errors.Is(err, os.ErrNotExist):
		return false, err
	}
	entries, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	for _, e := range entries {
		// A new ext4 file system has lost+found. Hidden files may be from the operating system. The
		// directory can be used in spite of them.
		if name := e.Name(); name != "lost+found" && !strings.HasPrefix(name, ".") && !disk.IsOfFirstOpen(name) {
			return false, fmt.Errorf("%s is no log directory of kraftgo, but has %s. Name an empty directory", path, name)
		}
	}
	if above := filepath.Dir(path); err != nil {
		if _, err := os.Stat(above); err != nil {
			return false, fmt.Errorf("there is no directory %s for the log directory %s: make it, or mount its disk", above, path)
		}
	}
	return true, nil
}

// checkGone returns an error if a directory that the broker has used does not exist any more, and
// was on the same disk as the first one. That disk is still there, so it was not replaced by an
// empty one. The directory was removed, or only moved, and its records may still be somewhere.
func (s *Set) checkGone(path string) error {
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) && mountOf(path) == mountOf(s.first.Dir()) {
		return fmt.Errorf("%w: %s was removed. Bring it back, or make an empty directory there to give up what it had", errMissing, path)
	}
	return nil
}

// add stores the open disk in x, and updates listFile if the directory or its disk is new.
func (x *directory) add(d *disk.Disk, isNew bool) error {
	s := x.set
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.knownLocked(x.path)
	if k == nil || k.ID != d.UUID().String() {
		if k != nil {
			s.list.HasLost = true // the disk was replaced by an empty one
		} else {
			s.list.Directories = append(s.list.Directories, knownDirectory{Path: x.path})
			k = &s.list.Directories[len(s.list.Directories)-1]
		}
		k.ID, k.Mount = d.UUID().String(), mountOf(x.path)
		if err := s.writeListLocked(); err != nil {
			return err
		}
	}
	x.disk, x.reason = d, nil
	if s.cleaner != (disk.CleanerOptions{}) {
		d.SetCleaner(s.cleaner)
	}
	if s.intervals != nil {
		d.SetIntervals(*s.intervals)
	}
	if s.scrubber != (disk.ScrubberOptions{}) {
		d.SetScrubber(s.scrubber)
	}
	return nil
}

// run waits until the directory fails, and opens it again when its disk is back. When the set is
// closed, run closes the directory, and returns.
func (x *directory) run() {
	for ctx := x.set.ctx; ; {
		x.set.mu.RLock()
		d := x.disk
		x.set.mu.RUnlock()
		if d != nil {
			select {
			case err := <-x.failed:
				if d.Err() == nil {
					continue // the error is from an attempt to open the directory
				}
				x.takeOffline(ctx, err)
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil {
			x.close()
			return
		}
		x.reopen(ctx)
	}
}

// Fail takes the log directory at a path offline, as if its disk had reported the error err. It
// does nothing if that is the first directory.
func (s *Set) Fail(path string, err error) {
	for _, x := range s.others {
		if x.path != path {
			continue
		}
		s.mu.RLock()
		d := x.disk
		s.mu.RUnlock()
		if d != nil {
			d.Fail(err)
		}
	}
}

// takeOffline reports the replicas of the failed directory to the cluster, and closes the
// directory.
func (x *directory) takeOffline(ctx context.Context, reason error) {
	s := x.set
	x.hadFault = !storage.IsFull(reason) || vfs.IsSyncError(reason)
	s.mu.Lock()
	x.reason = reason
	var newlyOffline []wire.TopicIDPartition
	for _, r := range x.disk.Replicas() {
		if !s.isCopyLocked(r.Key(), x.path) {
			s.offline[r.Key()] = x
			newlyOffline = append(newlyOffline, r.Key())
		}
	}
	s.mu.Unlock()
	for ctx.Err() == nil && !x.report(ctx, newlyOffline) {
		backoff.Sleep(ctx, s.options.RetryInterval)
	}
	x.close()
}

// report reports the directory's replicas to the cluster. It returns false if that has failed.
func (x *directory) report(ctx context.Context, replicas []wire.TopicIDPartition) bool {
	return x.set.options.OnOffline == nil || x.set.options.OnOffline(ctx, replicas) == nil
}

// offline returns the directory's replicas that are offline.
func (x *directory) offline() (keys []wire.TopicIDPartition) {
	x.set.mu.RLock()
	defer x.set.mu.RUnlock()
	for key, at := range x.set.offline {
		if at == x {
			keys = append(keys, key)
		}
	}
	return keys
}

// close closes the disk, if it is open.
func (x *directory) close() {
	s := x.set
	s.mu.RLock()
	d := x.disk
	s.mu.RUnlock()
	if d == nil {
		return
	}
	err := d.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	if x.reason == nil {
		x.reason = err
	}
	s.cleaned.Add(d.Cleaned())
	s.scrubbed.Add(d.Scrubbed())
	x.disk = nil
}

// reopen opens the directory. It tries again until it has succeeded, or ctx has ended.
func (x *directory) reopen(ctx context.Context) {
	s := x.set
	for ctx.Err() == nil {
		backoff.Sleep(ctx, s.options.RetryInterval)
		s.mu.RLock()
		wasFull := storage.IsFull(x.reason)
		s.mu.RUnlock()
		// The replicas are reported again: a late message may have put one of them back into the
		// ISR.
		if ctx.Err() != nil || wasFull && !hasRoom(x.path) || !x.report(ctx, x.offline()) {
			continue
		}
		report, err := x.open()
		if err != nil {
			s.mu.Lock()
			x.reason = err
			s.mu.Unlock()
			continue
		}
		x.hadFault = false
		// OnOffline has reported the replicas. If the marker cannot be removed, the next start of
		// the broker reports the loss once more.
		_ = x.disk.ClearLossMarker()
		s.putOnline(x)
		if s.options.OnReturn != nil {
			s.options.OnReturn(x.path, report)
		}
		return
	}
}

// putOnline notes that the replicas in a directory are not offline any more. For a replica that
// [Set.MarkMissing] has marked, it is not known which directory has it. Such a replica stays
// offline until a directory that has it is open, or until all directories are open. In the second
// case no directory has the replica: it is lost, and does not count as offline any more.
func (s *Set) putOnline(x *directory) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isComplete := !slices.ContainsFunc(s.others, func(o *directory) bool { return o.disk == nil })
	for key, at := range s.offline {
		if at == x || at == nil && (isComplete || x.disk.Log(key) != nil) {
			delete(s.offline, key)
		}
	}
}

// CheckNew returns an error if a path cannot be used as a further log directory of a new broker. To
// find out, it makes the directory, and writes a file there.
func CheckNew(path string) error {
	if !filepath.IsAbs(path) {
		return fmt.Errorf("the log directory %s must be an absolute path", path)
	}
	if _, err := check(vfs.OS, path, knownDirectory{}); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	f, err := os.CreateTemp(path, ".kraftgo-")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}
