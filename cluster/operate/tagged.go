package operate

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/wire"
)

// requestTagged sends q to the controller as JSON in a tagged field, and reads the same field of the response into out.
// isKnown is false if the response lacks that field.
func (c *Client) requestTagged(ctx context.Context, doing string, tag uint32, onlyDescribes bool, q, out any) (isKnown bool, err error) {
	text, _ := json.Marshal(q) // it has only texts and numbers
	field, timeout := wire.AppendString(nil, string(text), true), int32(RequestTimeout.Milliseconds())
	var tags kmsg.Tags
	if onlyDescribes {
		request := &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: timeout, Topics: []kmsg.ListPartitionReassignmentsRequestTopic{}}
		request.UnknownTags.Set(tag, field)
		response, requestErr := request.RequestWith(ctx, c.kafka)
		if err = WrapError(doing, requestErr); err == nil {
			tags, err = response.UnknownTags, wrapCode(doing, response.ErrorCode, response.ErrorMessage)
		}
	} else {
		request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		request.TimeoutMillis = timeout
		request.UnknownTags.Set(tag, field)
		response, requestErr := request.RequestWith(ctx, c.kafka)
		if err = WrapError(doing, requestErr); err == nil {
			tags, err = response.UnknownTags, wrapCode(doing, response.ErrorCode, response.ErrorMessage)
		}
	}
	if err != nil {
		return false, err
	}
	tags.Each(func(found uint32, value []byte) {
		if r := wire.NewReader(value); found == tag {
			isKnown, err = true, WrapError(doing, json.Unmarshal([]byte(r.String(true)), out))
		}
	})
	return isKnown, err
}
