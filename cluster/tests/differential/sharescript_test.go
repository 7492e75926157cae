package differential

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// shareScript is like script, for a share group. The verbs are the keys of shareVerbs and of
// scriptVerbs. If both have a verb, the one of consumer groups is written as "consumer-VERB". The
// group has share.auto.offset.reset=earliest, unless the script changes that.
//
// The option "of" names partitions, such as t0,u1. Its default is t0.
func shareScript(name, steps string) testcase {
	return testcase{name, func(e *env) {
		s := &shareRun{scriptRun: newScriptRun(e), consumers: map[string]*shareConsumer{}}
		s.use(nil, stepOptions{"share.assignment.interval.ms": "0", "share.auto.offset.reset": "earliest"})
		s.runSteps(steps, func(who, verb string, o stepOptions) {
			if run, ok := shareVerbs[verb]; ok {
				run(s, s.consumer(who), o)
				return
			}
			scriptVerbs[strings.TrimPrefix(verb, "consumer-")](s.scriptRun, s.member(who), o)
		})
	}}
}

type shareRun struct {
	*scriptRun
	consumers   map[string]*shareConsumer
	transaction *message.EndTxnRequest // ends the open transaction
}

// shareConsumer is a member with its share session.
type shareConsumer struct {
	*scriptMember
	link         *env  // the connection of the session; nil before the first request
	sessionEpoch int32 // of the next request
}

func (s *shareRun) consumer(name string) *shareConsumer {
	if s.consumers[name] == nil {
		s.consumers[name] = &shareConsumer{scriptMember: s.member(name)}
	}
	return s.consumers[name]
}

type shareVerb = func(s *shareRun, c *shareConsumer, o stepOptions)

var shareVerbs = map[string]shareVerb{
	"join":  withDefaults((*shareRun).beat, stepOptions{"epoch": "0", "topics": "t"}),
	"beat":  (*shareRun).beat,
	"leave": withDefaults((*shareRun).beat, stepOptions{"epoch": "-1"}),
	"await": (*shareRun).awaitAssignment, "start": (*shareRun).start, "stop": (*shareRun).stop, "crowd": (*shareRun).crowd,
	"describe": (*shareRun).describeGroup, "use": (*shareRun).use, "find": (*shareRun).find, "versions": (*shareRun).versions,
	"feature": func(s *shareRun, _ *shareConsumer, o stepOptions) {
		update := updateTo("share.version", int16(o.number("level", 0)), int8(o.number("type", int32(upgrade))))
		s.doHighest(&message.UpdateFeaturesRequest{TimeoutMs: 10_000, ValidateOnly: true, FeatureUpdates: []featureUpdate{update}})
	},

	"fetch": (*shareRun).fetchRecords, "ack": (*shareRun).acknowledge, "drain": (*shareRun).drain, "fill": (*shareRun).fillSessions,
	"poll": func(s *shareRun, c *shareConsumer, o stepOptions) {
		withDefaults((*shareRun).fetchRecords, stepOptions{"wait": strconv.Itoa(int(shortWaitMs()))})(s, c, o)
	},
	"renew":      withDefaults((*shareRun).fetchRecords, stepOptions{"renew": "", "wait": "0", "min": "0", "bytes": "0", "max": "0", "batch": "0"}),
	"disconnect": func(_ *shareRun, c *shareConsumer, _ stepOptions) { c.link.connect() },

	"produce": (*shareRun).produce, "end": (*shareRun).endTransaction, "trim": (*shareRun).trim, "recreate": (*shareRun).recreate,
	"dlq": (*shareRun).createDeadLetterTopic, "use-dlq": (*shareRun).useDeadLetterTopic, "letters": (*shareRun).readDeadLetters,

	"offsets": (*shareRun).describeOffsets, "reset": (*shareRun).alterOffsets, "forget": (*shareRun).deleteOffsets,
}

func withDefaults(verb shareVerb, defaults stepOptions) shareVerb {
	return func(s *shareRun, c *shareConsumer, o stepOptions) {
		all := maps.Clone(defaults)
		maps.Copy(all, o)
		verb(s, c, all)
	}
}

func (o stepOptions) has(name string) bool {
	_, ok := o[name]
	return ok
}

// list returns the parts of an option, or else of a default, between the commas.
func (o stepOptions) list(name, otherwise string) []string {
	return strings.FieldsFunc(*o.text(name, &otherwise), func(r rune) bool { return r == ',' })
}

// topicPartitions has some partitions of a topic.
type topicPartitions struct {
	topic
	partitions []wire.Partition
}

// partitions returns the partitions with names such as t0. Neighbours of one topic are put together.
func (s *shareRun) partitions(names []string) (out []topicPartitions) {
	for _, name := range names {
		short := strings.TrimRight(name, "-0123456789")
		if t := s.topic(short); len(out) == 0 || out[len(out)-1].topic != t {
			out = append(out, topicPartitions{topic: t})
		}
		last := &out[len(out)-1]
		last.partitions = append(last.partitions, wire.Partition(s.integer(name[len(short):])))
	}
	return out
}

func (s *shareRun) integer(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		s.Fatal(err)
	}
	return n
}

// use sets settings of the group, and waits until they are in force.
func (s *shareRun) use(_ *shareConsumer, o stepOptions) {
	q := alter(resourceGroup, s.group)
	for name, value := range o {
		q.Resources[0].Configs = append(q.Resources[0].Configs, alterOp{Name: name, Value: &value})
	}
	if a := roundTrip[*message.IncrementalAlterConfigsResponse](s.env, q, 1); strings.Contains(s.render(a), "ErrorCode") {
		s.Fatalf("settings %v were refused:\n%s", o, s.render(a))
	}
	for name, value := range o {
		s.awaitSetting(name, value)
	}
}

func (s *shareRun) newHeartbeat(c *shareConsumer, o stepOptions) *message.ShareGroupHeartbeatRequest {
	q := &message.ShareGroupHeartbeatRequest{GroupID: *o.text("group", &s.group), MemberID: *o.text("id", &c.id), MemberEpoch: o.number("epoch", c.epoch), RackID: o.text("rack", nil)}
	if list := o.text("topics", nil); list != nil {
		q.SubscribedTopicNames = s.topicNames(*list)
	}
	return q
}

// takeHeartbeat notes a response.
func (c *shareConsumer) takeHeartbeat(a *message.ShareGroupHeartbeatResponse) {
	if a.ErrorCode != wire.ErrNone {
		return
	}
	if c.epoch = a.MemberEpoch; a.Assignment != nil {
		c.assigned = nil
		for _, t := range a.Assignment.TopicPartitions {
			for _, p := range t.Partitions {
				c.assigned = append(c.assigned, wire.TopicIDPartition{Topic: t.TopicID, Partition: p})
			}
		}
	}
}

func (s *shareRun) beat(c *shareConsumer, o stepOptions) {
	a := roundTrip[*message.ShareGroupHeartbeatResponse](s.env, s.newHeartbeat(c, o), 1)
	c.takeHeartbeat(a)
	text := fmt.Sprintf("epoch %d", a.MemberEpoch)
	if a.Assignment != nil {
		text += fmt.Sprintf(", %d partitions", len(c.assigned))
	}
	if o.has("interval") {
		text += fmt.Sprintf(", interval %d", a.HeartbeatIntervalMs)
	}
	if a.MemberID == nil || *a.MemberID != c.id {
		text += ", without the member's id"
	}
	s.writeResult(a.ErrorCode, a.ErrorMessage, "%s", text)
}

// beatUntil sends heartbeats until the member has n partitions, or gets an error.
func (s *shareRun) beatUntil(c *shareConsumer, o stepOptions, n int) *message.ShareGroupHeartbeatResponse {
	q := s.newHeartbeat(c, o)
	return repeatUntil(s.env, q, 1, func(a *message.ShareGroupHeartbeatResponse) bool {
		c.takeHeartbeat(a)
		q.MemberEpoch, q.SubscribedTopicNames = c.epoch, nil
		return a.ErrorCode != wire.ErrNone || len(c.assigned) == n
	})
}

func (s *shareRun) awaitAssignment(c *shareConsumer, o stepOptions) {
	a := s.beatUntil(c, o, int(o.number("n", 4)))
	s.writeResult(a.ErrorCode, a.ErrorMessage, "epoch %d", a.MemberEpoch)
}

// start joins, and waits for the assignment. Like stop, it writes only an error to the transcript.
func (s *shareRun) start(c *shareConsumer, o stepOptions) {
	c.epoch, c.assigned = 0, nil
	o["topics"] = cmp.Or(o["topics"], "t")
	if a := s.beatUntil(c, o, int(o.number("n", 4))); a.ErrorCode != wire.ErrNone {
		s.writeResult(a.ErrorCode, a.ErrorMessage, "")
	}
}

// stop leaves the group.
func (s *shareRun) stop(c *shareConsumer, _ stepOptions) {
	if a := roundTrip[*message.ShareGroupHeartbeatResponse](s.env, s.newHeartbeat(c, stepOptions{"epoch": "-1"}), 1); a.ErrorCode != wire.ErrNone {
		s.writeResult(a.ErrorCode, a.ErrorMessage, "")
	}
	c.epoch = -1
}

// crowd lets n more members join. Then all members send a heartbeat. The transcript shows how many
// partitions the members have, and how many members the partitions have, both sorted.
func (s *shareRun) crowd(_ *shareConsumer, o stepOptions) {
	send := func(c *shareConsumer, o stepOptions) {
		a := roundTrip[*message.ShareGroupHeartbeatResponse](s.env, s.newHeartbeat(c, o), 1)
		if c.takeHeartbeat(a); a.ErrorCode != wire.ErrNone {
			s.writeResult(a.ErrorCode, a.ErrorMessage, "")
		}
	}
	for range o.number("n", 0) {
		send(s.consumer(fmt.Sprint("m", len(s.consumers))), stepOptions{"topics": cmp.Or(o["topics"], "t")})
	}
	var sizes []int
	sharers := map[wire.TopicIDPartition]int{}
	for _, name := range slices.Sorted(maps.Keys(s.consumers)) {
		if c := s.consumers[name]; c.epoch > 0 {
			send(c, nil)
			sizes = append(sizes, len(c.assigned))
			for _, p := range c.assigned {
				sharers[p]++
			}
		}
	}
	slices.Sort(sizes)
	s.writeResult(wire.ErrNone, nil, "partitions per member %v, members per partition %v", sizes, slices.Sorted(maps.Values(sharers)))
}

func (s *shareRun) describeGroup(_ *shareConsumer, o stepOptions) {
	q := &message.ShareGroupDescribeRequest{GroupIDs: []string{*o.text("group", &s.group)}, IncludeAuthorizedOperations: o.has("operations")}
	a := roundTrip[*message.ShareGroupDescribeResponse](s.env, q, 1)
	for i := range a.Groups[0].Members {
		m := &a.Groups[0].Members[i]
		slices.Sort(m.SubscribedTopicNames)
		for j, name := range m.SubscribedTopicNames {
			m.SubscribedTopicNames[j] = s.maskText(name)
		}
		list := m.Assignment.TopicPartitions
		slices.SortFunc(list, func(a, b message.ShareGroupDescribeResponseTopicPartitions) int {
			return cmp.Compare(a.TopicName, b.TopicName)
		})
		for j, t := range list {
			list[j].TopicName, list[j].Partitions = fmt.Sprintf("%s, %d partitions", t.TopicName, len(t.Partitions)), nil
		}
	}
	s.transcript.WriteString(s.render(a))
}

// find requests a coordinator. In the key, GROUP stands for the group and TOPIC for the id of t.
func (s *shareRun) find(_ *shareConsumer, o stepOptions) {
	key := strings.NewReplacer("GROUP", s.group, "TOPIC", s.topic("t").id.String()).Replace(o["key"])
	q := &message.FindCoordinatorRequest{KeyType: int8(o.number("type", 2)), CoordinatorKeys: []string{key}}
	version := int16(o.number("v", 6))
	repeatUntil(s.env, q, version, func(a *message.FindCoordinatorResponse) bool {
		return a.Coordinators[0].ErrorCode != wire.ErrCoordinatorNotAvailable
	})
	s.doVersion(q, version)
}

// versions shows the versions of the requests in the option keys, or else the feature share.version.
func (s *shareRun) versions(_ *shareConsumer, o stepOptions) {
	a := roundTrip[*message.APIVersionsResponse](s.env, &message.APIVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: wire.NoBroker}, 4)
	for _, k := range a.APIKeys {
		if slices.Contains(o.list("keys", ""), strconv.Itoa(int(k.APIKey))) {
			s.writeResult(wire.ErrNone, nil, "key %d: versions %d-%d", int(k.APIKey), k.MinVersion, k.MaxVersion)
		}
	}
	for _, f := range a.SupportedFeatures {
		if f.Name == "share.version" && !o.has("keys") {
			s.writeResult(wire.ErrNone, nil, "supported %d-%d", f.MinVersion, f.MaxVersion)
		}
	}
	for _, f := range a.FinalizedFeatures {
		if f.Name == "share.version" && !o.has("keys") {
			s.writeResult(wire.ErrNone, nil, "finalized %d-%d", f.MinVersionLevel, f.MaxVersionLevel)
		}
	}
}
