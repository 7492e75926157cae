//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

// All groups read the topic orders, each at other offsets. Each also reads a topic of its own, with one
// partition, one record, a subject and an ACL.
const (
	ordersPartitions = 6
	ordersRecords    = 5000 // in each partition
	orderBytes       = 430
)

// readCluster is three nodes that clients reach only through a link.
type readCluster struct {
	binary, dir, address string
	link                 *distantLink
	nodes                []*node
	client               *kgo.Client
	size                 int // how many topics and groups it has
}

func startReadCluster(binary string) (_ *readCluster, err error) {
	c := &readCluster{binary: binary, link: &distantLink{countsFrames: true}}
	if c.dir, err = os.MkdirTemp("", "reading-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.stop()
		}
	}()
	listeners, err := freeAddresses(3)
	if err != nil {
		return nil, err
	}
	for i, listener := range listeners {
		if c.address, err = c.link.relayTo(listener); err != nil {
			return nil, err
		}
		n := &node{dir: fmt.Sprint(c.dir, "/node", i), log: fmt.Sprint(c.dir, "/node", i, ".log")}
		args := []string{"init"}
		if i > 0 {
			args = []string{"join", "--seed", c.nodes[0].gossip}
		}
		if err := n.start(binary, append(args, "--client", listener, "--advertise", c.address, "--internal", "127.0.0.1:0", "--gossip", "127.0.0.1:0",
			"--set", "cluster.acls=enforced", "--set", "super.users=User:ANONYMOUS")...); err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, n)
	}
	c.client, err = kgo.NewClient(kgo.SeedBrokers(c.address), kgo.ClientID("bench"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return nil, err
	}
	if err := c.fillOrders(); err != nil {
		return nil, err
	}
	return c, c.addSingleItems()
}

func (c *readCluster) stop() {
	if c.client != nil {
		c.client.Close()
	}
	for _, n := range c.nodes {
		_ = n.child.Kill() // its data is removed
	}
	c.link.close()
	os.RemoveAll(c.dir)
}

func (c *readCluster) exportFile() string { return filepath.Join(c.dir, "cluster.yaml") }

func (c *readCluster) schemaFile() string { return filepath.Join(c.dir, "schema.avsc") }

// addSingleItems adds a share group with a dead letter topic, a transactional id, and an earlier version of the first subject.
func (c *readCluster) addSingleItems() error {
	ctx, cancel := context.WithTimeout(context.Background(), nodeLimit)
	defer cancel()
	if err := os.WriteFile(c.schemaFile(), []byte(`{"type":"record","name":"R0","fields":[{"name":"id","type":"long","default":0}]}`), 0o600); err != nil {
		return err
	}
	for _, job := range []string{
		"schema register topic-0-value SCHEMA", "topic create dlq.orders --config errors.deadletterqueue.group.enable=true",
		"group reset queue --share --topic orders --to start --yes", "config set group queue errors.deadletterqueue.topic.name=dlq.orders",
	} {
		if err := c.runCommand(ctx, job, io.Discard); err != nil {
			return fmt.Errorf("%s: %w", job, err)
		}
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.address), kgo.TransactionalID("bench"))
	if err != nil {
		return err
	}
	defer producer.Close()
	_, _, err = producer.ProducerID(ctx)
	return err
}

func numbered(prefix string, from, end int) (names []string) {
	for i := from; i < end; i++ {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

func (c *readCluster) fillOrders() error {
	ctx, cancel := context.WithTimeout(context.Background(), nodeLimit)
	defer cancel()
	err := retryFor(readingLimit, func() error { // until all nodes have joined
		_, err := kadm.NewClient(c.client).CreateTopic(ctx, ordersPartitions, 3, nil, "orders")
		return err
	})
	if err != nil {
		return err
	}
	random := rand.NewChaCha8([32]byte{})
	records := make([]*kgo.Record, ordersPartitions*ordersRecords)
	for i := range records {
		records[i] = &kgo.Record{Topic: "orders", Partition: int32(i % ordersPartitions), Value: make([]byte, orderBytes)}
		_, _ = random.Read(records[i].Value) // returns no error
	}
	return c.client.ProduceSync(ctx, records...).FirstErr()
}

// grow adds topics, groups and subjects up to a size, and exports the cluster.
func (c *readCluster) grow(size int) error {
	ctx, cancel := context.WithTimeout(context.Background(), nodeLimit)
	defer cancel()
	admin := kadm.NewClient(c.client)
	for names := range slices.Chunk(numbered("topic-", c.size, size), 500) {
		created, err := admin.CreateTopics(ctx, 1, 3, nil, names...)
		if err = errors.Join(err, created.Error()); err != nil {
			return err
		}
		var records []*kgo.Record
		for _, name := range names {
			records = append(records, &kgo.Record{Topic: name, Value: make([]byte, orderBytes)})
		}
		if err := c.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		var acls []access.ACL
		for _, name := range names {
			granted, err := syntax.ACLWords{Words: []string{strings.Replace(name, "topic", "user", 1), "read", "topic", name}}.ACLs()
			if err != nil {
				return err
			}
			acls = append(acls, granted...)
		}
		if err := access.AddACLs(ctx, operate.NewClient(c.client), acls...); err != nil {
			return err
		}
		c.client.PurgeTopicsFromClient(names...) // or the client would ask for their metadata during a measurement
	}
	registry := subjects.Through(c.client).Client()
	var calls errgroup.Group
	calls.SetLimit(16)
	for i := c.size; i < size; i++ {
		calls.Go(func() error {
			topic := fmt.Sprint("topic-", i)
			var offsets kadm.Offsets
			offsets.AddOffset(topic, 0, 0, -1)
			for p := range int32(ordersPartitions) {
				offsets.AddOffset("orders", p, int64(i*97%ordersRecords), -1)
			}
			if err := retryFor(readingLimit, func() error { return admin.CommitAllOffsets(ctx, fmt.Sprint("group-", i), offsets) }); err != nil {
				return err
			}
			schema := subjects.Schema{Text: fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"id","type":"long"}]}`, i)}
			_, err := registry.Register(ctx, topic+"-value", schema, false)
			return err
		})
	}
	if err := calls.Wait(); err != nil {
		return err
	}
	c.size = size
	file, err := os.Create(c.exportFile())
	if err != nil {
		return err
	}
	return errors.Join(c.runCommand(ctx, "export", file), file.Close(), c.runCommand(ctx, "cluster health --wait 5m", os.Stderr))
}
