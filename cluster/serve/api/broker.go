package api

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/clients"
	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/broker/logqueue"
	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/registry"
	"github.com/kraftgo/kraftgo/cluster/remote/bucketlink"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cluster/serve/schedules"
	"github.com/kraftgo/kraftgo/cluster/serve/shares"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Broker has the parts of a broker that the handlers use. Its exported fields do not change after
// the first request.
type Broker struct {
	ID    wire.BrokerID
	Build string // version and commit of this kraftgo
	// Reports has a function for each report that this broker returns. Each call makes a new value.
	Reports map[*problems.Report]func() any
	// Keys has the keys of each listener with TLS, by its name.
	Keys map[string]*tlskeys.ListenerKeys
	// Measure measures this node, and returns a [measure.Report] as JSON; nil: it is not possible.
	Measure     func() string
	Log         *slog.Logger
	Controller  *lifecycle.Controller // reads the metadata; changes it if this broker is the controller
	Supervisor  *lifecycle.Supervisor // the controller's work on brokers, voters and elections; idle on other brokers
	Failovers   *lifecycle.Failovers  // nil: no request waits for one
	Cluster     Cluster
	ProducerIDs *lifecycle.ProducerIDs
	Settings    control.Settings
	Partitions  *replica.Manager
	Sessions    *replica.Sessions // fetch sessions of consumers
	// MaxFetchPartitions is how many partitions a consumer's fetch may name. 0: no limit.
	MaxFetchPartitions int
	Followers          *Followers
	Bucket             *bucketlink.Transport // for responses to followers
	Rack               *string               // nil: the broker has none
	RackTraffic        RackTraffic
	Disk               *logdirs.Set
	Groups             Groups
	Transactions       Transactions
	Shares             *shares.Service
	Schedules          *schedules.Service
	Mirrors            MirrorServer   // nil: requests about mirrors are ignored, as Kafka does
	GroupMemory        *listen.Budget // limits the memory for members of groups; nil: no limit
	Bounds             *bounds.Ledger // limits what clients make this broker keep; nil: no limit
	Metrics            *metrics.Metrics
	Clients            *clients.Tracker // nil: no client is listed, or asked for metrics
	Faults             *Faults
	Quotas             *Quotas         // measures what clients use; the limits are in the metadata
	Audit              *AuditLog       // nil: nothing is logged
	LogQueue           *logqueue.Queue // of Log; nil: it has none
	Now                func() time.Time
	LogLevel           *slog.LevelVar // of this process; nil: it cannot be changed
	Authorizer         *Authorizer    // decides what clients may do; nil: they may do everything
	// AgreedTime returns the time by which records are stamped and checked; nil: Now.
	AgreedTime func() (now time.Time, isAgreed bool)
	// HasLostProtection returns the value of [config.ProtectionLost]; nil: it is not reported.
	HasLostProtection func() bool
	Backup            Backup            // nil: requests about the backup are ignored, as Kafka does
	Notes             annotation.Set    // those that are reported and repaired if they cannot be read
	Registry          *registry.Service // nil: requests to the schema registry are ignored, and no topic may validate records
	// Alive reports whether this broker has a session with the controller, see
	// [lifecycle.Agent.Alive].
	Alive func() bool
	// MayServeReads reports whether this broker's state is recent enough to answer clients' reads.
	// It can be true when Alive is false, see [lifecycle.Agent.MayServeReads].
	MayServeReads func() bool
	// CatchUp returns when this broker has all metadata that was committed before the call.
	CatchUp func(context.Context) error

	isStopping   atomic.Bool   // StopWaiting was called
	neverParks   bool          // only the test that compares parking with full scans sets it
	grace        lazyContext   // ends stopGrace after StopWaiting
	liveSettings settings.Live // Settings and the metadata, parsed; see settingsIn
	renewals     keyRenewals
}

// Cluster passes work to the controller, which may be this broker.
type Cluster interface {
	// Relay has the controller serve a client's request, waits until the change has taken effect
	// here, and returns the frame of the response. It may try several controllers, always with the
	// same id.
	Relay(ctx context.Context, id metadata.RequestID, caller auth.Caller, clientAddress string, frame []byte) ([]byte, error)
	// CreateTopics makes the controller create topics that clients use and that do not exist yet.
	// It waits until the topics are in the metadata here. A topic that the controller refuses is
	// not in the metadata afterwards.
	CreateTopics(ctx context.Context, names ...string) error
	// AddPartitions asks the coordinator of a transactional id to add partitions to the transaction
	// of this id, or only to verify that they are in the transaction. The result has a code for
	// each partition.
	AddPartitions(ctx context.Context, r message.AddPartitionsToTxnRequestTransaction) (message.AddPartitionsToTxnResponseTransactionResult, error)
	// AwaitCoordinator returns when the coordinator of a transactional id has the topics of r in its
	// metadata, and not older ones with the same names. It sends a request only for the first
	// transaction with a topic.
	AwaitCoordinator(ctx context.Context, r message.AddPartitionsToTxnRequestTransaction) error
	// ControllerID returns the id of the controller, or NoBroker if this broker does not know it.
	ControllerID() wire.BrokerID
}

// handler serves one API key.
type handler struct {
	key wire.APIKey
	// min and max are the versions that are served.
	min, max int16
	// onController makes the controller serve the request. Other brokers relay it.
	onController bool
	// servedHere returns true for a request that this broker serves itself although onController is
	// set; nil: there is no such request.
	servedHere func(m message.Request) bool
	serve      func(b *Broker, r *listen.Request, m message.Request)
	// hasLongResponse is set if a short request can have a response of megabytes in memory.
	hasLongResponse bool
	// overlaps has the keys of the previous request of a connection that a request does not wait for.
	overlaps []wire.APIKey

	needs []need // the permissions that the handler checks, each for all of its requests or for some
	// clusterOperation is the operation on the cluster that every request needs. Handle refuses a
	// client that may not do it. 0: Handle checks nothing, and the handler decides.
	clusterOperation auth.Operation
	isOpen           bool // every client may send the request
}

// handlerByKey is indexed by API key. The function init fills it from handlers. It has no
// initializer, since Go would report a cycle: handlers has the handler of ApiVersions, and this
// handler reads handlerByKey.
var handlerByKey []*handler

func init() {
	for _, h := range handlers {
		for int(h.key) >= len(handlerByKey) {
			handlerByKey = append(handlerByKey, nil)
		}
		if handlerByKey[h.key] != nil {
			panic("api: two handlers for " + message.Name(h.key))
		}
		handlerByKey[h.key] = h
	}
}

// Keys returns the keys of the requests that a Broker serves.
func Keys() (keys []wire.APIKey) {
	for _, h := range handlers {
		keys = append(keys, h.key)
	}
	return keys
}

// handle returns a handler for the stable versions of a key. The function f returns the response,
// or nil if it has completed the request itself. Before f waits for something it must call
// BeginWait.
func handle[Req message.Request](key wire.APIKey, f func(b *Broker, r *listen.Request, m Req) message.Response) *handler {
	return handleAsync(key, func(b *Broker, r *listen.Request, m Req) {
		if response := f(b, r, m); response != nil {
			r.Reply(response)
		}
	})
}

// handleAsync is like handle, but for a function that always completes the request itself, before
// it returns or later.
func handleAsync[Req message.Request](key wire.APIKey, f func(b *Broker, r *listen.Request, m Req)) *handler {
	info, ok := message.Lookup(key)
	if !ok {
		panic("api: unknown API key " + strconv.Itoa(int(key)))
	}
	return &handler{key: key, min: info.MinVersion, max: info.LatestStable, serve: func(b *Broker, r *listen.Request, m message.Request) {
		f(b, r, m.(Req))
	}}
}

// Handle implements [listen.Handler].
func (b *Broker) Handle(r *listen.Request) {
	key := r.Header.Key
	if int(key) >= len(handlerByKey) || handlerByKey[key] == nil {
		r.Abort("API key " + strconv.Itoa(int(key)) + " is not served")
		return
	}
	b.measureWork(r)
	h := handlerByKey[key]
	v := r.Header.Version
	if v < h.min || v > h.max {
		if key == message.KeyAPIVersions {
			b.refuseAPIVersions(r)
			return
		}
		r.Abort("version of " + message.Name(key) + " is not served")
		return
	}
	if h.hasLongResponse {
		r.AwaitMemory()
	}
	m := message.NewRequest(key)
	if err := m.Decode(r.Body, v); err != nil && !decodeNullPush(m, r.Body, v) {
		r.Abort(err.Error())
		return
	}
	b.Metrics.CountRequest(key)
	b.trackRequest(r, m)
	if h.onController && (h.servedHere == nil || !h.servedHere(m)) && !b.Controller.IsActive() && !r.IsRelayed() && b.relayWithNewID(r) {
		return
	}
	if h.clusterOperation != 0 && !b.mayCluster(r, h.clusterOperation) {
		r.Reply(refuseOnCluster(m))
		return
	}
	h.serve(b, r, m)
}

// relayTimeout limits one relay as a whole: the search for the controller, the change there, and
// the wait until it has taken effect here. On the controller, the change also has the timeout of
// the request.
const relayTimeout = 30 * time.Second

// relay sends the request to the controller under an id, and completes it with the controller's
// response. It returns false if that failed. The request then still needs a response.
//
// In this case Handle calls the handler on this broker. Most handlers that change the metadata then
// relay the request once more. If that fails too, they refuse the request, usually with
// NOT_CONTROLLER. The handlers of ListPartitionReassignments and DescribeQuorum answer from what
// this broker knows.
func (b *Broker) relay(r *listen.Request, id metadata.RequestID) bool {
	r.BeginWait()
	ctx, cancel := b.waitContext(r, relayTimeout)
	defer cancel()
	response, err := b.Cluster.Relay(ctx, id, r.Caller(), r.RemoteAddr(), r.Frame())
	if err != nil {
		b.Log.Warn("could not relay a request to the controller", "key", message.Name(r.Header.Key), "error", err)
		return false
	}
	b.applyControllerThrottle(r, response)
	countRelayed(r, response)
	r.ReplyFrame(response)
	return true
}

// relayWithNewID is relay with a new id. It keeps the id in r.ChangeID, so that
// [Broker.changeMetadata] uses it again if this relay fails.
func (b *Broker) relayWithNewID(r *listen.Request) bool {
	var err error
	r.ChangeID, err = lifecycle.NewRequestID()
	return err == nil && b.relay(r, r.ChangeID)
}

// askController has the controller serve a request as if the client of r had sent it, and decodes the response.
func (b *Broker) askController(r *listen.Request, request message.Request, version int16, timeout time.Duration, response message.Response) error {
	id, err := lifecycle.NewRequestID()
	if err != nil {
		return err
	}
	ctx, cancel := b.waitContext(r, timeout)
	defer cancel()
	header := message.RequestHeader{Key: request.APIKey(), Version: version, ClientID: r.Header.ClientID}
	frame, err := b.Cluster.Relay(ctx, id, r.Caller(), r.RemoteAddr(), request.AppendTo(header.AppendTo(nil), version))
	if err != nil {
		return err
	}
	_, body, err := message.SplitResponse(frame, header.Key, version)
	if err != nil {
		return err
	}
	return response.Decode(body, version)
}

// longResponse marks a handler whose response can be long. See handler.hasLongResponse.
func longResponse(h *handler) *handler {
	h.hasLongResponse = true
	return h
}

// overlapping marks a handler whose requests do not wait for earlier ones with these keys. Such
// requests must take effect in their order, and a response must not show an older state than the one
// before it. A comment at the handler says why that holds, and what the overlap gains.
func overlapping(h *handler, keys ...wire.APIKey) *handler {
	h.overlaps = keys
	return h
}

// MayOverlap is the value for [listen.Options.MayOverlap].
func MayOverlap(previous, key wire.APIKey) bool {
	return key >= 0 && int(key) < len(handlerByKey) && handlerByKey[key] != nil && slices.Contains(handlerByKey[key].overlaps, previous)
}

// servedByController marks a handler whose requests the controller serves.
func servedByController(h *handler) *handler {
	h.onController = true
	return h
}

// servedByControllerUnless is servedByController, except that this broker itself serves the
// requests for which servedHere returns true.
func servedByControllerUnless(servedHere func(m message.Request) bool, h *handler) *handler {
	h.servedHere = servedHere
	return servedByController(h)
}

// listenerEndpoint returns the address of a broker for clients of a listener; false: the broker
// does not have that listener.
func listenerEndpoint(i *metadata.BrokerInfo, listener string) (metadata.Endpoint, bool) {
	for _, e := range i.Endpoints {
		if strings.EqualFold(e.Listener, listener) {
			return e, true
		}
	}
	return metadata.Endpoint{}, false
}

// boundedTimeout converts the timeout of a request from milliseconds. The result is at least a
// second, and at most five minutes. Less than a second might be too short for a change of the
// metadata, which has to be synced to disk.
func boundedTimeout(ms int32) time.Duration {
	return min(max(time.Duration(ms)*time.Millisecond, time.Second), 5*time.Minute)
}

// refusalOf returns the refusal that a client gets when a change failed with err, or nil if err is
// nil.
func refusalOf(err error) *control.Refusal {
	var level *metadata.LevelTooLowError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &level):
		return &control.Refusal{Code: wire.ErrUnsupportedVersion, Message: level.Error()}
	case errors.Is(err, metadata.ErrTooLarge):
		return &control.Refusal{Code: wire.ErrInvalidRequest, Message: err.Error()}
	case errors.Is(err, quorum.ErrNotLeader), errors.Is(err, metadata.ErrStaleTerm), errors.Is(err, metadata.ErrIncomplete):
		return &control.Refusal{Code: wire.ErrNotController, Message: err.Error()}
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), errors.Is(err, quorum.ErrOutcomeUnknown), errors.Is(err, lifecycle.ErrForgotten):
		return &control.Refusal{Code: wire.ErrRequestTimedOut, Message: err.Error()}
	}
	return &control.Refusal{Code: wire.ErrUnknownServerError, Message: err.Error()}
}

// textOrNil returns nil for "", and otherwise a pointer to s.
func textOrNil(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// settingsIn returns the settings that are in force on this broker with the metadata m. The
// settings in the metadata override those that the broker was started with.
func (b *Broker) settingsIn(m *metadata.Image) *settings.Broker {
	return b.liveSettings.In(b.Settings, m)
}

// topicDefaults returns the numbers of partitions and replicas that new topics get by default, and
// the limit for the partitions that one request creates.
func (b *Broker) topicDefaults(m *metadata.Image) control.TopicRules {
	t := &b.settingsIn(m).Topics
	return control.TopicRules{
		Partitions:         t.Partitions,
		Replicas:           t.ReplicationFactor,
		AllowFewerReplicas: !t.IsReplicationFactorSet,
		MaxPartitions:      maxPartitionsPerRequest,
		Settings:           b.Settings,
		Policy:             b.Settings.Policy(m),
	}
}

// maxPartitionsPerRequest limits the partitions that one request creates. It is Kafka's limit
// (ReplicationControlManager.MAX_PARTITIONS_PER_BATCH).
const maxPartitionsPerRequest = 10_000

// These are the operations that a topic and the cluster support (Kafka's
// AclEntry.supportedOperations). Responses list those that the client may do. Bit n stands for
// operation n.
const (
	topicOperations = 1<<auth.Read | 1<<auth.Write | 1<<auth.Create | 1<<auth.Delete | 1<<auth.Alter | 1<<auth.Describe |
		1<<auth.DescribeConfigs | 1<<auth.AlterConfigs
	clusterOperations = 1<<auth.Create | 1<<auth.Alter | 1<<auth.Describe | 1<<auth.ClusterAction | 1<<auth.DescribeConfigs |
		1<<auth.AlterConfigs | 1<<auth.IdempotentWrite
)
