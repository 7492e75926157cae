package inspect

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// The names of files that only a log directory of Kafka has.
const (
	watermarkName = "replication-offset-checkpoint"
	cleanerName   = "cleaner-offset-checkpoint"
	kafkaMetaName = "meta.properties"
)

// maxSmallFileBytes is the maximum size of a file that is read as a whole.
const maxSmallFileBytes = 1 << 30

// stop says how the node that used a log directory has stopped.
type stop int

const (
	// stopUnknown: there is no log directory around the partition's directory, or only a directory
	// to which the partitions were copied.
	stopUnknown stop = iota
	stopClean
	// stopKilled: the process or the machine stopped without notice. The last bytes of a log may be
	// an incomplete batch, and its last batches may be only in the write-ahead log.
	stopKilled
)

// directory is a log directory with what it has recorded about its logs.
type directory struct {
	fsys    vfs.FS
	path    string
	isKafka bool
	stop    stop
	uuid    wire.UUID                        // of kraftgo's write-ahead log
	logs    map[string]*recordedLog          // by the name of the partition's directory
	slots   map[string]int                   // the slots in kraftgo.offsets, by the same names
	names   map[wire.TopicIDPartition]string // the names of the partitions' directories
	wal     *walPatches                      // nil: there is none to apply

	findings []Finding // about the files of the log directory itself
}

// recordedLog is what a log directory has recorded about one of its logs.
type recordedLog struct {
	replica wire.TopicIDPartition // the topic id is zero if Kafka uses the directory
	// started means that the log had files at some time.
	started bool
	// hasPoint means that the recovery point was recorded, and is in the field point. All records
	// below it are on disk. After a clean stop, it is the end of the log.
	hasPoint bool
	point    wire.Offset
	start    wire.Offset // records below it were deleted
	// durable is an offset up to which the log had records that must not be missing: kraftgo's last
	// durable offset, or the high watermark in Kafka's checkpoint. 0: none was recorded.
	durable wire.Offset
	// cleaned means that Kafka has compacted the log.
	cleaned bool
	// hasTier means that the bucket has the records from tierStart up to the first file.
	hasTier   bool
	tierStart wire.Offset
}

// isKraftgo reports whether the log is in the manifest of a log directory of kraftgo.
func (l *recordedLog) isKraftgo() bool { return l.replica != wire.TopicIDPartition{} }

// lacksLastDurableBatch reports whether the log lacks the batch that ended at kraftgo's last
// durable offset. The last record of this batch had the offset right before that. The batch is
// missing if the offset of this record is in the gap between two other batches. The gap has the
// offsets [next, base). lacksLastDurableBatch returns false if the durable offset is not past the
// recovery point, because compaction may have removed the batch.
func (l *recordedLog) lacksLastDurableBatch(next, base wire.Offset) bool {
	return l.isKraftgo() && max(next, l.point) < l.durable && l.durable <= base && l.durable > l.start
}

// partitionName matches the name of a partition's directory. It does not match if the partition was
// deleted, or is being copied to another disk: such a directory has a suffix.
var partitionName = regexp.MustCompile(`^(.+)-([0-9]+)$`)

// openDirectory reads the files of a log directory. If one of them is damaged, openDirectory adds a
// finding, and goes on without that file.
func openDirectory(fsys vfs.FS, path string) (*directory, error) {
	names, err := fsys.List(path)
	if err != nil {
		return nil, err
	}
	d := &directory{fsys: fsys, path: path, isKafka: !isKraftgoDirectory(names), stop: stopKilled, logs: map[string]*recordedLog{}}
	if slices.Contains(names, format.CleanFile) || d.isKafka && slices.Contains(names, format.KafkaCleanFile) {
		d.stop = stopClean
	} else if !hasDirectoryFile(names) {
		d.stop = stopUnknown
	}
	if d.isKafka {
		d.readKafkaCheckpoints()
	} else {
		d.readManifest()
		d.readSlots()
	}
	if !d.isKafka && d.stop == stopKilled {
		d.wal = openPatches(d)
	}
	return d, nil
}

// isKraftgoDirectory reports whether kraftgo uses the log directory with these names.
func isKraftgoDirectory(names []string) bool {
	return slices.Contains(names, format.ManifestFile) || slices.Contains(names, format.SlotsFile)
}

// report adds a finding about a file of the log directory.
func (d *directory) report(kind Kind, name string, from, to int64, format string, args ...any) {
	d.findings = append(d.findings, Finding{Kind: kind, File: d.path + "/" + name, From: from, To: to, Detail: fmt.Sprintf(format, args...)})
}

// readFile returns the content of a file of the log directory, or nil if there is none or if it
// cannot be read. The latter is reported.
func (d *directory) readFile(name string) []byte {
	b, err := vfs.ReadFile(d.fsys, d.path+"/"+name, maxSmallFileBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.report(Unreadable, name, 0, 0, "%v", errorWithoutPath(err))
	}
	if err != nil {
		return nil
	}
	return b
}

// errorWithoutPath returns the reason in the error of a file operation, without the name of the
// file.
func errorWithoutPath(err error) error {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err
	}
	return err
}

// readOffsets returns the rows of a checkpoint file by the name of the partition's directory.
func (d *directory) readOffsets(name string) map[string]format.LogOffset {
	b := d.readFile(name)
	if b == nil {
		return nil
	}
	list, err := parseLogOffsets(b)
	if err != nil {
		d.report(DamagedDirectory, name, 0, 0, "%v", err)
	}
	out := make(map[string]format.LogOffset, len(list))
	for _, o := range list {
		out[wire.TopicPartition{Topic: o.Topic, Partition: o.Partition}.String()] = o
	}
	return out
}

// log returns what is recorded about a log. If nothing is, it adds an empty entry to d.logs.
func (d *directory) log(name string) *recordedLog {
	if d.logs[name] == nil {
		d.logs[name] = &recordedLog{}
	}
	return d.logs[name]
}

func (d *directory) readKafkaCheckpoints() {
	for name, o := range d.readOffsets(format.RecoveryPointFile) {
		l := d.log(name)
		l.hasPoint, l.point, l.started = true, o.Offset, true
	}
	for name, o := range d.readOffsets(format.LogStartFile) {
		d.log(name).start = o.Offset
	}
	for name, o := range d.readOffsets(watermarkName) {
		d.log(name).durable = o.Offset
	}
	for name := range d.readOffsets(cleanerName) {
		d.log(name).cleaned = true
	}
}

// partitions returns the names of the partitions' directories, sorted. It also returns a directory
// that is missing, if its log had files at some time. A directory that kraftgo.manifest does not
// have is reported, and not returned.
func (d *directory) partitions() ([]string, error) {
	names, err := d.fsys.List(d.path)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, name := range names {
		info, err := d.fsys.Stat(d.path + "/" + name)
		if err != nil || !info.IsDir || !partitionName.MatchString(name) {
			continue
		}
		if !d.isKafka && d.logs[name] == nil && d.uuid != (wire.UUID{}) {
			d.report(NotUsed, name, 0, 0, "%s does not have this directory, so the node does not use it", format.ManifestFile)
			continue
		}
		out = append(out, name)
	}
	for name, l := range d.logs {
		if l.started && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	slices.SortFunc(out, comparePartitions)
	return out, nil
}

// comparePartitions orders names of partitions' directories by topic, and then by number.
func comparePartitions(a, b string) int {
	x, y := partitionName.FindStringSubmatch(a), partitionName.FindStringSubmatch(b)
	if x == nil || y == nil || x[1] != y[1] || len(x[2]) == len(y[2]) {
		return strings.Compare(a, b)
	}
	return len(x[2]) - len(y[2])
}

// splitDirName splits the name of a partition's directory into topic and partition. It reads no
// file. For other names, ok is false.
func splitDirName(name string) (p wire.TopicPartition, ok bool) {
	m := partitionName.FindStringSubmatch(name)
	if m == nil {
		return p, false
	}
	n, err := strconv.ParseInt(m[2], 10, 32)
	return wire.TopicPartition{Topic: m[1], Partition: wire.Partition(n)}, err == nil
}
