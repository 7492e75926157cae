package tests

import (
	"os"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// If no record is acknowledged, 'kraftgo produce' prints which partitions take no records, why, and
// which brokers are down.
func TestProduceSaysWhyNothingIsAcknowledged(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	two := one.Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--replicas", "2", "--config", "min.insync.replicas=2")
	sh.WaitForTopic(t, "t")
	sh.Must(t, "before\n", "produce", "t")
	two.Stop()
	_, stderr, code := sh.Run("after\n", "produce", "t", "--timeout", "1s")
	const want = "1 record is not acknowledged: t-0: 1 in sync, and min.insync.replicas is 2; replicas on broker "
	if code != 2 || !strings.Contains(stderr, want) || !strings.Contains(stderr, "2 (down)") {
		t.Errorf("exit %d: %s\nwant %q, and that broker 2 is down", code, stderr, want)
	}
	// With acks=1, one replica is enough.
	sh.Must(t, "after\n", "produce", "t", "--acks", "1")
}

func TestCommandsNameTheBoundThatRefusesThem(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for what, c := range map[string]struct {
		kind     string
		commands []string
	}{
		"producers in partitions": {"producers", []string{"produce t"}},
		"transactional ids":       {"transactions", []string{"produce t --transactional-id new --timeout 5s"}},
		"groups":                  {"groups", []string{"consume t --group a", "consume t --group b --group-protocol consumer", "consume t --share c"}},
	} {
		t.Run(c.kind, func(t *testing.T) {
			t.Parallel()
			sh := commandtest.NewShell(t)
			sh.StartBroker(t, nil)
			sh.Must(t, "", "topic", "create", "t")
			sh.Must(t, "before\n", "produce", "t", "--transactional-id", "old")
			sh.Must(t, "", "consume", "t", "--group", "old", "--count", "1")
			sh.Must(t, "", "config", "set", "brokers", "cluster.memory."+c.kind+".bytes=1")
			for _, command := range c.commands {
				t.Run(command, func(t *testing.T) {
					t.Parallel()
					r := sh.Start(t, strings.Fields(command)...)
					r.Send(t, "after\n")
					r.WaitForStderr(t, "has no memory for more "+what)
					if c.kind == "groups" {
						r.Signal(t, os.Interrupt)
						r.WaitForExit(t, 0)
					}
				})
			}
		})
	}
}
