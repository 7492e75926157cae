//go:build linux || darwin

package tests

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestTieringByDefaultIsNoOverrideForOtherTools(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(startTiered(t, sh, commandtest.NewBackup(t)).ready["client"]))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	wantOverrides := func(topic, want string) {
		t.Helper()
		described, err := kadm.NewClient(client).DescribeTopicConfigs(t.Context(), topic)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, c := range described[0].Configs {
			if c.Source != kmsg.ConfigSourceDefaultConfig {
				got = append(got, c.Key)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("topic %s has the overrides %v, want %s", topic, got, want)
		}
	}
	produceToBucket(t, sh, "1\n2\n", 2)
	wantOverrides("events", "local.retention.ms")
	exported := sh.Must(t, "", "export", "--only", "topics")
	commandtest.WantTexts(t, exported, "remote.storage.enable: true")
	sh.Ends(t, 0, exported, "apply -", "nothing to change")
	sh.Ends(t, 0, "topics: [{name: events, unset: [remote.storage.enable]}]", "apply -", "nothing to change")

	sh.Ends(t, 0, "", "config set brokers cluster.tiering.new.topics=false")
	sh.Ends(t, 0, "", "topic alter events --config remote.log.delete.on.disable=true --delete-config remote.storage.enable", "stays tiered")
	sh.Ends(t, 0, "", "topic delete events")
	sh.Ends(t, 0, "", "topic undelete events")
	wantOverrides("events", "local.retention.ms remote.log.delete.on.disable")
	wantAll(t, sh, "events", "1\n2\n")
	produceToBucket(t, sh, "3\n", 3)
	sh.Ends(t, 0, "", "topic restore events --as flat --config remote.storage.enable=false")
	wantOverrides("flat", "local.retention.ms remote.log.delete.on.disable remote.storage.enable retention.ms")
}
