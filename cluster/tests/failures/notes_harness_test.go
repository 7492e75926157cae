package failures

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
)

// garbage is no value of any note that is decoded.
const garbage = `{"cut`

// noteSite is a cluster, with the clients of its first node, which is the controller.
type noteSite struct {
	*testing.T
	*operate.Client
	ctx   context.Context
	node  *kraftgotest.Node
	kafka *kgo.Client
	admin *kadm.Client
}

func newNoteSite(t *testing.T, settings map[string]string) *noteSite {
	s := &noteSite{T: t, ctx: t.Context(), node: kraftgotest.Start(t, settings)}
	s.connect()
	return s
}

func (s *noteSite) connect() {
	s.kafka = nodetest.Client(s.T, s.node, kgo.MetadataMinAge(20*time.Millisecond))
	s.Client, s.admin = operate.NewClient(s.kafka), kadm.NewClient(s.kafka)
}

func (s *noteSite) restart() {
	s.node.Restart()
	s.connect()
}

func (s *noteSite) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *noteSite) parts() hooks.Parts     { return hooks.PartsOf(s.node.Node()) }
func (s *noteSite) image() *metadata.Image { return s.parts().Controller().Image() }

// awaitText waits until the text of a result and its error has a part.
func (s *noteSite) awaitText(want string, get func() (any, error)) {
	s.Helper()
	nodetest.AwaitNoProblem(s.T, "the result has "+want, func() string {
		result, err := get()
		if text := fmt.Sprintf("<%+v> %v", result, err); !strings.Contains(text, want) {
			return text
		}
		return ""
	})
}

// fill creates a topic with three records.
func (s *noteSite) fill(topic string) {
	nodetest.CreateTopic(s.T, s.node, topic, 1, nil)
	nodetest.ProduceNumbered(s.T, s.kafka, topic, 0, 3)
}

func (s *noteSite) awaitEnd(topic string, end int) {
	s.Helper()
	s.awaitText(fmt.Sprintf("<%d>", end), func() (any, error) {
		ends, err := s.admin.ListEndOffsets(s.ctx, topic)
		return ends[topic][0].Offset, err
	})
}

// note is the place of a note.
type note struct {
	of            metadata.ResourceType
	resource, key string
}

func (s *noteSite) read(n note) string {
	return s.image().Config(metadata.Resource{Type: n.of, Name: n.resource})[n.key]
}

// write stores a note, and returns its former text.
func (s *noteSite) write(n note, text string) (former string) {
	s.Helper()
	resource := metadata.Resource{Type: n.of, Name: n.resource}
	s.check(s.parts().Controller().Change(s.ctx, func(m *metadata.Image) []metadata.Record {
		former = m.Config(resource)[n.key]
		return []metadata.Record{&metadata.ConfigRecord{Resource: resource, Name: n.key, Value: &text}}
	}))
	return former
}

func (s *noteSite) want(n note, text string) {
	s.Helper()
	if got := s.read(n); got != text {
		s.Fatalf("the note %v is %q, want %q", n, got, text)
	}
}

// reported returns the problems about notes in the cluster's health.
func (s *noteSite) reported() ([]operate.Problem, error) {
	h, err := health.Get(s.ctx, s.Client)
	return slices.DeleteFunc(h.Problems, func(p operate.Problem) bool { return p.Kind != "note-unreadable" }), err
}

// step returns the setting and the value in the command that the health names for the only unreadable note.
func (s *noteSite) step(n note) (setting, value string) {
	s.Helper()
	var problems []operate.Problem
	s.awaitText("<1>", func() (_ any, err error) {
		problems, err = s.reported()
		return len(problems), err
	})
	p := problems[0]
	command := regexp.MustCompile(`'kraftgo config set brokers (\S+)=(\w+)'`).FindStringSubmatch(p.Next)
	if command == nil || p.Why == "" || !strings.Contains(p.Text, n.key) {
		s.Fatalf("the health has %+v, want the note %v, a cause and a command", p, n)
	}
	return command[1], command[2]
}

func (s *noteSite) set(name, value string) error {
	return s.ChangeSettings(s.ctx, operate.Resource{Type: kmsg.ConfigResourceTypeBroker}, []operate.SettingChange{{Name: name, Value: &value}})
}

// repair checks that a note is still garbage, and takes the step that the health names.
func (s *noteSite) repair(n note, valueIfAsked string) {
	s.Helper()
	s.want(n, garbage)
	setting, value := s.step(n)
	nodetest.WantError(s.T, s.set(setting, garbage), "stays as it is")
	value = strings.Replace(value, "VALUE", valueIfAsked, 1)
	s.check(s.set(setting, value))
	s.awaitText("<[]> <nil>", func() (any, error) { return s.reported() })
	nodetest.WantError(s.T, s.set(setting, value), "names no note")
}
