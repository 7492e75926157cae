package protocol

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// Users, quotas and ACLs that are changed through one broker are seen on all brokers, and survive a
// restart. The salted password of a user appears neither in the log, even at level DEBUG, nor on
// the admin listener.
func TestUsersQuotasAndACLs(t *testing.T) {
	t.Parallel()
	var log nodetest.LogBuffer
	debugLog := func(c *cluster.Config) {
		c.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	a := kraftgotest.Start(t, map[string]string{"cluster.acls": "stored"}, debugLog)
	b := a.Join(nil)
	admin := func(n *kraftgotest.Node) *kadm.Client { return kadm.NewClient(nodetest.Client(t, n)) }
	salt := []byte("0123456789abcdef")
	salted, err := pbkdf2.Key(sha256.New, "correct horse battery staple", salt, 8192, 32)
	if err != nil {
		t.Fatal(err)
	}
	changed, err := admin(b).AlterUserSCRAMs(nodetest.Context(t), nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 8192, Salt: salt, SaltedPassword: salted}})
	if err != nil || changed.Error() != nil {
		t.Fatalf("set the password of a user: %v, %v", err, changed.Error())
	}
	name, rate := "alice", 1024.0
	quotas, err := admin(b).AlterClientQuotas(nodetest.Context(t), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: rate}},
	}})
	if err != nil || quotas[0].Err != nil {
		t.Fatalf("set a quota: %v, %+v", err, quotas)
	}
	acl := kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead, kadm.OpWrite).Allow("User:alice").AllowHosts("*")
	created, err := admin(b).CreateACLs(nodetest.Context(t), acl)
	if err != nil || len(created) != 2 || created[0].Err != nil {
		t.Fatalf("create two ACLs: %v, %+v", err, created)
	}
	hasAll := func(n *kraftgotest.Node) bool {
		users, err := admin(n).DescribeUserSCRAMs(nodetest.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		entries, err := admin(n).DescribeClientQuotas(nodetest.Context(t), true, []kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: &name}})
		if err != nil {
			t.Fatal(err)
		}
		acls, err := admin(n).DescribeACLs(nodetest.Context(t), kadm.NewACLs().AnyResource("orders-7").ResourcePatternType(kadm.ACLPatternMatch).Allow().AllowHosts().Deny().DenyHosts().Operations())
		if err != nil || len(acls) != 1 {
			t.Fatalf("describe ACLs: %v, %+v; want one resource", err, acls)
		}
		return len(users) == 1 && len(users["alice"].CredInfos) == 1 && users["alice"].CredInfos[0].Iterations == 8192 &&
			len(entries) == 1 && entries[0].Values[0].Value == rate && len(acls[0].Described) == 2
	}
	for _, n := range []*kraftgotest.Node{a, b} {
		wait.Until(t, fmt.Sprintf("broker %d has the user, the quota and the ACLs", n.Broker()), func() bool { return hasAll(n) })
	}
	a.Restart()
	wait.Until(t, "the restarted broker has the user, the quota and the ACLs", func() bool { return hasAll(a) })

	metadata, _ := nodetest.GetAdmin(t, a, "/debug/metadata")
	metrics, _ := nodetest.GetAdmin(t, a, "/metrics")
	visible := log.String() + metadata + metrics
	if !strings.Contains(log.String(), "level=DEBUG") {
		t.Error("the log has no line of level DEBUG, so this test proves nothing")
	}
	for what, secret := range map[string]string{
		"the salted password": string(salted), "its hex digits": hex.EncodeToString(salted),
		"its base64": base64.StdEncoding.EncodeToString(salted), "its bytes as decimal numbers": strings.Trim(fmt.Sprint(salted), "[]"),
	} {
		if strings.Contains(visible, secret) {
			t.Errorf("%s is in the log or on the admin listener", what)
		}
	}
	checkMetadataIsPrivate(t, a.Dir())
}

// checkMetadataIsPrivate checks that only the owner of a node's files can read the directory
// "metadata" in its data directory. The metadata has the salted passwords of users.
func checkMetadataIsPrivate(t *testing.T, dir string) {
	t.Helper()
	info, err := os.Stat(filepath.Join(dir, "metadata"))
	if err != nil || info.Mode().Perm()&0o077 != 0 {
		t.Errorf("the metadata directory has mode %v (%v), want no rights for others", info.Mode(), err)
	}
}

// By default nothing enforces ACLs. An operator who could create some might believe that they
// protect something. So a node refuses the requests that create, describe and delete ACLs. It
// serves these requests if cluster.acls is set to stored or enforced.
func TestACLRequestsAreRefusedByDefault(t *testing.T) {
	n := kraftgotest.Start(t, nil)
	acl := kadm.NewACLs().Topics("orders").Operations(kadm.OpRead).Allow("User:alice").AllowHosts("*")
	created, err := kadm.NewClient(nodetest.Client(t, n)).CreateACLs(nodetest.Context(t), acl)
	if err != nil || len(created) != 1 || created[0].Err != kerr.SecurityDisabled || created[0].ErrMessage != "No Authorizer is configured." {
		t.Errorf("create an ACL: %v, %+v; want SECURITY_DISABLED with Kafka's text", err, created)
	}
	described, err := kadm.NewClient(nodetest.Client(t, n)).DescribeACLs(nodetest.Context(t), acl)
	if err != nil || len(described) != 1 || described[0].Err != kerr.SecurityDisabled {
		t.Errorf("describe ACLs: %v, %+v; want SECURITY_DISABLED", err, described)
	}
	deleted, err := kadm.NewClient(nodetest.Client(t, n)).DeleteACLs(nodetest.Context(t), acl)
	if err != nil || len(deleted) != 1 || deleted[0].Err != kerr.SecurityDisabled {
		t.Errorf("delete ACLs: %v, %+v; want SECURITY_DISABLED", err, deleted)
	}
}
