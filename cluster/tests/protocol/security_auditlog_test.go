package protocol

import (
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// The audit log has a line for each change of users, ACLs, quotas and topics. The line names the
// client that made the change, even if the client is connected to another node than the controller.
// The audit log has no passwords. After the file was renamed, the next line goes into a new file.
func TestChangesAreInTheAuditLog(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "audit.log")
	settings := map[string]string{"audit.log.file": file, "audit.log.events": "users,acls,quotas,topics", "cluster.acls": "stored"}
	controller := kraftgotest.Start(t, settings)
	admin := kadm.NewClient(nodetest.Client(t, controller.Join(nil)))
	ctx := nodetest.Context(t)
	changes := []struct {
		change func() error
		line   string // without the time and the level
	}{
		{func() error {
			r, err := admin.CreateTopic(ctx, 3, 1, nil, "orders")
			return errors.Join(err, r.Err)
		}, `msg="topic created" by=User:ANONYMOUS host=127.0.0.1 topic=orders partitions=3`},
		{func() error {
			r, err := admin.CreatePartitions(ctx, 2, "orders")
			return errors.Join(err, r.Error())
		}, `msg="partitions added" by=User:ANONYMOUS host=127.0.0.1 topic=orders partitions=2`},
		{func() error {
			r, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: kadm.StringPtr("1000")}}, "orders")
			return errors.Join(err, r[0].Err)
		}, `msg="topic setting changed" by=User:ANONYMOUS host=127.0.0.1 topic=orders setting=retention.ms value=1000`},
		{func() error {
			r, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha512, Iterations: access.MinIterations, Password: "not in the log"}})
			return errors.Join(err, r.Error())
		}, `msg="password changed" by=User:ANONYMOUS host=127.0.0.1 user=alice mechanism=SCRAM-SHA-512`},
		{func() error {
			_, err := admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:alice").AllowHosts().Operations(kadm.OpRead).Topics("ord").ResourcePatternType(kadm.ACLPatternPrefixed))
			return err
		}, `msg="ACL created" by=User:ANONYMOUS host=127.0.0.1 principal=User:alice from=* permission=allow operation=READ resource=TOPIC:ord*`},
		{func() error {
			alice := "alice"
			_, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &alice}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}}}})
			return err
		}, `msg="quota changed" by=User:ANONYMOUS host=127.0.0.1 user=alice quota=producer_byte_rate value=1000`},
		{func() error {
			r, err := admin.DeleteTopics(ctx, "orders")
			return errors.Join(err, r.Error())
		}, `msg="topic deleted" by=User:ANONYMOUS host=127.0.0.1 topic=orders`},
	}
	for i, c := range changes {
		if err := c.change(); err != nil {
			t.Fatalf("%s: %v", c.line, err)
		}
		text, err := os.ReadFile(file)
		// This test does not check which letters of the line are capitals.
		if err != nil || !strings.Contains(strings.ToUpper(string(text)), strings.ToUpper(c.line)+"\n") {
			t.Errorf("the audit log has no line %s (%v):\n%s", c.line, err, text)
		}
		if strings.Contains(string(text), "not in the log") {
			t.Errorf("the audit log has a password:\n%s", text)
		}
		if err := os.Rename(file, file+"."+string(rune('0'+i))); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSettingsTokensAndTopicsMadeByUseAreInTheAuditLog(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "audit.log")
	settings := tokenSettings(t)
	settings["audit.log.file"], settings["audit.log.events"], settings["auto.create.topics.enable"] = file, "settings,tokens,topics", "true"
	alice := nodetest.Client(t, kraftgotest.Start(t, settings), kgo.SASL(plain.Auth{User: "alice", Pass: "a"}.AsMechanism()))
	admin, ctx := kadm.NewClient(alice), nodetest.Context(t)
	_, setErr := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("1000")}})
	_, removeErr := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "log.retention.ms"}})
	token, createErr := admin.CreateDelegationToken(ctx, kadm.CreateDelegationToken{MaxLifetime: -1})
	_, renewErr := admin.RenewDelegationToken(ctx, token.HMAC, -1)
	_, expireErr := alice.Request(ctx, &kmsg.ExpireDelegationTokenRequest{HMAC: token.HMAC, ExpiryPeriodMillis: -1})
	_, useErr := alice.Request(ctx, &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("used")}}})
	text, readErr := os.ReadFile(file)
	if err := errors.Join(setErr, removeErr, createErr, renewErr, expireErr, useErr, readErr); err != nil {
		t.Fatal(err)
	}
	for message, details := range map[string]string{
		"broker setting changed":             "broker=<default> setting=log.retention.ms value=1000",
		"broker setting removed":             "broker=<default> setting=log.retention.ms",
		"delegation token created":           "id=" + token.TokenID + " owner=User:alice expires=",
		"expiry of delegation token changed": "id=" + token.TokenID,
		"delegation token removed":           "id=" + token.TokenID,
		"topic created":                      `topic=used partitions=1 cause="first use"`,
	} {
		if line := `msg="` + message + `" by=User:alice host=127.0.0.1 ` + details; !strings.Contains(string(text), line) {
			t.Errorf("the audit log has no line %s:\n%s", line, text)
		}
	}
	if strings.Contains(string(text), base64.StdEncoding.EncodeToString(token.HMAC)) {
		t.Errorf("the audit log has the password of a token:\n%s", text)
	}
}
