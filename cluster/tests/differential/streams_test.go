package differential

import (
	"flag"
	"strconv"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

var recordStreams = flag.String("record-streams", "", "address of a new Apache Kafka broker with the settings in streamsSettings; write its responses to testdata/streams*.kafka")

// streamsSettings has the settings of both brokers. With them, a script can wait for the end of a
// session, and can fill a group.
var streamsSettings = map[string]string{
	"group.streams.min.session.timeout.ms":    "500",
	"group.streams.min.heartbeat.interval.ms": "100",
	"group.streams.max.size":                  "4",
}

// streamsGroups has the groups of cases, each with the levels at which it runs.
var streamsGroups = []struct {
	caseGroup
	levels []level
}{
	{streamsMemberCases, []level{lowest, highest}},
	{streamsTopologyCases, []level{highest}},
	{streamsAdminCases, []level{highest}},
}

// Streams groups respond like those of Apache Kafka, except for the differences in
// streamsdifferences_test.go.
func TestStreamsGroups(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	address, atOnce := *recordStreams, 4
	if address == "" {
		if *record != "" {
			t.Skip("the responses for this test are recorded from a Kafka broker with other settings: see -record-streams")
		}
		address, atOnce = kraftgotest.Start(t, streamsSettings).Client(), 16
	}
	target := &target{address: address, runID: "n" + strconv.FormatInt(time.Now().UnixNano()%1e8, 36) + "x"}
	target.identify(t)
	c := &comparison{differences: streamsDifferences, wording: streamsWordingDifferences, used: map[string]bool{}}
	for _, g := range streamsGroups {
		t.Run(g.name, func(t *testing.T) {
			transcripts := g.runConcurrently(t, target, g.levels, atOnce)
			if *recordStreams != "" {
				write(t, g.name+".kafka", transcripts)
				return
			}
			c.checkGroup(t, g.name, transcripts)
		})
	}
	t.Logf("%d transcripts compared, %d equal to Kafka's", c.count, c.equal)
	if run := flag.Lookup("test.run").Value.String(); *recordStreams == "" && (run == "" || run == t.Name()) {
		c.reportUnused(t)
	}
}
