package check

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
)

// Checkup is the result of [Run].
type Checkup struct {
	Findings []operate.Problem // what should be changed, and why; the worst first
	Nodes    []NodeReport      // what the nodes have measured, by broker id
}

// NodeReport is what a node has measured.
type NodeReport struct {
	Broker int32 // NoBroker: the report is about this machine, and was made without a cluster
	// ClockOffset is how far the clock of the node is ahead of the clock of this machine.
	ClockOffset time.Duration
	// ClockUncertainty is how far ClockOffset may be wrong, since the node's answer takes time to
	// arrive. 0: ClockOffset is not known.
	ClockUncertainty time.Duration
	measure.Report
}

// Observations are what [Run] derives its findings from.
type Observations struct {
	operate.Survey
	TopicSettings  map[string]map[string]string // values by topic and name; topics that cannot be described are missing
	BrokerSettings map[int32]map[string]string  // values by broker and name; brokers that did not answer are missing
	// ClientProperties are the properties of a producer or consumer that uses the cluster.
	ClientProperties map[string]string
	Nodes            []NodeReport // of the brokers that run a kraftgo which can measure
}

// Run looks for settings that do not fit together, and has each node measure its disks, its
// limits, its clock and the network. The nodes do that one after the other, so that they do not
// disturb each other. Run calls onNode before each node begins. The parameter properties has the
// settings of a producer or consumer that uses the cluster; nil: there is no client to check.
func Run(ctx context.Context, c *operate.Client, properties map[string]string, onNode func(broker int32)) (Checkup, error) {
	o, err := Observe(ctx, c, nil)
	if err != nil {
		return Checkup{}, err
	}
	o.ClientProperties = properties
	for _, b := range o.Brokers {
		if o.Answers(b.ID) && o.IsKraftgo() {
			onNode(b.ID)
			if r, ok := measureNode(ctx, c, b.ID); ok {
				o.Nodes = append(o.Nodes, r)
			}
		}
	}
	return Checkup{Findings: o.Assess(), Nodes: o.Nodes}, nil
}

// Observe requests what [Run] needs, except for the measurements of the nodes, which take seconds.
// The parameter topics is as in [health.GetWith].
func Observe(ctx context.Context, c *operate.Client, topics kadm.TopicDetails) (o Observations, err error) {
	if o.Survey, err = c.ListBrokersWith(ctx, topics); err != nil {
		return o, err
	}
	o.Survey = c.CompleteSurvey(ctx, o.Survey)
	o.Moves, _ = operate.ListReassignments(ctx, c.Kafka) // without them, the shortest list of replicas counts
	o.TopicSettings = c.SettingsOfTopics(ctx, slices.Sorted(maps.Keys(o.Topics)), checkedTopicSettings)
	o.BrokerSettings = settingsOfBrokers(ctx, c, o.Brokers)
	return o, nil
}

// Assess returns what should be changed, the worst first. It sends no requests.
func (o *Observations) Assess() []operate.Problem {
	var f findings
	f.assessHealth(o)
	f.assessTopics(o)
	f.assessClient(o)
	f.assessBrokers(o)
	f.assessRacks(o)
	f.assessClocks(o.Nodes)
	for _, n := range o.Nodes {
		f.assessNode(n)
	}
	f.noteUnchecked(o)
	operate.SortBySeverity(f)
	return f
}

// findings is a list of problems to which the rules of a check add.
type findings []operate.Problem

func (f *findings) add(severity operate.Severity, kind operate.ProblemKind, broker int32, text, why, next string) {
	*f = append(*f, operate.Problem{Severity: severity, Kind: kind, Broker: broker, Text: text, Why: why, Next: next})
}

// settingsOfBrokers returns the values of all settings of the brokers that answer.
func settingsOfBrokers(ctx context.Context, c *operate.Client, brokers []*operate.Broker) map[int32]map[string]string {
	var mu sync.Mutex // guards out
	out := map[int32]map[string]string{}
	reachable := func(b *operate.Broker) bool { return b.IsAlive() && !b.Unreachable }
	operate.RequestEachBroker(ctx, brokers, reachable, func(ctx context.Context, b *operate.Broker) {
		values, err := c.DescribeBroker(ctx, b.ID, nil)
		if err != nil || len(values) == 0 {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		out[b.ID] = values
	})
	return out
}

const (
	// nodeTimeout bounds how long a node may take to measure itself.
	nodeTimeout = 25 * time.Second
	// clockRounds is how many times the clock of a node is read. The fastest answer counts.
	clockRounds = 5
)

// measureNode returns the report of a node. It returns false if the node cannot measure, or does
// not answer.
func measureNode(ctx context.Context, c *operate.Client, id int32) (out NodeReport, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	out.Broker = id
	values, err := c.DescribeBroker(ctx, id, []string{measure.ReportSetting})
	if err != nil || json.Unmarshal([]byte(values[measure.ReportSetting]), &out.Report) != nil {
		return out, false
	}
	for range clockRounds {
		begin := time.Now()
		values, err := c.DescribeBroker(ctx, id, []string{measure.ClockSetting})
		took := time.Since(begin)
		micros, parseErr := strconv.ParseInt(values[measure.ClockSetting], 10, 64)
		if err != nil || parseErr != nil {
			break
		}
		// The broker read its clock at some time between the request and the response.
		if uncertainty := max(took/2, 1); out.ClockUncertainty == 0 || uncertainty < out.ClockUncertainty {
			out.ClockOffset, out.ClockUncertainty = time.UnixMicro(micros).Sub(begin.Add(took/2).Round(0)), uncertainty
		}
	}
	return out, true
}

// assessHealth adds what [health.Assess] finds in the survey. All problems together become one
// finding, since 'kraftgo cluster health' lists them with their causes. Of the notes, it adds only
// those about how the cluster is set up.
func (f *findings) assessHealth(o *Observations) {
	h := health.Assess(o.Survey, nil, nil)
	if len(h.Problems) > 0 {
		text := "the cluster is unhealthy"
		if h.IsUnknown() {
			text = "the health of the cluster is unknown"
		}
		f.add(h.Problems[0].Severity, "not-well", operate.NoBroker, text, h.Problems[0].Text, "'kraftgo cluster health' lists the problems")
	}
	for _, n := range h.Notes {
		if n.Kind == operate.SingleVoter || n.Kind == operate.UpgradePending || n.Kind == operate.VersionsDiffer {
			*f = append(*f, n)
		}
	}
	if voters := o.Quorum.CountVoters(); voters > 0 && voters%2 == 0 {
		f.add(operate.Note, "even-voters", operate.NoBroker, strconv.Itoa(voters)+" nodes vote in the metadata quorum, which survives no more failures than a quorum of "+strconv.Itoa(voters-1)+" would",
			"more than half of the voters must run, or nothing can be changed in the cluster", "have an odd number of voters, such as 3: 'kraftgo cluster quorum' lists them")
	}
}

// noteUnchecked adds what could not be checked, and why.
func (f *findings) noteUnchecked(o *Observations) {
	var withoutSettings, unmeasured []int32
	for _, b := range o.Brokers {
		if o.Answers(b.ID) && o.BrokerSettings[b.ID] == nil {
			withoutSettings = append(withoutSettings, b.ID)
		}
		if !slices.ContainsFunc(o.Nodes, func(n NodeReport) bool { return n.Broker == b.ID }) {
			unmeasured = append(unmeasured, b.ID)
		}
	}
	if len(withoutSettings) > 0 {
		f.add(operate.Warning, "settings-hidden", operate.NoBroker, "not checked: the settings of the brokers "+operate.FormatIDs(withoutSettings),
			"they did not answer, or the user of this client may not describe their settings", "'kraftgo acl grant USER describe,describe-configs cluster' allows it")
	}
	var hidden []string
	for name := range o.Topics {
		if o.TopicSettings[name] == nil {
			hidden = append(hidden, name)
		}
	}
	if len(hidden) > 0 {
		slices.Sort(hidden)
		*f = append(*f, operate.Problem{Severity: operate.Warning, Kind: "settings-hidden", Broker: operate.NoBroker, Topics: hidden,
			Text: "not checked: the settings of " + formatTopics(hidden), Why: "a broker did not answer, or the user of this client may not describe them",
			Next: "'kraftgo acl grant USER describe-configs topic \"*\"' allows it"})
	}
	if len(unmeasured) > 0 {
		f.add(operate.Note, "not-measured", operate.NoBroker, "not measured: disks, limits, clock and network of the brokers "+operate.FormatIDs(unmeasured),
			"each of them is down, runs Apache Kafka, runs a kraftgo that is too old to measure, or does not allow this client to describe its settings",
			"'kraftgo cluster check --data DIR' on the machine of a broker measures its disk, where DIR is its data or log directory")
	} else if len(o.Brokers) > 1 && !slices.ContainsFunc(o.Nodes, func(n NodeReport) bool { return len(n.Peers) > 0 }) {
		f.add(operate.Note, "not-measured", operate.NoBroker, "not measured: the network between the nodes", "the nodes measure it only after the upgrade is finalized, since brokers of an older version would not answer the calls",
			cmp.Or(o.howToUnblockUpgrade(), "'kraftgo cluster upgrade finalize', when all nodes run the new version"))
	}
}

// howToUnblockUpgrade returns what to do about the brokers that keep an upgrade from being
// finalized; "": there are none.
func (o *Observations) howToUnblockUpgrade() string {
	if len(o.Features.Behind) == 0 {
		return ""
	}
	return "upgrade the brokers " + operate.FormatIDs(o.Features.Behind) + ", and run 'kraftgo cluster upgrade finalize'"
}
