package operate_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// A log directory that works has no error in the bundle.
func TestBundleOfAHealthyBroker(t *testing.T) {
	wait.Long(t)
	c, err := kgo.NewClient(kgo.SeedBrokers(kraftgotest.Start(t, nil).Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	b := operate.CollectBundle(t.Context(), operate.NewClient(c), operate.BundleOptions{})
	if text := string(b.Contents("log-directories.json")); !strings.Contains(text, `"Err": ""`) {
		t.Errorf("the log directories are %s, want one without an error", text)
	}
}
