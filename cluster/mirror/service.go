package mirror

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

// Options are what a [Service] needs of its node.
type Options struct {
	Broker      wire.BrokerID
	Log         *slog.Logger
	Settings    control.Settings
	Secrets     *secrets.Ring // nil: the cluster has no secret
	Partitions  *replica.Manager
	Groups      *groups.Coordinator
	Controller  *lifecycle.Controller
	ProducerIDs *lifecycle.ProducerIDs
	// Await returns when the metadata up to an index has taken effect on this broker.
	Await func(context.Context, wire.Index) error
	// Call sends a request to [Service.ServeBroker] of a broker, which may be this one.
	Call func(ctx context.Context, b *metadata.BrokerInfo, request []byte) ([]byte, error)
	// CreateTopics creates topics with default settings, unless they exist.
	CreateTopics func(ctx context.Context, names ...string) error
	Registry     subjects.Transport // to this cluster's schema registry, with all rights
	MemoryBytes  int64              // that the node may use; 0: not known
	Dial         clientlogin.Dial   // opens connections to a source; nil: over TCP

	Duties *background.TaskStatuses // may be nil
}

// Service runs all mirrors on one broker. Any goroutine may call its methods.
type Service struct {
	opts    Options
	ctx     context.Context
	running sync.WaitGroup
	changed chan struct{}
	// isIncomplete makes the next reconcile do its work even if the image is the same.
	isIncomplete atomic.Bool
	scans        chan *scanClient // has one for each scan that may run
	checked      atomic.Pointer[checkedImage]

	reconciling sync.Mutex
	reconciled  wire.Index // of the last image; guarded by reconciling

	mu        sync.Mutex
	followers map[string]*follower
	stewards  map[string]*reconciler // none unless this broker is the controller
}

// maxScans is how many audits and comparisons a broker runs at a time.
const maxScans = 2

// New returns a Service that works until ctx ends. The caller calls [Service.Run].
func New(ctx context.Context, o Options) *Service {
	s := &Service{opts: o, ctx: ctx, changed: make(chan struct{}, 1), scans: make(chan *scanClient, maxScans), followers: map[string]*follower{}, stewards: map[string]*reconciler{}}
	for range maxScans {
		s.scans <- &scanClient{}
	}
	return s
}

// MetadataChanged must be called after an image has taken effect on the partitions. It does not block.
func (s *Service) MetadataChanged() { signal(s.changed) }

// retryLater makes the service look at the partitions again within a second.
func (s *Service) retryLater() { s.isIncomplete.Store(true) }

// Run returns when the context of the service has ended, and nothing is copied any more.
func (s *Service) Run() {
	s.running.Go(s.reportDuty)
	for s.ctx.Err() == nil {
		pause := time.Duration(math.MaxInt64)
		if s.reconcile() {
			pause = time.Second // the controller changes without a new image
		}
		sleep(s.ctx, pause, s.changed)
	}
	s.reconcile() // it only waits for one that is under way, which may still start goroutines
	s.running.Wait()
	for range maxScans {
		(<-s.scans).close()
	}
}

// reconcile starts and ends the followers and stewards, and reports whether the cluster has mirrors.
func (s *Service) reconcile() (hasMirrors bool) {
	s.reconciling.Lock()
	defer s.reconciling.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	m := s.image()
	names, isController := m.ConfigResources(metadata.ResourceMirror), s.opts.Controller.IsActive()
	if m.NextProducerID() >= firstOwnProducerID {
		s.opts.ProducerIDs.DiscardBelow(firstOwnProducerID)
	}
	s.mu.Lock()
	for _, name := range names {
		if s.followers[name] == nil {
			s.followers[name] = &follower{service: s, name: name, comparisons: comparisons{runs: map[string]*comparisonRun{}}}
		}
		if s.stewards[name] == nil && isController {
			s.stewards[name] = startReconciler(s, name)
		}
	}
	for name, w := range s.stewards {
		if !isController || !slices.Contains(names, name) {
			w.cancel()
			delete(s.stewards, name)
		}
	}
	followers := slices.Collect(maps.Values(s.followers))
	maps.DeleteFunc(s.followers, func(name string, _ *follower) bool { return !slices.Contains(names, name) })
	s.mu.Unlock()
	if s.isIncomplete.Swap(false) || m.Index() != s.reconciled {
		for _, f := range followers {
			if !f.reconcile(m, s.workingDefinition(m, f.name)) {
				s.retryLater()
			}
		}
		s.reconciled = m.Index()
	}
	return len(names) > 0
}

func (s *Service) image() *metadata.Image { return s.opts.Controller.Image() }

func (s *Service) follower(name string) *follower {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.followers[name]
}

func (s *Service) steward(name string) *reconciler {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stewards[name]
}

// scanClient is the client of one scan at a time. It is kept for the next scan of the same source.
type scanClient struct {
	source *source
	key    string // the definition and the login for which source was made
}

func (c *scanClient) close() {
	if c.source != nil {
		c.source.client.Close()
		c.source = nil
	}
}

// withScanClient waits until a scan may run, and calls f with a client that no other goroutine uses.
func (s *Service) withScanClient(ctx context.Context, d *definition, f func(*source) error) (err error) {
	var c *scanClient
	select {
	case c = <-s.scans:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { s.scans <- c }()
	if key := d.text + d.login; c.source == nil || c.key != key {
		c.close()
		if c.source, err = s.connect(d); err != nil {
			return err
		}
		c.key = key
	}
	return f(c.source)
}

// signal wakes the goroutine that waits on a channel with a buffer of one.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// sleep waits for a time, or until woken is signalled. It reports whether ctx is still live.
func sleep(ctx context.Context, d time.Duration, woken <-chan struct{}) bool {
	if d > 0 {
		var expired <-chan time.Time
		if d != math.MaxInt64 {
			timer := time.NewTimer(d)
			defer timer.Stop()
			expired = timer.C
		}
		select {
		case <-ctx.Done():
		case <-expired:
		case <-woken:
		}
	}
	return ctx.Err() == nil
}
