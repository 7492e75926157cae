package e2e

import (
	"context"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// setCordoned cordons or uncordons a broker. The parameter via is the node that gets the request.
// The request sets or deletes cordoned.log.dirs, as 'kraftgo node cordon' and 'uncordon' do.
func (f *testCluster) setCordoned(via *process, broker int32, cordoned bool) {
	f.t.Helper()
	change := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: "cordoned.log.dirs"}
	if cordoned {
		change.Op, change.Value = kadm.SetConfig, kadm.StringPtr("*")
	}
	f.waitUntil("the broker's configuration is changed", func() bool {
		answers, err := withClient(via, func(ctx context.Context, c *kgo.Client) (kadm.AlterConfigsResponses, error) {
			return kadm.NewClient(c).AlterBrokerConfigs(ctx, []kadm.AlterConfig{change}, broker)
		})
		return err == nil && answers[0].Err == nil
	})
}

// signal sends a signal to the process, which must run.
func (p *process) signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		<-p.exited
		p.t.Fatalf("signal %s to broker %d: %v: %s", s, p.brokerID, err, p.cmd.ProcessState)
	}
}

// A controller is cordoned, so it hands its leadership of the quorum over to another voter. One of
// the two other voters is suspended at this moment, and the metadata can be changed nevertheless.
// Later the second one is suspended, too. Then only the cordoned node runs, for longer than an
// election timeout, and no node can lead. After all three voters run again, the metadata can be
// changed again. FAILOVER_RUNS is the number of rounds.
func TestTheQuorumIsHandedOverWhileVotersAreSuspended(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	f := startTestCluster(t, 3)
	var withOneSuspended, whenAllRun []time.Duration
	for range failoverRounds(t, 2) {
		controller := f.controller()
		rest := f.others(controller)
		slices.SortFunc(rest, func(a, b *process) int { return int(a.brokerID - b.brokerID) })
		successor, other := rest[0], rest[1] // the controller chooses the voter with the lower id, if both have equally long logs
		successor.suspend()
		f.setCordoned(controller, controller.brokerID, true)
		cordoned := time.Now()
		f.waitUntil("the metadata can be changed while one voter is suspended", func() bool { return f.createTopic(controller) == nil || f.createTopic(other) == nil })
		withOneSuspended = append(withOneSuspended, time.Since(cordoned))
		<-time.After(time.Until(cordoned.Add(2200 * time.Millisecond)))
		other.suspend()
		<-time.After(900 * time.Millisecond) // an election timeout is 750 ms
		successor.signal(syscall.SIGCONT)
		other.signal(syscall.SIGCONT)
		resumed := time.Now()
		f.waitUntil("the metadata can be changed when all voters run", func() bool {
			return slices.ContainsFunc(f.nodes, func(p *process) bool { return f.createTopic(p) == nil })
		})
		whenAllRun = append(whenAllRun, time.Since(resumed))
		f.setCordoned(controller, controller.brokerID, false)
		f.waitUntilHealthy()
	}
	m, w := medianAndWorst(withOneSuspended)
	am, aw := medianAndWorst(whenAllRun)
	t.Logf("the controller was cordoned %d times; with one voter suspended, the next change of the metadata took %s (median), %s (worst); after all voters ran again, it took %s (median), %s (worst)", len(whenAllRun), m, w, am, aw)
}
