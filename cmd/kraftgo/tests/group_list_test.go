package tests

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// joinNewGroup creates a group with one member.
func joinNewGroup(t *testing.T, c *kgo.Client, group string) {
	q := kmsg.NewPtrJoinGroupRequest()
	q.Group, q.ProtocolType, q.SessionTimeoutMillis, q.RebalanceTimeoutMillis = group, "consumer", 60_000, 60_000
	// The metadata is a subscription of version 0, without topics and without user data.
	q.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0}}}
	for range 2 { // the first response has the id with which the member is to join
		a, err := q.RequestWith(t.Context(), c)
		if err != nil {
			t.Error(err)
			return
		}
		if err = kerr.ErrorForCode(a.ErrorCode); err == nil {
			return
		} else if !errors.Is(err, kerr.MemberIDRequired) {
			t.Error(err)
			return
		}
		q.MemberID = a.MemberID
	}
}

// makeGroups creates groups. The parameter emptyCount is the number of groups without members, and
// joinedCount is the number of groups with one member.
func makeGroups(t *testing.T, node *kraftgotest.Node, emptyCount, joinedCount int) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(node.Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "t", At: 0, LeaderEpoch: -1})
	var all sync.WaitGroup
	for worker := range 20 {
		all.Go(func() {
			for i := worker; i < emptyCount; i += 20 {
				if _, err := kadm.NewClient(c).CommitOffsets(t.Context(), fmt.Sprintf("empty-%d", i), offsets); err != nil {
					t.Error(err)
				}
			}
			for i := worker; i < joinedCount; i += 20 {
				joinNewGroup(t, c, fmt.Sprintf("joined-%d", i))
			}
		})
	}
	all.Wait()
}

// countRequests returns how many requests of a kind, such as DescribeGroups, a node has received.
func countRequests(t *testing.T, node *kraftgotest.Node, kind string) int {
	t.Helper()
	response, err := http.Get("http://" + node.Admin() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^kraftgo_requests_total\{request="` + kind + `"\} (\d+)$`).FindSubmatch(text)
	if found == nil {
		return 0
	}
	n, err := strconv.Atoi(string(found[1]))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// 'group list' does not send a request for each group, since a list of 10,000 groups would then
// take seconds. Each request describes many groups, and no request is about empty groups.
func TestGroupsAreListedWithFewRequests(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	makeGroups(t, node, 100, 60)
	before := countRequests(t, node, "DescribeGroups")
	rows := commandtest.Parse[[]groups.Group](t, sh.Must(t, "", "group", "list", "--format", "json"))
	if n := countRequests(t, node, "DescribeGroups") - before; n > 2 {
		t.Errorf("%d requests to describe 160 groups, want 2 at most", n)
	}
	members := 0
	for _, r := range rows {
		if want := strings.HasPrefix(r.Group, "joined-"); (r.Members == 1) != want {
			t.Errorf("got %+v, want one member in each group that was joined, and none in others", r)
		}
		members += r.Members
	}
	if len(rows) != 160 || members != 60 {
		t.Errorf("%d groups with %d members, want 160 with 60", len(rows), members)
	}
}
