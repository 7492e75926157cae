package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// protectedCluster was founded with --secure. The user tuner may alter the settings of the cluster,
// and the user guest may do nothing.
type protectedCluster struct {
	t                   *testing.T
	ctx                 context.Context
	nodes               []*process
	admin, tuner, guest clientConfig
}

// startProtectedCluster founds a cluster with a program. The founder stays its only voter.
func startProtectedCluster(t *testing.T, program string) *protectedCluster {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	founder := &process{t: t, dir: filepath.Join(t.TempDir(), "n"), program: program, args: []string{"--set", "cluster.voters=1"}}
	founder.startNew("init", "--secure")
	c := &protectedCluster{t: t, ctx: ctx, nodes: []*process{founder}, admin: adminConfig(t, founder, filepath.Join(t.TempDir(), "ca.pem"))}
	admin := newAdminClient(t, nil, kgoOptions(t, c.admin)...)
	for user, config := range map[string]*clientConfig{"tuner": &c.tuner, "guest": &c.guest} {
		setPassword(t, admin, user, alicePassword, kadm.ScramSha512)
		*config = c.admin
		config.name, config.user, config.password = user, user, alicePassword
	}
	if _, err := admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:tuner").Clusters().ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAlterConfigs)); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *protectedCluster) join(program string) *process {
	p := &process{t: c.t, dir: filepath.Join(c.t.TempDir(), "n"), program: program}
	p.startNew("join", "--token-file", writeToken(c.t, c.nodes[0]))
	c.nodes = append(c.nodes, p)
	return p
}

// restart starts a node again with a program, and with arguments for this start alone.
func (c *protectedCluster) restart(p *process, program string, args ...string) {
	p.stop()
	p.program = program
	p.start("start", args...)
}

// ask sends a request to a node, in the version that the request has.
func (c *protectedCluster) ask(p *process, as clientConfig, r kmsg.Request) kmsg.Response {
	c.t.Helper()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(r.Key(), r.GetVersion())
	as.address = p.clientAddr
	client, err := kgo.NewClient(append(kgoOptions(c.t, as), kgo.MaxVersions(versions))...)
	if err != nil {
		c.t.Fatal(err)
	}
	defer client.Close()
	response, err := client.SeedBrokers()[0].RetriableRequest(c.ctx, r)
	if err != nil {
		c.t.Fatalf("%s as %s at broker %d: %v", kmsg.NameForKey(r.Key()), as.user, p.brokerID, err)
	}
	return response
}

// replace sends AlterConfigs with pairs of names and values for the defaults of all brokers.
func (c *protectedCluster) replace(p *process, as clientConfig, version int16, pairs ...string) error {
	resource := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker}
	for i := 0; i < len(pairs); i += 2 {
		resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: pairs[i], Value: &pairs[i+1]})
	}
	r := c.ask(p, as, &kmsg.AlterConfigsRequest{Version: version, Resources: []kmsg.AlterConfigsRequestResource{resource}})
	return kerr.ErrorForCode(r.(*kmsg.AlterConfigsResponse).Resources[0].ErrorCode)
}

// attack sends all requests that could change the protection to a node.
func (c *protectedCluster) attack(p *process) {
	for _, as := range []clientConfig{c.admin, c.tuner} {
		for version := range int16(3) {
			if err := c.replace(p, as, version, "log.retention.ms", "86400000"); err != nil {
				c.t.Errorf("AlterConfigs %d as %s of another default: %v, want no error", version, as.user, err)
			}
			if err := c.replace(p, as, version, "super.users", "User:guest"); !errors.Is(err, kerr.InvalidRequest) {
				c.t.Errorf("AlterConfigs %d as %s of super.users: %v, want INVALID_REQUEST", version, as.user, err)
			}
		}
		for version := range int16(2) {
			r := &kmsg.IncrementalAlterConfigsRequest{Version: version}
			for op := range kmsg.IncrementalAlterConfigOp(4) {
				for name, value := range map[string]string{"cluster.acls": "off", "super.users": "User:guest"} {
					configs := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Op: op, Value: &value}}
					r.Resources = []kmsg.IncrementalAlterConfigsRequestResource{
						{ResourceType: kmsg.ConfigResourceTypeBroker, Configs: configs},
						{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(c.nodes[0].brokerID), Configs: configs},
						{ResourceType: -1, Configs: configs},
					}
					for _, a := range c.ask(p, as, r).(*kmsg.IncrementalAlterConfigsResponse).Resources {
						if a.ErrorCode == 0 && (a.ResourceName == "" || op != kmsg.IncrementalAlterConfigOpDelete) {
							c.t.Errorf("IncrementalAlterConfigs %d as %s: %v of %s on resource %d %q is accepted, want an error", version, as.user, op, name, a.ResourceType, a.ResourceName)
						}
					}
				}
			}
		}
	}
	for version := range int16(5) { // a tool reads the defaults, and writes them back
		var pairs []string
		r := c.ask(p, c.admin, &kmsg.DescribeConfigsRequest{Version: max(version, 1), Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}})
		for _, s := range r.(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
			pairs = append(pairs, s.Name, *s.Value)
		}
		if err := c.replace(p, c.tuner, version%3, pairs...); err != nil {
			c.t.Errorf("write back %v: %v, want no error", pairs, err)
		}
	}
}

// isDenied reports whether a node refuses to describe its settings to a user.
func (c *protectedCluster) isDenied(p *process, as clientConfig) bool {
	r := c.ask(p, as, &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}})
	return r.(*kmsg.DescribeConfigsResponse).Resources[0].ErrorCode == kerr.ClusterAuthorizationFailed.Code
}

// check restarts all nodes and adds one. Then each must deny the guest, and allow the administrator.
func (c *protectedCluster) check(when string) {
	for _, p := range c.nodes {
		c.restart(p, p.program)
	}
	c.join(binary(c.t))
	for _, p := range c.nodes {
		if guest, admin := c.isDenied(p, c.guest), c.isDenied(p, c.admin); !guest || admin {
			c.t.Errorf("%s, broker %d denies the guest: %v, and the administrator: %v; want only the guest denied", when, p.brokerID, guest, admin)
		}
	}
}

func (c *protectedCluster) command(args ...string) (string, error) {
	stdout, stderr, err := runCommand(c.t, time.Minute, "", binary(c.t), append(args, "--command-config", filepath.Join(c.nodes[0].dir, "admin.properties"))...)
	return fmt.Sprintf("%s%s", stdout, stderr), err
}

func TestConfigRequestsDoNotReachTheProtection(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	t.Run("founded now", func(t *testing.T) {
		t.Parallel()
		c := startProtectedCluster(t, binary(t))
		c.join(binary(t))
		c.attack(c.join(binary(t)))
		c.check("after the requests")
	})
	t.Run("founded by release 0.2", func(t *testing.T) {
		t.Parallel()
		older := releasedBinary(t, releaseOfLevel2)
		c := startProtectedCluster(t, older)
		follower := c.join(older)
		migrate(c.nodes...)
		c.attack(follower)
		c.check("after the migration")
	})
}

// A cluster of release 0.2 has lost its protection. Health says so, and its advice brings the
// protection back, also for nodes that join later.
func TestALostProtectionComesBack(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	c := startProtectedCluster(t, releasedBinary(t, releaseOfLevel2))
	founder := c.nodes[0]
	if err := c.replace(founder, c.admin, 1, "log.retention.ms", "86400000"); err != nil {
		t.Fatal(err)
	}
	migrate(founder)
	const advice = "--set cluster.acls=enforced"
	if out, err := c.command("cluster", "health"); err == nil || !strings.Contains(out, advice) {
		t.Fatalf("health: %v: %s\nwant a problem with the advice %s", err, out, advice)
	}
	wait.Until(t, "the node warns", func() bool { return strings.Contains(founder.stderr.String(), advice) })
	c.restart(founder, binary(t), strings.Fields(advice)...)
	wait.Until(t, "the settings are restored", func() bool { return strings.Contains(founder.stderr.String(), "they are restored") })
	c.check("after the repair")
}
