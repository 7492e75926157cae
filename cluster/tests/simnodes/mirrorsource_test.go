//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The source of a mirror has these topics too, with one partition each.
const (
	// A pipeline writes each record of pipeInput to pipeOutput, and commits its offset in the same transaction.
	pipeInput, pipeOutput, pipeGroup = "pipe-in", "pipe-out", "pipe"
	// keysTopic is compacted. Every other record has a new key.
	keysTopic = "keys"
	// uncleanTopic is like keysTopic, with two replicas and unclean elections.
	uncleanTopic = "unclean"
)

// startSourceClients creates these topics and starts their clients. The caller calls stop.
func (d *dataSimulation) startSourceClients() (stop func()) {
	c, err := kgo.NewClient(d.clientOptions(kgo.DisableIdempotentWrite(), kgo.RecordDeliveryTimeout(3*time.Second), kgo.ProducerLinger(0))...)
	if err != nil {
		d.t.Fatal(err)
	}
	for _, topic := range []string{pipeInput, pipeOutput, keysTopic, uncleanTopic} {
		settings, replicas := map[string]*string{}, int16(3)
		if topic == keysTopic || topic == uncleanTopic {
			settings["cleanup.policy"], settings["segment.ms"], settings["min.cleanable.dirty.ratio"] = new("compact"), new("500"), new("0")
		}
		if topic == uncleanTopic {
			settings["unclean.leader.election.enable"], settings["min.insync.replicas"], replicas = new("true"), new("1"), 2
		}
		d.wait(time.Minute, "topic "+topic+" is created", func() bool {
			ctx, cancel := contextFor(operatorTimeout)
			defer cancel()
			_, err := kadm.NewClient(c).CreateTopic(ctx, 1, replicas, settings, topic)
			return err == nil || errors.Is(err, kerr.TopicAlreadyExists)
		})
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, topic := range []string{pipeInput, keysTopic, uncleanTopic} {
		running.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				key := i % 2 * i
				if topic == uncleanTopic && d.addsNoKeys.Load() {
					key = 0
				}
				c.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: fmt.Append(nil, "key", key), Value: fmt.Append(nil, i)}) // an error changes no rule
				d.pause(400 * time.Millisecond)
			}
		})
	}
	running.Go(func() {
		for ; ctx.Err() == nil; d.pause(100 * time.Millisecond) {
			d.runPipeline(ctx)
		}
	})
	return sync.OnceFunc(func() { cancel(); running.Wait(); c.Close() })
}

// runPipeline copies records until an error occurs, or ctx ends. The value of a result is the offset of its input.
func (d *dataSimulation) runPipeline(ctx context.Context) {
	s, err := kgo.NewGroupTransactSession(d.clientOptions(kgo.TransactionalID(pipeGroup), kgo.TransactionTimeout(5*time.Second), kgo.ConsumerGroup(pipeGroup),
		kgo.ConsumeTopics(pipeInput), kgo.SessionTimeout(6*time.Second), kgo.RebalanceTimeout(6*time.Second), kgo.FetchMaxWait(500*time.Millisecond))...)
	if err != nil {
		d.addFailure("could not create the client of the pipeline: %v", err)
		return
	}
	defer s.Close()
	for err == nil && ctx.Err() == nil {
		var results []*kgo.Record
		s.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			results = append(results, &kgo.Record{Topic: pipeOutput, Value: fmt.Append(nil, r.Offset)})
		})
		if len(results) == 0 {
			d.pause(100 * time.Millisecond)
		} else if err = s.Begin(); err == nil {
			bounded, cancel := contextFor(10 * time.Second)
			if err = s.ProduceSync(bounded, results...).FirstErr(); err == nil {
				_, err = s.End(bounded, kgo.TryCommit)
			}
			cancel()
		}
	}
}

// electUncleanly lets the follower of uncleanTopic miss some records, and then lead.
func electUncleanly(d *dataSimulation, _ *simNode) func() {
	image := d.newest()
	if image == nil || image.Topic(uncleanTopic) == nil {
		return nil
	}
	p := &image.Topic(uncleanTopic).Partitions[0]
	nodeOf := func(isLeader bool) *simNode {
		i := slices.IndexFunc(d.nodes, func(x *simNode) bool {
			n := x.currentProcess()
			return x.ready() && n != nil && slices.Contains(p.Replicas, n.Dir().Broker) && (n.Dir().Broker == p.Leader) == isLeader
		})
		if i < 0 {
			return nil
		}
		return d.nodes[i]
	}
	leader, follower := nodeOf(true), nodeOf(false)
	if leader == nil || follower == nil || len(p.ISR) != 2 {
		return nil
	}
	d.addsNoKeys.Store(d.random.IntN(4) > 0) // then the copy has no key too many, and only lacks some
	follower.kill()
	d.pause(d.between(3*time.Second, 6*time.Second))
	leader.kill()
	d.addsNoKeys.Store(false)
	follower.start(asMember)
	d.pause(5 * time.Second)
	return func() { leader.start(asMember) }
}

// leaderOf returns the node of the second cluster that leads the first partition of a topic, or nil.
func (m *simMirror) leaderOf(topic string) *simNode {
	image := m.newest()
	if image == nil || image.Topic(topic) == nil {
		return nil
	}
	return m.nodeOf(image.Topic(topic).Partitions[0].Leader)
}

// drawWhim returns a whim for all topics, or for one of those above.
func (m *simMirror) drawWhim(name string) *sourceWhim {
	w, topic := &sourceWhim{name: name}, []string{"", pipeOutput, keysTopic}[m.random.IntN(3)]
	if image := m.source.newest(); image != nil && image.Topic(topic) != nil {
		w.topic = image.Topic(topic).ID
	}
	return w
}

// checkPipeline checks after a failover of its topics that the pipeline skips no input, unless it was warned.
func (m *simMirror) checkPipeline(ctx context.Context, warnings []string) error {
	offsets, err := kadm.NewClient(m.client).FetchOffsets(ctx, pipeGroup)
	if err != nil {
		return err
	}
	output, err := readCommitted(ctx, m.client, pipeOutput, 0)
	if err != nil || strings.Contains(fmt.Sprint(warnings), pipeOutput) {
		return err
	}
	isDone := map[string]bool{}
	for _, text := range output.records {
		isDone[text] = true
	}
	next := offsets[pipeInput][0].At
	for offset := range next {
		if !isDone[fmt.Sprint("=", offset)] {
			m.addFailure("after a failover with the warnings %q, the pipeline goes on at input %d, and input %d has no result", warnings, next, offset)
			break
		}
	}
	return offsets.Error()
}
