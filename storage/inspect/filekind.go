package inspect

import (
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
)

// fileKind is the kind of a file in a log directory, or in the directory of a partition.
type fileKind string

const (
	fileUnknown     fileKind = ""
	fileSegment     fileKind = "segment"
	fileOffsetIndex fileKind = "offset index"
	fileTimeIndex   fileKind = "time index"
	fileTxnIndex    fileKind = "transaction index"
	fileSnapshot    fileKind = "producer snapshot"
	fileEpochs      fileKind = "leader epochs"
	fileOwner       fileKind = "owner"
	fileSuspect     fileKind = "suspect replica"
	fileCheckpoint  fileKind = "checkpoint"
	fileManifest    fileKind = "manifest"
)

// kindOfFile returns the kind of a file by its name. It ignores the suffixes that Kafka and kraftgo
// add to the names of deleted and unfinished files.
func kindOfFile(name string) fileKind {
	for _, suffix := range []string{format.DeletedSuffix, format.CleanedSuffix, format.SwapSuffix} {
		name = strings.TrimSuffix(name, suffix)
	}
	switch name {
	case format.EpochsFile:
		return fileEpochs
	case format.OwnerFile:
		return fileOwner
	case format.SuspectFile:
		return fileSuspect
	case format.RecoveryPointFile, format.LogStartFile, watermarkName, cleanerName:
		return fileCheckpoint
	case format.ManifestFile:
		return fileManifest
	}
	_, suffix, ok := segment.ParseName(name)
	if !ok {
		// A snapshot of Kafka's own metadata consists of batches, like a segment. Its name consists
		// of the end offset and the epoch of the snapshot.
		if len(name) > 31 && name[20] == '-' && name[31:] == ".checkpoint" {
			return fileSegment
		}
		return fileUnknown
	}
	return map[string]fileKind{
		logSuffix: fileSegment, indexSuffix: fileOffsetIndex, timeIndexSuffix: fileTimeIndex, txnIndexSuffix: fileTxnIndex, format.SnapshotSuffix: fileSnapshot,
	}[suffix]
}
