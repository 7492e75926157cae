//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/clouddisk"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
)

// cloudCluster is the brokers of one program, each on an emulated disk.
type cloudCluster struct {
	broker
	bench     *cloudBench
	logDir    string // not on an emulated disk
	disks     []*clouddisk.Disk
	processes []*launch.Process
	client    *kgo.Client
	warmRow   string // the row for which the brokers have last warmed up; "": none
}

func (c *cloudCluster) isKafka() bool { return c.name == "kafka" }

// start returns when all brokers are registered. The caller calls remove, also after an error.
func (c *cloudCluster) start(fileSystem string, brokers int) (err error) {
	if c.logDir, err = os.MkdirTemp("", "cloudbench-"); err != nil {
		return err
	}
	var dirs []string
	for i := range brokers {
		d, err := clouddisk.New(clouddisk.Config{Speed: c.bench.speed, FileSystem: fileSystem, Seed: uint64(i)})
		if err != nil {
			return err
		}
		c.disks = append(c.disks, d)
		dirs = append(dirs, filepath.Join(d.Dir, "data"))
	}
	startBrokers, dirtyMiB := c.startKraftgo, c.bench.dirtyMiB
	if c.isKafka() {
		startBrokers, dirtyMiB = c.startKafka, c.bench.kafkaDirtyMiB
	}
	if dirtyMiB > 0 {
		if err := c.onDisks(func(d *clouddisk.Disk) error { return d.LimitDirtyBytes(dirtyMiB << 20) }); err != nil {
			return err
		}
	}
	addresses, err := startBrokers(dirs)
	if err != nil {
		return err
	}
	for _, p := range c.processes {
		c.pids = append(c.pids, p.Cmd.Process.Pid)
	}
	if c.client, err = kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.MetadataMinAge(10*time.Millisecond)); err != nil {
		return err
	}
	return retryFor(2*time.Minute, func() error {
		pause(20 * time.Millisecond)
		registered, err := kadm.NewClient(c.client).ListBrokers(context.Background())
		if err == nil && len(registered) < brokers {
			err = fmt.Errorf("only the brokers %v have registered", registered.NodeIDs())
		}
		return err
	})
}

func (c *cloudCluster) startKraftgo(dirs []string) (addresses []string, err error) {
	nodes, err := startNodes(c.name, c.logDir+"/data", dirs, setFlags(c.bench.settings...)...)
	for _, n := range nodes {
		c.processes = append(c.processes, n.child)
		addresses = append(addresses, n.client)
	}
	return addresses, err
}

// startKafka starts the jars that the script has fetched. The script itself keeps the data of all
// brokers in one directory, and its brokers would outlive a killed benchmark.
func (c *cloudCluster) startKafka(dirs []string) ([]string, error) {
	home, homeErr := kafkaHome()
	addresses, err := freeAddresses(2 * len(dirs))
	if err := errors.Join(homeErr, err); err != nil {
		return nil, err
	}
	clients, controllers := addresses[:len(dirs)], addresses[len(dirs):]
	var voters []string
	for i, address := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, address))
	}
	java := []string{"java", "-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:-UsePerfData", "-Dlog4j2.configurationFile=" + home + "/log4j2.properties", "-cp", home + "/server/*"}
	for i, dir := range dirs {
		file := dir + ".properties"
		text := fmt.Sprintf(sickKafkaSettings, i+1, strings.Join(voters, ","), clients[i], controllers[i], dir) + strings.Join(c.bench.kafkaSettings, "\n")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return nil, err
		}
		if err := run(append(java, "kafka.tools.StorageTool", "format", "-t", "Y2xvdWQtZGlzay1iZW5jaA", "-c", file)...); err != nil {
			return nil, err
		}
	}
	for i, dir := range dirs {
		log, err := os.Create(c.logFile(i))
		if err != nil {
			return nil, err
		}
		defer log.Close()
		cmd := exec.Command(java[0], append(java[1:], "kafka.Kafka", dir+".properties")...)
		cmd.Stdout, cmd.Stderr = log, log
		p, err := launch.Start(cmd)
		if err != nil {
			return nil, err
		}
		c.processes = append(c.processes, p)
	}
	return clients, nil
}

func freeAddresses(count int) (addresses []string, err error) {
	for range count {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses, nil
}

func (c *cloudCluster) logFile(i int) string { return fmt.Sprintf("%s/data%d.log", c.logDir, i+1) }

// countDemotions returns how often a node was demoted for being slow, since the cluster began.
func (c *cloudCluster) countDemotions() (count int, err error) {
	for i := range c.processes {
		log, err := os.ReadFile(c.logFile(i))
		if err != nil {
			return 0, err
		}
		count += bytes.Count(log, []byte(setAsideMessage))
	}
	return count, nil
}

func (c *cloudCluster) onDisks(f func(*clouddisk.Disk) error) (err error) {
	for _, d := range c.disks {
		err = errors.Join(err, f(d))
	}
	return err
}

// remove kills the brokers, and removes all that start has created.
func (c *cloudCluster) remove(printsLogs bool) (err error) {
	if printsLogs {
		fmt.Fprintln(os.Stderr, "the logs of", c.name)
		err = printLogs(c.logDir)
	}
	if c.client != nil {
		c.client.Close()
	}
	for _, p := range c.processes {
		err = errors.Join(err, p.Kill())
	}
	return errors.Join(err, c.onDisks((*clouddisk.Disk).Close), os.RemoveAll(c.logDir))
}

// createTopic creates the topic of a row, with a replica on each broker.
func (c *cloudCluster) createTopic(row cloudRow) error {
	l := load{topic: row.name, partitions: row.partitions, replicas: len(c.disks), config: fmt.Sprint("min.insync.replicas=", min(2, len(c.disks)))}
	return l.createTopic(context.Background(), c.client)
}

// leaders returns the partitions of a topic by the address of their leader.
func (c *cloudCluster) leaders(topic string) (led map[string][]int32, err error) {
	err = retryFor(time.Minute, func() error {
		m, err := kadm.NewClient(c.client).Metadata(context.Background(), topic)
		if err != nil {
			return err
		}
		addresses := map[int32]string{}
		for _, b := range m.Brokers {
			addresses[b.NodeID] = net.JoinHostPort(b.Host, fmt.Sprint(b.Port))
		}
		led = map[string][]int32{}
		for _, p := range m.Topics[topic].Partitions.Sorted() {
			address, isKnown := addresses[p.Leader]
			if !isKnown {
				return fmt.Errorf("%s-%d has no leader", topic, p.Partition)
			}
			led[address] = append(led[address], p.Partition)
		}
		return m.Topics.Error()
	})
	return led, err
}
