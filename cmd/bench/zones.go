//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/metadata/config"
)

const zonesMethod = `Each of three zones has a broker, a producer, and a member of each of %d groups (franz-go), in network namespaces. A router counts the IP bytes
between zones for %s. The topic has 12 partitions and three replicas. Records have 1,000 random bytes, and their latency counts from when they were due.
The bucket is MinIO outside the zones, with its files in memory, and each request to it is delayed by %s.
Bytes are per acknowledged byte of values, with the brokers' own metrics in brackets. CPU is in cores. Failures, shrinks and demotions include the warm-up.

| row | MB/s | read | producers | nodes | consumers | p50, ms | p99, ms | brokers' CPU | idle CPU | uploads/s | failures | ISR shrinks | demoted | settings |
|---|---|---|---|---|---|---|---|---|---|---|---|---|---|---|
`

const (
	zoneAdminPort   = 9095
	rackSelector    = "replica.selector.class=" + config.RackAwareSelector
	rackPartitioner = "partitioner.rack.aware=true"

	zoneRows = "defaults:franz-go,followers:franz-go,kafka:franz-go,bucket:franz-go,bucket:java44,bucket:librdkafka,keys:franz-go,keys:java44,keys:librdkafka,untuned:java44"
)

// zoneSetup says how the brokers and the producers of a row are set up.
type zoneSetup struct {
	readsFollowers, hasBucket, hasKeys bool
	isTuned                            bool // producers have bucketSettings
}

var zoneSetups = map[string]zoneSetup{
	"defaults":  {},
	"followers": {readsFollowers: true},
	"kafka":     {readsFollowers: true},
	"bucket":    {readsFollowers: true, hasBucket: true, isTuned: true},
	"keys":      {readsFollowers: true, hasBucket: true, isTuned: true, hasKeys: true},
	"untuned":   {readsFollowers: true, hasBucket: true},
}

// bucketSettings are those of producers whose topic is replicated through a bucket. The manual has them
// in cloud#replication-through-a-bucket.
var bucketSettings = map[string]string{
	"java":       rackPartitioner + " linger.ms=100 batch.size=1000000 max.request.size=8000000 buffer.memory=134217728",
	"librdkafka": "linger.ms=50",
	"franz-go":   rackPartitioner + " ProducerLinger=100ms",
}

// zoneCluster has the flags of 'bench zones', and the cluster of one row. A row runs apart, as a case of 'bench sick' does.
type zoneCluster struct {
	sickCluster
	rows, outages, clientSettings string
	groups, tickMs                int
}

func (c *zoneCluster) parse(args []string) error {
	flags := flag.NewFlagSet("zones", flag.ContinueOnError)
	flags.StringVar(&c.binary, "kraftgo", "", "path of the kraftgo binary")
	flags.StringVar(&c.script, "peer", "cluster/tests/e2e/peer", "path of the script that fetches Apache Kafka")
	flags.StringVar(&c.logs, "logs", "", "keep the logs in this directory")
	flags.StringVar(&c.rows, "rows", zoneRows, "each row's setup, and the library of its producers")
	flags.StringVar(&c.outages, "outages", "", "measure instead the pause of consumers whose follower is some of killed,suspended,removed")
	flags.StringVar(&c.victims, "victims", "1,2,3", "with -outages, which brokers are that follower, in turn")
	flags.StringVar(&c.clientSettings, "set", "", "further settings of the producers, as in 'linger.ms=0 acks=1'")
	flags.IntVar(&c.rate, "rate", 20, "MB/s of all producers together")
	flags.IntVar(&c.tickMs, "tick", 12, "milliseconds between the bursts of a producer")
	flags.IntVar(&c.groups, "groups", 3, "how many consumer groups read the topic")
	flags.DurationVar(&c.warmUp, "warm-up", 15*time.Second, "how long to write before anything is measured; Kafka gets 20 s more, for its compiler")
	flags.DurationVar(&c.duration, "for", 20*time.Second, "how long to measure")
	if err := flags.Parse(args); err != nil {
		return err
	}
	switch {
	case c.binary == "":
		return errors.New("give -kraftgo PATH")
	case c.rate < 1 || c.tickMs < 3:
		return errors.New("-rate must be at least 1, and -tick at least 3")
	case os.Getuid() != 0:
		return errors.New("run this as root, since it makes network namespaces")
	}
	return nil
}

// zonesCommand measures the traffic between three zones, and prints a table.
func zonesCommand(args []string) error {
	c := &zoneCluster{sickCluster: sickCluster{sickBench: &sickBench{partitions: 12}, hasRacks: true}}
	if err := c.parse(args); err != nil {
		return err
	}
	prepare, measure := c.prepareTraffic, c.measureTraffic
	if c.outages != "" {
		prepare, measure = c.prepareOutages, c.measureOutage
	}
	if text := os.Getenv(sickCaseVariable); text != "" && os.Getpid() == 1 {
		if err := json.Unmarshal([]byte(text), &c.sickCase); err != nil {
			return err
		}
		return measure()
	}
	cases, err := prepare()
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for _, row := range cases {
		if err := c.runApart(ctx, row); err != nil {
			return fmt.Errorf("%s: %w", row.Condition, err)
		}
	}
	return nil
}

// prepareTraffic installs what the rows need, since their namespaces reach no registry. It prints the head of the table.
func (c *zoneCluster) prepareTraffic() (cases []sickCase, err error) {
	for row := range strings.SplitSeq(c.rows, ",") {
		name, library, _ := strings.Cut(row, ":")
		setup, ok := zoneSetups[name]
		if !ok || bucketSettings[familyOf(library)] == "" {
			return nil, fmt.Errorf("there is no row %q; want rows like %s", row, zoneRows)
		}
		program := "kraftgo"
		if name == "kafka" {
			program = name
			err = c.fetchKafka()
		} else if setup.hasBucket {
			_, err = installClients("minio-server")
		}
		if err == nil && library != "franz-go" {
			_, err = installClients(library)
		}
		if err != nil {
			return nil, err
		}
		cases = append(cases, sickCase{Condition: row, Program: program})
	}
	fmt.Printf(zonesMethod, c.groups, c.duration, bucketDelay)
	return cases, nil
}

// measureTraffic runs a row, and prints it.
func (c *zoneCluster) measureTraffic() error {
	name, library, _ := strings.Cut(c.Condition, ":")
	setup := zoneSetups[name]
	if setup.readsFollowers {
		c.settings = append(c.settings, rackSelector)
	}
	if setup.isTuned {
		c.clientSettings = bucketSettings[familyOf(library)] + " " + c.clientSettings
	}
	start := c.start
	if setup.hasBucket {
		start = c.startWithBucket
	}
	if err := start(); err != nil {
		return err
	}
	load, err := c.startLoad(library, setup.hasKeys)
	if err != nil {
		return err
	}
	if c.Program == "kafka" {
		pause(20 * time.Second)
	}
	pause(c.warmUp)
	before, beforeErr := c.sample(load)
	pause(c.duration)
	after, afterErr := c.sample(load)
	if err := errors.Join(beforeErr, afterErr); err != nil {
		return err
	}
	return c.printTraffic(before, after)
}
