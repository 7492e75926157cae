package wal

import (
	"slices"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// Damage is a range of a file whose groups are invalid, though a later group says that they were
// durable. [Replay] returns nothing from there to the end of the file.
type Damage struct {
	File     string
	From, To int64
}

// FindDamage returns the damage in the files of a write-ahead log that is not open. It also returns
// the logs that have readable entries, since these may have had others in a damaged range. Damage in
// the last groups cannot be found: a power cut during their writes leaves the same.
func FindDamage(fsys vfs.FS, dir string, directoryID wire.UUID) (found []Damage, logs map[wire.TopicIDPartition]bool, err error) {
	files, unusable, err := listFilesToReplay(fsys, dir, directoryID)
	if err != nil {
		return nil, nil, err
	}
	var buf []byte
	var all []fileSurvey
	var lowestFile uint64
	durableGroups := map[uint64]uint64{} // by the number of the file
	logs = map[wire.TopicIDPartition]bool{}
	for _, f := range slices.Concat(files, unusable) {
		if buf, err = readFile(fsys, f.name, buf); err != nil {
			return nil, nil, err
		}
		s := surveyFile(buf, directoryID, durableGroups, logs)
		s.hole.File = f.name
		all = append(all, s)
		lowestFile = max(lowestFile, s.lowestFile)
	}
	for _, s := range all {
		if s.number >= lowestFile && s.readGroups < durableGroups[s.number] {
			found = append(found, s.hole)
		}
	}
	return found, logs, nil
}

// fileSurvey describes the groups from the last use of a file.
type fileSurvey struct {
	number, lowestFile uint64
	readGroups         uint64 // before the first invalid one
	hole               Damage // from there to the next valid group, or to the end
}

// surveyFile reads all valid groups of a file. It adds what they say to durableGroups and logs.
func surveyFile(b []byte, directoryID wire.UUID, durableGroups map[uint64]uint64, logs map[wire.TopicIDPartition]bool) (s fileSurvey) {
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
		for e, rest, ok := nextEntry(b[at:][headerSize:h.Length]); ok; e, rest, ok = nextEntry(rest) {
			logs[e.Key] = true
		}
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
