package inspect

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// Repair repairs the files of a stopped node, of kraftgo or of Apache Kafka. [Repair.Plan] finds
// out what can be done, and changes nothing. [Repair.Run] does it. As long as the Repair is open,
// the node cannot start, and no other command can read its files. Close it at the end.
//
// # What a repair leaves
//
// Offsets never change. Where records are lost, the log gets batches without records, as compaction
// leaves them too. So consumers and followers continue after the gap. The end of the log stays
// where it was: otherwise new records would get offsets that consumers have already passed.
//
// Leader epochs and producers stay as they were. If the marker that ends a transaction is lost, the
// repair writes a new marker. Without one, consumers with read_committed would wait forever for the
// end of the transaction.
//
// A replica that has lost records gets the mark of a suspect replica (see package storage). So the
// controller prefers the replicas of other brokers, and the repaired replica then fetches its
// records again from the leader. Kafka has no such mark: see kafkarepair.go for what else is
// different in its directories.
//
// # What if
//
//   - the repair is killed, or the power fails: each segment is the old one or the new one. All
//     files that are replaced or removed were copied to another directory before that, see
//     [Repaired.Kept]. The next repair continues;
//   - the disk is full: Run returns an error before it changes anything.
type Repair struct {
	fsys   vfs.FS
	source *Source
	// partition is the only one to repair, if the Repair was opened with its directory.
	partition string
	locks     []io.Closer

	// lockKafka locks a log directory of Kafka. nil: the file system is not the real one.
	lockKafka func(dir string) (io.Closer, error)
	// link gives a file a second name. nil: the file system cannot do that.
	link      func(from, to string) error
	freeBytes func(dir string) (int64, error)
	random    io.Reader // for unique names
}

// OpenRepair opens the data directory of a stopped kraftgo node, a log directory of kraftgo or
// Kafka, or a partition's directory in it. If a node uses the files, the error wraps [ErrInUse].
func OpenRepair(path string) (*Repair, error) {
	r := &Repair{fsys: vfs.OS, lockKafka: lockKafka, link: os.Link, freeBytes: freeBytes, random: rand.Reader}
	if err := r.open(filepath.Clean(path)); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func (r *Repair) open(path string) error {
	p, err := locate(r.fsys, path)
	if err != nil {
		return err
	}
	if p.file != "" {
		return fmt.Errorf("%s is a file, and can only be repaired together with the other files of its partition: give its directory", path)
	}
	names := []string{}
	if p.logDirectory != "" {
		if names, err = r.fsys.List(p.logDirectory); err != nil {
			return fmt.Errorf("%w; %s", err, runAsNodeAdvice)
		}
	}
	if !hasDirectoryFile(names) {
		return fmt.Errorf("%s is in no log directory of a node, so it is not known where its logs have ended. Copy it back to the log directory that it comes from, "+
			"and repair it there", path)
	}
	isKafka := !isKraftgoDirectory(names)
	owned := format.SlotsFile
	if isKafka {
		owned = kafkaMetaName
	}
	if err := checkUser(p.logDirectory + "/" + owned); err != nil {
		return err
	}
	for _, dir := range p.lockedDirs {
		if err := r.lock(dir, isKafka); err != nil {
			return err
		}
	}
	if r.source, err = openPlace(r.fsys, p); err != nil {
		return err
	}
	// The repair of a partition also needs the files of the log directory. So r.source becomes the
	// whole log directory, and only r.partition says that a single partition is to be repaired.
	r.partition, r.source.partition, r.source.path = r.source.partition, "", ""
	return nil
}

// lock keeps a node from using a directory, until the Repair is closed.
func (r *Repair) lock(dir string, isKafka bool) error {
	lock := func() (io.Closer, error) { return r.fsys.Lock(dir + "/" + kraftgoLock) }
	if isKafka {
		if r.lockKafka == nil {
			return nil
		}
		lock = func() (io.Closer, error) { return r.lockKafka(dir) }
	}
	l, err := lock()
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("%s is %w", dir, ErrInUse)
	}
	if err != nil {
		return fmt.Errorf("%w; %s", err, runAsNodeAdvice)
	}
	r.locks = append(r.locks, l)
	return nil
}

// checkUser returns an error if the superuser runs the command for a node of another user. The node
// could not open the files that the repair creates.
func checkUser(name string) error {
	var s unix.Stat_t
	if unix.Geteuid() != 0 || unix.Stat(name, &s) != nil || s.Uid == 0 {
		return nil
	}
	return fmt.Errorf("the files belong to the user with the id %d, and the node could not open what another user creates: %s", s.Uid, runAsNodeAdvice)
}

// Close releases the locks that keep the node from starting.
func (r *Repair) Close() {
	for _, lock := range r.locks {
		lock.Close()
	}
}

// Directory returns the path of the log directory.
func (r *Repair) Directory() string { return r.source.directory.path }

// Plan is what a repair can do about the findings of a partition, or about those of the log
// directory itself.
type Plan struct {
	Partition string // name of the partition's directory; "": the log directory itself
	Findings  []Finding
	// Refusal says why nothing can be done, and what the next step is. "": the repair can be done.
	Refusal string
	// Lost are the offsets whose records are lost, if all others are kept.
	Lost []LostRange
	// Cut is what is lost if the log is cut at the first gap instead. nil: the log has no gap.
	Cut *Cut

	futureLog *futureLog // nil: the log was not read
	manifest  []byte     // new content of kraftgo.manifest; nil: it stays
}

// LostRange is a range of offsets whose records are lost.
type LostRange struct {
	From, To wire.Offset // To is past the range
	// The lost records were written after the time After, and before the time Before. These are the
	// timestamps of the records around the range. wire.NoTimestamp: there is no record, or it has
	// no timestamp.
	After, Before wire.Timestamp
}

// Cut is what a log loses if it is cut at its first gap.
type Cut struct {
	From, To wire.Offset // To is the present end of the log
	// Records is the number of valid records that are lost too. A compressed message of format 0 or
	// 1 counts as one record. Oldest and Newest are the range of the timestamps of these records.
	Records        int64
	Oldest, Newest wire.Timestamp
}

// Plan checks partitions, or all if the list is empty, and returns what can be done for those with
// findings. It calls the functions in o as [Source.Check] does.
func (r *Repair) Plan(partitions []string, o CheckOptions) ([]*Plan, Report, error) {
	if r.partition != "" {
		if len(partitions) > 0 {
			return nil, Report{}, fmt.Errorf("%s/%s is the directory of a partition already: give either that, or the names of partitions", r.Directory(), r.partition)
		}
		partitions = []string{r.partition}
	}
	var plans []*Plan
	o.Partitions = partitions
	passOn := o.Found
	o.Found = func(f Finding) {
		if passOn != nil {
			passOn(f)
		}
		if f.Kind == LostTier || !f.Kind.IsDamage() && f.Kind != UnfinishedTail && f.Kind != UnfinishedCompaction {
			return
		}
		i := slices.IndexFunc(plans, func(p *Plan) bool { return p.Partition == f.Partition })
		if i < 0 {
			i, plans = len(plans), append(plans, &Plan{Partition: f.Partition})
		}
		plans[i].Findings = append(plans[i].Findings, f)
	}
	report, err := r.source.Check(o)
	if err != nil {
		return nil, report, err
	}
	// A start removes an unfinished end by itself.
	plans = slices.DeleteFunc(plans, func(p *Plan) bool {
		return !slices.ContainsFunc(p.Findings, func(f Finding) bool { return f.Kind != UnfinishedTail })
	})
	for _, p := range plans {
		for i, f := range p.Findings {
			if f.original != nil {
				p.Findings[i] = *f.original // a repair keeps what follows, so it must fill the gap
			}
		}
		if p.Partition == "" {
			r.planDirectory(p)
		}
	}
	// Without a valid manifest it is not known which partitions there are, and where they end.
	if i := slices.IndexFunc(plans, hasDamagedManifest); i >= 0 {
		return plans[i : i+1], report, nil
	}
	for _, p := range plans {
		if p.Partition != "" {
			r.planPartition(p)
		}
	}
	return plans, report, nil
}

// RebuildsManifest reports whether the plan makes the list of the directory's replicas anew. The
// partitions can be checked only after that.
func (p *Plan) RebuildsManifest() bool { return p.manifest != nil }

func hasDamagedManifest(p *Plan) bool {
	return slices.ContainsFunc(p.Findings, func(f Finding) bool {
		return f.Kind == DamagedDirectory && strings.HasSuffix(f.File, "/"+format.ManifestFile)
	})
}

// planPartition completes the plan of a partition, which has its findings already.
func (r *Repair) planPartition(p *Plan) {
	if r.source.directory.isKafka {
		p.Refusal = r.refuseKafkaPartition(p)
	}
	if p.Refusal == "" {
		p.Refusal = refusePartition(p.Findings)
	}
	if p.Refusal != "" || p.CompletesCompaction() {
		return
	}
	s, err := surveyLog(r.source, p)
	if err != nil {
		p.Refusal = fmt.Sprintf("its batches cannot be read: %v", err)
		return
	}
	if s.recorded.hasTier && s.lacksFirstSegments && len(s.gaps) == 1 {
		// With the gap filled, the node would not look for these records.
		p.Refusal = "the partition is tiered, so the bucket may have the lost records. Start the node. " +
			"If the partition gets no leader, 'kraftgo topic elect --unclean' makes it take them back, and keeps all others"
		return
	}
	p.futureLog = s
	p.Lost, p.Cut = s.losses()
}

// CompletesCompaction reports whether a compaction or an earlier repair of the partition was
// interrupted. The plan is then only to complete that, because the partition cannot be checked
// before.
func (p *Plan) CompletesCompaction() bool {
	return slices.ContainsFunc(p.Findings, func(f Finding) bool { return f.Kind == UnfinishedCompaction })
}

// refusePartition returns why a partition with these findings cannot be repaired; "": it can be.
func refusePartition(findings []Finding) string {
	for _, f := range findings {
		switch {
		case f.Kind == Unreadable && strings.HasSuffix(f.File, logSuffix):
			return "a segment cannot be opened. If the system says 'permission denied', " + runAsNodeAdvice
		case f.Kind == WrongOwner:
			return "the directory has the files of another partition. If directories were renamed while the node was stopped, give them their names back. " +
				"If 'kraftgo storage dump' shows that the records are those of this partition, remove " + format.OwnerFile + ". The node then uses them"
		}
	}
	return ""
}

// freeBytes returns how many bytes can be written to the disk that has a directory.
func freeBytes(dir string) (int64, error) {
	s, err := room.Stat(dir)
	return s.Free, err
}
