package operate

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
)

// CallController sends q to the controller in a tagged field, and returns the same field of the
// response. isKnown is false if the response lacks that field.
func CallController[Q, A any](ctx context.Context, c *Client, doing string, call admincall.Call[Q, A], onlyDescribes bool, q Q) (out A, isKnown bool, err error) {
	timeout := int32(RequestTimeout.Milliseconds())
	var tags kmsg.Tags
	if onlyDescribes {
		request := &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: timeout, Topics: []kmsg.ListPartitionReassignmentsRequestTopic{}}
		call.Request.Set(&request.UnknownTags, q)
		response, requestErr := request.RequestWith(ctx, c.Kafka)
		if err = WrapError(doing, requestErr); err == nil {
			tags, err = response.UnknownTags, WrapCode(doing, response.ErrorCode, response.ErrorMessage)
		}
	} else {
		request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		request.TimeoutMillis = timeout
		call.Request.Set(&request.UnknownTags, q)
		response, requestErr := request.RequestWith(ctx, c.Kafka)
		if err = WrapError(doing, requestErr); err == nil {
			tags, err = response.UnknownTags, WrapCode(doing, response.ErrorCode, response.ErrorMessage)
		}
	}
	if err != nil {
		return out, false, err
	}
	out, err = call.Response.Get(&tags)
	if errors.Is(err, admincall.ErrAbsent) {
		return out, false, nil
	}
	return out, true, WrapError(doing, err)
}

// CallBroker sends q in a tagged field of DescribeCluster to a broker, or with [NoBroker] to any. The error is
// [admincall.ErrAbsent] if the broker does not know the call.
func CallBroker[Q, A any](ctx context.Context, c *Client, broker int32, call admincall.Call[Q, A], q Q) (none A, _ error) {
	var to kmsg.Requestor = c.Kafka
	if broker != NoBroker {
		to = c.Kafka.Broker(int(broker))
	}
	request := kmsg.NewPtrDescribeClusterRequest()
	call.Request.Set(&request.UnknownTags, q)
	response, err := request.RequestWith(ctx, to)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return none, err
	}
	return call.Response.Get(&response.UnknownTags)
}
