package operate_test

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// A topic can be so new that the broker does not know it yet. Then settingsOfTopics requests its
// settings again.
func TestSettingsOfANewTopic(t *testing.T) {
	t.Parallel()
	address := kraftgotest.Start(t, nil).Client()
	other, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	create := sync.OnceFunc(func() {
		if _, err := kadm.NewClient(other).CreateTopic(t.Context(), 1, 1, nil, "new"); err != nil {
			t.Error(err)
		}
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.WithHooks(afterSettings(create)))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	got := operate.SettingsOfTopics(operate.NewClient(client), t.Context(), []string{"new"}, []string{"min.insync.replicas"})
	if got["new"]["min.insync.replicas"] != "1" {
		t.Errorf("got %v, want the settings of the topic that was created after the first response", got)
	}
}

func TestALayoutHasTheLowestDiskLimit(t *testing.T) {
	t.Parallel()
	first := kraftgotest.Start(t, map[string]string{"cluster.balance.disk.percent": "90"})
	first.Join(map[string]string{"cluster.balance.disk.percent": "60"})
	client, err := kgo.NewClient(kgo.SeedBrokers(first.Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	wait.Until(t, "a layout has the limit of the second broker", func() bool {
		l, err := operate.NewClient(client).Layout(t.Context())
		return err == nil && l.DiskPercent() == 60
	})
}

// The brokers would log a denial each time that a user without the right looks at the moves.
func TestTheStatusOfMovesReadsNoSettings(t *testing.T) {
	t.Parallel()
	fail := afterSettings(func() { t.Error("settings were requested") })
	client, err := kgo.NewClient(kgo.SeedBrokers(kraftgotest.Start(t, nil).Client()), kgo.WithHooks(fail))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := operate.NewClient(client).MovesUnderWay(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// afterSettings is called after each response to a request for settings.
type afterSettings func()

func (f afterSettings) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key == kmsg.DescribeConfigs.Int16() && err == nil {
		f()
	}
}

var _ kgo.HookBrokerRead = afterSettings(nil)
