package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/broker/placement"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// triesInTurn is how often a job tries one transfer, in about a minute, before other jobs get their turn.
const triesInTurn = 18

// topicJobs has a broker's parts in the restores of topics.
type topicJobs struct {
	turn chan struct{} // has a token while a job reads records; each needs buffers

	mu      sync.Mutex      // is held while a job is stopped
	ctx     context.Context // of Run; nil: no job may begin
	byID    map[wire.TopicID]*topicJob
	running sync.WaitGroup
}

// topicJob is a broker's part in the restore of one topic. It fills replicas that the metadata does not have yet. So
// a start of the broker deletes them, and they are filled anew.
type topicJob struct {
	*Service
	note     *topicRestore
	since    wire.Index // of the first image in which the job has seen the note
	replicas []disk.Replica
	cancel   context.CancelFunc
	filling  sync.WaitGroup
	commits  chan []backupstatus.Transaction // has room for the controller's decision

	mu       sync.Mutex // only the locks of the disks are taken under it
	own      fillState
	logs     []*storage.Log // of the replicas, when they have all records
	progress fillState      // of all brokers, while this one is the controller
}

// fillState is how far a broker has filled its replicas.
type fillState struct {
	bucket.Progress
	// IsRead says that the logs have all records, and that Open has their open transactions.
	IsRead bool                       `json:"read,omitempty"`
	Open   []backupstatus.Transaction `json:"open,omitempty"`
	// IsDone says that these have ended too, and that the logs are durable.
	IsDone   bool   `json:"done,omitempty"`
	Problem  string `json:"problem,omitempty"`
	HasEnded bool   `json:"failed,omitempty"` // with that problem
	// Losses is what the logs lack when they are read, if the restore skips damage.
	Losses []partitionLoss `json:"losses,omitempty"`
}

// BeforePlacement is called with each image before the partitions follow it. It stops the jobs whose restores have
// ended, and deletes the logs that are not complete replicas.
func (s *Service) BeforePlacement(m *metadata.Image) (hasEnded bool) {
	s.jobs.mu.Lock()
	defer s.jobs.mu.Unlock()
	for id, j := range s.jobs.byID {
		reserved, err := control.ReservedID(m, j.note.Name)
		if m.Index() <= j.since || err != nil || reserved == id {
			continue
		}
		j.cancel()
		j.filling.Wait()
		t, isDone := m.TopicByID(id), j.own.IsDone
		j.deleteLogs(func(p wire.Partition) bool {
			return t == nil || !isDone || !slices.Contains(t.Partitions[p].Replicas, s.Settings.Broker)
		})
		delete(s.jobs.byID, id)
		hasEnded = true
	}
	return hasEnded
}

// AfterPlacement is called with each image when the partitions have followed it. So the replicas of an earlier topic with
// the name of a restored one are gone.
func (s *Service) AfterPlacement(m *metadata.Image) {
	s.leader.dropTails(func(id wire.TopicID) bool {
		return m.TopicByID(id) == nil && !IsSaving(m, id)
	})
	ids := control.ReservedIDs(m)
	if ids == nil {
		return
	}
	s.jobs.mu.Lock()
	defer s.jobs.mu.Unlock()
	// BeforePlacement may have been called with a newer image already.
	stillReserved := control.ReservedIDs(s.Controller.Image())
	for _, id := range ids {
		if s.jobs.ctx != nil && s.jobs.byID[id] == nil && slices.Contains(stillReserved, id) {
			// Without a readable note the restore waits, and keeps its name.
			if note, err := readRestore(m, id.String()); err == nil && note != nil {
				s.jobs.byID[id] = s.startJob(note, m.Index())
			}
		}
	}
}

// runJobs lets jobs run until ctx ends.
func (s *Service) runJobs(ctx context.Context) {
	allow := func(ctx context.Context) {
		s.jobs.mu.Lock()
		defer s.jobs.mu.Unlock()
		s.jobs.ctx = ctx
	}
	allow(ctx)
	if m := s.Controller.Image(); s.Await(ctx, m.Index()) == nil {
		s.AfterPlacement(m)
	}
	<-ctx.Done()
	allow(nil)
	s.jobs.running.Wait()
}

func (s *Service) startJob(note *topicRestore, since wire.Index) *topicJob {
	ctx, cancel := context.WithCancel(s.jobs.ctx)
	j := &topicJob{Service: s, note: note, since: since, cancel: cancel, commits: make(chan []backupstatus.Transaction, 1)}
	for i, brokers := range note.Assignment {
		if slices.Contains(brokers, s.Settings.Broker) {
			j.replicas = append(j.replicas, disk.Replica{TopicID: note.ID, Topic: note.Name, Partition: wire.Partition(i)})
		}
	}
	s.jobs.running.Go(func() { j.control(ctx) })
	if j.replicas != nil {
		j.filling.Add(1)
		s.jobs.running.Go(func() {
			defer j.filling.Done()
			j.fill(ctx)
		})
	}
	return j
}

func (s *Service) job(id wire.TopicID) *topicJob {
	s.jobs.mu.Lock()
	defer s.jobs.mu.Unlock()
	return s.jobs.byID[id]
}

func (j *topicJob) state() fillState {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i, log := range j.logs {
		if j.Disk.Log(j.replicas[i].Key()) != log {
			return fillState{HasEnded: true, Problem: "the log directory of " + j.replicas[i].DirName() + " has failed meanwhile"}
		}
	}
	return j.own
}

func (j *topicJob) update(change func(*fillState)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.own)
}

// serveFill answers the controller's question how far a job is, which may have its decision about open transactions.
func (s *Service) serveFill(q request) (response, error) {
	j := s.job(q.Topic)
	if j == nil {
		return response{}, errors.New("it does not know of the restore yet")
	}
	if q.IsDecided {
		select {
		case j.commits <- q.Commits:
		default: // every controller decides the same
		}
	}
	return response{Epoch: s.Epoch(), Fill: j.state()}, nil
}

func (j *topicJob) deleteLogs(isUnwanted func(wire.Partition) bool) {
	var keys []wire.TopicIDPartition
	for _, r := range j.replicas {
		if j.Disk.Log(r.Key()) != nil && isUnwanted(r.Partition) {
			keys = append(keys, r.Key())
		}
	}
	if err := j.Disk.Delete(keys...); err != nil {
		j.Log.Error("could not delete the logs of a restore that has ended", "topic", j.note.Name, "error", err)
	}
}

// fill fills the replicas of this broker. It tries again for as long as the bucket does not answer.
func (j *topicJob) fill(ctx context.Context) {
	logs, err := j.read(ctx)
	mayPass := func(err error) bool {
		// A restore that skips damage begins anew each time, so it would fill the disk again and again.
		waitsForRoom := errors.Is(err, room.ErrReserved) && !j.note.SkipsDamage
		return waitsForRoom || !endsRestore(err)
	}
	for ; err != nil && ctx.Err() == nil && mayPass(err); logs, err = j.read(ctx) {
		j.update(func(s *fillState) { s.Problem = err.Error() })
		backoff.Sleep(ctx, restoreRetryPause)
	}
	if err == nil {
		err = j.endTransactions(ctx, logs)
	}
	j.update(func(s *fillState) {
		if s.IsDone, s.Problem = err == nil, ""; err != nil && ctx.Err() == nil {
			s.HasEnded, s.Problem = true, j.explain(err)
		}
	})
}

// explain returns the text of the error with which the restore fails.
func (j *topicJob) explain(err error) string {
	if bucket.IsLost(err) && !j.note.SkipsDamage {
		return err.Error() + ". " + damageAdvice
	}
	return err.Error()
}

// read makes the logs of the replicas have the records of the point.
func (j *topicJob) read(ctx context.Context) ([]*storage.Log, error) {
	select {
	case j.jobs.turn <- struct{}{}:
		defer func() { <-j.jobs.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	b, p, err := j.openPoint(ctx, j.note.Point)
	if err != nil {
		return nil, err
	}
	b = b.Retrying(func(err error, n int) bool {
		j.update(func(s *fillState) { s.Problem = err.Error() })
		return n < triesInTurn
	})
	rows, err := j.note.readRows(ctx, b, p)
	if err != nil {
		return nil, err
	}
	// These are the options of a topic without settings. Nothing is deleted or cleaned before the topic exists.
	options := placement.TopicSettings(j.Settings, j.Controller.Image(), j.note.Name).Log
	options.KeepOld, options.Compaction = true, nil
	f := filling{disk: j.Disk, replicas: j.replicas, loadsTails: j.note.loadsTails(), skipsDamage: j.note.SkipsDamage, options: func(string) storage.Options { return options }}
	if !mutant.RestoredTopicKeepsProducers.On() {
		f.epoch = j.note.CopyEpoch
	}
	for _, r := range j.replicas {
		f.rows = append(f.rows, j.note.rowToCopy(rows[r.Partition]))
	}
	logs, err := f.run(ctx, b, p, func(p bucket.Progress) { j.update(func(s *fillState) { s.Progress, s.Problem = p, "" }) })
	if err != nil {
		return nil, err
	}
	policy := cmp.Or(j.note.Settings["cleanup.policy"], j.Settings.TopicText(j.Controller.Image(), j.note.Name, "cleanup.policy"))
	markCompacted(f.losses, func(string) bool { return strings.Contains(policy, "compact") })
	logLosses(j.Log, f.losses)
	j.update(func(s *fillState) { s.Losses = f.losses })
	return logs, nil
}

// rowToCopy returns a row of the source with the state of compaction that its copy gets.
func (r *topicRestore) rowToCopy(row bucket.Row) bucket.Row {
	c := &row.End.Compaction // in a loose point, a copy may end before the part that was cleaned does
	c.CleanedTo = min(c.CleanedTo, row.End.Offset)
	c.RemovedBelow = min(c.RemovedBelow, row.End.Offset)
	c.CleanedEpoch = r.CopyEpoch
	return row
}

func (s *Service) openPoint(ctx context.Context, name bucket.PointName) (*bucket.Bucket, *bucket.Point, error) {
	b, err := s.openBucket()
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	// With a wrong key, every object would look damaged.
	if _, err := b.Descriptor(ctx); err != nil {
		return nil, nil, err
	}
	b = b.Retrying(bucket.Briefly)
	p, err := b.Point(ctx, name)
	return b, p, err
}

// endTransactions appends a marker for each open transaction, as the controller decides. All replicas get the same bytes.
func (j *topicJob) endTransactions(ctx context.Context, logs []*storage.Log) error {
	var open []backupstatus.Transaction
	for i, log := range logs {
		for _, p := range log.OpenTransactions() {
			open = append(open, describeTransaction(j.replicas[i].Partition, p))
		}
	}
	j.update(func(s *fillState) { s.IsRead, s.Open, s.Problem, j.logs = true, open, "", logs })
	if open == nil {
		return nil
	}
	var commits []backupstatus.Transaction
	select {
	case commits = <-j.commits:
	case <-ctx.Done():
		return ctx.Err()
	}
	for i, log := range logs {
		if err := j.note.appendMarkers(log, j.replicas[i].Partition, commits); err != nil {
			return err
		}
	}
	return syncAll(ctx, logs)
}

func describeTransaction(in wire.Partition, p storage.Producer) backupstatus.Transaction {
	return backupstatus.Transaction{Partition: int32(in), ProducerID: int64(p.ID), ProducerEpoch: int16(p.Epoch), FirstOffset: int64(p.TransactionStart)}
}

// appendMarkers ends the open transactions of a log. Those that are not among the commits are aborted.
func (r *topicRestore) appendMarkers(log *storage.Log, partition wire.Partition, commits []backupstatus.Transaction) error {
	var builder batch.Builder
	for _, p := range log.OpenTransactions() {
		marker := batch.Marker{Commit: slices.Contains(commits, describeTransaction(partition, p)), ProducerID: p.ID, ProducerEpoch: p.Epoch, CoordinatorEpoch: max(p.CoordinatorEpoch, 0)}
		h, err := batch.BuildMarker(&builder, marker, wire.Timestamp(r.Point.Time), r.CopyEpoch)
		if err != nil {
			return err
		}
		h.SetBaseOffset(log.End())
		if _, code, err := log.AppendMirrored(h, r.CopyEpoch, log.End()); err != nil || code != wire.ErrNone {
			return fmt.Errorf("end a transaction in %s: %w", log.Dir(), errors.Join(err, code))
		}
	}
	return nil
}
