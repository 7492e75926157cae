package protocol

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// The answer to a renewal says whether a password is right, and no other request shows a password.
func TestARenewalOfKeysIsLoggedAndSlowsGuesses(t *testing.T) {
	t.Parallel()
	keystore, _, _ := keyFiles(t)
	file := filepath.Join(t.TempDir(), "audit.log")
	node := kraftgotest.Start(t, nil, func(c *cluster.Config) {
		c.Settings["listeners"] = "PLAINTEXT://" + port.Reserve(t) + ",SSL://" + port.Reserve(t)
		c.Settings["ssl.keystore.location"], c.Settings["ssl.key.password"], c.Settings["audit.log.file"] = keystore, "sesame", file
	})
	admin, ctx := kadm.NewClient(nodetest.Client(t, node)), nodetest.Context(t)
	send := func(password string) (refusal string) {
		answers, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "listener.name.ssl.ssl.key.password", Value: &password}}, 1)
		if err != nil {
			t.Fatal(err)
		}
		return answers[0].ErrMessage
	}
	// On a slow machine, the pause may be over before the second request.
	nodetest.AwaitNoProblem(t, "the right password is refused just after a wrong one", func() string {
		if send("guess"); !strings.Contains(send("sesame"), "Try again") {
			return "it was compared"
		}
		return ""
	})
	nodetest.AwaitNoProblem(t, "the right password is accepted", func() string { return send("sesame") })
	text, err := os.ReadFile(file)
	if err != nil || strings.Contains(string(text), "guess") || strings.Contains(string(text), "sesame") {
		t.Errorf("got %v, and an audit log that must have no password:\n%s", err, text)
	}
	for _, line := range []string{
		`msg="wrong password for keys" by=User:ANONYMOUS host=127.0.0.1 broker=1 setting=ssl.key.password`,
		`msg="keys read again" by=User:ANONYMOUS host=127.0.0.1 broker=1 listener=SSL`,
	} {
		if !strings.Contains(string(text), line) {
			t.Errorf("the audit log has no line %s:\n%s", line, text)
		}
	}
}
