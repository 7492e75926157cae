package failures

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

func TestDutiesWithoutWorkHaveEvidence(t *testing.T) {
	t.Parallel()
	s := newDutySite(t, hooks.Hooks{}, map[string]string{"offsets.retention.check.interval.ms": "100", "offsets.topic.num.partitions": "1", "leader.imbalance.check.interval.seconds": "1"})
	_, err := s.admin.FetchOffsets(s.Context(), "g") // starts a coordinator
	s.check(err)
	for _, kind := range []background.Kind{background.Balancing, background.Rebuilding, background.TokenExpiry, background.OffsetExpiry, background.Elections} {
		s.awaitSuccess(kind)
	}
	s.awaitWell()
}

// hangingConn loses the request for the duties, and all after it: responses keep their order.
type hangingConn struct {
	net.Conn
	hangs atomic.Bool
}

func (c *hangingConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(background.StatusSetting)) {
		c.hangs.Store(true)
	}
	if c.hangs.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestABrokerThatStopsAnsweringIsANoteAndIsNotAskedAgain(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newDutySite(t, hooks.Hooks{}, nil)
	s.awaitWell()
	client := operate.NewClient(nodetest.ManualClient(t, []string{s.node.Address().Client}, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		return &hangingConn{Conn: c}, err
	})))
	subjects := []string{"settings"}
	for _, report := range problems.Reports {
		subjects = append(subjects, report.Subject)
	}
	slices.Sort(subjects)
	want := "not checked on broker 1: " + strings.Join(subjects, ", ") + ", log directories, share groups there was no answer in time"
	nodetest.AwaitNoProblem(t, "the cluster is healthy, with the note: "+want, func() string {
		h, err := health.Get(t.Context(), client)
		if !h.Healthy() || !strings.Contains(fmt.Sprint(h.Notes), want) {
			return fmt.Sprint(h, err)
		}
		return ""
	})
}
