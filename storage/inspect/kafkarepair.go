package inspect

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// A repair of a log directory of Apache Kafka differs from one of kraftgo in these points:
//
//   - Kafka does not start if its log directory has a directory that is no partition. So the old
//     files of a partition are kept in a directory below the partition's own, which Kafka ignores.
//     The old files of the log directory itself stay in the log directory, and get a suffix.
//   - Kafka does not use a log without the topic's id, since it treats such a log as that of a
//     deleted topic. If partition.metadata is damaged, the id is read from another partition of the
//     topic.
//   - After a clean stop, Kafka reads the producers from the newest snapshot, and from the records
//     after it. If there is no snapshot, Kafka assumes that there are no producers, and would
//     forget open transactions. So if no snapshot is left, the repair writes one without producers
//     for the start of the log. Kafka then reads the producers from all records.
//   - The metadata log is not repaired: each record counts there.

// metadataTopic is the topic of Kafka's metadata log.
const metadataTopic = "__cluster_metadata"

// kafkaAsideName returns the name of the directory for the old files of a partition.
func kafkaAsideName(dir, partition, suffix string) string {
	return dir + "/" + partition + "/kraftgo" + suffix
}

// refuseKafkaPartition returns why a partition of Kafka cannot be repaired; "": it can be.
func (r *Repair) refuseKafkaPartition(p *Plan) string {
	dir := r.source.partitionPath(p.Partition)
	owner, _ := splitDirName(p.Partition)
	names, err := r.fsys.List(dir)
	switch {
	case owner.Topic == metadataTopic:
		return "this is the metadata of the cluster, which is wrong if a single record is missing. If other controllers have the metadata, replace this controller. If not, restore the directory from a copy"
	case slices.ContainsFunc(p.Findings, func(f Finding) bool { return f.Kind == WrongOwner }):
		return "the directory has the files of another partition. If directories were renamed while the broker was stopped, give them their names back"
	case err != nil && !isNotExist(err):
		return errorWithoutPath(err).Error()
	case p.CompletesCompaction() && !isOwnSwap(names):
		return "a compaction was interrupted. Start the broker, which completes it. Stop the broker, and run the command again"
	}
	if _, err := r.newKafkaOwnerFile(p); err != nil {
		return err.Error()
	}
	return ""
}

// isOwnSwap reports whether the files with the suffix .swap were left by a repair, and not by a
// compaction of Kafka. A compaction also leaves such files for the indexes of a segment. A repair
// leaves one only for the .log file.
func isOwnSwap(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		return strings.HasSuffix(name, cleanedSuffix) || strings.HasSuffix(name, swapSuffix) && !strings.HasSuffix(name, logSuffix+swapSuffix)
	})
}

// newKafkaOwnerFile returns the new content of a partition's partition.metadata. It returns nil if
// the file can stay, or if the broker is so old that it does not use such files.
func (r *Repair) newKafkaOwnerFile(p *Plan) ([]byte, error) {
	dir := r.source.partitionPath(p.Partition)
	b, err := readWhole(r.fsys, dir+"/"+format.OwnerFile)
	if err == nil {
		if _, err = parseOwner(b); err == nil {
			return nil, nil
		}
	}
	own, _ := splitDirName(p.Partition)
	names, err := r.fsys.List(r.source.directory.path)
	if err != nil {
		return nil, errorWithoutPath(err)
	}
	hasOwnerFiles := len(b) > 0 // whether the broker uses such files at all
	for _, name := range names {
		b, err := readWhole(r.fsys, r.source.directory.path+"/"+name+"/"+format.OwnerFile)
		if err != nil {
			continue
		}
		hasOwnerFiles = true
		if other, isPartition := splitDirName(name); !isPartition || other.Topic != own.Topic {
			continue
		}
		if o, err := parseOwner(b); err == nil {
			return encodeKafkaOwner(o.TopicID), nil
		}
	}
	if !hasOwnerFiles {
		return nil, nil
	}
	if _, err := r.fsys.Stat(dir); isNotExist(err) {
		return nil, errors.New("the partition's directory is missing, and so is the topic's id. Put the directory back, or start the broker: if the topic still exists, its partition will begin empty")
	}
	return nil, fmt.Errorf("the topic's id is lost, and the broker would not use the log without it. Start the broker without this directory. "+
		"'kraftgo topic describe TOPIC --format json' and kafka-topics.sh --describe show the id of topic %s. Stop the broker, put the directory back, and run this in %s: "+
		`printf 'version: 0\ntopic_id: ID' > %s`, own.Topic, dir, format.OwnerFile)
}

// encodeKafkaOwner returns a partition.metadata as Kafka writes it.
func encodeKafkaOwner(id wire.TopicID) []byte {
	return format.EncodeOwner(id, -1)
}

// repairKafkasDirectory renames the damaged checkpoint files of the log directory. Kafka starts
// without them.
func (r *Repair) repairKafkasDirectory(p *Plan) (Repaired, error) {
	dir := r.source.directory.path
	suffix := r.asideSuffix()
	for _, f := range p.Findings {
		if err := r.fsys.Rename(f.File, f.File+suffix); err != nil && !isNotExist(err) {
			return Repaired{}, err
		}
	}
	return Repaired{Kept: dir + "/*" + suffix}, r.fsys.SyncDir(dir)
}

// lowerCheckpoints lowers the offsets that the log directory has recorded for a partition, before
// its log is cut at the offset `end`.
func (r *Repair) lowerCheckpoints(partition string, end wire.Offset) error {
	dir := r.source.directory.path
	for _, name := range []string{format.RecoveryPointFile, format.LogStartFile, watermarkName, cleanerName} {
		b, err := readWhole(r.fsys, dir+"/"+name)
		if isNotExist(err) {
			continue
		}
		if err != nil {
			return err
		}
		list, err := parseLogOffsets(b)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err) // unlikely, since a damaged file was moved aside before
		}
		isLowered := false
		for i, o := range list {
			if (wire.TopicPartition{Topic: o.Topic, Partition: o.Partition}).String() == partition && o.Offset > end {
				list[i].Offset, isLowered = end, true
			}
		}
		if !isLowered {
			continue
		}
		if err := vfs.WriteFile(r.fsys, dir+"/"+name, format.EncodeLogOffsets(list)); err != nil {
			return err
		}
	}
	return nil
}

// writeEmptySnapshot writes a snapshot without producers for the start of a log that has no
// snapshot.
func (w *dirRepair) writeEmptySnapshot() error {
	files, err := listPartition(w.fsys, w.dir)
	if err != nil || len(files.snapshots) > 0 || len(files.segments) == 0 {
		return err
	}
	b := format.EncodeSnapshot(0, slices.Values([]format.Producer{}))
	return vfs.WriteFile(w.fsys, segment.Path(w.dir, files.segments[0])+format.SnapshotSuffix, b)
}
