package protocol

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// fillRequest gives every name in a request the value "x", and every list one element. Other fields
// have their defaults.
func fillRequest(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("x")
	case reflect.Pointer:
		if v.Type().Elem().Kind() == reflect.String {
			v.Set(reflect.ValueOf(new("x")))
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fillRequest(v.Index(0))
		}
	case reflect.Struct:
		if m, ok := v.Addr().Interface().(interface{ SetDefaults() }); ok {
			m.SetDefaults()
		}
		for field, value := range v.Fields() {
			switch {
			case !field.IsExported() || field.Name == "UnknownTags":
			case field.Name == "Acks": // with 0, there would be no response
				value.SetInt(-1)
			case field.Name == "TimeoutMs" || field.Name == "TransactionTimeoutMs" || field.Name == "SessionTimeoutMs":
				value.SetInt(10_000)
			default:
				fillRequest(value)
			}
		}
	}
}

// repeatUntilServed sends a request as a client does, until the response has no code after which the
// client would send it again. Only after NOT_COORDINATOR does it look for a coordinator, and only
// for the one that serves the request.
func repeatUntilServed(c *nodetest.RawClient, version int16, request message.Request) (response message.Response) {
	c.T.Helper()
	find := &message.FindCoordinatorRequest{Key: "x"}
	if slices.Contains([]wire.APIKey{message.KeyInitProducerID, message.KeyAddPartitionsToTxn, message.KeyAddOffsetsToTxn, message.KeyEndTxn, message.KeyDescribeTransactions}, request.APIKey()) {
		find.KeyType = 1
	}
	nodetest.AwaitNoProblem(c.T, fmt.Sprintf("version %d of %s is served", version, message.Name(request.APIKey())), func() (problem string) {
		response = request.NewResponse()
		c.RoundTrip(version, request, response)
		response.CountErrors(func(code wire.ErrorCode) {
			switch code {
			case wire.ErrNotCoordinator:
				c.RoundTrip(3, find, find.NewResponse())
				problem = code.String()
			case wire.ErrCoordinatorNotAvailable, wire.ErrCoordinatorLoadInProgress, wire.ErrNotController, wire.ErrLeaderNotAvailable, wire.ErrNotLeaderOrFollower, wire.ErrRequestTimedOut:
				problem = code.String()
			}
		})
		return problem
	})
	return response
}

// No request depends on an internal topic that only another kind of request creates. Each one, in
// its lowest and its highest version, is the first request of a new cluster.
func TestEveryRequestAsTheFirstOfANewCluster(t *testing.T) {
	t.Parallel()
	var served message.APIVersionsResponse
	nodetest.DialRaw(t, kraftgotest.Start(t, nil)).RoundTrip(0, &message.APIVersionsRequest{}, &served)
	if len(served.APIKeys) < 40 {
		t.Fatalf("the broker lists %d kinds of requests, want 40 or more", len(served.APIKeys))
	}
	for _, api := range served.APIKeys {
		info, _ := message.Lookup(api.APIKey)
		lowest := max(api.MinVersion, info.MinVersion)
		if api.APIKey == message.KeyProduce {
			lowest = 3 // as in Kafka, lower versions are listed and not served
		}
		for _, version := range slices.Compact([]int16{lowest, api.MaxVersion}) {
			t.Run(fmt.Sprintf("%s v%d", info.Name, version), func(t *testing.T) {
				t.Parallel()
				request := message.NewRequest(api.APIKey)
				fillRequest(reflect.ValueOf(request).Elem())
				n := kraftgotest.Start(t, map[string]string{"transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1"})
				repeatUntilServed(nodetest.DialRaw(t, n), version, request)
			})
		}
	}
}

// A transaction commits offsets on a cluster where no client has looked for the coordinator of a
// group. Some clients look for it only after AddOffsetsToTxn has succeeded.
func TestTransactionAddsOffsetsOnANewCluster(t *testing.T) {
	t.Parallel()
	c := nodetest.DialRaw(t, kraftgotest.Start(t, map[string]string{"transaction.state.log.num.partitions": "1"}))
	producer := repeatUntilServed(c, 1, &message.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMs: 60_000}).(*message.InitProducerIDResponse)
	var response message.AddOffsetsToTxnResponse
	c.RoundTrip(1, &message.AddOffsetsToTxnRequest{TransactionalID: "x", ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, GroupID: "g"}, &response)
	if response.ErrorCode != wire.ErrNone {
		t.Errorf("the first AddOffsetsToTxn returned %s, want no error", response.ErrorCode)
	}
}
