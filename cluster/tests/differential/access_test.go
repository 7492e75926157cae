package differential

import (
	"flag"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// This file compares the responses to a client whose permissions are limited by ACLs. The
// administrator creates and deletes the ACLs. The client and the administrator are both
// User:ANONYMOUS, so the broker needs no authentication. Only their addresses tell them apart. The
// ACLs that allow the administrator all operations are for the host adminHost.
//
// The responses of Kafka were recorded with StandardAuthorizer. doc.go has the settings of this
// broker.

var recordAccess = flag.String("record-access", "", "address of a new Apache Kafka broker with an authorizer; write its responses to testdata/access.kafka")

const (
	clientHost = "127.0.0.1"
	adminHost  = "127.0.0.2"
	otherHost  = "10.9.8.7" // no client has this address
)

// Kafka's codes for those resource types and operations that acls_test.go does not have.
const (
	aclTransactionalID int8 = 5
	aclUser            int8 = 7

	opCreate          int8 = 5
	opRemove          int8 = 6 // Kafka calls it DELETE
	opAlter           int8 = 7
	opClusterAction   int8 = 9
	opDescribeConfigs int8 = 10
	opAlterConfigs    int8 = 11
	opIdempotentWrite int8 = 12
)

const clusterResource = "kafka-cluster"

// grant is an operation on a resource for which a client needs permission.
type grant struct {
	resourceType int8
	name         string
	operation    int8
}

// acl returns an ACL that allows or denies the operation of the grant to User:ANONYMOUS from a
// host.
func (g grant) acl(permission int8, host string) aclCreation {
	return aclCreation{ResourceType: g.resourceType, ResourceName: g.name, ResourcePatternType: patternLiteral, Principal: "User:ANONYMOUS", Host: host, Operation: g.operation, PermissionType: permission}
}

// onCluster, onTopic and onGroup return functions for accessCase.needs. The case then needs
// permission for the operation op: on the cluster, on the topic x.testedTopic, or on the group
// x.testedGroup.
func onCluster(op int8) func(*accessEnv) []grant {
	return func(*accessEnv) []grant { return []grant{{aclCluster, clusterResource, op}} }
}

func onTopic(op int8) func(*accessEnv) []grant {
	return func(x *accessEnv) []grant { return []grant{{aclTopic, x.testedTopic.name, op}} }
}

func onGroup(op int8) func(*accessEnv) []grant {
	return func(x *accessEnv) []grant { return []grant{{aclGroup, x.testedGroup, op}} }
}

// accessState is a situation in which each case runs. The function acls returns the ACLs for a
// grant that the case needs.
type accessState struct {
	name string
	acls func(g grant) []aclCreation
}

var accessStates = []accessState{
	{"no-acl", func(grant) []aclCreation { return nil }},
	{"allowed", func(g grant) []aclCreation { return []aclCreation{g.acl(allow, "*")} }},
	{"denied", func(g grant) []aclCreation { return []aclCreation{g.acl(allow, "*"), g.acl(deny, clientHost)} }},
	{"denied-by-wildcard", func(g grant) []aclCreation {
		all := g.acl(deny, clientHost)
		if all.Principal = "User:*"; g.resourceType != aclCluster { // the cluster has only one name
			all.ResourceName = "*"
		}
		return []aclCreation{g.acl(allow, "*"), all}
	}},
	{"prefixed", func(g grant) []aclCreation {
		a := g.acl(allow, "*")
		if a.ResourcePatternType = patternPrefix; g.resourceType != aclCluster {
			a.ResourceName = a.ResourceName[:len(a.ResourceName)-2]
		}
		return []aclCreation{a}
	}},
	{"wrong-host", func(g grant) []aclCreation { return []aclCreation{g.acl(allow, otherHost)} }},
}

// accessEnv is the environment of a case: a connection of the client, whose responses are in the
// transcript, and a connection of the administrator.
type accessEnv struct {
	*env
	admin *env
	// These two topics and two groups exist. The ACLs of the case are for testedTopic and
	// testedGroup. The client has no ACLs for the others.
	testedTopic, otherTopic topic
	testedGroup, otherGroup string
	missing                 string // a topic that does not exist
}

// accessCase has requests of one key, and the grants that they need. If needs is nil, the requests
// need none.
type accessCase struct {
	key     wire.APIKey
	variant string // distinguishes the cases of one key
	needs   func(x *accessEnv) []grant
	run     func(x *accessEnv)
}

func (c accessCase) name() string {
	if c.variant != "" {
		return message.Name(c.key) + "-" + c.variant
	}
	return message.Name(c.key)
}

// runInStates runs the case in each of the accessStates, and returns the transcripts by CASE/STATE.
func (c accessCase) runInStates(t *testing.T, client, admin *target) map[string]string {
	out := map[string]string{}
	for _, s := range accessStates {
		if c.needs == nil && s.name != "no-acl" {
			continue
		}
		t.Run(c.name()+"/"+s.name, func(t *testing.T) {
			named := testcase{name: c.name() + "-" + s.name}
			x := &accessEnv{env: newEnv(t, client, "access", named, highest), admin: newEnv(t, admin, "access", named, highest)}
			x.env.ids = x.admin.ids
			x.prepare()
			var acls []aclCreation
			if c.needs != nil {
				for _, g := range c.needs(x) {
					// Two grants may lead to the same ACL with a wildcard.
					acls = append(acls, slices.DeleteFunc(s.acls(g), func(a aclCreation) bool { return slices.Contains(acls, a) })...)
				}
			}
			x.admin.replaceACLs(acls)
			c.run(x)
			text := messageLine.ReplaceAllString(x.transcript.String(), "") // error messages are compared by the other groups of cases
			out[c.name()+"/"+s.name] = strings.ReplaceAll(text, x.name+".", "")
		})
	}
	return out
}

// prepare creates two topics with one record each, and two groups that have committed an offset for
// each topic.
func (x *accessEnv) prepare() {
	x.testedTopic, x.otherTopic = x.admin.createTopic("mine", 1), x.admin.createTopic("other", 1)
	x.testedGroup, x.otherGroup = x.admin.newGroupID("mygroup"), x.admin.newGroupID("othergroup")
	x.missing = x.unique("missing")
	for _, t := range []topic{x.testedTopic, x.otherTopic} {
		roundTrip[*message.ProduceResponse](x.admin, newProduceRequest(t, 0, plainBatch("value")), 9)
		for _, g := range []string{x.testedGroup, x.otherGroup} {
			roundTrip[*message.OffsetCommitResponse](x.admin, commit(g, t, 0, 1, ""), 8)
		}
	}
}

// replaceACLs removes all ACLs except those of the administrator, creates the given ones, and waits
// until they are in force.
func (e *env) replaceACLs(acls []aclCreation) {
	e.Helper()
	all := aclFilter{ResourceTypeFilter: 1, PatternTypeFilter: patternAny, Operation: opAny, PermissionType: permitAny}
	var filters []aclFilter
	for _, host := range []string{"*", clientHost, otherHost} {
		f := all
		f.HostFilter = &host
		filters = append(filters, f)
	}
	roundTrip[*message.DeleteACLsResponse](e, &message.DeleteACLsRequest{Filters: filters}, 3)
	if len(acls) > 0 {
		for _, r := range roundTrip[*message.CreateACLsResponse](e, &message.CreateACLsRequest{Creations: acls}, 3).Results {
			if r.ErrorCode != wire.ErrNone {
				e.Fatalf("create ACLs: %v %s", r.ErrorCode, *r.ErrorMessage)
			}
		}
	}
	wanted, seen := 1, 0 // numbers of responses with the new ACLs
	if *recordAccess != "" || *recordTokens != "" {
		wanted = 4 // give Kafka's controller time: it has its own authorizer, which may apply the change a moment later
	}
	repeatUntil(e, describeACLsRequest(all), 3, func(a *message.DescribeACLsResponse) bool {
		n := 0
		for _, r := range a.Resources {
			for _, acl := range r.ACLs {
				if acl.Host != adminHost {
					n++
				}
			}
		}
		if n == len(acls) {
			seen++
		}
		return seen == wanted
	})
}

// adminACLs returns the ACLs that allow the administrator all operations.
func adminACLs() (out []aclCreation) {
	for _, kind := range []int8{aclTopic, aclGroup, aclCluster, aclTransactionalID, aclUser} {
		name := "*"
		if kind == aclCluster {
			name = clusterResource
		}
		out = append(out, grant{kind, name, opAll}.acl(allow, adminHost))
	}
	return out
}

// createAdminACLs creates the ACLs of the administrator on a node that does not enforce ACLs yet.
func createAdminACLs(t *testing.T, n *kraftgotest.Node) {
	t.Helper()
	tier.NeedsLinux(t, "loopback addresses other than 127.0.0.1")
	e := newEnv(t, &target{address: n.Client(), clientAddress: adminHost}, "access", testcase{name: "start"}, highest)
	roundTrip[*message.CreateACLsResponse](e, &message.CreateACLsRequest{Creations: adminACLs()}, 3)
}

// enforceACLs restarts a node so that it enforces ACLs.
func enforceACLs(t *testing.T, n *kraftgotest.Node) {
	t.Helper()
	n.Stop()
	if err := n.Resume(func(c *cluster.Config) { c.Settings["cluster.acls"], c.LogLevel = "enforced", new(slog.LevelVar) }); err != nil {
		t.Fatal(err)
	}
}

// startWithACLs starts a node that enforces ACLs, and returns its address.
func startWithACLs(t *testing.T) string {
	t.Helper()
	n := kraftgotest.Start(t, map[string]string{"cluster.acls": "stored"})
	createAdminACLs(t, n)
	enforceACLs(t, n)
	return n.Client()
}

// accessTargets returns two targets for the same broker, one with the address of the client and one
// with that of the administrator.
func accessTargets(t *testing.T, address string) (client, admin *target) {
	t.Helper()
	admin = &target{address: address, clientAddress: adminHost, runID: "n" + strconv.FormatInt(time.Now().UnixNano()%1e8, 36) + "x"}
	admin.identify(t)
	sameBroker := *admin
	client = &sameBroker
	client.clientAddress = clientHost
	return client, admin
}

// Under ACLs, kraftgo allows and refuses requests like Kafka with StandardAuthorizer.
// accessDifferences has the exceptions.
func TestAccess(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	address := *recordAccess
	if address == "" {
		if *record != "" {
			t.Skip("the responses for this test are recorded from a Kafka broker with an authorizer: see -record-access")
		}
		address = startWithACLs(t)
	}
	client, admin := accessTargets(t, address)
	transcripts := map[string]string{}
	for _, c := range accessCases {
		maps.Copy(transcripts, c.runInStates(t, client, admin))
	}
	if *recordAccess != "" {
		write(t, "access.kafka", transcripts)
		return
	}
	used, differing := compareAccess(t, transcripts)
	if *accept {
		write(t, "access.ours", differing)
	}
	if flag.Lookup("test.run").Value.String() == "" {
		for _, d := range accessDifferences {
			for _, pattern := range d.cases {
				if !used[pattern] {
					t.Errorf("%s: listed as different (%s), but equal to Kafka", pattern, d.reason)
				}
			}
		}
	}
}

// compareAccess compares transcripts with testdata/access.kafka. It returns the patterns of
// accessDifferences that matched a difference, and the transcripts that differ from Kafka's.
func compareAccess(t *testing.T, transcripts map[string]string) (used map[string]bool, differing map[string]string) {
	t.Helper()
	kafka, ours := read(t, "access.kafka"), read(t, "access.ours")
	used, differing = map[string]bool{}, map[string]string{}
	equal := 0
	for _, name := range slices.Sorted(maps.Keys(transcripts)) {
		if _, recorded := kafka[name]; !recorded {
			t.Errorf("%s: the response of Kafka is not recorded", name)
			continue
		}
		if transcripts[name] == kafka[name] {
			equal++
			if _, ok := ours[name]; ok && !*accept {
				t.Errorf("%s: the responses are equal to Kafka's; remove the case from access.ours with -accept", name)
			}
			continue
		}
		pattern := ""
		for _, d := range accessDifferences {
			pattern = firstNonEmpty(pattern, matchingPattern(d.cases, name))
		}
		used[pattern] = true
		switch {
		case pattern == "":
			t.Errorf("%s differs from Kafka:\n%s", name, diff(kafka[name], transcripts[name]))
		case !*accept && transcripts[name] != ours[name]:
			t.Errorf("%s: listed as different from Kafka, but also different from the accepted response:\n%s", name, diff(ours[name], transcripts[name]))
		}
		differing[name] = transcripts[name]
	}
	t.Logf("%d transcripts compared, %d equal to Kafka's", len(transcripts), equal)
	return used, differing
}

// relayedKeys has keys whose requests a broker relays to the controller. Changes of loggers are an
// exception: the broker that gets the request serves them itself.
var relayedKeys = []wire.APIKey{
	message.KeyCreateTopics, message.KeyDeleteTopics, message.KeyCreatePartitions, message.KeyIncrementalAlterConfigs, message.KeyCreateACLs, message.KeyDescribeQuorum, message.KeyUpdateFeatures,
}

// If a broker relays a client's request to the controller, the controller checks the ACLs of this
// client.
func TestAccessThroughAnotherBroker(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	if *record != "" || *recordAccess != "" || *accept {
		t.Skip("responses are recorded only from a cluster of one broker")
	}
	controller := kraftgotest.Start(t, map[string]string{"cluster.acls": "stored", "broker.id": "2"})
	broker := controller.Join(map[string]string{"broker.id": "1"}, func(c *cluster.Config) { c.LogLevel = new(slog.LevelVar) })
	e := newEnv(t, &target{address: controller.Client()}, "access", testcase{name: "cordon"}, highest)
	roundTrip[*message.IncrementalAlterConfigsResponse](e, cordon("2", ptr("*")), 1) // so that all topics are on the other broker
	createAdminACLs(t, controller)
	enforceACLs(t, broker)
	enforceACLs(t, controller)
	client, admin := accessTargets(t, broker.Client())
	transcripts := map[string]string{}
	for _, c := range accessCases {
		if slices.Contains(relayedKeys, c.key) {
			maps.Copy(transcripts, c.runInStates(t, client, admin))
		}
	}
	compareAccess(t, transcripts)
}

// The ACL that allows a client to read a topic is removed while a fetch waits, and while a fetch
// session exists. From then on, both get an error and no records.
func TestAccessThatIsTakenAway(t *testing.T) {
	t.Parallel()
	if *record != "" || *recordAccess != "" {
		t.Skip("this test is about kraftgo")
	}
	client, admin := accessTargets(t, startWithACLs(t))
	named := testcase{name: "taken-away"}
	x := &accessEnv{env: newEnv(t, client, "access", named, highest), admin: newEnv(t, admin, "access", named, highest)}
	x.prepare()
	mayRead := []aclCreation{grant{aclTopic, x.testedTopic.name, opRead}.acl(allow, clientHost)}
	outcome := func(a *message.FetchResponse) (wire.ErrorCode, int) {
		t.Helper()
		if len(a.Topics) != 1 {
			t.Fatalf("the response has %d topics, want 1", len(a.Topics))
		}
		p := a.Topics[0].Partitions[0]
		return p.ErrorCode, len(p.Records)
	}
	x.admin.replaceACLs(mayRead)
	m := newFetchRequest(x.testedTopic, 0, 0)
	m.SessionEpoch = 0 // begins a session
	a := roundTrip[*message.FetchResponse](x.env, m, 17)
	if code, n := outcome(a); code != wire.ErrNone || n == 0 {
		t.Fatalf("with an ACL: %v and %d bytes, want records", code, n)
	}
	m.SessionID, m.SessionEpoch = a.SessionID, 1
	m.Topics[0].Partitions[0].FetchOffset = 1
	m.MinBytes, m.MaxWaitMs = 1, 5000
	x.send(m, 17) // waits for a record
	x.admin.replaceACLs(nil)
	roundTrip[*message.ProduceResponse](x.admin, newProduceRequest(x.testedTopic, 0, plainBatch("secret")), 9)
	body, ok := x.readResponse(message.KeyFetch, 17)
	if !ok {
		t.Fatal("the connection was closed; want a response")
	}
	a = &message.FetchResponse{}
	if err := a.Decode(body, 17); err != nil {
		t.Fatal(err)
	}
	if code, n := outcome(a); code != wire.ErrTopicAuthorizationFailed || n > 0 {
		t.Errorf("the fetch that waited while the ACL was removed: %v and %d bytes, want TOPIC_AUTHORIZATION_FAILED", code, n)
	}
	m.SessionEpoch, m.Topics = 2, nil
	if code, n := outcome(roundTrip[*message.FetchResponse](x.env, m, 17)); code != wire.ErrTopicAuthorizationFailed || n > 0 {
		t.Errorf("the next fetch of the session: %v and %d bytes, want TOPIC_AUTHORIZATION_FAILED", code, n)
	}
	x.admin.replaceACLs(mayRead)
	m.SessionEpoch = 3
	if code, n := outcome(roundTrip[*message.FetchResponse](x.env, m, 17)); code != wire.ErrNone || n == 0 {
		t.Errorf("after the ACL was created again: %v and %d bytes, want the record", code, n)
	}
}

// accessCases has a case for every API key that kraftgo serves, and Kafka's responses for it are
// recorded.
func TestEveryServedKeyHasAnAccessCase(t *testing.T) {
	if *record != "" || *recordAccess != "" {
		t.Skip("this test is about kraftgo")
	}
	e := newEnv(t, &target{address: kraftgotest.Start(t, nil).Client()}, "access", testcase{name: "keys"}, highest)
	kafka := read(t, "access.kafka")
	for _, k := range roundTrip[*message.APIVersionsResponse](e, &message.APIVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: wire.NoBroker}, 4).APIKeys {
		sameKey := func(c accessCase) bool { return c.key == k.APIKey }
		i := slices.IndexFunc(accessCases, sameKey)
		if i < 0 {
			t.Errorf("accessCases has no case for %s, which kraftgo serves", message.Name(k.APIKey))
			continue
		}
		if _, ok := kafka[accessCases[i].name()+"/no-acl"]; !ok {
			t.Errorf("the responses of Kafka under ACLs are not recorded for %s, which kraftgo serves: see doc.go", message.Name(k.APIKey))
		}
	}
}
