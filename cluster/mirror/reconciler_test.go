package mirror

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata"
)

// A task that fails keeps its last finding.
func TestSourceThatIsDownDoesNotReplaceTheMissingUsers(t *testing.T) {
	client, err := kgo.NewClient(kgo.SeedBrokers(port.Reserve(t)), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if f, err := missingUsers(t.Context(), metadata.NewState().Image(), &source{cluster: operate.NewClient(client)}); err == nil {
		t.Errorf("the finding is %+v, want an error", f)
	}
}
