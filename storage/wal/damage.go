package wal

import (
	"cmp"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// Damage is a range of a file whose groups are invalid, though a later group says that they were
// durable. [Replay] returns nothing from there to the end of the file.
type Damage struct {
	File     string
	From, To int64
}

// FindDamage returns the damage in the files of a write-ahead log that is not open. Damage in the
// last groups cannot be found: a power cut during their writes leaves the same.
func FindDamage(fsys vfs.FS, dir string, directoryID wire.UUID) (found []Damage, _ error) {
	names, listErr := listFiles(fsys, dir)
	replayed, err := listFilesToReplay(fsys, dir, directoryID)
	if err := cmp.Or(listErr, err); err != nil {
		return nil, err
	}
	var buf []byte
	var all []fileSurvey
	var lowestFile, newestFile uint64
	durableGroups := map[uint64]uint64{} // by the number of the file
	for _, name := range names {
		limit := int64(skippedFileBytes)
		if slices.ContainsFunc(replayed, func(f numberedFile) bool { return f.name == name }) {
			limit = maxFileSize
		}
		if buf, err = readFile(fsys, name, buf, limit); err != nil {
			return nil, err
		}
		s := surveyFile(buf, directoryID, durableGroups)
		s.hole.File = name
		all = append(all, s)
		if s.lowestFile > 0 { // it has a valid group
			lowestFile, newestFile = max(lowestFile, s.lowestFile), max(newestFile, s.number)
		}
	}
	// A needed file may have become all zeros. Remove also leaves such a lack, but no file of zeros.
	lacking := int64(newestFile) - int64(max(lowestFile, 1)) + 1
	for _, s := range all {
		if s.number >= max(lowestFile, 1) {
			lacking--
		}
	}
	for _, s := range all {
		if s.number >= lowestFile && s.readGroups < durableGroups[s.number] || s.number == 0 && lacking > 0 {
			found = append(found, s.hole)
		}
	}
	return found, nil
}

// skippedFileBytes is how much is read of a file that Replay skips. That is enough to find that only
// its first header was wrong, and does not slow a start down.
const skippedFileBytes = 1 << 20

// fileSurvey describes the groups from the last use of a file.
type fileSurvey struct {
	number, lowestFile uint64
	readGroups         uint64 // before the first invalid one
	hole               Damage // from there to the next valid group, or to the end
}

// surveyFile reads all valid groups of a file. It adds what they say to durableGroups.
func surveyFile(b []byte, directoryID wire.UUID, durableGroups map[uint64]uint64) (s fileSurvey) {
	// If the first group of a reused file is torn, its header still says that the others are outdated.
	first, _, _, _ := format.ParseWALHeader(b)
	s = fileSurvey{number: first.File, hole: Damage{To: int64(len(b))}}
	for at := int64(0); at < int64(len(b)); {
		h, ok := parseHeader(b[at:], directoryID)
		if !ok || h.File < s.number {
			at += blockSize
			continue
		}
		if h.File > s.number {
			s = fileSurvey{number: h.File, hole: Damage{To: int64(len(b))}}
		}
		s.lowestFile = h.LowestFile
		durableGroups[h.File] = max(durableGroups[h.File], h.Index-uint64(h.InFlight))
		durableGroups[h.File-1] = max(durableGroups[h.File-1], uint64(h.PreviousGroups))
		end := at + int64(roundUp(h.Length))
		if at == s.hole.From && h.Index == s.readGroups {
			s.readGroups++
			s.hole.From = end
		} else {
			s.hole.To = min(s.hole.To, at)
		}
		at = end
	}
	return s
}
