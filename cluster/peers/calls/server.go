package calls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// ControllerHandler serves the calls that only the controller serves. [lifecycle.Supervisor]
// implements it.
type ControllerHandler interface {
	Register(context.Context, lifecycle.RegisterRequest) (lifecycle.RegisterResponse, error)
	Heartbeat(context.Context, lifecycle.HeartbeatRequest) (lifecycle.HeartbeatResponse, error)
	AlterPartition(context.Context, lifecycle.AlterPartitionRequest) (lifecycle.AlterPartitionResponse, error)
	TakeOffline(context.Context, lifecycle.TakeOfflineRequest) (wire.Index, error)
	JudgeCuts(context.Context, lifecycle.CutsRequest) ([]control.Verdict, error)
}

// Broker serves the calls that need this node's partitions, and those that need this node's
// handlers of client requests.
type Broker interface {
	// CreateTopics creates those of the topics that do not exist. A broker calls this when the
	// request of a client needs such a topic.
	CreateTopics(ctx context.Context, names []string) error
	// Relay serves a request that a client sent to another broker, and returns the frame of the
	// response.
	Relay(ctx context.Context, id metadata.RequestID, caller auth.Caller, clientAddress string, frame []byte) ([]byte, error)
	// ReplicaStates returns the state of replicas on this node. It returns an error if the node is
	// not registered with this broker epoch any more.
	ReplicaStates(epoch wire.BrokerEpoch, list []wire.TopicIDPartition) ([]control.ReplicaState, error)
	// Load returns this broker's report for the balancer.
	Load() control.LoadReport
	// Serve serves a request that another broker sends for a transaction: WriteTxnMarkers or
	// AddPartitionsToTxn.
	Serve(ctx context.Context, r message.Request, version int16) (message.Response, error)
	// Nudge completes the waiting fetch of a follower. The parameters are the id and the epoch of
	// its fetch session.
	Nudge(session, epoch int32)
}

// ServerOptions are what a [Server] needs of its node.
type ServerOptions struct {
	Client     *Client
	Metadata   *feed.LocalCopy
	Controller ControllerHandler
	// ProducerIDs allocates a block of producer ids to a broker, and returns the first id.
	ProducerIDs func(context.Context, wire.BrokerID) (wire.ProducerID, error)
	Broker      func() Broker           // returns nil while the node does not serve clients
	Partitions  func() *replica.Manager // returns nil while the partitions are not open
	// CheckLog starts a check of the log segment that contains the given offset. If the segment is
	// damaged, it is repaired. CheckLog does not block.
	CheckLog        func(wire.TopicIDPartition, wire.Offset)
	Secrets         func() secrets.State
	Meter           Meter
	Fullness        func() control.Fullness
	FullDirectories func() *control.FullDirectories
	// Level returns the highest feature level that the cluster is known to have.
	Level func() int16
	// MaxVoters is this broker's cluster.voters.
	MaxVoters int
	// Mirror serves a call of [Client.Mirror].
	Mirror func(ctx context.Context, request []byte) ([]byte, error)
	// Registry serves a call of [Client.Registry], and SchemaIDs one of [Client.ReserveSchemaIDs].
	Registry  func(ctx context.Context, request []byte) ([]byte, error)
	SchemaIDs func(ctx context.Context, above int32) (int32, error)
	// BucketAccess says whether this broker can use the bucket of the backup.
	BucketAccess func() control.BucketAccess
	// StartSettings serves a call of [Client.NoteStartSettings].
	StartSettings func(context.Context, lifecycle.StartSettingsRequest) (wire.Index, error)
	// Backup serves a call of [Client.Backup].
	Backup func(ctx context.Context, request []byte) ([]byte, error)
	// Shares serves a call of [Client.Shares].
	Shares func(ctx context.Context, request []byte) ([]byte, error)
	// Deliver serves a call of [Client.Deliver].
	Deliver func(ctx context.Context, request []byte) ([]byte, error)
}

// Server serves the calls of other brokers. It is an [rpc.Handler], and any goroutine may use it.
type Server struct {
	opts   ServerOptions
	quorum Quorum
}

// NewServer returns the server of a node. This server also serves the calls that o.Client makes to
// this node. Once this node is the controller, o.Client makes such calls. So NewServer must be
// called before that.
func NewServer(o ServerOptions) *Server {
	s := &Server{opts: o, quorum: o.Client.opts.Quorum}
	o.Client.local = s
	return s
}

// HandleNotification implements [rpc.Handler].
func (s *Server) HandleNotification(peer rpc.Identity, m rpc.Method, body []byte) error {
	if m == notifySynced {
		return s.serveSyncReports(peer, body)
	}
	return fmt.Errorf("this broker does not know notification %d: upgrade this broker", m)
}

// Handle implements [rpc.Handler].
func (s *Server) Handle(ctx context.Context, _ rpc.Identity, m rpc.Method, body []byte) ([]byte, error) {
	response, err := s.serve(ctx, m, body)
	var refusal *control.Refusal
	switch {
	case err == nil:
		return response, nil
	case errors.As(err, &refusal):
		text, jsonErr := json.Marshal(refusal)
		return nil, errors.Join(&rpc.Error{Code: codeRefused, Text: string(text)}, jsonErr)
	case errors.Is(err, quorum.ErrNotLeader):
		hint := ""
		if t, ok := s.opts.Client.Controller(); ok {
			if text, err := json.Marshal(t); err == nil {
				hint = string(text)
			}
		}
		return nil, &rpc.Error{Code: codeNotController, Text: hint}
	}
	return nil, err
}

// serve executes a call of another broker, or of this one. It returns a [quorum.ErrNotLeader] if
// only the controller can execute the call, and this node is not the controller.
func (s *Server) serve(ctx context.Context, m rpc.Method, body []byte) ([]byte, error) {
	switch m {
	case callNudge:
		return nil, s.serveNudge(body)
	case callFetchMetadata:
		return s.serveMetadata(ctx, body)
	case callFetchSnapshot:
		return s.serveSnapshot(body)
	case callReplicas:
		return serveJSON(ctx, body, s.serveReplicas)
	case callLoad:
		return serveJSON(ctx, body, s.serveLoad)
	case callAwaitMetadata:
		return serveJSON(ctx, body, s.serveAwaitMetadata)
	case callLevel:
		return serveJSON(ctx, body, s.serveLevel)
	case callQuorum:
		return serveJSON(ctx, body, s.serveQuorum)
	case callCopyRecords:
		return s.serveCopyRecords(body)
	case callCheckRecords:
		return serveJSON(ctx, body, s.serveCheckRecords)
	case callUnread:
		return s.serveUnread(body)
	case callSend:
		return s.serveSend(ctx, body)
	case callMirror:
		return s.opts.Mirror(ctx, body)
	case callBackup:
		return s.opts.Backup(ctx, body)
	case callRegistry:
		return s.opts.Registry(ctx, body)
	case callDeliver:
		return s.opts.Deliver(ctx, body)
	case callShares:
		return s.opts.Shares(ctx, body)
	case callVitals:
		return serveJSON(ctx, body, s.serveVitals)
	case callCheckDisks:
		return serveJSON(ctx, body, s.serveCheckDisks)
	case callReach:
		return serveJSON(ctx, body, s.serveReach)
	case callMeasure:
		return nil, nil // the other broker measures how long the call takes
	case callSecrets:
		return serveJSON(ctx, body, func(context.Context, struct{}) (secrets.State, error) { return s.opts.Secrets(), nil })
	}
	if s.quorum.LeaderTerm() == 0 {
		return nil, quorum.ErrNotLeader
	}
	switch m {
	case callRegister:
		return serveJSON(ctx, body, s.opts.Controller.Register)
	case callHeartbeat:
		return serveJSON(ctx, body, s.opts.Controller.Heartbeat)
	case callAlterPartition:
		return serveJSON(ctx, body, s.opts.Controller.AlterPartition)
	case callTakeOffline:
		return serveJSON(ctx, body, s.opts.Controller.TakeOffline)
	case callStartSettings:
		return serveJSON(ctx, body, s.opts.StartSettings)
	case callJudgeCuts:
		return serveJSON(ctx, body, s.opts.Controller.JudgeCuts)
	case callSchemaIDs:
		return serveJSON(ctx, body, s.opts.SchemaIDs)
	case callProducerIDs:
		return serveJSON(ctx, body, s.opts.ProducerIDs)
	case callCreateTopics:
		return serveJSON(ctx, body, s.serveCreateTopics)
	case callRelay:
		return s.serveRelay(ctx, body)
	}
	return nil, fmt.Errorf("this broker does not know call %d: upgrade this broker", m)
}

func (s *Server) serveCreateTopics(ctx context.Context, names []string) (wire.Index, error) {
	b := s.opts.Broker()
	if b == nil {
		// This node does not serve clients yet. After an ErrNotLeader, the caller searches for the
		// controller again, and by then this node may serve clients.
		return 0, quorum.ErrNotLeader
	}
	err := b.CreateTopics(ctx, names)
	return s.opts.Metadata.Image().Index(), err
}

func (s *Server) serveRelay(ctx context.Context, body []byte) ([]byte, error) {
	q, err := decodeRelay(body)
	if err != nil {
		return nil, fmt.Errorf("a relayed request: %w", err)
	}
	b := s.opts.Broker()
	if b == nil {
		return nil, quorum.ErrNotLeader // makes the caller try again: see serveCreateTopics
	}
	response, err := b.Relay(ctx, q.id, q.caller, q.clientAddress, q.frame)
	if err != nil {
		return nil, err
	}
	out := wire.AppendInt64(nil, int64(s.opts.Metadata.Image().Index()))
	return wire.AppendBytes(out, response, true), nil
}

const (
	// maxMetadataWait bounds how long a fetch of metadata waits for new commands.
	maxMetadataWait = 10 * time.Second
	// maxMetadataBytes bounds a response with metadata.
	maxMetadataBytes = 8 << 20
	// maxLeaderSilence is how long after the last message from the leader the metadata of a quorum
	// member still counts as up to date.
	maxLeaderSilence = 2 * time.Second
	// maxAwaitMetadata bounds how long serveAwaitMetadata waits for metadata to take effect on this
	// node.
	maxAwaitMetadata = 5 * time.Second
)

// serveMetadata returns commands from this node's copy of the metadata. It returns an error if raft
// does not keep the copy up to date.
func (s *Server) serveMetadata(ctx context.Context, body []byte) ([]byte, error) {
	var q metadataRequest
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("a fetch of metadata: %w", err)
	}
	if !s.quorum.ReceivesLog(maxLeaderSilence) {
		return nil, &rpc.Error{Code: codeNotFollowing, Text: "this broker is not in touch with the quorum"}
	}
	ctx, cancel := context.WithTimeout(ctx, min(max(time.Duration(q.WaitMs)*time.Millisecond, 0), maxMetadataWait))
	defer cancel()
	response := s.opts.Metadata.Fetch(ctx, q.Index, min(max(q.MaxBytes, 1), maxMetadataBytes))
	return response.AppendTo(nil), nil
}

func (s *Server) serveSnapshot(body []byte) ([]byte, error) {
	var q snapshotRequest
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("a fetch of a metadata snapshot: %w", err)
	}
	c, err := s.opts.Metadata.Chunk(time.Now(), q.Snapshot, q.Offset, min(max(q.MaxBytes, 1), maxMetadataBytes))
	if err != nil {
		return nil, err
	}
	return c.AppendTo(nil), nil
}

// serveReplicas returns the state of this broker's replicas. The controller requests it while the
// partitions have no leader, so the state does not change meanwhile.
func (s *Server) serveReplicas(_ context.Context, q replicasRequest) ([]control.ReplicaState, error) {
	b := s.opts.Broker()
	if b == nil {
		return nil, fmt.Errorf("this broker does not serve clients yet, and cannot report the state of its replicas for epoch %d", q.Epoch)
	}
	return b.ReplicaStates(q.Epoch, q.Partitions)
}

func (s *Server) serveLoad(ctx context.Context, index wire.Index) (control.LoadReport, error) {
	if _, err := s.serveAwaitMetadata(ctx, index); err != nil {
		return control.LoadReport{}, err
	}
	b := s.opts.Broker()
	if b == nil {
		return control.LoadReport{}, errors.New("this broker does not serve clients yet")
	}
	return b.Load(), nil
}

// serveAwaitMetadata returns after the metadata up to an index has taken effect on this node. It
// returns the index up to which the metadata has taken effect by then. The index 0 is the question of
// [Client.MetadataIndex].
func (s *Server) serveAwaitMetadata(ctx context.Context, index wire.Index) (wire.Index, error) {
	if index == 0 {
		// Until it has registered again, a broker may have less metadata than before its restart.
		if s.opts.Broker() == nil {
			return 0, errors.New("this broker does not serve clients yet")
		}
		return s.opts.Metadata.Image().Index(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxAwaitMetadata)
	defer cancel()
	err := s.opts.Metadata.WaitPublished(ctx, index)
	return s.opts.Metadata.Published(), err
}

// serveQuorum returns what this node knows of the quorum.
func (s *Server) serveQuorum(context.Context, struct{}) (quorumView, error) {
	status, err := s.quorum.Status()
	if err != nil {
		return quorumView{}, err
	}
	view := quorumView{Index: s.opts.Metadata.Published(), Members: status.Members, LogEnd: status.LastIndex, MaxVoters: s.opts.MaxVoters}
	if s.quorum.ReceivesLog(maxLeaderSilence) {
		view.Leader = status.Leader
	}
	return view, nil
}
