package failures

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// Release 0.4 has stored client.metrics.enable=true at the founding.
func TestClientsAreAskedForMetricsOnlyAtAnOperatorsWish(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	unpack(t, "../../../testdata/released/7bf3ce27/clean.tar.gz", dir)
	upgraded, err := nodetest.StartNode(filepath.Join(dir, "data"), false, map[string]string{config.Migrate: "true"})
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.StopNode(t, upgraded)
	for name, address := range map[string]string{"upgraded": upgraded.Address().Client, "new": kraftgotest.Start(t, nil).Client()} {
		c := nodetest.ManualClient(t, []string{address}, kgo.DisableClientMetrics())
		isOffered := func(version string) bool {
			request := kmsg.NewPtrApiVersionsRequest()
			request.ClientSoftwareName = "librdkafka"
			request.ClientSoftwareVersion = version
			a, err := request.RequestWith(t.Context(), c)
			if err != nil || a.ErrorCode != 0 {
				t.Fatal(a, err)
			}
			return slices.ContainsFunc(a.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.PushTelemetry.Int16() })
		}
		if isOffered("2.11.0") {
			t.Errorf("the %s cluster asks for metrics, want that only with the setting", name)
		}
		nodetest.SetDefaults(t, kadm.NewClient(c), "client.metrics.enable=true")
		wait.Until(t, "the "+name+" cluster asks for metrics", func() bool { return isOffered("2.11.0") })
		if isOffered("2.5.0") {
			t.Errorf("the %s cluster asks librdkafka 2.5.0, which would abort", name)
		}
	}
}
