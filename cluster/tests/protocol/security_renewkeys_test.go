package protocol

import (
	"crypto/tls"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

func TestRepeatingTheLocationOfKeysRenewsThem(t *testing.T) {
	t.Parallel()
	keystore, _, _ := keyFiles(t)
	address := port.Reserve(t)
	node := kraftgotest.Start(t, nil, func(c *cluster.Config) {
		c.Settings["listeners"] = "PLAINTEXT://" + port.Reserve(t) + ",SSL://" + address
		c.Settings["ssl.keystore.location"] = keystore
	})
	admin, ctx := kadm.NewClient(nodetest.Client(t, node)), nodetest.Context(t)
	const location = "listener.name.ssl.ssl.keystore.location"
	type alter func(settings []kadm.AlterConfig) (kadm.AlterConfigsResponses, error)
	send := func(with alter, pairs ...string) (string, error) {
		t.Helper()
		var settings []kadm.AlterConfig
		for i := 0; i < len(pairs); i += 2 {
			settings = append(settings, kadm.AlterConfig{Name: pairs[i], Value: &pairs[i+1]})
		}
		answers, err := with(settings)
		if err != nil || len(answers) != 1 {
			t.Fatalf("%v: got %v and %v, want one answer", pairs, answers, err)
		}
		return answers[0].ErrMessage, answers[0].Err
	}
	for threads, with := range map[string]alter{
		"2": func(s []kadm.AlterConfig) (kadm.AlterConfigsResponses, error) {
			return admin.AlterBrokerConfigs(ctx, s, 1)
		},
		"3": func(s []kadm.AlterConfig) (kadm.AlterConfigsResponses, error) {
			return admin.AlterBrokerConfigsState(ctx, s, 1)
		},
	} {
		other, _, client := keyFiles(t)
		connect := func() error {
			c, err := tls.Dial("tcp", address, client)
			if err == nil {
				c.Close()
			}
			return err
		}
		for _, refused := range [][]string{
			{location, other}, {"listener.name.plaintext.ssl.keystore.location", keystore}, {"listener.name.ssl.ssl.truststore.location", other},
			{location, keystore, "ssl.keystore.password", "guess"}, {location, keystore, "listener.name.ssl.ssl.client.auth", "required"},
		} {
			if _, err := send(with, refused...); !errors.Is(err, kerr.InvalidRequest) || connect() == nil {
				t.Errorf("%v: got %v, want a refusal and the former keys", refused, err)
			}
		}
		if err := os.WriteFile(keystore, []byte("half a file"), 0o600); err != nil {
			t.Fatal(err)
		}
		if text, err := send(with, location, keystore); err == nil || !strings.Contains(text, "keeps its former keys") {
			t.Errorf("with a corrupt file: got %v and %q, want a refusal that says so", err, text)
		}
		if err := os.Rename(other, keystore); err != nil {
			t.Fatal(err)
		}
		if text, err := send(with, location, keystore, "log.cleaner.threads", threads); err != nil || connect() != nil {
			t.Fatalf("got %v (%s), and %v for a connection; want that the new keys are in use at once", err, text, connect())
		}
		described, err := admin.DescribeBrokerConfigs(ctx, 1)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range described[0].Configs {
			if c.Key == "log.cleaner.threads" && c.MaybeValue() != threads {
				t.Errorf("the other setting of the request is %s, want %s", c.MaybeValue(), threads)
			}
		}
	}
}
