package failures

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

// taskSite is a node with its clients. The first failure of a duty counts there.
type taskSite struct {
	*testing.T
	*operate.Client
	node  *cluster.Node
	board *background.TaskStatuses
	kafka *kgo.Client
	admin *kadm.Client
}

func newDutySite(t *testing.T, h hooks.Hooks, settings map[string]string) *taskSite {
	s := &taskSite{T: t}
	c := cluster.Config{Data: t.TempDir(), Found: true, Settings: nodetest.LoopbackSettings()}
	maps.Copy(c.Settings, settings)
	var err error
	s.node, err = cluster.Start(hooks.With(t.Context(), h), c)
	s.check(err)
	t.Cleanup(func() { nodetest.StopNode(t, s.node) })
	s.board = hooks.PartsOf(s.node).Duties()
	s.board.SetLimits(background.Limits{Overdue: time.Hour})
	s.kafka = nodetest.ManualClient(t, []string{s.node.Address().Client}, kgo.MetadataMinAge(20*time.Millisecond))
	s.Client = operate.NewClient(s.kafka)
	s.admin = kadm.NewClient(s.kafka)
	return s
}

func (s *taskSite) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// fill creates a topic with a record. pairs are names and values of settings.
func (s *taskSite) fill(topic string, pairs ...string) {
	s.Helper()
	settings := map[string]*string{}
	for pair := range slices.Chunk(pairs, 2) {
		settings[pair[0]] = &pair[1]
	}
	_, err := s.admin.CreateTopic(s.Context(), 1, 1, settings, topic)
	s.check(err)
	s.produce(topic, time.Now())
}

func (s *taskSite) produce(topic string, at time.Time) {
	s.Helper()
	s.check(s.kafka.ProduceSync(s.Context(), &kgo.Record{Topic: topic, Timestamp: at, Key: []byte("k"), Value: []byte("v")}).FirstErr())
}

// awaitProblem waits until the health has exactly one problem, with a kind and all of some texts.
func (s *taskSite) awaitProblem(kind operate.ProblemKind, texts ...string) (found operate.Problem) {
	s.Helper()
	nodetest.AwaitNoProblem(s.T, fmt.Sprint("the only problem is ", kind, texts), func() string {
		h, err := health.Get(s.Context(), s.Client)
		isMissing := func(text string) bool { return !strings.Contains(fmt.Sprint(h.Problems), text) }
		if len(h.Problems) != 1 || h.Problems[0].Kind != kind || slices.ContainsFunc(texts, isMissing) {
			return fmt.Sprint(h, err)
		}
		found = h.Problems[0]
		return ""
	})
	return found
}

func (s *taskSite) awaitWell() {
	s.Helper()
	nodetest.AwaitNoProblem(s.T, "the cluster is healthy", func() string {
		h, err := health.Get(s.Context(), s.Client)
		if err != nil || !h.Healthy() || strings.Contains(fmt.Sprint(h.Notes), string(operate.NotChecked)) {
			return fmt.Sprint(h, err)
		}
		return ""
	})
}

// awaitPage waits until a page of the admin listener has the status 200 and a text.
func (s *taskSite) awaitPage(path, text string) {
	s.Helper()
	nodetest.AwaitNoProblem(s.T, path+" has "+text, func() string {
		response, err := http.Get("http://" + s.node.Address().Admin + path)
		s.check(err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if response.StatusCode != http.StatusOK || !strings.Contains(string(body), text) {
			return fmt.Sprint(response.Status, err, s.board.Statuses())
		}
		return ""
	})
}

func (s *taskSite) awaitSuccess(kind background.Kind) {
	s.Helper()
	s.awaitPage("/metrics", fmt.Sprintf("kraftgo_duty_last_success_age_seconds{duty=%q}", kind.Name))
}

func (s *taskSite) awaitFailing(kind background.Kind) {
	s.Helper()
	s.awaitPage("/metrics", fmt.Sprintf("kraftgo_duty_failing{duty=%q} 1", kind.Name))
}
