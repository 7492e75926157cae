package features

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
)

func plainLogin(user, password string) map[string]string {
	return map[string]string{
		"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
		"sasl.jaas.config": fmt.Sprintf(`org.apache.kafka.common.security.plain.PlainLoginModule required username="%s" password="%s";`, user, password),
	}
}

func TestLoginIsEncryptedAndSurvivesANewSecret(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const password = "the-password-at-the-source"
	address := port.Reserve(t)
	source := newMirrorSite(t, 1, map[string]string{
		"listeners": "PLAINTEXT://" + port.Reserve(t) + ",SASL_PLAINTEXT://" + address, "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN", "connection.failed.authentication.delay.ms": "1", "cluster.acls": "enforced", "super.users": "User:ANONYMOUS",
		"sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_mirror="` + password + `";`,
	})
	target := newMirrorSite(t, 1, nil, func(c *cluster.Config) { c.Secret = bytes.Repeat([]byte("a"), 32) })
	grant := func(op auth.Operation) {
		source.check(access.AddACLs(source.ctx, source.Client, access.ACL{Principal: "User:mirror", Operation: op, Type: auth.Topic, Name: "*", Host: access.AnyHost}))
	}
	source.create("t", 1)
	source.write("t", "a=1")
	grant(auth.Describe)
	grant(auth.DescribeConfigs)
	o := mirrors.Options{Servers: []string{address}}
	_, err := mirrors.Create(target.ctx, target.Client, mirrorName, o, plainLogin("mirror", "wrong"), false)
	target.wantError(err, "give the right login")
	_, err = mirrors.Create(target.ctx, target.Client, mirrorName, mirrors.Options{Servers: source.servers()}, plainLogin("mirror", password), false)
	target.wantError(err, "this port takes no login")
	plan, err := mirrors.Create(target.ctx, target.Client, mirrorName, o, plainLogin("mirror", password), false)
	if err != nil || fmt.Sprint(plan.MissingRights) != "[Read on the topics t]" {
		t.Fatalf("the plan is %+v, %v; want that Read is missing", plan, err)
	}
	target.awaitText("TOPIC_AUTHORIZATION_FAILED", target.status)
	grant(auth.Read)
	target.awaitEqual(source, "t")
	target.wantError(mirrors.Alter(target.ctx, target.Client, mirrorName, mirrors.Options{Servers: source.servers()}, nil), "not sent to another address")

	node := target.nodes[0]
	target.check(os.WriteFile(filepath.Join(node.Dir(), datadir.SecretName), bytes.Repeat([]byte("b"), 32), 0o600))
	target.await("the node has only the new secret", func() string {
		if s, err := datadir.ReadSecrets(node.Dir(), nil); err != nil || len(s.Known) != 1 || s.Gossip[0] != 'b' {
			return fmt.Sprint(len(s.Known), " secrets, ", err)
		}
		return ""
	})
	node.Stop()
	target.check(filepath.WalkDir(node.Dir(), func(path string, _ fs.DirEntry, err error) error {
		if text, _ := os.ReadFile(path); bytes.Contains(text, []byte(password)) {
			t.Errorf("%s has the password", path)
		}
		return err
	}))
	target.check(node.Resume())
	source.write("t", "b=2")
	target.awaitEqual(source, "t")
	if text := target.status(); strings.Contains(text, password) {
		t.Errorf("the status has the password: %s", text)
	}
}
