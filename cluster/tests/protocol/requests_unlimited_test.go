package protocol

import (
	"errors"
	"math"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// With the durations in its settings at their largest values, a node starts, accepts records and
// does not close an idle connection. If the conversion of a setting to a duration overflowed, the
// duration would be negative. A timeout of that length, for example, would be over at once.
func TestTheLargestDurationsDoNotOverflow(t *testing.T) {
	t.Parallel()
	settings := map[string]string{"offsets.retention.minutes": strconv.Itoa(math.MaxInt32)}
	for _, k := range config.All(config.Broker) {
		if strings.HasSuffix(k.Name, ".ms") && k.Type == config.Long && k.Support == config.InForce {
			settings[k.Name] = strconv.Itoa(math.MaxInt64)
		}
	}
	// If the loop selected no settings, the test would pass without a check. So the test makes sure
	// that the loop has selected connections.max.idle.ms and cluster.replica.rebuild.ms. The check
	// of the idle connection below needs connections.max.idle.ms.
	if settings["connections.max.idle.ms"] == "" || settings["cluster.replica.rebuild.ms"] == "" {
		t.Fatalf("got the settings %v, want connections.max.idle.ms and cluster.replica.rebuild.ms among them", settings)
	}
	n := kraftgotest.Start(t, settings)
	nodetest.CreateTopic(t, n, "t", 1, nil)
	c := nodetest.DialRaw(t, n)
	const recordBytes, timestamp = 10, 1
	c.Produce("t", recordBytes, timestamp)
	if err := c.Conn.SetReadDeadline(time.Now().Add(300 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("read from an idle connection: got error %v, want a timeout, since the node must not close the connection", err)
	}
}
