package listen

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A login over TLS takes seven round trips. A Java consumer makes them only while it is polled.
func TestASlowLoginIsAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const address = "10.0.0.1:9092"
		network := simulated.NewNet(rand.New(rand.NewPCG(1, 1)))
		serve(t, network.Listen(address), Options{Authenticate: func(c *Conn) Authentication { return gate{c} }}, func(r *Request) { r.Reply(&message.HeartbeatResponse{}) })
		c, err := network.Dialer(simulated.ClientHost)(t.Context(), address)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		time.Sleep(12 * time.Second)
		_, _ = c.Write(heartbeat(1, 10)) // if the connection is closed, the read fails too
		if _, _, err := readResponse(c); err != nil {
			t.Errorf("a login that begins after 12 s: %v; want a response", err)
		}
	})
}
