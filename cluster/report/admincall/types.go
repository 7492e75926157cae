package admincall

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
)

// GroupLag names the group with the largest lag.
type GroupLag struct {
	Group   string `json:"group"`
	Records int64  `json:"records"`
}

// BrokerNote is what the controller has noted about a broker.
type BrokerNote struct {
	Broker    int32     `json:"broker"`
	Internal  string    `json:"internal"` // the address at which other brokers call it
	Callers   []int32   `json:"callers"`  // the brokers that cannot
	Reason    string    `json:"reason"`
	Successor *int32    `json:"successor,omitempty"` // the new broker at its address
	Slow      *SlowNote `json:"slow,omitempty"`      // it is set aside for being slow
	Failure   string    `json:"failure,omitempty"`   // the error for which it has stopped
	Cordoned  bool      `json:"cordoned,omitempty"`  // a broker that is down cannot say so itself
	// ProbationLeftMs is for how much longer a broker that was slow must keep up before it leads again.
	ProbationLeftMs int64 `json:"probationLeftMs,omitempty"`
}

// SlowNote says why a broker is set aside, and for how long it must keep up before it rejoins the ISRs.
type SlowNote struct {
	Cause       string `json:"cause"`
	DelayMs     int64  `json:"delayMs"`
	OthersMs    int64  `json:"othersMs"`
	ProbationMs int64  `json:"probationMs"`
}

// SharePartition is the state of a share group in a partition.
type SharePartition struct {
	share.Counts
	Oldest  wire.Timestamp `json:"oldest"` // of the first unfinished record
	Problem string         `json:"problem"`
	// WithheldBy is the principal for whose lack of rights dead letters have no content.
	WithheldBy string `json:"withheld_by,omitempty"`
	IsOrdered  bool   `json:"ordered,omitempty"`
	// Blocked counts the waiting records that the leader knows to wait for an earlier one with their key.
	Blocked int64 `json:"blocked,omitempty"`
	// HasRecentLoss says that a record was lost within the last day, or has died without a letter.
	HasRecentLoss bool `json:"recent_loss,omitempty"`
	// HasLetterTopic says that the group's settings name a dead letter topic.
	HasLetterTopic bool `json:"letter_topic,omitempty"`
	// Holders has the members with the oldest records in flight.
	Holders []share.Holding `json:"holders,omitempty"`
}

// TrialRecord is a record that is only validated, and not written.
type TrialRecord struct {
	Topic     string         `json:"topic"`
	Partition wire.Partition `json:"partition"`
	Batch     []byte         `json:"batch"` // uncompressed, with only that record
}

// QueueAction is what an operator does to a record of a share group.
type QueueAction string

// The actions.
const (
	ShowRecord  QueueAction = "show"
	SkipRecord  QueueAction = "skip"
	RetryRecord QueueAction = "retry"
)

// QueueRecordRequest names a record of a share group. The response has its state before the action.
type QueueRecordRequest struct {
	Topic     string         `json:"topic"`
	Partition wire.Partition `json:"partition"`
	Offset    wire.Offset    `json:"offset"`
	Action    QueueAction    `json:"action"`
}

// RegistryRequest is a request of the schema registry's REST API. The URL has a path and a query.
type RegistryRequest struct{ Method, URL, Body string }

func (q RegistryRequest) encode() string { return q.Method + " " + q.URL + "\n" + q.Body }

func decodeRegistryRequest(text string) (RegistryRequest, error) {
	head, body, _ := strings.Cut(text, "\n")
	method, url, _ := strings.Cut(head, " ")
	return RegistryRequest{method, url, body}, nil
}

// RegistryResponse is the response to a [RegistryRequest].
type RegistryResponse struct {
	Status int // of HTTP
	Body   []byte
}

func (a RegistryResponse) encode() string { return fmt.Sprintf("%d %s", a.Status, a.Body) }

func decodeRegistryResponse(text string) (RegistryResponse, error) {
	head, body, _ := strings.Cut(text, " ")
	status, err := strconv.Atoi(head)
	if err != nil {
		return RegistryResponse{}, fmt.Errorf("the response of the schema registry has no status: %w", err)
	}
	return RegistryResponse{status, []byte(body)}, nil
}

// SentLettersSuffix ends the name of a consumer group whose offsets only say which dead letters were sent again. No
// consumer reads in it, so it has no lag.
const SentLettersSuffix = ".sent-letters"
