package protocol

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// nullPush is a push as librdkafka encodes it if it has none of the requested metrics.
type nullPush struct{ kmsg.PushTelemetryRequest }

func (p *nullPush) AppendTo(b []byte) []byte {
	b = p.PushTelemetryRequest.AppendTo(b)
	b[len(b)-2] = 0 // the length of the metrics, before the number of tagged fields
	return b
}

func TestANullPushCostsNoConnection(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, map[string]string{"client.metrics.enable": "true"})
	broker := nodetest.Client(t, n, kgo.SoftwareNameAndVersion("librdkafka", "2.11.0"), kgo.DisableClientMetrics()).SeedBrokers()[0]
	s, err := kmsg.NewPtrGetTelemetrySubscriptionsRequest().RequestWith(t.Context(), broker)
	if err != nil {
		t.Fatal(err)
	}
	a, err := broker.Request(t.Context(), &nullPush{kmsg.PushTelemetryRequest{ClientInstanceID: s.ClientInstanceID, SubscriptionID: s.SubscriptionID}})
	if err != nil || a.(*kmsg.PushTelemetryResponse).ErrorCode != 0 {
		t.Errorf("a push of null gets %+v, %v; want it accepted", a, err)
	}
}

func TestASubscriptionAloneMakesFranzGoPush(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, n, "events", 1, nil)
	operator := operate.NewClient(nodetest.Client(t, n))
	subscription := operate.Resource{Type: kmsg.ConfigResourceTypeClientMetrics, Name: "all"}
	if err := operator.ChangeSettings(t.Context(), subscription, []operate.SettingChange{{Name: "metrics", Value: new(clientreport.Prefix)}, {Name: "interval.ms", Value: new("200")}}); err != nil {
		t.Fatal(err)
	}
	// In the binary of a test, franz-go may not know its version.
	writer := nodetest.Client(t, n, kgo.ClientID("writer"), kgo.SoftwareNameAndVersion("kgo", "v1.22.0"))
	wait.Until(t, "the writer has pushed metrics", func() bool {
		nodetest.ProduceNumbered(t, writer, "events", 0, 1)
		list, _ := operator.Clients(t.Context(), clientreport.Query{ClientID: new("writer")})
		return len(list.Clients) == 1 && len(list.Clients[0].MetricNames()) > 0
	})
}
