package e2e

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// With the functions in this file, tests get the settings with which clients connect to a whole
// cluster. For a cluster that was founded with --secure, the functions also add the user and the
// permissions that the clients need.

// plainConfig returns the settings for connections without encryption and without a login.
func plainConfig(nodes []*process) clientConfig {
	return clientConfig{name: "plain", address: strings.Join(clientAddrs(nodes), ","), protocol: "PLAINTEXT"}
}

// writeToken gets a token from a node, and writes it to a file. Other nodes can join the cluster
// with this token. The result is the name of the file.
func writeToken(t *testing.T, node *process) string {
	t.Helper()
	token, stderr, err := runCommand(t, time.Minute, "", binary(t), "cluster", "token", "--data", node.dir)
	if err != nil {
		t.Fatalf("kraftgo cluster token: %v: %s", err, stderr)
	}
	return writeFile(t, filepath.Join(t.TempDir(), "token"), string(token))
}

// addAlice adds the user alice to a cluster that was founded with --secure, and lets her use all
// topics and groups. It returns the connection settings of the administrator and of alice. The
// first node must be the founder. The parameter authority is as for adminConfig.
func addAlice(t *testing.T, nodes []*process, authority string) (admin, alice clientConfig) {
	t.Helper()
	admin = adminConfig(t, nodes[0], authority)
	admin.address = strings.Join(clientAddrs(nodes), ",")
	client := newMirrorClient(t, admin)
	c := kadm.NewClient(client)
	setPassword(t, c, "alice", alicePassword, kadm.ScramSha512)
	allow(t, c, "User:alice", kadm.ACLPatternLiteral, "*", kadm.OpAll)
	awaitACLs(t, client, "User:alice")
	alice = admin
	alice.name, alice.user, alice.password = "alice", "alice", alicePassword
	return admin, alice
}

// adminConfig returns the administrator's connection settings for a cluster that was founded with
// --secure. It takes them from the admin.properties that the founder has written. The parameter
// authority is the name of a file with the certificates that clients trust. If the cluster has its
// own authority, adminConfig creates this file, with the certificate of that authority. Otherwise
// the caller must have created the file.
func adminConfig(t *testing.T, founder *process, authority string) clientConfig {
	t.Helper()
	properties, err := config.ParseProperties([]byte(readText(t, filepath.Join(founder.dir, "admin.properties"))))
	if err != nil {
		t.Fatal(err)
	}
	if own := properties["ssl.truststore.certificates"]; own != "" {
		writeFile(t, authority, own)
	}
	_, password, _ := strings.Cut(properties["sasl.jaas.config"], `password="`)
	password, _, _ = strings.Cut(password, `"`)
	return clientConfig{name: "admin", address: founder.clientAddr, protocol: "SASL_SSL", authority: authority, mechanism: mechanism512, user: "admin", password: password}
}

// setPassword sets the password with which a user logs in by a mechanism.
func setPassword(t *testing.T, admin *kadm.Client, user, password string, mechanism kadm.ScramMechanism) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: user, Mechanism: mechanism, Iterations: 4096, Password: password}})
	if err != nil || r.Error() != nil {
		t.Fatalf("set the password of %s: %v, %v", user, err, r.Error())
	}
}

// allow lets a principal do the operations with some topics and groups. The parameter patternType
// says whether name is their whole name or the beginning of it. The whole name "*" stands for all
// topics and groups.
func allow(t *testing.T, admin *kadm.Client, principal string, patternType kadm.ACLPattern, name string, operations ...kadm.ACLOperation) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r, err := admin.CreateACLs(ctx, kadm.NewACLs().Allow(principal).AllowHosts("*").Topics(name).Groups(name).ResourcePatternType(patternType).Operations(operations...))
	if err != nil {
		t.Fatal(err)
	}
	for _, one := range r {
		if one.Err != nil {
			t.Fatal(one.Err)
		}
	}
}
