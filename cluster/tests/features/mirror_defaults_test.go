package features

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
)

// topicsAtRisk returns the topics of each notice about a default in the health, as text.
func (s *mirrorSite) topicsAtRisk() string {
	h, err := health.Get(s.ctx, s.Client)
	var topics [][]string
	for _, note := range h.Notes {
		if note.Kind == operate.MirrorRiskyDefault {
			topics = append(topics, note.Topics)
		}
	}
	return fmt.Sprint(topics, err)
}

func TestHealthNamesARiskyDefaultWhileOnlyAnOverrideProtects(t *testing.T) {
	t.Parallel()
	source := newMirrorSite(t, 1, map[string]string{"log.retention.ms": "-1"})
	target := newMirrorSite(t, 1, nil)
	for _, name := range []string{"kept", "lowered", "replaced"} {
		source.create(name, 1)
	}
	source.create("declared", 1, "retention.ms=-1")
	source.create("compacted", 1, "cleanup.policy=compact")
	target.mirror(source, mirrors.Options{})
	target.cutOver("declared", "compacted")
	target.wantRefusal("log.retention.ms=-1")

	source.nodes[0].Stop()
	target.nodes[0].Restart()
	target.awaitText("[[kept lowered replaced]] <nil>", target.topicsAtRisk)
	result, err := mirrors.FailOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{})
	if err != nil || !strings.Contains(fmt.Sprint(result.Warnings), "log.retention.ms=-1") {
		t.Fatalf("the failover has the result %+v and the error %v, want a warning of the default", result, err)
	}
	target.check(mirrors.Delete(target.ctx, target.Client, mirrorName))
	target.write("kept", "a=1")
	target.set("lowered", "retention.ms", "3600000")
	target.delete("replaced")
	target.create("replaced", 1, "retention.ms=-1")
	target.awaitText("[[kept]] <nil>", target.topicsAtRisk)
	brokers := operate.Resource{Type: kmsg.ConfigResourceTypeBroker}
	target.check(target.ChangeSettings(target.ctx, brokers, []operate.SettingChange{{Name: "log.retention.ms", Value: new("-1")}}))
	target.awaitText("[] <nil>", target.topicsAtRisk)
}

func TestEachDefaultThatDeletesMoreIsNamedWithASafeFix(t *testing.T) {
	t.Parallel()
	source := newMirrorSite(t, 1, map[string]string{
		"log.cleanup.policy": "compact", "log.cleaner.min.compaction.lag.ms": "60000", "log.cleaner.delete.retention.ms": "999999999", "log.retention.hours": "1",
	})
	target := newMirrorSite(t, 1, map[string]string{"log.retention.bytes": "5000000"})
	source.create("state", 1)
	source.create("events", 1, "cleanup.policy=delete")
	target.create("local", 1)
	var got string
	for _, d := range target.mirror(source, mirrors.Options{}).RiskyDefaults {
		got += fmt.Sprintln(d.Setting, d.Source, d.Topics, strings.Contains(d.Next, "would delete records of 1 other topic"))
	}
	const want = `log.cleanup.policy compact [state] true
log.cleaner.delete.retention.ms 999999999 [state] false
log.cleaner.min.compaction.lag.ms 60000 [state] false
log.retention.bytes -1 [events] false
`
	if got != want {
		t.Errorf("the plan has the defaults\n%swant\n%s", got, want)
	}
}

func TestAnOlderClusterOnlyWarnsOfRiskyDefaults(t *testing.T) {
	t.Parallel()
	source := newMirrorSite(t, 1, map[string]string{"log.retention.ms": "-1"})
	target := newMirrorSite(t, 1, nil)
	target.check(hooks.PartsOf(target.nodes[0].Node()).Controller().Change(target.ctx, func(*metadata.Image) []metadata.Record {
		return []metadata.Record{&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceCluster}, Name: metadata.StrictCutOverKey}}
	}))
	source.create("t", 1)
	target.mirror(source, mirrors.Options{})
	if warnings := fmt.Sprint(target.cutOver().Warnings); !strings.Contains(warnings, "log.retention.ms=-1") {
		t.Errorf("the cut-over has the warnings %s, want one of the default", warnings)
	}
	target.nodes[0].Restart()
	target.awaitText("[[t]] <nil>", target.topicsAtRisk)
	target.check(mirrors.Delete(target.ctx, target.Client, mirrorName))
	target.awaitText("[[t]] <nil>", target.topicsAtRisk)
}
