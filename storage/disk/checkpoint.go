package disk

import (
	"errors"
	"io/fs"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// readOffsets reads both checkpoint files. It adds those that are damaged to the report, and also the offsets file.
func (d *Disk) readOffsets(report *Report) (err error) {
	fsys, dir := d.options.FS, d.options.Dir
	if d.recoveryPoints, err = readCheckpoint(fsys, dir+"/"+format.RecoveryPointFile, report); err != nil {
		return err
	}
	if d.logStarts, err = readCheckpoint(fsys, dir+"/"+format.LogStartFile, report); err != nil {
		return err
	}
	return d.offsets.reportDamage(dir, report)
}

// readCheckpoint reads a file that has one offset for each log, in Kafka's format. It returns the
// offsets by the name of the log's directory. If the file is missing, there are no offsets.
//
// A damaged file counts as missing. Without the recovery points, recovery reads more than
// necessary, and nothing is lost. The log starts are also in the offsets file. But if Apache Kafka
// wrote the directory, they are only in the checkpoint file. If that file is damaged, records that
// clients have deleted can be read again.
func readCheckpoint(fsys vfs.FS, name string, report *Report) (map[string]wire.Offset, error) {
	b, err := vfs.ReadFile(fsys, name, maxSmallFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	list, err := format.ParseLogOffsets(b)
	if err != nil && len(b) > 0 { // Kafka creates the file before it has something to write
		report.DamagedFiles = append(report.DamagedFiles, name)
	}
	offsets := make(map[string]wire.Offset, len(list))
	for _, o := range list {
		offsets[wire.TopicPartition{Topic: o.Topic, Partition: o.Partition}.String()] = o.Offset
	}
	return offsets, nil
}

// writeCheckpoints writes the checkpoint files of recovery points and of log starts, for all
// replicas.
func (d *Disk) writeCheckpoints() error {
	var points, starts []format.LogOffset
	all := d.replicasByName()
	d.mu.RLock()
	for _, r := range all {
		points = append(points, format.LogOffset{Topic: r.Topic, Partition: r.Partition, Offset: r.recoveryPoint})
		// The start stays below missing records, since the next Open finds their loss by it.
		from, s, isMissing := r.log.Missing()
		if isMissing {
			s = from
		}
		if s > 0 {
			starts = append(starts, format.LogOffset{Topic: r.Topic, Partition: r.Partition, Offset: s})
		}
	}
	d.mu.RUnlock()
	if err := d.writeCheckpointFile(format.RecoveryPointFile, points); err != nil {
		return err
	}
	return d.writeCheckpointFile(format.LogStartFile, starts)
}

func (d *Disk) writeCheckpointFile(file string, rows []format.LogOffset) error {
	b := format.AddChecksum(format.EncodeLogOffsets(rows))
	return vfs.WriteFile(d.options.FS, d.options.Dir+"/"+file, b)
}
