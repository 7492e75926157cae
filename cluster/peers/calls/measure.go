package calls

import (
	"context"
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
)

const (
	// measureTimeout bounds how long [Client.Measure] takes.
	measureTimeout = 3 * time.Second
	// measureRounds is how many small calls are sent.
	measureRounds = 5
	// measureBytes is the size of the large call.
	measureBytes = 4 << 20
)

// Measure measures the network between this broker and another one. The result roundTrip is how
// long a small call takes: the shortest time of several calls. The result bytesPerSecond is how
// fast a large call is sent. The calls have a connection of their own.
func (c *Client) Measure(ctx context.Context, b *metadata.BrokerInfo) (roundTrip time.Duration, bytesPerSecond float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	connection := rpc.NewClient(c.opts.Connection, b.Internal, b.Directory)
	defer func() { err = errors.Join(err, connection.Close()) }()
	call := func(body []byte) (time.Duration, error) {
		begin := time.Now()
		_, err := connection.Call(ctx, callMeasure, body)
		return time.Since(begin), err
	}
	if _, err := call(nil); err != nil { // it also connects
		return 0, 0, err
	}
	for range measureRounds {
		took, err := call(nil)
		if err != nil {
			return 0, 0, err
		}
		if roundTrip == 0 || took < roundTrip {
			roundTrip = took
		}
	}
	took, err := call(make([]byte, measureBytes))
	if err != nil {
		return roundTrip, 0, err
	}
	return roundTrip, measureBytes / max(took-roundTrip, time.Microsecond).Seconds(), nil
}
