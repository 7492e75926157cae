package segment

import (
	"errors"
	"io/fs"
)

// Hold opens the files of the segment. Until the caller releases them, readers that have the
// segment can read it, even if its files were removed or replaced meanwhile. The caller releases
// the files also after an error.
func (s *Segment) Hold() (files []*File, err error) {
	// Readers need the indexes too. These are checked or loaded now, because their files may be
	// gone later. An error because of damage is ignored: readers get the same error when they use
	// the damaged part.
	if err := s.ensureIndex(); err != nil && !IsDamage(err) {
		return nil, err
	}
	s.pinAborted(true)
	if err := s.loadAborted(); err != nil && !IsDamage(err) {
		return nil, err
	}
	for _, file := range []struct {
		slot *fileSlot
		name string
	}{{&s.logFile, s.LogName}, {&s.index.offsetFile, s.Path + IndexSuffix}, {&s.index.timeFile, s.Path + TimeIndexSuffix}} {
		f, err := file.slot.acquire(s.dir.Files, file.name, false)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the index was rebuilt, and is in memory, or the .log file is lost
		}
		if err != nil {
			return files, err
		}
		files = append(files, f)
	}
	return files, nil
}
