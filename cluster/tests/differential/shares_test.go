package differential

import (
	"flag"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

var recordShares = flag.String("record-shares", "", "address of a new Apache Kafka broker with the settings in shareSettings; write its responses to testdata/share*.kafka")

// shareSettings has the settings of both brokers. With them, a script can wait for the end of a
// lock, and can reach the limits.
var shareSettings = map[string]string{
	"group.share.min.record.lock.duration.ms": "1000",
	"group.share.max.size":                    "10",
	"group.share.max.share.sessions":          "150",
}

// shareGroups has the groups of cases, each with the levels at which it runs.
var shareGroups = []struct {
	caseGroup
	levels []level
}{
	{shareMemberCases, []level{highest}}, // these requests have one version
	{shareRecordCases, []level{lowest, highest}},
	{shareOffsetCases, []level{highest}},
	{shareLimitCases, []level{highest}}, // last and alone, since it takes all sessions of the broker
}

// Share groups respond like those of Apache Kafka, except for the differences in
// sharedifferences_test.go.
func TestShareGroups(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	address, atOnce := *recordShares, 4
	if address == "" {
		if *record != "" {
			t.Skip("the responses for this test are recorded from a Kafka broker with other settings: see -record-shares")
		}
		address, atOnce = kraftgotest.Start(t, shareSettings).Client(), 24
	}
	target := &target{address: address, runID: "n" + strconv.FormatInt(time.Now().UnixNano()%1e8, 36) + "x"}
	target.identify(t)
	c := &comparison{differences: shareDifferences, wording: shareWordingDifferences, used: map[string]bool{}}
	for _, g := range shareGroups {
		t.Run(g.name, func(t *testing.T) {
			transcripts := g.runConcurrently(t, target, g.levels, atOnce)
			if *recordShares != "" {
				write(t, g.name+".kafka", transcripts)
				return
			}
			c.checkGroup(t, g.name, transcripts)
		})
	}
	t.Logf("%d transcripts compared, %d equal to Kafka's", c.count, c.equal)
	if run := flag.Lookup("test.run").Value.String(); *recordShares == "" && (run == "" || run == t.Name()) {
		c.reportUnused(t)
	}
}

// runConcurrently is like run, for the given levels, with several cases at once. The cases mostly
// wait, so their number is not limited by the processors, as it is with t.Parallel.
func (g *caseGroup) runConcurrently(t *testing.T, target *target, levels []level, atOnce int) map[string]string {
	var mu sync.Mutex
	var running sync.WaitGroup
	out := map[string]string{}
	slots := make(chan struct{}, atOnce)
	for _, c := range g.cases {
		for _, l := range levels {
			slots <- struct{}{}
			running.Go(func() {
				defer func() { <-slots }()
				key := c.name + "/" + l.String()
				t.Run(key, func(t *testing.T) {
					e := newEnv(t, target, g.name, c, l)
					c.run(e)
					mu.Lock()
					defer mu.Unlock()
					if _, twice := out[key]; twice {
						t.Fatal("two cases have this name")
					}
					out[key] = e.transcript.String()
				})
			})
		}
	}
	running.Wait()
	return out
}
