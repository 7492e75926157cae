package shares

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

// Logs gives access to the partitions that this broker leads, with the checks that clients get.
type Logs interface {
	// LedPartition returns a partition, or the code for a client that asks for it.
	LedPartition(id wire.TopicIDPartition) (*replica.Partition, wire.ErrorCode)
	// OffsetAt returns the offset for a timestamp of ListOffsets, or -1 if no record is that new.
	OffsetAt(p *replica.Partition, timestamp int64) (wire.Offset, wire.ErrorCode)
	// AppendBatch checks and appends a batch, and waits until it is committed. The batch may exceed the
	// topic's max.message.bytes by extraBytes.
	AppendBatch(ctx context.Context, p *replica.Partition, batch []byte, extraBytes int) share.Refusal
	// ReadFailed notes that a log could not be read.
	ReadFailed(p *replica.Partition, at wire.Offset, err error)
}

// Options are the options of a [Service].
type Options struct {
	Broker   wire.BrokerID
	Log      *slog.Logger
	Image    func() *metadata.Image
	Settings func(*metadata.Image) *settings.ShareGroups
	Groups   *groups.Coordinator
	Logs     Logs
	// Call has another broker call its [Service.ServeBroker].
	Call          func(ctx context.Context, b *metadata.BrokerInfo, request []byte) ([]byte, error)
	CreateTopics  func(ctx context.Context, names ...string) error
	NewProducerID func(ctx context.Context) (wire.ProducerID, error)
	// MayCopy reports whether dead letters whose settings are from an author may have the content of a topic.
	MayCopy func(author control.LetterAuthor, topic string) bool
	// MaxSessionPartitions limits the partitions of all sessions together.
	MaxSessionPartitions int
	// MemoryBound returns the limit for [Service.KeptBytes].
	MemoryBound func() int64
	// AgreedTime returns the time for stamps that other brokers may read.
	AgreedTime func() (now time.Time, isAgreed bool)

	Duties *background.TaskStatuses // may be nil
}

// Service has the sessions and queues of one broker. Any goroutine may call its methods.
type Service struct {
	opts            Options
	ctx             context.Context // ends with Close
	cancel          context.CancelFunc
	started         time.Time
	running         sync.WaitGroup
	metadataChanged chan struct{}
	// building has a token for each queue that builds dead letters, which may decompress a large batch.
	building       chan struct{}
	excerpts       indexCache
	lookAheadBytes atomic.Int64 // of all queues

	// mu guards the fields below, and those of groups, sessions and queues that say so. It may be locked
	// with the turn of a queue, and not the other way round. Nothing waits while it is locked.
	mu                sync.Mutex
	groups            map[string]*group
	sessions          map[sessionKey]*session
	sessionPartitions int
	// waiting has, by group, the fetches that have waited for records, and have got none yet.
	waiting map[string]map[*exchange]struct{}
	serial  map[string]*serialMembers // by group
}

// New returns a running service.
func New(o Options) *Service {
	s := &Service{opts: o, started: time.Now(), groups: map[string]*group{}, sessions: map[sessionKey]*session{}, metadataChanged: make(chan struct{}, 1), building: make(chan struct{}, 2)}
	s.waiting, s.serial = map[string]map[*exchange]struct{}{}, map[string]*serialMembers{}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.running.Go(func() {
		for {
			select {
			case <-s.metadataChanged:
				s.followMetadata()
			case <-s.ctx.Done():
				return
			}
		}
	})
	return s
}

// Close ends all waits, and returns when the service reads no log any more, except for requests.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	for _, g := range s.groups {
		for _, q := range g.queues {
			s.dropLocked(q, wire.ErrNotLeaderOrFollower)
		}
	}
	s.mu.Unlock()
	s.running.Wait()
	s.excerpts.clear()
}

// spawn calls f on a new goroutine, unless the service is closed.
func (s *Service) spawn(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() == nil {
		s.running.Go(f)
	}
}

// MetadataChanged must be called after each change of the metadata. It does not block.
func (s *Service) MetadataChanged() { signal(s.metadataChanged) }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// followMetadata drops the queues of past leader epochs, and ends the calls to past coordinators.
func (s *Service) followMetadata() {
	image := s.opts.Image()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.groups {
		for id, q := range g.queues {
			if t := image.TopicByID(id.Topic); t == nil {
				s.dropLocked(q, wire.ErrUnknownTopicID)
			} else if int(id.Partition) < len(t.Partitions) {
				p := &t.Partitions[id.Partition]
				if ahead := int32(p.LeaderEpoch) - q.epoch.Load(); ahead > 1 || ahead == 1 && p.Leader != s.opts.Broker {
					s.dropLocked(q, wire.ErrNotLeaderOrFollower)
				}
			}
		}
		if g.endCall != nil && g.called != coordinatorOf(image, g.id) {
			g.endCall()
		}
	}
}

// timeOfDay returns the cluster's time.
func (s *Service) timeOfDay() time.Time {
	now, _ := s.opts.AgreedTime()
	return now
}
