package features

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/control"
)

func TestSchemasSurviveTheLeaderAndKnownOnesNeedNone(t *testing.T) {
	t.Parallel()
	nodes, ctx := nodetest.StartThree(t), nodetest.Context(t)
	first := register(t, clientOf(t, nodes[0]), "s", record("A", "a"))
	nodes = leaderFirst(t, nodes)
	nodes[0].Stop()
	c := clientOf(t, nodes[1])
	second := register(t, c, "s", record("A", "a", "b"))
	if second.Number != 2 || second.ID <= first.ID {
		t.Errorf("after an election, a schema gets version %d and id %d; want 2, and an id above %d", second.Number, second.ID, first.ID)
	}
	if s, err := c.Schema(ctx, first.ID); err != nil || s.Text != first.Text {
		t.Fatalf("the first schema is %q (%v), want %q", s.Text, err, first.Text)
	}
	nodes[2].Stop()
	if _, err := c.Register(ctx, "s", record("A", "c"), false); subjects.Code(err) < subjects.CodeStore {
		t.Errorf("a registration with one node of three: %v, want an error of the server", err)
	}
	if s, err := c.Schema(ctx, first.ID); err != nil || s.Text != first.Text {
		t.Errorf("with one node of three, the first schema is %q (%v), want %q", s.Text, err, first.Text)
	}
}

// Of writers that race for one subject, each gets a version of its own, and only one of two that exclude each other.
func TestConcurrentRegistrations(t *testing.T) {
	t.Parallel()
	nodes := nodetest.StartThree(t)
	var running sync.WaitGroup
	var mu sync.Mutex
	numbers, ids, accepted := map[int32]bool{}, map[int32]bool{}, 0
	for i := range 30 {
		c := clientOf(t, nodes[i%3])
		running.Go(func() {
			v, err := c.Register(context.Background(), "s", record("A", fmt.Sprint("f", i)), false)
			_, rivalErr := c.Register(context.Background(), "rivals", record(fmt.Sprint("R", i)), false)
			mu.Lock()
			defer mu.Unlock()
			if numbers[v.Number], ids[v.ID] = true, true; rivalErr == nil {
				accepted++
			} else {
				wantCode(t, "a record of another name", rivalErr, subjects.CodeIncompatible)
			}
			wantCode(t, "a compatible schema", err, 0)
		})
	}
	if running.Wait(); len(numbers) != 30 || len(ids) != 30 || !numbers[30] || accepted != 1 {
		t.Errorf("got the versions %v, the ids %v, and %d rivals; want 30, 30 and 1", numbers, ids, accepted)
	}
}

func TestClientsCannotChangeTheTopicOfTheSchemas(t *testing.T) {
	t.Parallel()
	n, ctx := kraftgotest.Start(t, nil), nodetest.Context(t)
	client := nodetest.Client(t, n, kgo.RecordRetries(0))
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, 3, 1, nil, control.SchemasTopic); err == nil {
		t.Error("a client has created the topic")
	}
	v := register(t, clientOf(t, n), "s", record("A"))
	if _, err := admin.DeleteTopic(ctx, control.SchemasTopic); err == nil {
		t.Error("a client has deleted the topic")
	}
	altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("delete")}}, control.SchemasTopic)
	if check(t, err); altered[0].Err != kerr.PolicyViolation {
		t.Errorf("a change of its settings: %v, want POLICY_VIOLATION", altered[0].Err)
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: control.SchemasTopic, Key: []byte("T")}).FirstErr(); err == nil {
		t.Error("a client has written to the topic")
	}
	n.Restart()
	if _, err := subjects.Through(client).Client().Schema(ctx, v.ID); err != nil {
		t.Errorf("after a restart, over the Kafka protocol: %v", err)
	}
}

// A port that the operator has not asked for must not keep a broker from starting.
func TestOnlyTheDefaultPortMoves(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, map[string]string{"admin.listener": "127.0.0.1:0"}, func(c *cluster.Config) { delete(c.Settings, "registry.listener") })
	url := n.Registry()
	n.Stop()
	taken, err := net.Listen("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Skipf("another process has taken %s", url)
	}
	defer taken.Close()
	check(t, n.Resume(func(c *cluster.Config) { c.Settings["admin.listener"] = "127.0.0.1:0" }))
	if got := send(t, http.DefaultClient, "GET", n.Registry()+"/subjects", "", "Connection", "close"); n.Registry() == url || got != "200 []" {
		t.Errorf("the registry is at %s, and answers %q; want another address than %s", n.Registry(), got, url)
	}
	_, err = nodetest.StartNode(t.TempDir(), true, map[string]string{"registry.listener": taken.Addr().String()})
	nodetest.WantError(t, err, "registry address", "is taken")
	off := n.Join(map[string]string{"registry.listener": "none"})
	if off.Registry() != "" {
		t.Errorf("with registry.listener=none, the registry is at %s", off.Registry())
	}
	wait.Until(t, "a node without the listener serves the registry to its Kafka clients", func() bool {
		_, err := subjects.Through(nodetest.Client(t, off).Broker(int(off.Broker()))).Client().Names(t.Context(), false)
		return err == nil
	})
}

// It is not parallel: under the race detector, its megabytes of JSON take seconds of a request's time.
func TestRequestsPastTheLimitsAreRefused(t *testing.T) {
	n := kraftgotest.Start(t, nil)
	c := clientOf(t, n)
	for name, s := range map[string]subjects.Schema{
		"a long text":     {Text: `{"type":"int","doc":"` + strings.Repeat("x", 1<<20) + `"}`},
		"deep brackets":   {Text: strings.Repeat(`{"type":"array","items":`, 1000) + `"int"` + strings.Repeat("}", 1000)},
		"many references": {Text: `"int"`, References: make([]subjects.Reference, 501)},
		"much metadata":   {Text: `"int"`, Metadata: []byte(`{"a":"` + strings.Repeat("x", 1<<20) + `"}`)},
	} {
		_, err := c.Register(t.Context(), "s", s, false)
		wantCode(t, name, err, subjects.CodeTooLarge)
	}
	_, err := subjects.Through(nodetest.Client(t, n)).Client().Register(t.Context(), "s", subjects.Schema{Text: strings.Repeat(" ", 5<<20)}, false)
	wantCode(t, "a long request", err, subjects.CodeTooLarge)
	wantCode(t, "many elements", c.Do(t.Context(), http.MethodPost, "/subjects/s/versions", map[string]any{"schema": `"int"`, "x": make([]int, 200_000)}, nil), subjects.CodeTooLarge)
	register(t, c, "s", subjects.Schema{Text: `{"type":"int","note":"` + strings.Repeat("<", 1<<19) + `"}`}) // its record is larger than the topic allows
}

func TestSlowReadersHoldABoundedNumberOfLargeResponses(t *testing.T) {
	tier.Second(t)
	// Not parallel: with the race detector, this takes so much CPU that requests pass their time limits.
	n := kraftgotest.Start(t, nil)
	c := clientOf(t, n)
	for i := range 14 {
		register(t, c, fmt.Sprint("s", i), subjects.Schema{Text: `{"type":"int","note":"` + strings.Repeat("x", 1_000_000) + `"}`})
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for held := 0; ; held++ {
		response, err := client.Get(n.Registry() + "/schemas")
		check(t, err)
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			break
		} else if held > 20 {
			t.Fatalf("%d unread responses of 14 MB are held", held)
		}
	}
	_, err := c.Names(t.Context(), false)
	check(t, err)
}
