package disk

import (
	"errors"
	"io/fs"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// readCheckpoint reads a file that has one offset for each log, in Kafka's format. It returns the
// offsets by the name of the log's directory. If the file is missing, there are no offsets.
//
// A damaged file counts as missing. Without the recovery points, recovery reads more than
// necessary, and nothing is lost. The log starts are also in the offsets file. But if Apache Kafka
// wrote the directory, they are only in the checkpoint file. If that file is damaged, records that
// clients have deleted can be read again.
func readCheckpoint(fsys vfs.FS, name string) (map[string]wire.Offset, error) {
	b, err := vfs.ReadFile(fsys, name, maxSmallFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	list, _ := format.ParseLogOffsets(b) // see above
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
		if s := r.log.LocalStart(); s > 0 {
			starts = append(starts, format.LogOffset{Topic: r.Topic, Partition: r.Partition, Offset: s})
		}
	}
	d.mu.RUnlock()
	fsys, dir := d.options.FS, d.options.Dir
	if err := vfs.WriteFile(fsys, dir+"/"+format.RecoveryPointFile, format.EncodeLogOffsets(points)); err != nil {
		return err
	}
	return vfs.WriteFile(fsys, dir+"/"+format.LogStartFile, format.EncodeLogOffsets(starts))
}
