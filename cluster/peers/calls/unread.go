package calls

import (
	"context"
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// maxOffsets is the largest number of offsets in one call. The response has 16 bytes for each.
const maxOffsets = 10_000

// Unread asks a broker what is left to read after each of the offsets. For each offset, it returns
// one result, which is for a consumer that continues there. The results are in the order of the
// offsets. Only the leader of a partition knows what is left to read: see [replica.Unread].
func (c *Client) Unread(ctx context.Context, b *metadata.BrokerInfo, offsets []replica.PartitionOffset) ([]replica.Unread, error) {
	r, err := c.connectionTo(connectionKey{Target: Target{b.Directory, b.Internal}, longCalls: true})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	out := make([]replica.Unread, 0, len(offsets))
	for len(offsets) > 0 {
		part := offsets[:min(len(offsets), maxOffsets)]
		offsets = offsets[len(part):]
		response, err := r.Call(ctx, callUnread, encodeOffsets(part))
		if err != nil {
			return nil, fmt.Errorf("broker %d at %s: %w", b.Broker, b.Internal, err)
		}
		if out, err = appendUnread(out, response, len(part)); err != nil {
			return nil, fmt.Errorf("broker %d's response: %w", b.Broker, err)
		}
	}
	return out, nil
}

// serveUnread answers a call of [Client.Unread].
func (s *Server) serveUnread(body []byte) ([]byte, error) {
	offsets, err := decodeOffsets(body)
	if err != nil {
		return nil, fmt.Errorf("a request for unread records: %w", err)
	}
	m := s.opts.Partitions()
	if m == nil {
		return nil, errors.New("the partitions of this broker are not open yet")
	}
	return encodeUnread(m.Unread(offsets)), nil
}

func encodeOffsets(offsets []replica.PartitionOffset) []byte {
	b := wire.AppendInt32(make([]byte, 0, 4+28*len(offsets)), int32(len(offsets)))
	for _, p := range offsets {
		b = append(b, p.Partition.Topic[:]...)
		b = wire.AppendInt64(wire.AppendInt32(b, int32(p.Partition.Partition)), int64(p.Offset))
	}
	return b
}

func decodeOffsets(b []byte) ([]replica.PartitionOffset, error) {
	r := wire.NewReader(b)
	n := int(r.Int32())
	if n < 0 || n > maxOffsets {
		return nil, fmt.Errorf("%w: %d offsets", wire.ErrMalformed, n)
	}
	offsets := make([]replica.PartitionOffset, n)
	for i := range offsets {
		copy(offsets[i].Partition.Topic[:], r.Raw(16))
		offsets[i].Partition.Partition, offsets[i].Offset = wire.Partition(r.Int32()), wire.Offset(r.Int64())
	}
	return offsets, r.Err()
}

func encodeUnread(list []replica.Unread) []byte {
	b := make([]byte, 0, 16*len(list))
	for _, u := range list {
		b = wire.AppendInt64(wire.AppendInt64(b, u.Records), int64(u.Since))
	}
	return b
}

// appendUnread decodes n elements from b, and appends them to out.
func appendUnread(out []replica.Unread, b []byte, n int) ([]replica.Unread, error) {
	r := wire.NewReader(b)
	for range n {
		out = append(out, replica.Unread{Records: r.Int64(), Since: wire.Timestamp(r.Int64())})
	}
	return out, r.Err()
}
