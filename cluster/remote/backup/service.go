package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/transactions"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/wire"
)

// Controller changes the metadata while this node is the controller.
type Controller interface {
	Image() *metadata.Image
	IsActive() bool
	Quorum() (quorum.Status, error)
	Change(ctx context.Context, decide func(*metadata.Image) []metadata.Record) error
}

// Node has what a backup and a restore need of their node.
type Node struct {
	Log        *slog.Logger
	Settings   control.Settings
	Controller Controller
	// Call sends a request of this package to a broker, which may be this one.
	Call func(ctx context.Context, b *metadata.BrokerInfo, request []byte) ([]byte, error)
	// Open is [bucket.Open], unless a test replaces the store.
	Open func(address, keyFile string) (*bucket.Bucket, error)
	// Now is the wall clock, which gives points their times.
	Now   func() time.Time
	Disk  *logdirs.Set
	Epoch func() wire.BrokerEpoch // of this broker's registration
	// Await returns when the partitions have followed the metadata up to an index.
	Await        func(context.Context, wire.Index) error
	Groups       *groups.Coordinator
	Transactions *transactions.Coordinator

	Duties *background.TaskStatuses // may be nil
}

// Service is the backup on one broker.
type Service struct {
	Node
	// TieringProblem returns why this broker's tiering needs an operator, if files may be due for a time. It is set before Run.
	TieringProblem func(patience time.Duration) string

	protection       datadir.LastStart
	interval, window time.Duration
	leader           *leader
	orders           chan *order
	jobs             topicJobs
	first            atomic.Pointer[bucket.Bucket] // that was opened; its store keeps its connections and credentials
	startProblem     atomic.Pointer[string]        // why the controller takes no first point; nil: no reason is known
	access           atomic.Pointer[access]        // nil: no probe has ended
	doubtsWrites     atomic.Bool                   // an upload was incomplete, so the next probe also writes

	// known is what the tiering has last been given.
	known struct {
		sync.Mutex
		bucket *bucket.Bucket
		image  *metadata.Image
		point  *bucket.Point
	}
}

// New returns the backup of a broker with these partitions, and this protection at its start.
func New(n Node, partitions *replica.Manager, protection datadir.LastStart) *Service {
	protection.Flags = ""
	// A restore needs neither the bucket nor the window of the original.
	protection.Bucket = datadir.LastBucket{}
	protection.Settings = maps.Clone(protection.Settings)
	delete(protection.Settings, config.BucketWindow)
	s := &Service{
		Node: n, protection: protection, orders: make(chan *order), jobs: topicJobs{turn: make(chan struct{}, 1), byID: map[wire.TopicID]*topicJob{}},
		interval: min(config.Milliseconds(n.Settings.StaticInt(config.BucketInterval)), 24*time.Hour), window: config.Milliseconds(n.Settings.StaticInt(config.BucketWindow)),
	}
	s.leader = &leader{Service: s, partitions: partitions, logs: map[wire.TopicIDPartition]*ledLog{}, tails: map[wire.TopicIDPartition]*tail{}, mustRegain: make(chan struct{}, 1)}
	return s
}

// errNoBucket is the error of a node that was started without a bucket.
var errNoBucket = errors.New("it was started without a bucket. Give every node --bucket and --bucket-key-file, or --bucket none to end the backup")

func (s *Service) address() string { return s.Settings.StaticText(config.BucketURL) }

func (s *Service) hasBucket() bool { return s.address() != "" && s.address() != config.NoBucket }

// openBucket returns the bucket with the keys that its file has now, so that a new key needs no restart.
func (s *Service) openBucket() (*bucket.Bucket, error) {
	switch {
	case !s.hasBucket():
		return nil, errNoBucket
	case s.Settings.StaticText(config.BucketKeyFile) == "":
		return nil, errors.New("the bucket needs a key: give --bucket-key-file, which is the same for all nodes. For a new backup, make one with: head -c 32 /dev/urandom | base64")
	}
	b, err := s.Open(s.address(), s.Settings.StaticText(config.BucketKeyFile))
	if err == nil && !s.first.CompareAndSwap(nil, b) {
		b.Store = s.first.Load().Store
	}
	return b, err
}

// CheckSettings returns an error if a node is given a bucket, and the form of its address or its key is wrong.
func CheckSettings(n Node) error {
	if _, err := (&Service{Node: n}).openBucket(); err != errNoBucket {
		return err
	}
	return nil
}

// CheckKey returns an error if a node's bucket has a backup that its keys do not open. A bucket that does not answer
// passes.
func CheckKey(ctx context.Context, n Node) error {
	ctx, cancel := context.WithTimeout(ctx, keyCheckLimit)
	defer cancel()
	b, err := (&Service{Node: n}).openBucket()
	if err == nil {
		_, err = b.Descriptor(ctx)
	}
	if errors.Is(err, bucket.ErrOtherKey) {
		return err
	}
	return nil
}

// keyCheckLimit is short, since the start of a new node waits for it.
const keyCheckLimit = 5 * time.Second

// Run works until ctx ends: it takes points while this node is the controller, uploads pieces, and restores topics.
func (s *Service) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	all.Go(func() { s.runJobs(ctx) })
	all.Go(func() { s.endTierWaits(ctx) })
	all.Go(func() { s.leader.regainTiers(ctx) })
	if s.hasBucket() {
		all.Go(func() { s.checkAtStart(ctx) })
		all.Go(func() { s.watchAccess(ctx) })
		all.Go(func() { s.leader.uploadPieces(ctx) })
	} else {
		s.warnWithoutBucket()
	}
	s.takePoints(ctx)
}

// checkAtStart logs what keeps this node from using the bucket.
func (s *Service) checkAtStart(ctx context.Context) {
	bounded, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	b, err := s.openBucket()
	if err == nil {
		_, err = b.Descriptor(bounded)
	}
	switch {
	case ctx.Err() != nil:
	case err != nil && !errors.Is(err, bucket.ErrNoBackup):
		s.Log.Error("this node cannot use the bucket, and serves without a backup", "error", err)
	default:
		s.Log.Info("this node has a bucket for the backup", "bucket", b.Address, "key", b.Keys[0].ID)
	}
}

// step is what a request asks a broker to do.
type step string

const (
	stepPrepare step = "prepare"
	stepPing    step = "ping"
	stepHold    step = "hold"
	stepRelease step = "release"
	stepUpload  step = "upload"
	stepFilled  step = "filled" // of a restore
	// These are for the restore of a topic.
	stepFill      step = "fill"
	stepPositions step = "positions"
	stepAbort     step = "abort"
	stepRegain    step = "regain"
	stepTiers     step = "tiers"
	stepBucket    step = "bucket"
	stepFence     step = "fence"
)

// request is a call of the controller.
type request struct {
	Step  step   `json:"step"`
	Round uint64 `json:"round,omitempty,string"` // the same in all steps of one try

	// These are for stepPrepare. The rows have the leader epochs that the controller expects.
	Number int64            `json:"number,omitempty"`
	Key    string           `json:"key,omitempty"`
	Bucket uint64           `json:"bucket,omitempty,string"`
	Parent bucket.PointName `json:"parent,omitzero"`
	Rows   []byte           `json:"rows,omitempty"`
	// Deleted are those topics of the rows that the metadata at Index has deleted.
	Deleted []wire.TopicID `json:"deleted,omitempty"`
	Index   wire.Index     `json:"index,omitempty"`

	Limit time.Duration `json:"limit,omitempty"` // of the hold; 0: none is made

	// These are for the restore of a topic. Commits are the open transactions that are not aborted.
	Topic     wire.TopicID               `json:"topic,omitzero"`
	IsDecided bool                       `json:"decided,omitempty"`
	Commits   []backupstatus.Transaction `json:"commits,omitempty"`
	Positions []groupPositions           `json:"positions,omitempty"`
	Abort     ongoing                    `json:"abort,omitzero"`

	Fence transactions.Fence `json:"fence,omitzero"`
}

// response is a broker's answer.
type response struct {
	// Unsteady are the partitions whose watermark has moved, or that the broker did not lead throughout.
	Unsteady []wire.TopicIDPartition `json:"unsteady,omitempty"`

	Rows  []byte       `json:"rows,omitempty"`
	Packs []bucket.Ref `json:"packs,omitempty"`
	// Behind are the partitions whose rows do not reach the noted watermark. Why is the first reason.
	Behind  []wire.TopicIDPartition `json:"behind,omitempty"`
	Why     string                  `json:"why,omitempty"`
	Tiering string                  `json:"tiering,omitempty"` // a problem

	Epoch wire.BrokerEpoch `json:"epoch,omitempty"` // of a broker that has filled its replicas
	Fill  fillState        `json:"fill,omitzero"`
	Codes []wire.ErrorCode `json:"codes,omitempty"` // for the positions of each group

	Regained []election             `json:"regained,omitempty"`
	GivenUp  []backupstatus.GivenUp `json:"givenUp,omitempty"`
	Address  string                 `json:"address,omitempty"` // of the broker's bucket

	Commits []transactions.Commit `json:"commits,omitempty"` // for stepFence
}

// askAll makes a step on all brokers at once, and returns the answers that have come.
func (n *Node) askAll(ctx context.Context, m *metadata.Image, s step) map[wire.BrokerID]response {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	var mu sync.Mutex
	var calls sync.WaitGroup
	answers := map[wire.BrokerID]response{}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		calls.Go(func() {
			if a, err := n.call(ctx, b, request{Step: s}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[b.Broker] = a
			}
		})
		return true
	})
	calls.Wait()
	return answers
}

func (n *Node) call(ctx context.Context, b *metadata.BrokerInfo, q request) (a response, err error) {
	body, err := json.Marshal(q)
	if err == nil {
		body, err = n.Call(ctx, b, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &a)
	}
	return a, err
}

func serve(body []byte, handle func(request) (response, error)) ([]byte, error) {
	var q request
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	a, err := handle(q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(a)
}

// Serve serves a call of the controller.
func (s *Service) Serve(ctx context.Context, body []byte) ([]byte, error) {
	return serve(body, func(q request) (response, error) {
		switch q.Step {
		case stepPing:
			return response{}, nil
		case stepPrepare:
			return response{}, s.leader.prepare(ctx, q)
		case stepFill:
			return s.serveFill(q)
		case stepAbort:
			return response{}, s.serveAbort(ctx, q.Abort)
		case stepFence:
			commits, err := s.Transactions.Fence(ctx, q.Fence)
			return response{Commits: commits}, err
		case stepPositions:
			return s.servePositions(ctx, q)
		case stepRegain:
			return s.leader.serveRegain(), nil
		case stepTiers:
			return s.leader.serveTiers()
		case stepBucket:
			return s.serveBucket()
		}
		r := s.leader.round.Load()
		if r == nil || r.id != q.Round {
			return response{}, errors.New("another point has begun meanwhile")
		}
		switch q.Step {
		case stepHold:
			return response{}, r.hold(q.Limit)
		case stepRelease:
			return r.release()
		case stepUpload:
			a, err := r.upload(ctx)
			if err != nil || len(a.Behind) > 0 {
				s.doubtsWrites.Store(true)
			}
			if s.TieringProblem != nil {
				a.Tiering = s.TieringProblem((&backupstatus.Status{IntervalMs: s.interval.Milliseconds()}).MaxAge())
			}
			return a, err
		}
		return response{}, fmt.Errorf("this broker does not know the step %q of a backup", q.Step)
	})
}
