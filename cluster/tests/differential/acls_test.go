package differential

import (
	"strings"

	"github.com/kraftgo/kraftgo/wire/message"
)

// The responses of Kafka for aclCases were recorded from a broker with
// authorizer.class.name=StandardAuthorizer and super.users=User:ANONYMOUS. Without an authorizer,
// Kafka refuses all these requests with SECURITY_DISABLED. So does kraftgo, unless cluster.acls is
// "stored" or "enforced".

type (
	aclCreation = message.CreateACLsRequestCreation
	aclFilter   = message.DeleteACLsRequestFilter
)

// Kafka's codes for resource types, pattern types, operations and permissions.
const (
	aclTopic, aclGroup, aclCluster                          int8 = 2, 3, 4
	patternAny, patternMatch, patternLiteral, patternPrefix int8 = 1, 2, 3, 4
	opAny, opAll, opRead, opWrite, opDescribe               int8 = 1, 2, 3, 4, 8
	permitAny, deny, allow                                  int8 = 1, 2, 3
)

// topicACL returns an ACL for a topic of the case. The functions in change can change the ACL.
func (e *env) topicACL(s string, change ...func(*aclCreation)) aclCreation {
	c := aclCreation{ResourceType: aclTopic, ResourceName: e.unique(s), ResourcePatternType: patternLiteral, Principal: "User:alice", Host: "*", Operation: opRead, PermissionType: allow}
	for _, f := range change {
		f(&c)
	}
	return c
}

// topicFilter returns a filter that matches all ACLs for a topic of the case. The functions in
// change can change the filter.
func (e *env) topicFilter(s string, change ...func(*aclFilter)) aclFilter {
	f := aclFilter{ResourceTypeFilter: aclTopic, ResourceNameFilter: ptr(e.unique(s)), PatternTypeFilter: patternLiteral, Operation: opAny, PermissionType: permitAny}
	for _, g := range change {
		g(&f)
	}
	return f
}

// describeACLsRequest returns a request for the ACLs that match the filter.
func describeACLsRequest(f aclFilter) *message.DescribeACLsRequest {
	return &message.DescribeACLsRequest{ResourceTypeFilter: f.ResourceTypeFilter, ResourceNameFilter: f.ResourceNameFilter, PatternTypeFilter: f.PatternTypeFilter,
		PrincipalFilter: f.PrincipalFilter, HostFilter: f.HostFilter, Operation: f.Operation, PermissionType: f.PermissionType}
}

// describeACLs waits until the filter matches the wanted number of ACLs, and then writes them to
// the transcript.
func (e *env) describeACLs(want int, f aclFilter) {
	e.Helper()
	repeatUntil(e, describeACLsRequest(f), 3, func(a *message.DescribeACLsResponse) bool {
		n := 0
		for _, r := range a.Resources {
			n += len(r.ACLs)
		}
		return n == want
	})
	e.do(describeACLsRequest(f))
}

// createACLCase returns a case that creates one ACL, and then describes and deletes it.
func createACLCase(name string, change ...func(*aclCreation)) testcase {
	return testcase{"create-" + name, func(e *env) {
		c := e.topicACL("t", change...)
		a, _ := e.do(&message.CreateACLsRequest{Creations: []aclCreation{c}}).(*message.CreateACLsResponse)
		if a == nil || a.Results[0].ErrorCode != 0 {
			return
		}
		f := aclFilter{ResourceTypeFilter: c.ResourceType, ResourceNameFilter: &c.ResourceName, PatternTypeFilter: patternAny, Operation: opAny, PermissionType: permitAny}
		repeatUntil(e, describeACLsRequest(f), 3, func(a *message.DescribeACLsResponse) bool { return len(a.Resources) > 0 })
		e.doVersion(describeACLsRequest(f), 3)
		e.doVersion(&message.DeleteACLsRequest{Filters: []aclFilter{f}}, 3)
	}}
}

// filterACLCase returns a case that describes and then deletes ACLs with a filter, which the broker
// may refuse.
func filterACLCase(name string, change ...func(*aclFilter)) testcase {
	return testcase{"filter-" + name, func(e *env) {
		f := e.topicFilter("t", change...)
		e.do(describeACLsRequest(f))
		e.do(&message.DeleteACLsRequest{Filters: []aclFilter{f}})
	}}
}

var aclCases = caseGroup{"acls", []testcase{
	createACLCase("topic"),
	createACLCase("deny", func(c *aclCreation) { c.PermissionType = deny }),
	createACLCase("group", func(c *aclCreation) { c.ResourceType = aclGroup }),
	createACLCase("cluster", func(c *aclCreation) { c.ResourceType, c.ResourceName = aclCluster, "kafka-cluster" }),
	createACLCase("cluster-other-name", func(c *aclCreation) { c.ResourceType = aclCluster }),
	createACLCase("transactional", func(c *aclCreation) { c.ResourceType = 5 }),
	createACLCase("token", func(c *aclCreation) { c.ResourceType = 6 }),
	createACLCase("user", func(c *aclCreation) { c.ResourceType, c.Operation = 7, 13 }),
	createACLCase("type-8", func(c *aclCreation) { c.ResourceType = 8 }),
	createACLCase("type-0", func(c *aclCreation) { c.ResourceType = 0 }),
	createACLCase("type-any", func(c *aclCreation) { c.ResourceType = 1 }),
	createACLCase("type-negative", func(c *aclCreation) { c.ResourceType = -1 }),
	createACLCase("name-empty", func(c *aclCreation) { c.ResourceName = "" }),
	createACLCase("name-bad-for-a-topic", func(c *aclCreation) { c.ResourceName = "a b/" + c.ResourceName }),
	createACLCase("name-long", func(c *aclCreation) { c.ResourceName = strings.Repeat("x", 300) + c.ResourceName }),
	createACLCase("pattern-0", func(c *aclCreation) { c.ResourcePatternType = 0 }),
	createACLCase("pattern-any", func(c *aclCreation) { c.ResourcePatternType = patternAny }),
	createACLCase("pattern-match", func(c *aclCreation) { c.ResourcePatternType = patternMatch }),
	createACLCase("pattern-prefixed", func(c *aclCreation) { c.ResourcePatternType = patternPrefix }),
	createACLCase("pattern-5", func(c *aclCreation) { c.ResourcePatternType = 5 }),
	createACLCase("operation-0", func(c *aclCreation) { c.Operation = 0 }),
	createACLCase("operation-any", func(c *aclCreation) { c.Operation = opAny }),
	createACLCase("operation-all", func(c *aclCreation) { c.Operation = opAll }),
	createACLCase("operation-15", func(c *aclCreation) { c.Operation = 15 }),
	createACLCase("operation-16", func(c *aclCreation) { c.Operation = 16 }),
	createACLCase("operation-not-of-topics", func(c *aclCreation) { c.Operation = 12 }),
	createACLCase("permission-0", func(c *aclCreation) { c.PermissionType = 0 }),
	createACLCase("permission-any", func(c *aclCreation) { c.PermissionType = permitAny }),
	createACLCase("permission-4", func(c *aclCreation) { c.PermissionType = 4 }),
	createACLCase("principal-without-type", func(c *aclCreation) { c.Principal = "alice" }),
	createACLCase("principal-empty", func(c *aclCreation) { c.Principal = "" }),
	createACLCase("principal-no-name", func(c *aclCreation) { c.Principal = "User:" }),
	createACLCase("principal-no-type", func(c *aclCreation) { c.Principal = ":alice" }),
	createACLCase("principal-of-a-group", func(c *aclCreation) { c.Principal = "Group:all" }),
	createACLCase("principal-colons", func(c *aclCreation) { c.Principal = "User:CN=a:b,O=c" }),
	createACLCase("principal-everybody", func(c *aclCreation) { c.Principal = "User:*" }),
	createACLCase("host-address", func(c *aclCreation) { c.Host = "10.1.2.3" }),
	createACLCase("host-name", func(c *aclCreation) { c.Host = "example.com" }),
	createACLCase("host-empty", func(c *aclCreation) { c.Host = "" }),
	{"create-nothing", func(e *env) { e.do(&message.CreateACLsRequest{}) }},
	{"create-several", func(e *env) {
		good, bad := e.topicACL("t"), e.topicACL("t", func(c *aclCreation) { c.Operation = 16 })
		writing := e.topicACL("t", func(c *aclCreation) { c.Operation = opWrite })
		e.do(&message.CreateACLsRequest{Creations: []aclCreation{good, writing, good}}) // good is in the request twice, and is created once
		e.describeACLs(2, e.topicFilter("t"))
		e.do(&message.CreateACLsRequest{Creations: []aclCreation{bad, good}})
		e.describeACLs(2, e.topicFilter("t"))
		e.do(&message.DeleteACLsRequest{Filters: []aclFilter{e.topicFilter("t"), e.topicFilter("t"), e.topicFilter("none")}})
		e.describeACLs(0, e.topicFilter("t"))
	}},
	filterACLCase("topic"),
	filterACLCase("type-0", func(f *aclFilter) { f.ResourceTypeFilter = 0 }),
	filterACLCase("type-9", func(f *aclFilter) { f.ResourceTypeFilter = 9 }),
	filterACLCase("pattern-0", func(f *aclFilter) { f.PatternTypeFilter = 0 }),
	filterACLCase("pattern-5", func(f *aclFilter) { f.PatternTypeFilter = 5 }),
	filterACLCase("operation-0", func(f *aclFilter) { f.Operation = 0 }),
	filterACLCase("operation-99", func(f *aclFilter) { f.Operation = 99 }),
	filterACLCase("permission-0", func(f *aclFilter) { f.PermissionType = 0 }),
	filterACLCase("permission-4", func(f *aclFilter) { f.PermissionType = 4 }),
	filterACLCase("name-empty", func(f *aclFilter) { f.ResourceNameFilter = ptr("") }),
	filterACLCase("principal-without-type", func(f *aclFilter) { f.PrincipalFilter = ptr("alice") }),
	filterACLCase("principal-empty", func(f *aclFilter) { f.PrincipalFilter = ptr("") }),
	{"delete-nothing", func(e *env) { e.do(&message.DeleteACLsRequest{}) }},
	{"delete-one-good-one-bad", func(e *env) {
		e.do(&message.DeleteACLsRequest{Filters: []aclFilter{e.topicFilter("t"), e.topicFilter("t", func(f *aclFilter) { f.Operation = 99 })}})
	}},
	{"matching", func(e *env) {
		name := e.unique("orders")
		e.do(&message.CreateACLsRequest{Creations: []aclCreation{
			e.topicACL("orders"),
			e.topicACL("orders", func(c *aclCreation) { c.Host, c.Operation = "10.0.0.1", opWrite }),
			e.topicACL("orders", func(c *aclCreation) { c.Principal, c.PermissionType = "User:bob", deny }),
		}})
		e.do(&message.CreateACLsRequest{Creations: []aclCreation{
			e.topicACL("orders", func(c *aclCreation) {
				c.ResourcePatternType, c.ResourceName = patternPrefix, name[:strings.Index(name, "orders")+3]
			}),
			e.topicACL("orders", func(c *aclCreation) { c.ResourcePatternType = patternPrefix }),
		}})
		// patternAny finds the ACLs with exactly this name. patternMatch finds all ACLs that apply
		// to the topic, and so also the ACL for the prefix "ord".
		e.describeACLs(4, e.topicFilter("orders", func(f *aclFilter) { f.PatternTypeFilter = patternAny }))
		e.describeACLs(5, e.topicFilter("orders", func(f *aclFilter) { f.PatternTypeFilter = patternMatch }))
		e.describeACLs(1, e.topicFilter("orders", func(f *aclFilter) { f.PatternTypeFilter = patternPrefix }))
		e.describeACLs(3, e.topicFilter("orders"))
		e.describeACLs(2, e.topicFilter("orders", func(f *aclFilter) { f.PrincipalFilter = ptr("User:alice") }))
		e.describeACLs(1, e.topicFilter("orders", func(f *aclFilter) { f.PermissionType = deny }))
		e.describeACLs(1, e.topicFilter("orders", func(f *aclFilter) { f.HostFilter = ptr("10.0.0.1") }))
		e.describeACLs(2, e.topicFilter("orders", func(f *aclFilter) { f.Operation = opRead }))
		e.describeACLs(0, e.topicFilter("orders", func(f *aclFilter) { f.Operation = opDescribe }))
		e.describeACLs(0, e.topicFilter("orders", func(f *aclFilter) { f.ResourceTypeFilter = aclGroup }))
		e.do(&message.DeleteACLsRequest{Filters: []aclFilter{e.topicFilter("orders", func(f *aclFilter) { f.PrincipalFilter = ptr("User:alice") })}})
		e.describeACLs(1, e.topicFilter("orders"))
		e.doVersion(&message.DeleteACLsRequest{Filters: []aclFilter{e.topicFilter("orders", func(f *aclFilter) { f.PatternTypeFilter = patternMatch })}}, 3)
	}},
	{"wildcards", func(e *env) {
		star := func(c *aclCreation) { c.ResourceName, c.Principal = "*", "User:"+e.unique("w") }
		by := func(f *aclFilter) { f.PrincipalFilter = ptr("User:" + e.unique("w")) }
		e.do(&message.CreateACLsRequest{Creations: []aclCreation{e.topicACL("t", star)}})
		e.describeACLs(1, e.topicFilter("t", by, func(f *aclFilter) { f.PatternTypeFilter = patternMatch }))
		e.describeACLs(0, e.topicFilter("t", by))
		e.describeACLs(1, e.topicFilter("t", by, func(f *aclFilter) { f.ResourceNameFilter = nil }))
		e.describeACLs(1, e.topicFilter("t", by, func(f *aclFilter) { f.ResourceNameFilter = ptr("*") }))
		e.describeACLs(1, e.topicFilter("t", by, func(f *aclFilter) {
			f.ResourceTypeFilter, f.ResourceNameFilter, f.PatternTypeFilter = 1, nil, patternAny
		}))
		e.do(&message.DeleteACLsRequest{Filters: []aclFilter{e.topicFilter("t", by, func(f *aclFilter) { f.ResourceNameFilter = nil })}})
	}},
}}
