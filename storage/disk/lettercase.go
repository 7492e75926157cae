package disk

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/storage"
)

// On a file system that ignores case, as a Mac's does, the replicas of the topics orders and Orders would
// share a directory. The controller refuses to create the second topic, but both may be older than this
// broker, or come from a backup.

// ErrCaseCollision is the error for a replica whose name differs only in case from that of another one.
var ErrCaseCollision = errors.New("the file system ignores case")

// IgnoresCase reports whether the file system takes names that differ only in case for the same.
func (d *Disk) IgnoresCase() bool { return d.ignoresCase }

// detectIgnoredCase needs the lock file.
func (d *Disk) detectIgnoredCase() {
	_, err := d.options.FS.Stat(d.options.Dir + "/" + strings.ToUpper(lockFile))
	d.ignoresCase = err == nil
}

// foldedNames has the names of directories, by their lower-case form.
type foldedNames map[string]string

func (f foldedNames) add(r Replica) error {
	name := r.DirName()
	folded := strings.ToLower(name)
	if other, ok := f[folded]; ok && other != name {
		return fmt.Errorf("%w, so it cannot hold %s beside %s; use a case-sensitive volume", ErrCaseCollision, name, other)
	}
	f[folded] = name
	return nil
}

// checkCaseLocked returns an error if one of the new replicas would share its directory.
func (d *Disk) checkCaseLocked(replicas []Replica) error {
	if !d.ignoresCase {
		return nil
	}
	names := foldedNames{}
	var errs []error
	for _, e := range d.manifest.entries {
		errs = append(errs, names.add(e.Replica))
	}
	for _, r := range replicas {
		errs = append(errs, names.add(r))
	}
	return errors.Join(errs...)
}

// dropCaseCollisions handles a manifest that an older version or another file system has accepted. Of
// replicas that share a directory, it keeps the one that the directory names. No file is touched.
func (d *Disk) dropCaseCollisions() {
	if !d.ignoresCase {
		return
	}
	kept := map[string]*entry{}
	for _, e := range d.manifest.entriesBySlot() {
		folded := strings.ToLower(e.DirName())
		other := kept[folded]
		if other == nil || other.DirName() == e.DirName() {
			kept[folded] = e
			continue
		}
		dropped := e
		// An error comes again when the other replica is opened.
		if owns, isNamed, _ := storage.Owns(d.options.FS, d.options.Dir+"/"+e.DirName(), e.Key()); owns && isNamed {
			kept[folded], dropped = e, other
		}
		delete(d.manifest.entries, dropped.Key())
	}
}
