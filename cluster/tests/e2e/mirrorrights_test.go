package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// With each right missing at Apache Kafka, every command of a migration ends, and either does its work or names
// what it could not see. The test needs MIRROR_MB, like TestMirrorFromKafka.
func TestMirrorWithEachRightMissing(t *testing.T) {
	tier.Second(t)
	if os.Getenv("MIRROR_MB") == "" {
		t.Skip("needs MIRROR_MB; 'just scenario mirror' runs it")
	}
	m := startMigration(t)
	ctx, admin, dir := t.Context(), m.source.admin, t.TempDir()
	here := []string{"-b", m.admin.address, "--command-config", writeFile(t, dir+"/admin.properties", javaOptions(t, m.admin))}
	run := func(words string, more ...string) (output string, isSuccess bool) {
		stdout, stderr, err := runCommand(t, time.Minute, "", binary(t), append(strings.Fields(words), more...)...)
		output = string(stdout) + string(stderr)
		if t.Logf("kraftgo %s: %v\n%s", words, err, output); strings.Contains(output, "deadline exceeded") || strings.Contains(output, "no answer") || output == "" {
			t.Errorf("kraftgo %s waits for an answer that does not come", words)
		}
		return output, err == nil
	}
	type right struct {
		resource string
		op       kadm.ACLOperation
		says     string // what the plan must name
		isNeeded bool   // without it, nothing is cut over
	}
	rights := []right{
		{"topic", kadm.OpRead, "Read on", true}, {"topic", kadm.OpDescribeConfigs, "DescribeConfigs on", true},
		{"group", kadm.OpDescribe, "Describe on", true}, {"group", kadm.OpDescribeConfigs, "DescribeConfigs", false},
		{"cluster", kadm.OpDescribe, "Describe on the cluster", false}, {"cluster", kadm.OpDescribeConfigs, "", false},
	}
	for i := range len(rights) + 1 { // the last user has no right at all
		name, login := fmt.Sprint("without-", i), m.before
		login.user, login.password = name, "password"
		setPassword(t, admin, name, login.password, kadm.ScramSha512)
		for k, r := range rights {
			acl := kadm.NewACLs().ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:" + name).Operations(r.op)
			if k != i && i < len(rights) {
				_, err := admin.CreateACLs(ctx, map[string]func(...string) *kadm.ACLBuilder{
					"topic": acl.Topics, "group": acl.Groups, "cluster": func(...string) *kadm.ACLBuilder { return acl.Clusters() },
				}[r.resource]("*"))
				m.must(err)
			}
		}
		_, err := admin.CreateTopic(ctx, 1, 3, nil, name)
		m.must(err)
		m.must(m.source.client.ProduceSync(ctx, &kgo.Record{Topic: name}, &kgo.Record{Topic: name}).FirstErr())
		var offsets kadm.Offsets
		offsets.AddOffset(name, 0, 1, -1)
		eventually(t, "a group is created", func() error { return admin.CommitAllOffsets(ctx, name, offsets) })

		file := writeFile(t, dir+"/"+name, javaOptions(t, login))
		create := slices.Concat([]string{"--from", strings.Join(m.source.mirrorServers, ","), "--from-config", file, "--topics", name, "--groups", name}, here)
		if i == len(rights) {
			for _, command := range []string{
				"user list", "acl list", "quota list", "topic list", "topic describe " + name, "group list", "group describe " + name, "node list",
				"cluster health", "cluster info", "reassign status", "txn list", "config get brokers",
			} {
				run(command, "-b", login.address, "--command-config", file)
			}
			run("mirror create --dry-run "+name, create...)
			break
		}
		r := rights[i]
		if m.source.isOld && r.resource == "group" && r.op == kadm.OpDescribeConfigs {
			r.says = "" // its groups have no settings, so nothing is missed
		}
		if plan, _ := run("mirror create --dry-run --acls --quotas "+name, create...); !strings.Contains(plan, r.says) {
			t.Errorf("without %v on the %s, the plan lacks %q", r.op, r.resource, r.says)
		}
		isCutOver := false
		if _, isCreated := run("mirror create "+name, create...); isCreated {
			_, isCutOver = run("mirror cutover --accept-defaults --quiet 1s "+name, here...)
		}
		copied, _ := kadm.NewClient(m.target).FetchOffsets(ctx, name)
		if offset, _ := copied.Lookup(name, 0); isCutOver == r.isNeeded || isCutOver && offset.At != 1 {
			t.Errorf("without %v on the %s: cut over: %t, with the offset %d", r.op, r.resource, isCutOver, offset.At)
		}
	}
}
