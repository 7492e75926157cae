package tiering

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/cluster/host/space"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/tier"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// passInterval is the time between two passes over the replicas, and idleInterval that while none is tiered.
	passInterval = 250 * time.Millisecond
	idleInterval = time.Second
	// workers is how many replicas are served at a time. Each may take a buffer.
	workers = 3
	// stepLimit is the time after which the work for one replica begins no further file or piece.
	stepLimit = time.Minute
	// failurePause is the time in which a replica is left alone after an error.
	failurePause = 2 * time.Second
)

// Backup is the backup on this broker.
type Backup interface {
	OpenBucket() (*bucket.Bucket, error)
	// SoundPoint returns the newest committed point; nil: there is none, or the backup has failed since.
	SoundPoint(*metadata.Image) *bucket.Point
	// NoteLost makes a leader replace a chain.
	NoteLost(id wire.TopicIDPartition, chain uint64)
}

// Options has what a [Service] needs of its node.
type Options struct {
	Log        *slog.Logger
	Settings   control.Settings
	Image      func() *metadata.Image
	Partitions *replica.Manager
	Backup     Backup
	Reader     *tier.Reader
	CacheDir   string
	// Room describes the disk of a directory, and Freeing returns how much of a log directory's is about to be free.
	Room    func(dir string) (space.FileSystem, error)
	Freeing func(dir string) int64
	// Headroom returns how much of the disk of a directory tiered topics leave to the others.
	Headroom func(dir string, capacity int64) int64
	// Relieve frees the deleted records of a log directory without the usual delays.
	Relieve func(dir string)

	Duties *background.TaskStatuses // may be nil
}

// Service is the tiering of one broker.
type Service struct {
	opts     Options
	replicas atomic.Pointer[[]*tiered]
	disks    sync.Map // *diskRoom by path

	// These are for the goroutine of the passes, and do not change while its workers run.
	image     *metadata.Image
	worker    *background.Worker
	hasTopics bool // image has a tiered topic
	searches  int  // for replicas, with that image
	states    map[*replica.Partition]*tiered
	bucket    *bucket.Bucket // nil: no file may go now
	table     bucket.Ref     // that the rows are from
	rows      map[wire.TopicIDPartition]bucket.Row
}

// New returns a service that does nothing until [Service.Run].
func New(o Options) *Service {
	s := &Service{opts: o}
	s.replicas.Store(new([]*tiered))
	return s
}

// Run works until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	s.worker = s.opts.Duties.Start(ctx, background.Tiering, "")
	for wait, isWatching := time.Duration(0), false; backoff.Sleep(ctx, wait); {
		s.worker.Expect(stepLimit)
		s.reportReads()
		if s.findReplicas(); len(s.states) == 0 {
			wait, s.rows, s.table = idleInterval, nil, bucket.Ref{}
			continue
		}
		if !isWatching {
			isWatching = true
			s.measureRoom()
			watcher.Go(func() { s.watchRoom(ctx) })
		}
		begin := time.Now()
		s.relieveShortDisks()
		s.pass(ctx)
		wait = max(passInterval, min(4*time.Since(begin), time.Duration(len(s.states))*time.Millisecond))
	}
}

// findReplicas finds the replicas that are tiered or have a tier.
func (s *Service) findReplicas() {
	m := s.opts.Image()
	if !s.mayHaveReplicas(m) {
		return
	}
	isNew, rules := s.image != m, map[string]*topicRules{}
	states, list := map[*replica.Partition]*tiered{}, []*tiered{}
	for _, p := range s.opts.Partitions.All() {
		if topic := m.TopicByID(p.ID.Topic); topic == nil || !control.IsTiered(m, topic.Name) && p.Log().Tiers().Remote() == nil {
			p.Tiering().Uploaded.Store(0)
			p.Tiering().Yielding.Store(0)
			p.Tiering().Awaited.Store(0)
			p.Tiering().IsShortOfRoom.Store(false)
			continue
		}
		t := s.states[p]
		if t == nil {
			t, s.table = &tiered{Partition: p, part: p.Name.String()}, bucket.Ref{} // the rows lack its own
		}
		if isNew || t.rules == nil {
			if rules[p.Name.Topic] == nil {
				rules[p.Name.Topic] = rulesOf(s.opts.Settings, m, p.Name.Topic)
			}
			t.rules = rules[p.Name.Topic]
		}
		t.bytes = p.Log().Size()
		states[p], list = t, append(list, t)
	}
	slices.SortFunc(list, func(a, b *tiered) int { return cmp.Compare(b.bytes, a.bytes) }) // the largest make room first
	if isNew {
		s.opts.Reader.SetRate(float64(s.opts.Settings.Int(m, config.RemoteFetchRate)))
	}
	for p, t := range s.states {
		if states[p] == nil {
			s.worker.Forget(t.part)
		}
	}
	s.image, s.states = m, states
	s.replicas.Store(&list)
}

// mayHaveReplicas spares a node without tiered topics the search. Replicas follow an image late, so the search is made
// twice for each.
func (s *Service) mayHaveReplicas(m *metadata.Image) bool {
	if m != s.image {
		s.searches, s.hasTopics = 0, control.HasTieredTopic(m)
	}
	s.searches++
	return s.hasTopics || len(s.states) > 0 || s.searches <= 2
}

// pass makes a step for each replica.
func (s *Service) pass(ctx context.Context) {
	if err := s.readRows(ctx); err != nil {
		s.bucket = nil // the backup reports a bucket that fails
		s.opts.Log.Debug("could not read the table of the newest point", "error", err)
	}
	var group errgroup.Group
	group.SetLimit(workers)
	for _, t := range *s.replicas.Load() {
		if time.Now().Before(t.retryAt) {
			continue
		}
		group.Go(func() error {
			t.yieldAt = time.Now().Add(stepLimit)
			switch err := s.step(ctx, t); {
			case err == nil || errors.Is(err, errTurnOver) || errors.Is(err, storage.ErrLogChanged) || errors.Is(err, storage.ErrClosed) || ctx.Err() != nil:
				t.failure.Store(nil)
				s.worker.Report(t.part, nil)
			default:
				s.worker.Report(t.part, err)
				if t.retryAt = time.Now().Add(failurePause); t.failure.Swap(&err) == nil {
					s.opts.Log.Warn("could not move records to the bucket, or apply the retention there; trying again", "partition", t.Name, "error", err)
				}
			}
			return nil
		})
	}
	_ = group.Wait() // no step returns an error
}

// readRows reads the rows of this broker's replicas from the newest point.
func (s *Service) readRows(ctx context.Context) (err error) {
	p := s.opts.Backup.SoundPoint(s.image)
	if p == nil {
		return errors.New("the backup has no point now")
	}
	if p.Table == s.table && s.bucket != nil {
		return nil
	}
	if s.bucket, err = s.opts.Backup.OpenBucket(); err != nil {
		return err
	}
	all, err := s.bucket.Table(ctx, p)
	if err != nil {
		return err
	}
	s.table, s.rows = p.Table, make(map[wire.TopicIDPartition]bucket.Row, len(s.states))
	for _, row := range all {
		if s.states[s.opts.Partitions.Partition(row.Partition)] != nil {
			s.rows[row.Partition] = row
		}
	}
	return nil
}
