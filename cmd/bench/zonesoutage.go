//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const outagesMethod = `The programs of 'bench libraries' read from a follower that leads none of their partitions. Each broker is that follower in turn, so the
controller and the coordinators are among them. A cell has the longest pause of any partition in seconds: the consumer's, and in brackets the producer's.
"Quick" has the manual's settings for a quick failover.

| follower | broker | Java | quick | librdkafka | quick | franz-go | quick | lost |
|---|---|---|---|---|---|---|---|---|
`

// prepareOutages is prepareTraffic for -outages.
func (c *zoneCluster) prepareOutages() (cases []sickCase, err error) {
	if err := errors.Join(checkChoices(c.outages, "killed", "suspended", "removed"), checkChoices(c.victims, "1", "2", "3")); err != nil {
		return nil, err
	}
	for outage := range strings.SplitSeq(c.outages, ",") {
		for victim := range strings.SplitSeq(c.victims, ",") {
			cases = append(cases, sickCase{Condition: outage, Victim: victim, Program: "kraftgo"})
		}
	}
	fmt.Print(outagesMethod)
	_, err = installClients("java44", "librdkafka")
	return cases, err
}

// measureOutage runs a row of -outages, and prints it.
func (c *zoneCluster) measureOutage() error {
	c.settings = append(c.settings, rackSelector, "cluster.balance.enable=false") // the balancer might make the follower a leader
	if err := c.start(); err != nil {
		return err
	}
	id, _ := strconv.Atoi(c.Victim) // prepareOutages has checked it
	c.victim = c.machines[id-1]
	others := []int32{int32(id%3 + 1), int32((id+1)%3 + 1)}
	topics, records, err := c.startReaders(append(others, int32(id)))
	if err != nil {
		return err
	}
	flow := libraryBench{libraries: topics}
	if err := flow.awaitFlow(records, 0, c.warmUp); err != nil {
		return err
	}
	if err := retryFor(time.Minute, c.checkReadsAreNear); err != nil {
		return err
	}
	began := time.Now()
	switch c.Condition {
	case "killed":
		err = c.victim.process.Process.Kill()
	case "suspended":
		err = c.victim.process.Process.Signal(syscall.SIGSTOP)
	case "removed":
		err = c.reassign(topics, others)
	}
	if err != nil {
		return err
	}
	// A consumer may pause a second time, when its session with a silent coordinator ends.
	if err := flow.awaitFlow(records, 5*time.Second, c.duration); err != nil {
		return err
	}
	fmt.Printf("| %s | %d ", c.Condition, id)
	var f libraryFigures
	for i, r := range records {
		f.add(r, began)
		fmt.Printf("| %.1f (%.1f) ", f.consumer[i].Seconds(), f.producer[i].Seconds())
	}
	fmt.Printf("| %d |\n", f.lost)
	return nil
}

// startReaders starts the program of each column in the victim's zone, with a topic of its own.
func (c *zoneCluster) startReaders(replicas []int32) (topics []string, records []*libraryRecords, _ error) {
	for _, library := range []string{"java44", "librdkafka", "franz-go"} {
		program, err := prepareLibrary(library, "Pauses", c.Dir)
		if err != nil {
			return nil, nil, err
		}
		for i, settings := range []string{"", quickSettings[familyOf(library)]} {
			topic := fmt.Sprint(library, "-", i)
			if err := c.createTopicOn(topic, replicas); err != nil {
				return nil, nil, err
			}
			words := slices.Concat(program, []string{topic, strconv.Itoa(libraryPartitions)}, c.settingsNear(c.victim), strings.Fields(settings))
			r, _, err := startLibrary(words, c.victim.logPipe) // it ends with the row's process
			if err != nil {
				return nil, nil, err
			}
			topics = append(topics, topic)
			records = append(records, r)
		}
	}
	return topics, records, nil
}

// checkReadsAreNear returns an error if a consumer reads from another zone, where the outage would not reach it.
func (c *zoneCluster) checkReadsAreNear() error {
	before, after := map[string]float64{}, map[string]float64{}
	for _, sums := range []map[string]float64{before, after} {
		pause(time.Second)
		for _, m := range c.machines {
			if err := m.addMetrics(sums); err != nil {
				return err
			}
		}
	}
	if name := "kraftgo_cross_rack_consumer_bytes_total"; after[name] > before[name] {
		return errors.New("a consumer does not read from the follower before the outage")
	}
	return nil
}

func (c *zoneCluster) createTopicOn(topic string, replicas []int32) error {
	t := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	for p := range int32(libraryPartitions) {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, t)
	response, err := request.RequestWith(context.Background(), c.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

func (c *zoneCluster) reassign(topics []string, replicas []int32) error {
	var request kadm.AlterPartitionAssignmentsReq
	for _, topic := range topics {
		for p := range int32(libraryPartitions) {
			request.Assign(topic, p, replicas)
		}
	}
	responses, err := kadm.NewClient(c.client).AlterPartitionAssignments(context.Background(), request)
	return errors.Join(err, responses.Error())
}
