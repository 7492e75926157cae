//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
)

const (
	sickTopic                                        = "t"
	sickClientPort, sickInternalPort, sickGossipPort = 9092, 9093, 9094
)

// sickCluster is the cluster of one case of 'bench sick'. A broker has the id of its machine.
type sickCluster struct {
	*sickBench
	sickCase
	hasRacks bool // for 'bench zones': each broker has a rack, and no syncGate slows it
	machines []*machine
	victim   *machine
	seeds    []string
	client   *kgo.Client
}

// start starts three brokers, and creates the topic.
func (c *sickCluster) start() error {
	if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0); err != nil {
		return err
	}
	for id := 1; id <= 3; id++ {
		m, err := newMachine(id, filepath.Join(c.Logs, fmt.Sprintf("%s-%s-%s-%d.log", c.Program, c.Condition, c.Victim, id)), !c.hasRacks)
		if err != nil {
			return err
		}
		c.machines = append(c.machines, m)
		c.seeds = append(c.seeds, m.address(sickClientPort))
	}
	startBrokers := c.startKraftgo
	if c.Program == "kafka" {
		startBrokers = c.startKafka
	}
	err := startBrokers()
	if err != nil {
		return err
	}
	if c.client, err = kgo.NewClient(kgo.SeedBrokers(c.seeds...), kgo.MetadataMinAge(acked.RetryPause)); err != nil {
		return err
	}
	_, err = kadm.NewClient(c.client).CreateTopic(context.Background(), int32(c.partitions), 3, map[string]*string{"min.insync.replicas": new("2")}, sickTopic)
	return err
}

func (c *sickCluster) dataDir(m *machine) string { return filepath.Join(c.Dir, fmt.Sprint("n", m.id)) }

func (c *sickCluster) startKraftgo() error {
	secret := filepath.Join(c.Dir, "secret")
	if err := os.WriteFile(secret, []byte(rand.Text()+rand.Text()), 0o600); err != nil {
		return err
	}
	command := []string{"init"}
	for _, m := range c.machines {
		if err := c.startNode(m, append(command, "--secret-file", secret)...); err != nil {
			return err
		}
		command = []string{"join", "--seed", c.machines[0].address(sickGossipPort)}
	}
	return c.awaitHealth()
}

// startNode runs a command of kraftgo that starts a node, and waits until the node is ready.
func (c *sickCluster) startNode(m *machine, args ...string) error {
	args = append(args, "--data", c.dataDir(m), "--client", m.address(sickClientPort), "--internal", m.address(sickInternalPort), "--gossip", m.address(sickGossipPort))
	if c.hasRacks {
		args = append(args, "--rack", m.rack(), "--admin", m.address(zoneAdminPort))
	}
	for _, setting := range c.settings {
		args = append(args, "--set", setting)
	}
	earlier, err := os.Stat(m.logFile)
	if err != nil {
		return err
	}
	if err := m.start(c.binary, args...); err != nil {
		return err
	}
	return m.awaitLog(earlier.Size(), "ready cluster=", time.Minute)
}

// awaitLog waits until the log has a text after the position from.
func (m *machine) awaitLog(from int64, text string, limit time.Duration) error {
	for begun := time.Now(); ; pause(100 * time.Millisecond) {
		log, err := os.ReadFile(m.logFile)
		if err != nil || bytes.Contains(log[from:], []byte(text)) {
			return err
		}
		if time.Since(begun) > limit {
			return fmt.Errorf("node %d has not printed %q in %s; its log ends with:\n%s", m.id, text, limit, log[max(0, len(log)-2000):])
		}
	}
}

func (c *sickCluster) awaitHealth() error {
	return run(c.binary, "cluster", "health", "--wait", "3m", "-b", strings.Join(c.seeds, ","))
}

const sickKafkaSettings = `process.roles=broker,controller
node.id=%d
controller.quorum.voters=%s
listeners=PLAINTEXT://%s,CONTROLLER://%s
controller.listener.names=CONTROLLER
log.dirs=%s
`

// startKafka starts the jars that the script has fetched. The script itself starts all brokers at
// one address.
func (c *sickCluster) startKafka() error {
	home, err := kafkaHome()
	if err != nil {
		return err
	}
	logging, err := os.ReadFile(filepath.Join(home, "log4j2.properties"))
	if err != nil {
		return err
	}
	// The level matters for a blocked log. Both programs are released with INFO.
	loggingFile := filepath.Join(c.Dir, "log4j2.properties")
	if err := os.WriteFile(loggingFile, bytes.ReplaceAll(logging, []byte("WARN"), []byte("INFO")), 0o600); err != nil {
		return err
	}
	// The files of PerfData are named by process ids, which are the same in cases that run side by side.
	java := []string{"java", "-Xmx1g", "-XX:+UseG1GC", "-XX:-UsePerfData", "-Dlog4j2.configurationFile=" + loggingFile, "-cp", home + "/server/*"}
	var voters []string
	for _, m := range c.machines {
		voters = append(voters, fmt.Sprintf("%d@%s", m.id, m.address(sickInternalPort)))
	}
	for _, m := range c.machines {
		file := c.dataDir(m) + ".properties"
		text := fmt.Appendf(nil, sickKafkaSettings, m.id, strings.Join(voters, ","), m.address(sickClientPort), m.address(sickInternalPort), c.dataDir(m))
		if c.hasRacks {
			text = fmt.Appendf(text, "broker.rack=%s\n%s\n", m.rack(), rackSelector)
		}
		if err := os.WriteFile(file, text, 0o600); err != nil {
			return err
		}
		if err := run(append(java, "kafka.tools.StorageTool", "format", "-t", "c2ljay1ub2RlLWJlbmNoIQ", "-c", file)...); err != nil {
			return err
		}
	}
	for _, m := range c.machines {
		if err := m.start(java[0], append(java[1:], "kafka.Kafka", c.dataDir(m)+".properties")...); err != nil {
			return err
		}
	}
	for _, m := range c.machines {
		if err := m.awaitLog(0, "Kafka Server started", 3*time.Minute); err != nil {
			return err
		}
	}
	return nil
}

// chooseVictim sets victim to the controller, or to another broker.
func (c *sickCluster) chooseVictim() error {
	id, err := findController(context.Background(), c.client)
	if err != nil {
		return err
	}
	if id < 1 {
		return errors.New("the cluster has no controller before the fault")
	}
	if c.Victim != "controller" {
		id = id%3 + 1
	}
	c.victim = c.machines[id-1]
	return nil
}
