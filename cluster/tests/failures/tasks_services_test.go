package failures

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

func TestAFailingMirrorIsToldOnceUntilItIsPaused(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	source := kraftgotest.Start(t, nil)
	s := newDutySite(t, hooks.Hooks{}, nil)
	_, err := mirrors.Create(t.Context(), s.Client, "m", mirrors.Options{Servers: []string{source.Client()}}, nil, false)
	s.check(err)
	s.awaitSuccess(background.Mirrors)
	source.Stop()
	s.awaitFailing(background.Mirrors)
	if p := s.awaitProblem(operate.MirrorFailing); p.Mirror != "m" {
		t.Errorf("got %+v, want the mirror m", p)
	}
	s.check(mirrors.Pause(t.Context(), s.Client, "m"))
	s.awaitWell()
}

func TestDeadLettersFailUntilTheirTopicAllowsThem(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newDutySite(t, hooks.Hooks{}, map[string]string{"offsets.topic.num.partitions": "1"})
	set := func(kind kmsg.ConfigResourceType, resource, name, value string) {
		s.check(s.ChangeSettings(t.Context(), operate.Resource{Type: kind, Name: resource}, []operate.SettingChange{{Name: name, Value: &value}}))
	}
	s.fill("t")
	s.fill("dlq.g", config.DeadLettersEnabled, "true")
	set(kmsg.ConfigResourceTypeGroupConfig, "g", "share.auto.offset.reset", "earliest")
	set(kmsg.ConfigResourceTypeGroupConfig, "g", config.DeadLetterTopic, "dlq.g")
	set(kmsg.ConfigResourceTypeTopic, "dlq.g", config.DeadLettersEnabled, "false")
	member := nodetest.ManualClient(t, []string{s.node.Address().Client}, kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
	member.PollFetches(nodetest.Context(t)).EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject) })
	s.check(member.FlushAcks(nodetest.Context(t)))
	s.awaitFailing(background.DeadLetters)
	if p := s.awaitProblem(operate.ShareGroupBlocked); p.Group != "g" {
		t.Errorf("got %+v, want the group g", p)
	}
	set(kmsg.ConfigResourceTypeTopic, "dlq.g", config.DeadLettersEnabled, "true")
	s.awaitSuccess(background.DeadLetters)
	s.awaitWell()
}

func TestKeyFilesThatCannotBeReloadedFailUntilTheyAreRestored(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for kind, file := range map[background.Kind]string{background.TLSKeys: datadir.NodeCertificateName, background.Secret: datadir.SecretName} {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			node := kraftgotest.Start(t, nil, func(c *cluster.Config) { c.Secure = true })
			board := hooks.PartsOf(node.Node()).Duties()
			board.SetLimits(background.Limits{})
			name := filepath.Join(node.Dir(), file)
			sound, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, content := range [][]byte{nil, sound} {
				if err := os.WriteFile(name, content, 0o600); err != nil {
					t.Fatal(err)
				}
				wait.Until(t, "the duty fails exactly while the file is empty", func() bool {
					return (content == nil) == slices.ContainsFunc(board.Statuses(), func(s background.Status) bool { return s.Kind == kind && s.Failing.Count > 0 })
				})
			}
		})
	}
}
