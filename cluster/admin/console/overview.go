package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/check"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

func overviewPage(v *visit) {
	metadata := shared(func(ctx context.Context) (kadm.Metadata, error) { return v.metadata(ctx) })
	// After an error the checks list the topics themselves, since they try more brokers.
	topics := func(ctx context.Context) kadm.TopicDetails {
		if m, err := metadata(ctx); err == nil {
			return m.Topics
		}
		return nil
	}
	checked := v.lastCheckup()
	v.show(&page{Section: "Overview", Title: "Overview", Parts: []*part{
		{ID: "summary", IsBare: true, load: with(metadata, v.summary)},
		{ID: "health", Title: "Health", load: func(ctx context.Context) (*content, error) { return v.health(ctx, topics(ctx)) }},
		{ID: "traffic", IsBare: true, load: with(metadata, v.traffic)},
		{ID: "check", Title: "Setup check", IsStatic: checked == nil, load: func(ctx context.Context) (*content, error) { return v.findings(ctx, checked, topics(ctx)) }},
	}})
}

// with returns the load of a part that begins with a result which it shares with others.
func with[T any](get func(context.Context) (T, error), show func(context.Context, T) (*content, error)) func(context.Context) (*content, error) {
	return func(ctx context.Context) (*content, error) {
		value, err := get(ctx)
		if err != nil {
			return nil, err
		}
		return show(ctx, value)
	}
}

func (v *visit) summary(ctx context.Context, m kadm.Metadata) (*content, error) {
	answers, err := v.cluster.AnsweringBrokers(ctx)
	if err != nil {
		return nil, err
	}
	var topics, partitions int
	var first string
	state := replicaState{holders: map[int32]bool{}}
	for _, t := range m.Topics {
		if partitions += len(t.Partitions); !t.IsInternal {
			topics, first = topics+1, t.Topic
		}
		state.add(withoutSilent(t, answers))
	}
	// Kafka before 4.0 does not list the brokers that are down, so those with replicas count too.
	alive, all := 0, state.holders
	for id, isAnswering := range answers {
		all[id] = true
		if isAnswering {
			alive++
		}
	}
	brokers := fact{Label: "Brokers", Value: itoa(alive), Hint: "alive", URL: "/brokers"}
	if down := len(all) - alive; down > 0 {
		brokers.Hint, brokers.Tone = fmt.Sprintf("alive, and %d down", down), "critical"
	}
	status := state.badge()
	c := &content{Facts: []fact{
		brokers,
		{Label: "Topics", Value: formatCount(int64(topics)), Hint: "without internal ones", URL: "/topics"},
		{Label: "Partitions", Value: formatCount(int64(partitions)), Hint: "with internal ones; " + status.Text, Tone: status.Tone, URL: "/topics?internal=1&topics.sort=state"},
		{Label: "Cluster", Value: m.Cluster, Tone: "mono"},
	}}
	if _, hasGroups := m.Topics["__consumer_offsets"]; topics == 0 || topics == 1 && !hasGroups {
		c.Steps = v.firstSteps(ctx, m.Topics[first])
	}
	return c, nil
}

// withoutSilent returns a topic in which brokers that do not answer neither lead nor are in sync. Only a
// controller would record that, and there may be none.
func withoutSilent(t kadm.TopicDetail, answers map[int32]bool) kadm.TopicDetail {
	t.Partitions = maps.Clone(t.Partitions)
	for number, p := range t.Partitions {
		if !answers[p.Leader] {
			p.Leader = -1
		}
		p.ISR = slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool { return !answers[id] })
		t.Partitions[number] = p
	}
	return t
}

// dropSilent applies withoutSilent to some topics. After an error they stay as they are.
func (s *session) dropSilent(ctx context.Context, topics kadm.TopicDetails) {
	if answers, err := s.cluster.AnsweringBrokers(ctx); err == nil {
		for name, t := range topics {
			topics[name] = withoutSilent(t, answers)
		}
	}
}

// firstSteps returns what a user can do in a cluster with one topic, or with none if that has no name.
func (v *visit) firstSteps(ctx context.Context, only kadm.TopicDetail) []step {
	topic := only.Topic
	if isRestricted, _ := access.IsRestricted(ctx, v.cluster); isRestricted && topic != "" { // false after an error
		return nil
	} else if isRestricted {
		return []step{{Title: "You may see no topic", Text: "The cluster has none, or no ACL lets you describe one. A super user can grant it:", Command: v.command("acl grant", []string{cmp.Or(v.grantNames(nil).User, "USER"), "read", "topic", "TOPIC"})}}
	}
	name := []string{cmp.Or(topic, "orders")}
	steps := []step{
		{Title: "1. Create a topic", Text: "This cluster is empty. Records go into topics.", Command: v.command("topic create", name, "--partitions 6")},
		{Title: "2. Write a record", Text: "With any Kafka client, on the topic's page, or in a terminal.", Command: "echo hello | " + v.command("produce", name)},
		{Title: "3. Read it", Text: "As a group, whose lag then shows under Groups.", Command: v.command("consume", name, "--group billing")},
	}
	if topic != "" {
		ends, _ := v.listOffsets(ctx, kadm.TopicDetails{topic: only}, logEnd, false) // without an answer, the step stays
		for _, end := range ends {
			if end > 0 {
				return steps[2:]
			}
		}
		return steps[1:]
	}
	for _, l := range v.allowed([]link{{"Create topic", changeURL("create-topic"), "primary"}}) {
		steps[0].Link = l
	}
	return steps
}

func (v *visit) health(ctx context.Context, topics kadm.TopicDetails) (*content, error) {
	h, err := health.GetWith(ctx, v.cluster, topics)
	if err != nil {
		return nil, err
	}
	c := &content{Problems: slices.DeleteFunc(slices.Concat(h.Problems, h.Notes), operate.Problem.IsDenial)}
	switch {
	case h.IsUnknown():
		c.Text = "The health of the cluster is unknown, since you may not describe the cluster. Its brokers and your topics show no problem."
	case slices.ContainsFunc(h.Problems, operate.Problem.IsDenial):
		c.Text = "You may not describe the cluster, so only its brokers and your topics were checked. The rest is unknown."
	case h.Healthy() && h.IsPartial():
		c.Text = "What could be checked shows no problem. The notices say what is unknown."
	case h.Healthy():
		c.Good = "No problems found."
	}
	return c, nil
}

// groupLag names the group with the largest lag.
type groupLag struct {
	Group   string
	Records float64
}

func (l groupLag) link() link {
	if l.Records <= 0 {
		return link{}
	}
	return link{Text: "group " + l.Group, URL: groupCell(l.Group).URL}
}

// histories returns the rows of each broker that gives this user its history: see metrics.History.
func (s *session) histories(ctx context.Context, brokers kadm.BrokerDetails) (out [][][6]float64, largest groupLag, notes []string) {
	responses, notes := askEach[*kmsg.DescribeClusterResponse](ctx, s, "figures", toAll(brokers, func() kmsg.Request {
		r := kmsg.NewPtrDescribeClusterRequest()
		admincall.History.Request.Set(&r.UnknownTags)
		return r
	}))
	for _, r := range responses {
		if rows, err := admincall.History.Response.Get(&r.UnknownTags); err == nil {
			out = append(out, rows)
		}
		if lag, err := admincall.LargestLag.Get(&r.UnknownTags); err == nil && float64(lag.Records) > largest.Records {
			largest = groupLag{lag.Group, float64(lag.Records)}
		}
	}
	return out, largest, notes
}

// combineHistories returns the five series of the cluster. Rates are added up, and of the others the largest
// counts. The newest row waits until all brokers can have it.
func combineHistories(histories [][][6]float64, now time.Time) (series [5][]point) {
	byTime := map[int64][6]float64{}
	for _, rows := range histories {
		for i, row := range rows {
			if i > 0 && row[0] == rows[i-1][0] {
				continue
			}
			if sum, ok := byTime[int64(row[0])]; ok {
				row = [6]float64{row[0], row[1] + sum[1], row[2] + sum[2], row[3] + sum[3], max(row[4], sum[4]), max(row[5], sum[5])}
			}
			byTime[int64(row[0])] = row
		}
	}
	for _, at := range slices.Sorted(maps.Keys(byTime)) {
		if now.Sub(time.Unix(at, 0)).Abs() < time.Second {
			continue
		}
		row := byTime[at]
		for i, value := range row[1:] {
			if value < 0 {
				value = math.NaN()
			}
			series[i] = append(series[i], point{time.Unix(at, 0), value})
		}
	}
	return series
}

func (v *visit) traffic(ctx context.Context, m kadm.Metadata) (*content, error) {
	histories, largest, notes := v.histories(ctx, m.Brokers)
	if len(histories) > 0 {
		s := combineHistories(histories, time.Now())
		perSecond := func(x float64) string { return formatBytes(x) + "/s" }
		return &content{Notes: notes, Text: "The charts have the figures of " + counted(len(histories), "broker") + plural.Pick(len(histories), "", ", each") + " since its start, and leave out internal topics.", Charts: []chart{
			newChart("Records written per second", s[0], formatAmount), newChart("Written", s[1], perSecond), newChart("Read", s[2], perSecond),
			newChart("Produce latency, p99 of the slowest broker", s[3], formatMillis), newChart("Largest lag of a group in a topic, in records", s[4], formatAmount).withLink(largest.link()),
		}}, nil
	}
	v.watch.mu.Lock()
	isNew := len(v.watch.records) == 0
	v.watch.mu.Unlock()
	if isNew {
		if err := v.sampleCluster(ctx); err != nil {
			return nil, err
		}
	}
	v.watch.mu.Lock()
	defer v.watch.mu.Unlock()
	return &content{
		Text:   "From the offsets that you may see, since your first visit. Bytes and latency need kraftgo's brokers, and permission to describe the cluster.",
		Charts: []chart{newChart("Records written per second", v.watch.records, formatAmount), newChart("Largest lag of a group, in records", v.watch.lag, formatAmount).withLink(v.watch.largest.link())},
	}, nil
}

// checkup is the state of a check in which the nodes measure themselves.
type checkup struct {
	at       time.Time
	progress string // "": it has ended
	result   check.Checkup
	err      error
}

func (s *session) lastCheckup() *checkup {
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	if c := s.watch.checkup; c != nil && time.Since(c.at) < recentLifetime {
		return c
	}
	return nil
}

func (s *session) setCheckup(c checkup) {
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	c.at, s.watch.checkup = time.Now(), &c
}

func (v *visit) findings(ctx context.Context, measured *checkup, topics kadm.TopicDetails) (*content, error) {
	c := &content{Form: &form{Action: "/measure", Button: "Measure disks, clocks and network"}}
	if v.console.opts.IsReadOnly || v.rightsOn(rightsKey{kind: "cluster"})&(1<<kmsg.ACLOperationAlter) == 0 { // the nodes write to their disks
		c.Form = nil
	}
	switch {
	case measured == nil:
		o, err := check.Observe(ctx, v.cluster, topics)
		if err != nil {
			return nil, err
		}
		c.Problems = slices.DeleteFunc(o.Assess(), func(p operate.Problem) bool { return p.Kind == "not-measured" })
	case measured.progress != "":
		return &content{Text: measured.progress}, nil
	case measured.err != nil:
		c.Error = explain(measured.err)
	default:
		c.Problems = slices.Clone(measured.result.Findings)
		c.Text = fmt.Sprintf("'kraftgo cluster check' at %s UTC, with measurements of %s.", measured.at.UTC().Format("15:04"), counted(len(measured.result.Nodes), "node"))
	}
	// The part "health" has these.
	c.Problems = slices.DeleteFunc(c.Problems, func(p operate.Problem) bool {
		return slices.Contains([]operate.ProblemKind{"not-well", operate.SingleVoter, operate.UpgradePending, operate.VersionsDiffer}, p.Kind)
	})
	if len(c.Problems) == 0 && c.Error == "" {
		c.Good = "Nothing to change."
	}
	return c, nil
}

// measureNodes begins 'kraftgo cluster check'. It has a client of its own, since a broker answers the requests of
// a connection in order.
func measureNodes(v *visit) {
	s, c := v.session, v.console
	if !v.mayChange() { // the nodes write to their disks
		return
	}
	if !c.measurements.take(v.r.Context()) {
		refuse(v.w, http.StatusServiceUnavailable, "The nodes are being measured", "Try again when that has ended.")
		return
	}
	s.setCheckup(checkup{progress: "The check begins."})
	go func() {
		defer c.measurements.release()
		var out checkup
		defer func() { s.setCheckup(out) }()
		defer c.survive(&out.err)
		ctx, cancel := context.WithTimeout(s.ctx, recentLifetime)
		defer cancel()
		var client *kgo.Client
		if client, out.err = kgo.NewClient(append(slices.Clip(s.options), kgo.RequestTimeoutOverhead(operate.RequestTimeout))...); out.err == nil {
			defer client.Close()
			out.result, out.err = check.Run(ctx, operate.NewClient(client), nil, func(broker int32) {
				s.setCheckup(checkup{progress: fmt.Sprintf("Broker %d measures its disks and its network.", broker)})
			})
		}
	}()
	redirect(v.w, v.r, "/#check")
}
