package auth

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

// question is a request that is to be allowed or denied. If the resource has no name, the question
// is whether the caller may do the operation on at least one resource of the type.
type question struct {
	caller   Caller
	op       Operation
	resource Resource
}

// decisionCase has the settings and ACLs of a cluster, and questions about them.
type decisionCase struct {
	rules     Rules
	acls      []metadata.ACL
	questions []question
}

// drawCase returns a random case. It chooses from only a few resource names, users and hosts, so
// that many ACLs apply to the questions.
func drawCase(random *rand.Rand) decisionCase {
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	host := func() string { return pick("10.0.0.1", "10.0.1.7", "192.168.3.4", "fd00::7") }
	name := func() string { return pick("a", "ab", "abc", "abd", "b", "b.c", "x") }
	user := func() string { return "User:" + pick("alice", "bob", "carol") }
	c := decisionCase{rules: Rules{AllowIfNoACL: random.IntN(4) == 0, SuperUsers: map[Principal]bool{}}}
	if random.IntN(4) == 0 {
		c.rules.SuperUsers[User("carol")] = true
	}
	seen := map[metadata.ACL]bool{}
	for range random.IntN(9) {
		a := metadata.ACL{
			ResourceType: int8(Topic) + int8(random.IntN(2)), ResourceName: name(), PatternType: metadata.PatternLiteral, Principal: user(),
			Host: pick("*", "*", "*", "10.0.0.1", "10.0.0.0/16", "192.168.0.0/24", "fd00:0:0:0:0:0:0:7", "fd00::/64"), Operation: int8(OpAll) + int8(random.IntN(10)), Permission: PermissionAllow,
		}
		if random.IntN(5) == 0 {
			a.Principal = "User:*"
		}
		if random.IntN(4) == 0 {
			a.Permission = PermissionDeny
		}
		switch random.IntN(5) {
		case 0:
			a.ResourceName = "*"
		case 1, 2:
			a.PatternType = metadata.PatternPrefixed
		}
		if !seen[a] {
			seen[a] = true
			c.acls = append(c.acls, a)
		}
	}
	for i := range 24 {
		p, _ := ParsePrincipal(user())
		q := question{Caller{Principal: p, Host: host()}, Read + Operation(random.IntN(9)), Resource{Topic + ResourceType(random.IntN(2)), name()}}
		if i%6 == 5 {
			q.resource.Name = ""
		}
		c.questions = append(c.questions, q)
	}
	return c
}

// lines returns the case in the format that Decisions.java reads (see TestKafkaDecidesAlike).
func (c *decisionCase) lines() string {
	var b strings.Builder
	super := "-"
	for p := range c.rules.SuperUsers {
		super = p.String()
	}
	fmt.Fprintln(&b, "rules", super, c.rules.AllowIfNoACL)
	for _, a := range c.acls {
		fmt.Fprintln(&b, "acl", a.ResourceType, a.ResourceName, a.PatternType, a.Principal, a.Host, a.Operation, a.Permission)
	}
	for _, q := range c.questions {
		if q.resource.Name == "" {
			fmt.Fprintln(&b, "any", q.caller.Principal, q.caller.Host, int8(q.op), int8(q.resource.Type))
		} else {
			fmt.Fprintln(&b, "may", q.caller.Principal, q.caller.Host, int8(q.op), int8(q.resource.Type), q.resource.Name)
		}
	}
	return b.String()
}

// decide returns this package's decisions: a letter for each question, A for allowed or D for
// denied.
func (c *decisionCase) decide(t *testing.T) string {
	image := imageOf(t, c.acls...)
	var b strings.Builder
	for _, q := range c.questions {
		allowed := false
		if q.resource.Name == "" {
			allowed = c.rules.AllowedOnAny(image, q.caller, q.op, q.resource.Type)
		} else {
			allowed = c.rules.Allowed(image, q.caller, q.op, q.resource)
		}
		b.WriteByte("DA"[btoi(allowed)])
	}
	return b.String()
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// imageOf returns the metadata of a cluster with the given ACLs.
func imageOf(t testing.TB, acls ...metadata.ACL) *metadata.Image {
	s := metadata.NewState()
	records := []metadata.Record{&metadata.Cluster{ID: "c"}}
	for _, a := range acls {
		records = append(records, &a)
	}
	if _, err := s.Apply(1, 1, metadata.Command{Term: 1, Records: records}); err != nil {
		t.Fatal(err)
	}
	return s.Image()
}

// Kafka's StandardAuthorizer and this package make the same decisions. The test generates its cases
// from a fixed seed, and testdata/decisions.kafka has Kafka's decisions for them.
//
// If the cases change, that file must be written again. With KRAFTGO_DECISIONS=FILE the test writes
// the cases to FILE. They are the input of cluster/tests/e2e/clients/authorizer/Decisions.java, which
// prints Kafka's decisions.
func TestKafkaDecidesAlike(t *testing.T) {
	random := rand.New(rand.NewPCG(290, 1276))
	cases := make([]decisionCase, 3000)
	for i := range cases {
		cases[i] = drawCase(random)
	}
	if name := os.Getenv("KRAFTGO_DECISIONS"); name != "" {
		var b strings.Builder
		for i := range cases {
			b.WriteString(cases[i].lines())
		}
		if err := os.WriteFile(name, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	recorded, err := os.ReadFile("testdata/decisions.kafka")
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Fields(string(recorded))
	if len(want) != len(cases) {
		t.Fatalf("testdata/decisions.kafka has %d cases, want %d", len(want), len(cases))
	}
	different := 0
	for i := range cases {
		if got := cases[i].decide(t); got != want[i] {
			if different++; different <= 3 {
				t.Errorf("case %d: got %s, want %s as in Kafka:\n%s", i, got, want[i], cases[i].lines())
			}
		}
	}
	if different > 0 {
		t.Errorf("%d of %d cases differ from Kafka, want none", different, len(cases))
	}
	if all := string(recorded); strings.Count(all, "A") < 5000 || strings.Count(all, "D") < 5000 {
		t.Error("want at least 5000 allowed and 5000 denied requests: otherwise the cases show little")
	}
}
