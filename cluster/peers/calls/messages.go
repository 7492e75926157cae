package calls

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// These are the methods of the messages between brokers. A number never gets another meaning. All
// of the messages are calls, except notifySynced. This one is a notification: it gets no response.
const (
	callRegister rpc.Method = iota + 1
	callHeartbeat
	callFetchMetadata
	callFetchSnapshot
	callRelay
	callCreateTopics
	callProducerIDs
	callAlterPartition
	callReplicas
	callAwaitMetadata
	notifySynced
	callNudge
	callQuorum
	callSecrets
	callCopyRecords
	callCheckRecords
	callTakeOffline
	callSend
	callMeasure
	callUnread
	callLoad
	callMirror
	callShares
	callReach
	callBackup
	callRegistry
	callSchemaIDs
	callStartSettings
	callJudgeCuts
	callVitals
	callCheckDisks
	callLevel // release 0.7 does not know it
	callDeliver
)

// The codes of errors between brokers.
const (
	codeRefused       = 1 // the text is a [control.Refusal] as JSON
	codeNotController = 2 // the text is the [Target] of the controller as JSON, or empty if that is not known
	codeNotFollowing  = 3 // the broker is not in touch with the quorum, so its metadata may be old
)

// Target is a node to call: the directory from which it must run, and the address of its internal
// listener.
type Target struct {
	Directory wire.UUID `json:"Directory"`
	Address   string    `json:"Address"`
}

// metadataRequest requests the commands of the metadata that come after Index. If there are none,
// the called broker waits for the next command before it responds, but for no more than WaitMs
// milliseconds.
type metadataRequest struct {
	Index    wire.Index `json:"Index"`
	MaxBytes int        `json:"MaxBytes"`
	WaitMs   int64      `json:"WaitMs"`
}

// snapshotRequest requests a part of a metadata snapshot. If Snapshot is 0, the called broker
// chooses the snapshot.
type snapshotRequest struct {
	Snapshot wire.Index `json:"Snapshot"`
	Offset   int64      `json:"Offset"`
	MaxBytes int        `json:"MaxBytes"`
}

// replicasRequest requests the state of replicas. The called broker must still be registered with
// the epoch.
type replicasRequest struct {
	Epoch      wire.BrokerEpoch        `json:"Epoch"`
	Partitions []wire.TopicIDPartition `json:"Partitions"`
}

// copyRequest requests batches of a range from a replica: see [Client.CopyRecords]. The fields
// From, UpTo and CleanedTo are those of [storage.Wanted]. Since a very large batch is sent in
// several parts, there is the field Skip: it is the number of bytes that the caller has got in
// earlier parts.
type copyRequest struct {
	Partition wire.TopicIDPartition `json:"Partition"`
	From      wire.Offset           `json:"From"`
	UpTo      wire.Offset           `json:"UpTo"`
	CleanedTo wire.Offset           `json:"CleanedTo"`
	Skip      int                   `json:"Skip"`
}

// describedCopyRequest is a copyRequest with the other fields of [storage.Wanted]. If Described
// is set, the response has a description of the log before the batches.
type describedCopyRequest struct {
	copyRequest
	AbortedBelow wire.Offset `json:"AbortedBelow,omitempty"`
	Described    bool        `json:"Described,omitempty"`
	IsCommitted  bool        `json:"IsCommitted,omitempty"` // only once metadata.GateLaggingCopies is open
}

// checkRequest is for a broker that has sent damaged records of a partition. These records begin at
// Offset. The broker then checks its log there.
type checkRequest struct {
	Partition wire.TopicIDPartition `json:"Partition"`
	Offset    wire.Offset           `json:"Offset"`
}

// quorumView is what a broker knows of the quorum.
type quorumView struct {
	Index wire.Index `json:"Index"` // of the newest metadata that has taken effect on the broker
	// Leader is the directory of the raft leader that the broker follows, or of the broker itself
	// if it leads; zero: none.
	Leader wire.UUID `json:"Leader"`
	// Members are the members of the quorum in the raft log of the broker. The list is empty if the
	// broker was never a member.
	Members   []quorum.Member `json:"Members"`
	LogEnd    wire.Index      `json:"LogEnd,omitempty"`
	MaxVoters int             `json:"MaxVoters,omitempty"`
}

// serveJSON serves a call whose request and response are JSON.
func serveJSON[Q, A any](ctx context.Context, body []byte, f func(context.Context, Q) (A, error)) ([]byte, error) {
	var request Q
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, fmt.Errorf("a call between brokers: %w", err)
	}
	response, err := f(ctx, request)
	if err != nil {
		return nil, err
	}
	return json.Marshal(response)
}

// callControllerJSON calls the controller. The request and the response are sent as JSON.
func callControllerJSON[Q, A any](ctx context.Context, c *Client, m rpc.Method, request Q) (response A, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return response, err
	}
	b, err := c.callController(ctx, m, body)
	if err != nil {
		return response, err
	}
	if err := json.Unmarshal(b, &response); err != nil {
		return response, fmt.Errorf("the controller's response: %w", err)
	}
	return response, nil
}
