package features

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// While a broker waits for a controller, it does not answer the request for the quorum. But it
// answers other requests, so the error must not name it as a broker that does not answer.
func TestQuorumOfABrokerThatWaitsForAController(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	broker := kraftgotest.Start(t, nil)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return &connWithoutQuorum{Conn: conn}, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Client()), kgo.Dialer(dial))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_, err = operate.NewClient(client).Quorum(t.Context())
	if !errors.Is(err, operate.ErrNoController) || strings.Contains(err.Error(), "not answer") {
		t.Fatalf("got %v, want ErrNoController, and a text that does not blame a broker for not answering", err)
	}
}

// connWithoutQuorum is a connection to a broker that waits for a controller when it is asked for
// the quorum. Requests that follow by the same connection are not answered either.
type connWithoutQuorum struct {
	net.Conn
	waits bool
}

// Write drops a request for the quorum, and all that follow. The client library writes each request
// with one call.
func (c *connWithoutQuorum) Write(request []byte) (int, error) {
	if key := int16(binary.BigEndian.Uint16(request[4:])); key == kmsg.DescribeQuorum.Int16() {
		c.waits = true
	}
	if c.waits {
		return len(request), nil
	}
	return c.Conn.Write(request)
}
