package features

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/control"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func clientOf(t testing.TB, n *kraftgotest.Node) *subjects.Client {
	c, err := subjects.New(subjects.Options{URLs: []string{n.Registry()}})
	check(t, err)
	t.Cleanup(c.Close)
	return c
}

// record returns an Avro record with a name, and with fields of the type int.
func record(name string, fields ...string) subjects.Schema {
	for i, f := range fields {
		fields[i] = fmt.Sprintf(`{"name":%q,"type":"int","default":0}`, f)
	}
	return subjects.Schema{Text: fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))}
}

func register(t testing.TB, c *subjects.Client, subject string, s subjects.Schema) subjects.Version {
	t.Helper()
	v, err := c.Register(context.Background(), subject, s, false)
	check(t, err)
	return v
}

func wantCode(t *testing.T, what string, err error, code int) {
	t.Helper()
	if subjects.Code(err) != code || code == 0 && err != nil {
		t.Errorf("%s: %v; want the code %d", what, err, code)
	}
}

// send returns the status and the body of the response to a request. The headers are pairs of name and value.
func send(t *testing.T, client *http.Client, method, url, body string, headers ...string) string {
	t.Helper()
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	check(t, err)
	for i := 0; i < len(headers); i += 2 {
		if request.Header.Set(headers[i], headers[i+1]); headers[i] == "Host" {
			request.Host = headers[i+1]
		}
	}
	response, err := client.Do(request)
	check(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	check(t, err)
	return fmt.Sprintf("%d %s", response.StatusCode, text)
}

// leaderFirst returns the nodes with the leader of the registry first.
func leaderFirst(t *testing.T, nodes []*kraftgotest.Node) []*kraftgotest.Node {
	t.Helper()
	nodetest.AwaitNoProblem(t, "the registry has three replicas", func() string {
		return nodetest.ISRProblem(t, kadm.NewClient(nodetest.Client(t, nodes[0])), control.SchemasTopic, 3)
	})
	leader := nodetest.Partitions(t, nodetest.Client(t, nodes[0]), control.SchemasTopic)[0].Leader
	i := slices.IndexFunc(nodes, func(n *kraftgotest.Node) bool { return n.Broker() == leader })
	return slices.Concat(nodes[i:], nodes[:i])
}
