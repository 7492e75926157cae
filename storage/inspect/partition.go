package inspect

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// The suffixes of a segment's files, and the names of the other files in a partition's directory.
const (
	logSuffix       = segment.LogSuffix
	indexSuffix     = segment.IndexSuffix
	timeIndexSuffix = segment.TimeIndexSuffix
	txnIndexSuffix  = segment.TxnIndexSuffix
)

// partitionFiles is the content of a partition's directory.
type partitionFiles struct {
	segments  []wire.Offset // base offsets, ascending
	snapshots []wire.Offset // ascending
	// orphans has the base offsets for which there is an offset index, and no .log file.
	orphans []wire.Offset
	// swap is a file that an interrupted compaction or repair has left there; "": none.
	swap string
	// others has the names of the files that belong to no segment.
	others []string
}

// listPartition lists the files in a partition's directory. It leaves out what the next start
// removes.
func listPartition(fsys vfs.FS, dir string) (p partitionFiles, err error) {
	names, err := fsys.List(dir)
	if err != nil {
		return p, err
	}
	for _, name := range names {
		offset, suffix, ok := segment.ParseName(name)
		switch {
		case strings.HasSuffix(name, format.SwapSuffix):
			p.swap = name
		case !ok:
			p.others = append(p.others, name)
		case suffix == logSuffix:
			p.segments = append(p.segments, offset)
		case suffix == format.SnapshotSuffix:
			p.snapshots = append(p.snapshots, offset)
		case suffix == indexSuffix:
			p.orphans = append(p.orphans, offset)
		}
	}
	p.orphans = slices.DeleteFunc(p.orphans, func(o wire.Offset) bool { _, found := slices.BinarySearch(p.segments, o); return found })
	return p, nil
}

// checkSmallFiles checks the files of a partition that are read as a whole, and returns the epochs
// in leader-epoch-checkpoint.
func (l *logCheck) checkSmallFiles(files *partitionFiles) (epochs []format.EpochStart) {
	if b := l.readFile(format.SuspectFile); b != nil {
		kind := Suspect
		if format.IsAsRepaired(b) {
			kind = RepairedReplica
		}
		l.reportFinding(Finding{Kind: kind, File: l.dir + "/" + format.SuspectFile, Detail: "the node has marked this replica: " + strings.ReplaceAll(strings.TrimSpace(string(b)), "\n", "; ")})
	}
	if b := l.readFile(format.OwnerFile); b != nil {
		l.checkOwner(b)
	}
	l.checkTier()
	if b := l.readFile(format.EpochsFile); b != nil {
		var err error
		if epochs, err = parseEpochs(b); err != nil {
			l.reportFinding(Finding{Kind: DamagedFile, File: l.dir + "/" + format.EpochsFile, Detail: err.Error()})
		}
	}
	for _, o := range files.snapshots {
		name := fmt.Sprintf("%020d%s", o, format.SnapshotSuffix)
		if b := l.readFile(name); b != nil {
			if _, err := parseSnapshot(b); err != nil {
				l.reportFinding(Finding{Kind: DamagedSnapshot, File: l.dir + "/" + name, Detail: err.Error()})
			}
		}
	}
	return epochs
}

// checkTier checks the two files that say where the bucket has the oldest records. A start makes one anew from the other.
func (l *logCheck) checkTier() {
	hasValid, damaged := false, map[string]error{}
	for _, name := range []string{format.TierFile, format.TierCopyFile} {
		if b := l.readFile(name); b != nil {
			_, _, damaged[name] = storage.ParseTier(b)
			hasValid = hasValid || damaged[name] == nil
		}
	}
	if l.recorded.hasTier && len(damaged) == 0 {
		damaged[format.TierFile] = fs.ErrNotExist
	}
	for _, name := range []string{format.TierFile, format.TierCopyFile} {
		if err := damaged[name]; err != nil && hasValid {
			l.reportFinding(Finding{Kind: DamagedSnapshot, File: l.dir + "/" + name, Detail: err.Error()})
		} else if err != nil {
			l.reportFinding(Finding{Kind: LostTier, File: l.dir + "/" + name, Detail: "the replica does not know where the bucket has its older records: " + err.Error()})
		}
	}
}

// readFile returns the content of a file of the partition. If the file does not exist, readFile
// returns nil. If the file cannot be read, readFile reports that, and returns nil too.
func (l *logCheck) readFile(name string) []byte {
	b, err := vfs.ReadFile(l.c.fsys, l.dir+"/"+name, maxSmallFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		l.reportFinding(Finding{Kind: Unreadable, File: l.dir + "/" + name, Detail: errorWithoutPath(err).Error()})
		return nil
	}
	return b
}

// checkOwner checks whether partition.metadata names this partition. In a log directory of kraftgo,
// kraftgo.manifest has the right topic id. Kafka has no such file. In its log directory, checkOwner
// can only check whether all partitions of a topic have the same topic id.
func (l *logCheck) checkOwner(b []byte) {
	file := l.dir + "/" + format.OwnerFile
	owner, err := parseOwner(b)
	if err != nil {
		l.reportFinding(Finding{Kind: DamagedFile, File: file, Detail: err.Error()})
		return
	}
	partition, _ := splitDirName(l.name)
	expected := l.recorded.replica.Topic
	source := format.ManifestFile
	if first, ok := l.c.topics[partition.Topic]; !ok {
		l.c.topics[partition.Topic] = knownTopicID{owner.TopicID, l.name}
	} else if expected.IsZero() {
		expected, source = first.id, first.partition+"/"+format.OwnerFile
	}
	switch {
	case !expected.IsZero() && owner.TopicID != expected:
		l.reportFinding(Finding{Kind: WrongOwner, File: file, Detail: fmt.Sprintf("it has the topic id %s, and %s has %s", owner.TopicID, source, expected)})
	case owner.Partition >= 0 && l.recorded.isKraftgo() && owner.Partition != partition.Partition:
		l.reportFinding(Finding{Kind: WrongOwner, File: file, Detail: fmt.Sprintf("it names partition %d", owner.Partition)})
	}
}
