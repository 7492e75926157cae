package differential

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

var (
	record = flag.String("record", "", "address of a new Apache Kafka broker; write its responses to testdata/*.kafka")
	accept = flag.Bool("accept", false, "rewrite testdata/*.ours, which has kraftgo's responses for the listed differences")
)

var caseGroups = []caseGroup{
	produceCases, sequenceCases, fetchCases, offsetsCases, topicCases, configCases, metadataCases, groupCases, consumerCases, commitCases, clusterCases, electionCases, cordonCases, featureCases, quotaCases, scramCases, aclCases, voterCases, versionCases, saslCases,
}

// A kraftgo node responds like Apache Kafka, except for the differences in differences_test.go.
func TestDifferential(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	address := *record
	if address == "" {
		address = kraftgotest.Start(t, nodeSettings).Client()
	}
	compare(t, address, func(_, text string) string { return text })
}

// twoBrokerEdits turns a transcript from a cluster with two brokers into one from a cluster with
// one broker: each match of pattern is replaced by replacement.
var twoBrokerEdits = []struct{ pattern, replacement string }{
	{`ControllerID: 2\n`, "ControllerID: <broker>\n"},
	{` +Brokers -\n +(Node|Broker)ID: 2\n`, ""},
	{` +ConfigResources -\n +ResourceName: "2"\n +ResourceType: [48]\n`, ""},
	{`only 2 broker\(s\) are registered`, "only 1 broker(s) are registered"},
	{`only 1 broker\(s\) are registered and not cordoned`, "only 1 broker(s) are registered"},
	{`leader: false`, "leader: true"},
	{`Local controller 2 `, "Local controller 1 "},
	{`\[ReplicaKey\(id=2, directoryId=<id own>\)\]`, "[ReplicaKey(id=1, directoryId=<id own>)]"},
}

// A broker that is not the controller also responds like Apache Kafka, except for the differences
// in differences_test.go. It relays some requests to the controller. The controller is cordoned, so
// all topics are on the broker that gets the requests.
func TestDifferentialThroughAnotherBroker(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	if *record != "" || *accept {
		t.Skip("responses are recorded only from a cluster of one broker")
	}
	controller := kraftgotest.Start(t, nodeSettings, func(c *cluster.Config) {
		c.Settings = maps.Clone(c.Settings)
		c.Settings["broker.id"] = "2"
	})
	broker := controller.Join(map[string]string{"broker.id": "1"})
	client, err := kgo.NewClient(kgo.SeedBrokers(controller.Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	all := "*"
	if a, err := kadm.NewClient(client).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: &all}}, 2); err != nil || a[0].Err != nil {
		t.Fatal(a, err)
	}
	compare(t, broker.Client(), func(name, text string) string {
		if strings.HasPrefix(name, "add-itself-elsewhere/") { // the recorded broker is a voter of the quorum, and this broker is not
			return read(t, "voters.kafka")[name]
		}
		for _, a := range twoBrokerEdits {
			text = regexp.MustCompile(a.pattern).ReplaceAllString(text, a.replacement)
		}
		return text
	})
}

// compare runs all cases against a broker, passes each transcript to the function edit, and
// compares the result with the files in testdata. With -record or -accept it writes these files.
func compare(t *testing.T, address string, edit func(name, text string) string) {
	target := &target{address: address, runID: "n" + strconv.FormatInt(time.Now().UnixNano()%1e8, 36) + "x"}
	target.identify(t)
	c := &comparison{differences: differences, wording: wordingDifferences, used: map[string]bool{}}
	for _, g := range caseGroups {
		t.Run(g.name, func(t *testing.T) {
			transcripts := g.run(t, target)
			for name, text := range transcripts {
				transcripts[name] = edit(name, text)
			}
			if *record != "" {
				write(t, g.name+".kafka", transcripts)
				return
			}
			c.checkGroup(t, g.name, transcripts)
		})
	}
	t.Logf("%d transcripts compared, %d equal to Kafka's", c.count, c.equal)
	if *record == "" && flag.Lookup("test.run").Value.String() == "" {
		c.reportUnused(t)
	}
}

// comparison has the lists of accepted differences for some groups of cases, and the results so far.
type comparison struct {
	differences  []difference
	wording      []string        // cases that differ only in their error messages
	used         map[string]bool // the patterns that matched a difference
	count, equal int
}

// checkGroup compares the transcripts of a group with its files in testdata. With -accept it writes
// GROUP.ours.
func (c *comparison) checkGroup(t *testing.T, group string, transcripts map[string]string) {
	kafka, ours := read(t, group+".kafka"), read(t, group+".ours")
	acceptedTranscripts := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(transcripts)) {
		c.count++
		if transcripts[name] == kafka[name] {
			c.equal++
			if _, ok := ours[name]; ok && !*accept {
				t.Errorf("%s: the responses are equal to Kafka's; remove the case from %s.ours with -accept", name, group)
			}
			continue
		}
		c.checkDifference(t, group+"/"+name, transcripts[name], kafka[name], ours[name], func() { acceptedTranscripts[name] = transcripts[name] })
	}
	for name := range kafka {
		if _, ok := transcripts[name]; !ok {
			t.Errorf("%s.kafka has a transcript of %s, but there is no such case", group, name)
		}
	}
	if *accept {
		write(t, group+".ours", acceptedTranscripts)
	}
}

// reportUnused fails the test for each pattern in the lists that matched no difference from Kafka.
func (c *comparison) reportUnused(t *testing.T) {
	for _, d := range c.differences {
		for _, pattern := range d.cases {
			if !c.used[pattern] {
				t.Errorf("%s: listed as different (%s), but equal to Kafka", pattern, d.reason)
			}
		}
	}
	for _, pattern := range c.wording {
		if !c.used[pattern] {
			t.Errorf("%s: listed as worded differently, but equal to Kafka", pattern)
		}
	}
}

// messageLine matches the lines of a transcript that have an error message or the detail of a status.
var messageLine = regexp.MustCompile(`(?m)^ *((BatchIndex)?ErrorMessage|StatusDetail): .*\n`)

// checkDifference checks a transcript that differs from Kafka's. If no pattern in
// the lists matches the name of the case, the test fails. If a pattern matches,
// checkDifference adds it to c.used, and calls addAccepted. It also compares the transcript
// with the parameter ours, the accepted text in GROUP.ours. Unless -accept is set, the test fails
// if these two differ.
func (c *comparison) checkDifference(t *testing.T, name, transcript, kafka, ours string, addAccepted func()) {
	t.Helper()
	matchedPattern := ""
	for _, d := range c.differences {
		matchedPattern = firstNonEmpty(matchedPattern, matchingPattern(d.cases, name))
	}
	if messageLine.ReplaceAllString(transcript, "") == messageLine.ReplaceAllString(kafka, "") {
		matchedPattern = firstNonEmpty(matchedPattern, matchingPattern(c.wording, name))
	}
	if matchedPattern == "" {
		t.Errorf("%s differs from Kafka:\n%s", name, diff(kafka, transcript))
		return
	}
	c.used[matchedPattern] = true
	addAccepted()
	if !*accept && transcript != ours {
		t.Errorf("%s: listed as different from Kafka, but also different from the accepted response:\n%s", name, diff(ours, transcript))
	}
}

// firstNonEmpty returns a, or b if a is empty.
func firstNonEmpty(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

// matchingPattern returns the first pattern that matches the name, or "".
func matchingPattern(patterns []string, name string) string {
	for _, p := range patterns {
		if ok, err := path.Match(p, name); err != nil {
			panic(err)
		} else if ok {
			return p
		}
	}
	return ""
}

// run runs each case of the group twice: once with the lowest versions of its requests, and once
// with the highest. It returns the transcripts by CASE/LEVEL.
func (g *caseGroup) run(t *testing.T, target *target) map[string]string {
	out := map[string]string{}
	for _, c := range g.cases {
		for _, l := range []level{lowest, highest} {
			t.Run(c.name+"/"+l.String(), func(t *testing.T) {
				e := newEnv(t, target, g.name, c, l)
				c.run(e)
				key := c.name + "/" + l.String()
				if _, twice := out[key]; twice {
					t.Fatal("two cases have this name")
				}
				out[key] = e.transcript.String()
			})
		}
	}
	return out
}

// identify sets the broker's id and its cluster id. It also waits until the broker can serve groups
// and producer ids.
func (g *target) identify(t *testing.T) {
	e := newEnv(t, g, "identify", testcase{name: "target"}, highest)
	isTarget := func(b message.MetadataResponseBroker) bool { return fmt.Sprintf("%s:%d", b.Host, b.Port) == g.address }
	a := repeatUntil(e, &message.MetadataRequest{Topics: []message.MetadataRequestTopic{}}, 9, func(a *message.MetadataResponse) bool { return slices.ContainsFunc(a.Brokers, isTarget) })
	g.brokerID, g.clusterID = a.Brokers[slices.IndexFunc(a.Brokers, isTarget)].NodeID, *a.ClusterID
	e.newGroupID("g") // requests the group's coordinator, and the broker then creates __consumer_offsets
	waitForProducerIDs(e)
}

// waitForProducerIDs waits until the broker can assign producer ids.
func waitForProducerIDs(e *env) {
	repeatUntil(e, &message.InitProducerIDRequest{TransactionTimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1}, 4,
		func(a *message.InitProducerIDResponse) bool { return a.ErrorCode == wire.ErrNone })
}

// read returns the transcripts in a file of testdata, by case. It returns none if the file does not
// exist.
func read(t *testing.T, name string) map[string]string {
	out := map[string]string{}
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	for _, part := range strings.Split("\n"+string(b), "\n=== ")[1:] {
		head, body, _ := strings.Cut(part, "\n")
		if body = strings.TrimRight(body, "\n"); body != "" {
			body += "\n"
		}
		out[head] = body
	}
	return out
}

// write writes transcripts to a file of testdata, or removes the file if there are none.
func write(t *testing.T, name string, transcripts map[string]string) {
	var b strings.Builder
	for _, k := range slices.Sorted(maps.Keys(transcripts)) {
		fmt.Fprintf(&b, "=== %s\n%s", k, transcripts[k])
	}
	file := filepath.Join("testdata", name)
	if len(transcripts) == 0 {
		if err := os.Remove(file); err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		return
	}
	if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// diff returns the lines that only the first text has, with "-" before them, and those that only
// the second text has, with "+". It is based on the longest common subsequence.
func diff(a, b string) string {
	x, y := strings.Split(a, "\n"), strings.Split(b, "\n")
	common := make([][]int, len(x)+1)
	for i := range common {
		common[i] = make([]int, len(y)+1)
	}
	for i := len(x) - 1; i >= 0; i-- {
		for j := len(y) - 1; j >= 0; j-- {
			if x[i] == y[j] {
				common[i][j] = common[i+1][j+1] + 1
			} else {
				common[i][j] = max(common[i+1][j], common[i][j+1])
			}
		}
	}
	var out strings.Builder
	i, j := 0, 0
	for i < len(x) || j < len(y) {
		switch {
		case i < len(x) && j < len(y) && x[i] == y[j]:
			i, j = i+1, j+1
		case j == len(y) || i < len(x) && common[i+1][j] >= common[i][j+1]:
			out.WriteString("-" + x[i] + "\n")
			i++
		default:
			out.WriteString("+" + y[j] + "\n")
			j++
		}
	}
	return out.String()
}
