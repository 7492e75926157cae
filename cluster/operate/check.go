package operate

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
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// Checkup is the result of [Client.Check].
type Checkup struct {
	Findings []Problem    // what should be changed, and why; the worst first
	Nodes    []NodeReport // what the nodes have measured, by broker id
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

// Observations are what [Client.Check] derives its findings from.
type Observations struct {
	Survey
	TopicSettings  map[string]map[string]string // values by topic and name; topics that cannot be described are missing
	BrokerSettings map[int32]map[string]string  // values by broker and name; brokers that did not answer are missing
	// ClientProperties are the properties of a producer or consumer that uses the cluster.
	ClientProperties map[string]string
	Nodes            []NodeReport // of the brokers that run a kraftgo which can measure
}

// Check looks for settings that do not fit together, and has each node measure its disks, its
// limits, its clock and the network. The nodes do that one after the other, so that they do not
// disturb each other. Check calls onNode before each node begins. The parameter properties has the
// settings of a producer or consumer that uses the cluster; nil: there is no client to check.
func (c *Client) Check(ctx context.Context, properties map[string]string, onNode func(broker int32)) (Checkup, error) {
	o, err := c.Observe(ctx, nil)
	if err != nil {
		return Checkup{}, err
	}
	o.ClientProperties = properties
	for _, b := range o.Brokers {
		if o.answers(b.ID) && o.isKraftgo() {
			onNode(b.ID)
			if r, ok := c.measureNode(ctx, b.ID); ok {
				o.Nodes = append(o.Nodes, r)
			}
		}
	}
	return Checkup{Findings: o.Assess(), Nodes: o.Nodes}, nil
}

// Observe requests what [Client.Check] needs, except for the measurements of the nodes, which take seconds.
// The parameter topics is as in [Client.HealthWith].
func (c *Client) Observe(ctx context.Context, topics kadm.TopicDetails) (o Observations, err error) {
	if o.Survey, err = c.listBrokersWith(ctx, topics); err != nil {
		return o, err
	}
	o.Survey = c.completeSurvey(ctx, o.Survey)
	o.moves, _ = listReassignments(ctx, c.kafka) // without them, the shortest list of replicas counts
	o.TopicSettings = c.settingsOfTopics(ctx, slices.Sorted(maps.Keys(o.Topics)), checkedTopicSettings)
	o.BrokerSettings = c.settingsOfBrokers(ctx, o.Brokers)
	return o, nil
}

// Assess returns what should be changed, the worst first. It sends no requests.
func (o *Observations) Assess() []Problem {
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
	sortBySeverity(f)
	return f
}

// findings is a list of problems to which the rules of a check add.
type findings []Problem

func (f *findings) add(severity Severity, kind ProblemKind, broker int32, text, why, next string) {
	*f = append(*f, Problem{Severity: severity, Kind: kind, Broker: broker, Text: text, Why: why, Next: next})
}

// topicsPerRequest is how many topics are described by one request.
const topicsPerRequest = 500

// settingsAttempts is how many times the settings of a topic are requested at most. They are
// requested again if the brokers do not know the topic yet.
const settingsAttempts = 8

// settingsOfTopics returns the values of the given settings of topics. If the parameter settings is
// nil, it returns the values of all settings. Topics that this client may not describe are left
// out. A broker may not know a new topic yet. So settingsOfTopics requests the settings of unknown
// topics again.
func (c *Client) settingsOfTopics(ctx context.Context, topics, settings []string) map[string]map[string]string {
	out := map[string]map[string]string{}
	for attempt := 1; ; attempt++ {
		var unknown []string
		for names := range slices.Chunk(topics, topicsPerRequest) {
			unknown = append(unknown, c.addSettings(ctx, out, names, settings)...)
		}
		if len(unknown) == 0 || attempt == settingsAttempts {
			return out
		}
		topics = unknown
		if !backoff.Sleep(ctx, retryPause) {
			return out
		}
	}
}

// addSettings requests settings of topics from any broker, and adds them to out. It returns the
// topics that the broker does not know.
func (c *Client) addSettings(ctx context.Context, out map[string]map[string]string, topics, settings []string) (unknown []string) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range topics {
		resource := kmsg.NewDescribeConfigsRequestResource()
		resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeTopic, name, settings
		request.Resources = append(request.Resources, resource)
	}
	response, err := requestAnyBroker(ctx, func(ctx context.Context) (*kmsg.DescribeConfigsResponse, error) {
		return new(*request).RequestWith(ctx, c.kafka)
	})
	if err != nil {
		return nil
	}
	for _, r := range response.Resources {
		switch r.ErrorCode {
		case 0:
			out[r.ResourceName] = valuesOf(r)
		case kerr.UnknownTopicOrPartition.Code:
			unknown = append(unknown, r.ResourceName)
		}
	}
	return unknown
}

// settingsOfBrokers returns the values of all settings of the brokers that answer.
func (c *Client) settingsOfBrokers(ctx context.Context, brokers []*Broker) map[int32]map[string]string {
	var mu sync.Mutex // guards out
	out := map[int32]map[string]string{}
	reachable := func(b *Broker) bool { return b.isAlive() && !b.Unreachable }
	requestEachBroker(ctx, brokers, reachable, func(ctx context.Context, b *Broker) {
		values, err := c.describeBroker(ctx, b.ID, nil)
		if err != nil || len(values) == 0 {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		out[b.ID] = values
	})
	return out
}

// describeBroker requests the settings with the given names from the broker that they belong to. If
// names is nil, it requests all settings of the broker.
func (c *Client) describeBroker(ctx context.Context, id int32, names []string) (map[string]string, error) {
	r, err := c.describeBrokerFully(ctx, id, names)
	if err != nil {
		return nil, err
	}
	return valuesOf(r), nil
}

// describeBrokerFully is describeBroker with the sources of the values.
func (c *Client) describeBrokerFully(ctx context.Context, id int32, names []string) (r kmsg.DescribeConfigsResponseResource, err error) {
	request, resource := kmsg.NewPtrDescribeConfigsRequest(), kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id)), names
	request.IncludeSynonyms = true // for valuesOf
	request.Resources = append(request.Resources, resource)
	response, err := requestTo[*kmsg.DescribeConfigsResponse](ctx, c, id, request)
	if err != nil || len(response.Resources) == 0 {
		return r, err
	}
	r = response.Resources[0]
	return r, wrapCode("describe the settings of broker "+resource.ResourceName, r.ErrorCode, r.ErrorMessage)
}

// valuesOf returns the settings in a response that have a value and are not secret.
func valuesOf(r kmsg.DescribeConfigsResponseResource) map[string]string {
	out := map[string]string{}
	for _, s := range r.Configs {
		if s.Value != nil && !s.IsSensitive {
			out[s.Name] = *s.Value
		}
		if target := targetReplicasOf(s); target != "" {
			out[s.Name] = target
		}
	}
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
func (c *Client) measureNode(ctx context.Context, id int32) (out NodeReport, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	out.Broker = id
	values, err := c.describeBroker(ctx, id, []string{measure.ReportSetting})
	if err != nil || json.Unmarshal([]byte(values[measure.ReportSetting]), &out.Report) != nil {
		return out, false
	}
	for range clockRounds {
		begin := time.Now()
		values, err := c.describeBroker(ctx, id, []string{measure.ClockSetting})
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

// assessHealth adds what [AssessHealth] finds in the survey. All problems together become one
// finding, since 'kraftgo cluster health' lists them with their causes. Of the notes, it adds only
// those about how the cluster is set up.
func (f *findings) assessHealth(o *Observations) {
	h := AssessHealth(o.Survey, nil, nil)
	if len(h.Problems) > 0 {
		text := "the cluster is unhealthy"
		if h.IsUnknown() {
			text = "the health of the cluster is unknown"
		}
		f.add(h.Problems[0].Severity, "not-well", NoBroker, text, h.Problems[0].Text, "'kraftgo cluster health' lists the problems")
	}
	for _, n := range h.Notes {
		if n.Kind == SingleVoter || n.Kind == UpgradePending || n.Kind == VersionsDiffer {
			*f = append(*f, n)
		}
	}
	if voters := o.Quorum.CountVoters(); voters > 0 && voters%2 == 0 {
		f.add(Note, "even-voters", NoBroker, strconv.Itoa(voters)+" nodes vote in the metadata quorum, which survives no more failures than a quorum of "+strconv.Itoa(voters-1)+" would",
			"more than half of the voters must run, or nothing can be changed in the cluster", "have an odd number of voters, such as 3: 'kraftgo cluster quorum' lists them")
	}
}

// noteUnchecked adds what could not be checked, and why.
func (f *findings) noteUnchecked(o *Observations) {
	var withoutSettings, unmeasured []int32
	for _, b := range o.Brokers {
		if o.answers(b.ID) && o.BrokerSettings[b.ID] == nil {
			withoutSettings = append(withoutSettings, b.ID)
		}
		if !slices.ContainsFunc(o.Nodes, func(n NodeReport) bool { return n.Broker == b.ID }) {
			unmeasured = append(unmeasured, b.ID)
		}
	}
	if len(withoutSettings) > 0 {
		f.add(Warning, "settings-hidden", NoBroker, "not checked: the settings of the brokers "+FormatIDs(withoutSettings),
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
		*f = append(*f, Problem{Severity: Warning, Kind: "settings-hidden", Broker: NoBroker, Topics: hidden,
			Text: "not checked: the settings of " + formatTopics(hidden), Why: "a broker did not answer, or the user of this client may not describe them",
			Next: "'kraftgo acl grant USER describe-configs topic \"*\"' allows it"})
	}
	if len(unmeasured) > 0 {
		f.add(Note, "not-measured", NoBroker, "not measured: disks, limits, clock and network of the brokers "+FormatIDs(unmeasured),
			"each of them is down, runs Apache Kafka, runs a kraftgo that is too old to measure, or does not allow this client to describe its settings",
			"'kraftgo cluster check --data DIR' on the machine of a broker measures its disk, where DIR is its data or log directory")
	} else if len(o.Brokers) > 1 && !slices.ContainsFunc(o.Nodes, func(n NodeReport) bool { return len(n.Peers) > 0 }) {
		f.add(Note, "not-measured", NoBroker, "not measured: the network between the nodes", "the nodes measure it only after the upgrade is finalized, since brokers of an older version would not answer the calls",
			cmp.Or(o.howToUnblockUpgrade(), "'kraftgo cluster upgrade finalize', when all nodes run the new version"))
	}
}

// howToUnblockUpgrade returns what to do about the brokers that keep an upgrade from being
// finalized; "": there are none.
func (o *Observations) howToUnblockUpgrade() string {
	if len(o.Features.Behind) == 0 {
		return ""
	}
	return "upgrade the brokers " + FormatIDs(o.Features.Behind) + ", and run 'kraftgo cluster upgrade finalize'"
}
