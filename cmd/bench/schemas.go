//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// schemasCommand measures the schema registry with many schemas, and the validation of records.
func schemasCommand(args []string) error {
	flags := flag.NewFlagSet("schemas", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	count := flags.Int("schemas", 100_000, "schemas in the registry")
	runs := flags.Int("runs", 5, "kills of the leader, and runs of each validation")
	parts := flags.String("parts", "registry,validation", "what to measure")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *runs < 1 || *count < versionsPerSubject {
		return fmt.Errorf("want at least one run, and %d schemas", versionsPerSubject)
	}
	dir, err := os.MkdirTemp("", "schemas-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if strings.Contains(*parts, "registry") {
		err = measureRegistry(*binary, dir+"/n", *count, *runs)
	}
	if err == nil && strings.Contains(*parts, "validation") {
		err = measureValidation(*binary, dir+"/v", *runs)
	}
	return err
}

const versionsPerSubject = 5

// evolvedSchema returns a version of an Avro record of about 700 bytes.
func evolvedSchema(subject, version int) subjects.Schema {
	var fields []string
	for i := range 8 + version {
		fields = append(fields, fmt.Sprintf(`{"name":"field%d","type":["null","string"],"default":null}`, i))
	}
	return subjects.Schema{Text: fmt.Sprintf(`{"type":"record","name":"Event%d","fields":[%s]}`, subject, strings.Join(fields, ","))}
}

func registryOf(n *node) *subjects.Client {
	c, _ := subjects.New(subjects.Options{URLs: []string{"http://" + n.registry}}) // the address is valid
	return c
}

func measureRegistry(binary, dir string, count, runs int) (err error) {
	nodes, err := startNodes(binary, dir, numberedDirs(dir, 3))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopNodes(nodes)) }()
	ctx, begin := context.Background(), time.Now()
	for first := 0; first < count; first += 500 {
		var q subjects.Import
		for i := first; i < min(first+500, count); i++ {
			subject, version := i/versionsPerSubject, i%versionsPerSubject+1
			q.Versions = append(q.Versions, subjects.Version{Subject: fmt.Sprint("s", subject), Number: int32(version), ID: int32(i + 1), Schema: evolvedSchema(subject, version)})
		}
		if err := registryOf(nodes[0]).Do(ctx, http.MethodPost, "/kraftgo/import", q, nil); err != nil {
			return err
		}
	}
	fmt.Printf("| with %d schemas | |\n|---|---|\n| their import | %.0f s |\n", count, time.Since(begin).Seconds())
	leader, _, err := registryLeader(nodes)
	if err != nil {
		return err
	}
	all := &broker{}
	for _, n := range nodes {
		all.pids = append(all.pids, n.cmd.Process.Pid)
	}
	other := nodes[(leader+1)%3]
	for _, c := range []struct {
		name string
		node *node
		ids  int
	}{{"one of 1,000 ids", other, min(count, 1000)}, {"any id, at the leader", nodes[leader], count}, {"any id, at another node", other, count}} {
		cost, err := all.lookupCost(registryOf(c.node), c.ids)
		if err != nil {
			return err
		}
		fmt.Printf("| lookup of %s: CPU of all nodes | %.0f us |\n", c.name, cost)
	}
	var times []float64
	client := registryOf(other)
	for i := range min(1000, count/versionsPerSubject) {
		begin := time.Now()
		if _, err := client.Register(ctx, fmt.Sprint("s", i), evolvedSchema(i, versionsPerSubject+1), false); err != nil {
			return err
		}
		times = append(times, time.Since(begin).Seconds()*1000)
	}
	slices.Sort(times)
	fmt.Printf("| registration at another node: median / p99 | %.1f / %.1f ms |\n", times[len(times)/2], times[len(times)*99/100])
	for run := range runs {
		if err := killRegistryLeader(binary, nodes, run); err != nil {
			return err
		}
	}
	return nil
}

// registryLeader waits until the registry has three replicas in sync, and returns the indexes of its leader and of the controller.
func registryLeader(nodes []*node) (leader, controller int, err error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(nodes[0].client), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return 0, 0, err
	}
	defer client.Close()
	const topic = "__kraftgo_schemas"
	index := func(id int32) int { return slices.IndexFunc(nodes, func(n *node) bool { return n.id == id }) }
	for range 300 {
		m, err := kadm.NewClient(client).Metadata(context.Background(), topic)
		quorum, quorumErr := operate.NewClient(client).Quorum(context.Background())
		if p := m.Topics[topic].Partitions[0]; err == nil && quorumErr == nil && len(p.ISR) == 3 && quorum.CountVoters() == 3 {
			return index(p.Leader), index(quorum.Leader), nil
		}
		pause(200 * time.Millisecond)
	}
	return 0, 0, errors.New("the registry has not got three replicas in sync")
}

// lookupCost returns the microseconds of CPU for a lookup of a random id, with four callers.
func (b *broker) lookupCost(c *subjects.Client, ids int) (float64, error) {
	const callers, each = 4, 15_000
	before, err := b.cpu()
	var group errgroup.Group
	for range callers {
		group.Go(func() error {
			for range each {
				if _, err := c.Schema(context.Background(), int32(1+rand.IntN(ids))); err != nil {
					return err
				}
			}
			return nil
		})
	}
	err = errors.Join(err, group.Wait())
	after, afterErr := b.cpu()
	return (after - before) * 1e6 / (callers * each), errors.Join(err, afterErr)
}

func killRegistryLeader(binary string, nodes []*node, run int) error {
	pause(5 * time.Second) // the node that has come back settles
	leader, controller, err := registryLeader(nodes)
	if err != nil {
		return err
	}
	victim, client, begin := nodes[leader], registryOf(nodes[(leader+1)%3]), time.Now()
	if err := victim.end(syscall.SIGKILL); err != nil {
		return err
	}
	if _, err := client.Register(context.Background(), fmt.Sprint("after-", run), evolvedSchema(1_000_000+run, 1), false); err != nil {
		return err
	}
	fmt.Printf("| from kill -9 of the leader (the controller too: %v) to the end of the next registration | %.0f ms |\n", leader == controller, time.Since(begin).Seconds()*1000)
	return victim.start(binary, "start")
}
