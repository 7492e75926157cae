package features

import (
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
)

// A topic can be so new that the broker does not know it yet. Then its settings are requested again.
func TestSettingsOfANewTopic(t *testing.T) {
	t.Parallel()
	s, proxy := newSourceBehindProxy(t)
	s.create("new", 1)
	var requests atomic.Int32
	proxy.edit.Store(new(func(_ kmsg.Request, a kmsg.Response) bool {
		switch a := a.(type) {
		case *kmsg.MetadataResponse: // the health needs the settings of a topic that lacks a replica
			setReplicas(a, []int32{1, 2}, []int32{1})
		case *kmsg.DescribeConfigsResponse:
			if len(a.Resources) == 1 && a.Resources[0].ResourceName == "new" && requests.Add(1) == 1 {
				a.Resources[0].ErrorCode, a.Resources[0].Configs = kerr.UnknownTopicOrPartition.Code, nil
			}
		}
		return true
	}))
	h, err := health.Get(s.ctx, s.Client)
	if err != nil || requests.Load() < 2 || strings.Contains(fmt.Sprint(h.Notes), "min.insync.replicas of topics") {
		t.Errorf("got the notes %+v and the error %v after %d requests, want the settings from a second one", h.Notes, err, requests.Load())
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
		l, err := moves.ReadLayout(t.Context(), operate.NewClient(client))
		return err == nil && reflect.ValueOf(l).Elem().FieldByName("limits").FieldByName("DiskPercent").Int() == 60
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
	if _, err := moves.UnderWay(t.Context(), operate.NewClient(client)); err != nil {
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
