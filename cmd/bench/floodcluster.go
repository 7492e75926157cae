//go:build linux

package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// The users of a secure cluster. ACLs allow them everything, but they are no super users.
const carelessUser, calmUser = "careless", "calm"

// floodCluster is the cluster of 'bench flood'.
type floodCluster struct {
	floodBench
	dir                 string
	nodes               []*node
	seeds               []string
	authority, password string // in PEM, and of both users; empty unless the cluster is secure
	memory              memoryWatch
}

// start starts three nodes, and creates the users and topics.
func (c *floodCluster) start(ctx context.Context) (err error) {
	if c.dir, err = os.MkdirTemp("", "flood-"); err != nil {
		return err
	}
	c.logs = cmp.Or(c.logs, c.dir)
	meminfo := fmt.Appendf(nil, "MemTotal: %d kB\n", c.memoryMiB<<10)
	if err := errors.Join(os.MkdirAll(c.logs, 0o755), os.WriteFile(c.dir+"/meminfo", meminfo, 0o600)); err != nil {
		return err
	}
	go c.memory.run(ctx)
	for i, dir := range numberedDirs(c.dir+"/n", 3) {
		n := &node{dir: dir, log: filepath.Join(c.logs, fmt.Sprintf("n%d.log", i+1)), logLevel: "info"}
		n.onStart = func(pid int) { c.memory.follow(i, pid) }
		command, err := c.firstCommand()
		if err := errors.Join(err, os.WriteFile(n.log, nil, 0o600)); err != nil {
			return err
		}
		if err := c.startNode(n, append(command, "--client", "127.0.0.1:0", "--internal", "127.0.0.1:0", "--gossip", "127.0.0.1:0")...); err != nil {
			return err
		}
		c.nodes = append(c.nodes, n)
		c.seeds = append(c.seeds, n.client)
		fmt.Printf("broker %d: %d MiB, client=%s admin=%s\n", n.id, c.memoryMiB, n.client, n.admin)
	}
	if err := c.prepare(ctx); err != nil {
		return err
	}
	return run(append([]string{c.binary, "cluster", "health", "--wait", "2m"}, c.operatorFlags()...)...)
}

// firstCommand returns the command with which the next node founds or joins the cluster.
func (c *floodCluster) firstCommand() ([]string, error) {
	switch {
	case len(c.nodes) == 0:
		return []string{"init", fmt.Sprint("--secure=", c.isSecure)}, nil
	case !c.isSecure:
		return []string{"join", "--seed", c.nodes[0].gossip}, nil
	}
	token := fmt.Sprint(c.dir, "/token", len(c.nodes))
	return []string{"join", "--token-file", token}, run(c.binary, "cluster", "token", "--data", c.nodes[0].dir, "--out", token)
}

// startNode starts a node in a mount namespace in which the machine seems small. Unlike a cgroup,
// that does not end a node which takes too much, so the run shows how much it takes.
func (c *floodCluster) startNode(n *node, command ...string) error {
	words := []string{"--mount", "sh", "-c", `mount --bind "$0" /proc/meminfo && exec "$@"`, c.dir + "/meminfo"}
	if os.Getuid() != 0 {
		words = append([]string{"--map-root-user"}, words...)
	}
	if c.files > 0 {
		words = append(words, "prlimit", fmt.Sprint("--nofile=", c.files))
	}
	err := n.start("unshare", slices.Concat(words, []string{c.binary}, command, []string{"--registry", "none"}, c.settings)...)
	if err != nil {
		log, _ := os.ReadFile(n.log) // it only adds to the error
		return fmt.Errorf("%w\n%s", err, log[max(0, len(log)-2000):])
	}
	return nil
}

func (c *floodCluster) adminFile() string { return c.nodes[0].dir + "/admin.properties" }

// operatorFlags returns the flags with which a command of kraftgo reaches the cluster.
func (c *floodCluster) operatorFlags() []string {
	flags := []string{"-b", strings.Join(c.seeds, ",")}
	if c.isSecure {
		flags = append(flags, "--command-config", c.adminFile())
	}
	return flags
}

// prepare creates the users and topics.
func (c *floodCluster) prepare(ctx context.Context) error {
	login, err := c.readAdminLogin()
	if err != nil {
		return err
	}
	admin, err := kadm.NewOptClient(append(login, kgo.SeedBrokers(c.seeds...))...)
	if err != nil {
		return err
	}
	defer admin.Close()
	admin.SetTimeoutMillis(120_000)
	if c.isSecure {
		if err := c.addUsers(ctx, admin); err != nil {
			return err
		}
	}
	partitions := map[string]int32{steadyTopic: calmPartitions, lateTopic: calmPartitions, floodTopic: floodPartitions}
	for _, load := range c.loads {
		if load.idlePartitions > 0 {
			partitions[load.name] = load.idlePartitions
		}
	}
	for topic, count := range partitions {
		if _, err := admin.CreateTopic(ctx, count, 3, nil, topic); err != nil {
			return fmt.Errorf("create the topic %s: %w", topic, err)
		}
	}
	return nil
}

// readAdminLogin returns the options of the administrator's client, and sets c.authority.
func (c *floodCluster) readAdminLogin() ([]kgo.Opt, error) {
	if !c.isSecure {
		return nil, nil
	}
	text, err := os.ReadFile(c.adminFile())
	if err != nil {
		return nil, err
	}
	properties, err := config.ParseProperties(text)
	if err != nil {
		return nil, err
	}
	c.authority = properties["ssl.truststore.certificates"]
	options, _, err := clientlogin.Options(properties)
	return options, err
}

func (c *floodCluster) addUsers(ctx context.Context, admin *kadm.Client) error {
	c.password = rand.Text()
	for _, user := range []string{carelessUser, calmUser} {
		added, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: c.password}})
		if err := errors.Join(err, added.Error()); err != nil {
			return err
		}
		rights := kadm.NewACLs().Allow("User:" + user).Topics("*").Groups("*").TransactionalIDs("*").Clusters()
		if _, err := admin.CreateACLs(ctx, rights.Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)); err != nil {
			return err
		}
	}
	return nil
}

// tlsTrusting returns the configuration of a client that trusts an authority, which is in PEM.
func tlsTrusting(authority string) (*tls.Config, error) {
	c, _, err := tlskeys.ClientConfig(tlskeys.Settings{"ssl.truststore.type": "PEM", "ssl.truststore.certificates": authority})
	return c, err
}

// calmClient returns a client of the well-behaved user.
func (c *floodCluster) calmClient(options ...kgo.Opt) (*kgo.Client, error) {
	if c.isSecure {
		trust, err := tlsTrusting(c.authority)
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.DialTLSConfig(trust), kgo.SASL(scram.Auth{User: calmUser, Pass: c.password}.AsSha512Mechanism()))
	}
	return kgo.NewClient(append(options, kgo.SeedBrokers(c.seeds...))...)
}

// checkFencings returns an error if the logs say that a broker was fenced.
func (c *floodCluster) checkFencings() error {
	var fenced, aside, size int
	for _, n := range c.nodes {
		log, err := os.ReadFile(n.log)
		if err != nil {
			return err
		}
		fenced += bytes.Count(log, []byte("broker fenced"))
		aside += bytes.Count(log, []byte(setAsideMessage))
		size += len(log)
	}
	fmt.Printf("brokers fenced: %d; demoted: %d; logged: %d KiB\n", fenced, aside, size>>10)
	if fenced > 0 {
		return errors.New("a broker was fenced")
	}
	return nil
}

// restart kills all nodes, and starts them again. After a kill they have the most to load.
func (c *floodCluster) restart() error {
	c.kill()
	begun := time.Now()
	errs := make([]error, len(c.nodes))
	var starting sync.WaitGroup
	for i, n := range c.nodes {
		starting.Go(func() { errs[i] = c.startNode(n, "start") })
	}
	starting.Wait()
	fmt.Printf("the restart of all nodes took %.1f s\n", since(begun))
	return errors.Join(errs...)
}

func (c *floodCluster) kill() {
	for _, n := range c.nodes {
		_ = n.child.Kill() // a node that survives shows at its next start
	}
}

func (c *floodCluster) close() {
	c.kill()
	os.RemoveAll(c.dir)
}
