package calls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// maxPartBytes bounds the bytes of batches in one response to a copyRequest.
const maxPartBytes = 8 << 20

// copyResponse is the response to a copyRequest. It has only a part of the batches: at most
// maxPartBytes bytes, from byte copyRequest.Skip on.
type copyResponse struct {
	storage.Copied
	total int // bytes of all the batches
}

func (r copyResponse) encode() []byte {
	b := wire.AppendInt64(make([]byte, 0, 24+len(r.Batches)), int64(r.Next))
	b = wire.AppendInt64(b, int64(r.CleanedTo))
	b = wire.AppendInt32(b, int32(r.total))
	if r.Source != nil {
		b = wire.AppendBytes(b, r.Source.AppendTo(nil), true)
	}
	return append(b, r.Batches...)
}

// decodeCopyResponse decodes a response. isDescribed is the field Described of the request.
func decodeCopyResponse(b []byte, isDescribed bool) (c copyResponse, err error) {
	r := wire.NewReader(b)
	c.Next, c.CleanedTo, c.total = wire.Offset(r.Int64()), wire.Offset(r.Int64()), int(r.Int32())
	if isDescribed {
		c.Source = new(logcopy.Description)
		if err := c.Source.Decode(r.Bytes(true)); err != nil {
			return c, err
		}
	}
	c.Batches = r.Raw(r.Remaining())
	return c, r.Err()
}

// CopyRecords returns batches from a replica on another broker. They begin at the start of the
// range q, and possibly do not reach its end. The field Next of the result is the offset at which
// the next call has to continue. The call does not count as a fetch of a follower.
func (c *Client) CopyRecords(ctx context.Context, b *metadata.BrokerInfo, key wire.TopicIDPartition, q storage.Wanted) (storage.Copied, error) {
	request := describedCopyRequest{copyRequest{Partition: key, From: q.From, UpTo: q.UpTo, CleanedTo: q.CleanedTo}, q.AbortedBelow, q.Described, q.IsCommitted}
	var batches []byte
	for {
		body, err := c.requestCopy(ctx, b, request)
		if err != nil {
			return storage.Copied{}, fmt.Errorf("broker %d at %s: %w", b.Broker, b.Internal, err)
		}
		response, err := decodeCopyResponse(body, q.Described)
		if err != nil {
			return storage.Copied{}, fmt.Errorf("broker %d's response: %w", b.Broker, err)
		}
		batches = append(batches, response.Batches...)
		if len(batches) >= response.total {
			response.Batches = batches
			return response.Copied, nil
		}
		if len(response.Batches) == 0 {
			return storage.Copied{}, fmt.Errorf("broker %d's response has no records after %d bytes of %d", b.Broker, len(batches), response.total)
		}
		request.Skip = len(batches)
	}
}

// IsCopyDamaged reports whether a broker has refused [Client.CopyRecords] because its replica is
// damaged in that range. All releases say so only in the text of their refusal; see ../FORMAT.md.
func IsCopyDamaged(refusal *rpc.Error) bool { return strings.Contains(refusal.Text, "corrupt: ") }

// requestCopy sends a copyRequest over the connection for relayed requests, so that heartbeats do
// not wait for the response.
func (c *Client) requestCopy(ctx context.Context, b *metadata.BrokerInfo, request describedCopyRequest) ([]byte, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	r, err := c.connectionTo(connectionKey{Target: Target{b.Directory, b.Internal}, longCalls: true})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return r.Call(ctx, callCopyRecords, body)
}

// RequestLogCheck makes another broker check its log, because that broker has sent damaged records.
// The parameter at is the offset at which the damaged records begin.
func (c *Client) RequestLogCheck(ctx context.Context, b *metadata.BrokerInfo, key wire.TopicIDPartition, at wire.Offset) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return c.callBroker(ctx, b, callCheckRecords, checkRequest{key, at}, &struct{}{})
}

// serveCopyRecords returns records of a replica on this broker. If they are damaged, it returns an
// error, and this broker checks its log.
func (s *Server) serveCopyRecords(body []byte) ([]byte, error) {
	var q describedCopyRequest
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("a request for records: %w", err)
	}
	m := s.opts.Partitions()
	if m == nil {
		return nil, errors.New("the partitions of this broker are not open yet")
	}
	p := m.Partition(q.Partition)
	if p == nil {
		return nil, fmt.Errorf("this broker has no replica of partition %d of topic %s", q.Partition.Partition, q.Partition.Topic)
	}
	c, err := p.CopyRecords(storage.Wanted{From: q.From, UpTo: q.UpTo, CleanedTo: q.CleanedTo, AbortedBelow: q.AbortedBelow, Described: q.Described, IsCommitted: q.IsCommitted})
	if storage.IsDamage(err) {
		s.opts.CheckLog(q.Partition, q.From)
	}
	if err != nil {
		return nil, err
	}
	return partOf(c, q.Skip).encode(), nil
}

// partOf returns the response with the next part of the batches. The parameter skip is how many of
// their bytes the caller has already.
func partOf(c storage.Copied, skip int) copyResponse {
	r := copyResponse{Copied: c, total: len(c.Batches)}
	r.Batches = c.Batches[min(max(skip, 0), len(c.Batches)):]
	r.Batches = r.Batches[:min(len(r.Batches), maxPartBytes)]
	return r
}

// serveCheckRecords makes this broker check a part of a log, because another broker has got damaged
// records from it.
func (s *Server) serveCheckRecords(_ context.Context, q checkRequest) (struct{}, error) {
	if m := s.opts.Partitions(); m != nil && m.Partition(q.Partition) != nil {
		s.opts.CheckLog(q.Partition, q.Offset)
	}
	return struct{}{}, nil
}
