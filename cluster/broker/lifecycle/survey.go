package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// replicaReport is what one broker has answered in a survey.
type replicaReport struct {
	broker     *metadata.BrokerInfo
	partitions []wire.TopicIDPartition
	states     []control.ReplicaState // of the first partitions; of all, unless err is set
	err        error
	isAbsent   bool // the broker is fenced, and no process of it answers
}

func (r replicaReport) key(i int) control.SurveyKey {
	return control.SurveyKey{Partition: r.partitions[i], Broker: r.broker.Broker, Epoch: r.broker.Epoch}
}

func (r replicaReport) addTo(s control.SurveyResults) {
	for i, state := range r.states {
		s[r.key(i)] = state
	}
}

// giveUp marks all replicas of the report as unresponsive in s.
func (r replicaReport) giveUp(s control.SurveyResults) {
	for i := range r.partitions {
		s[r.key(i)] = control.ReplicaState{Unresponsive: true}
	}
}

func byBroker(questions []control.Question) map[wire.BrokerID][]wire.TopicIDPartition {
	requests := map[wire.BrokerID][]wire.TopicIDPartition{}
	for _, q := range questions {
		for _, id := range q.Brokers {
			requests[id] = append(requests[id], q.Partition)
		}
	}
	return requests
}

// askBrokers requests the states of replicas from several brokers at the same time.
func (l *Supervisor) askBrokers(ctx context.Context, m *metadata.Image, requests map[wire.BrokerID][]wire.TopicIDPartition) []replicaReport {
	var reports []replicaReport
	for id, partitions := range requests {
		reports = append(reports, replicaReport{broker: m.Broker(id), partitions: partitions})
	}
	var running sync.WaitGroup
	for i := range reports {
		running.Go(func() { reports[i].err = l.askBroker(ctx, m.Index(), &reports[i]) })
	}
	running.Wait()
	return reports
}

// askBroker fills in a report. The broker first applies the metadata up to the index, so it has
// stopped following the former leaders of partitions that have none there.
func (l *Supervisor) askBroker(ctx context.Context, index wire.Index, r *replicaReport) error {
	await := func(index wire.Index) error {
		ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
		defer cancel()
		return l.opts.AwaitMetadata(ctx, r.broker, index)
	}
	if r.broker.Fenced {
		// A node answers this while it still opens its logs.
		if err := await(1); err != nil {
			r.isAbsent = true
			return err
		}
	}
	if err := await(index); err != nil {
		return err
	}
	for part := range slices.Chunk(r.partitions, maxReplicasPerRequest) {
		bounded, cancel := context.WithTimeout(ctx, surveyTimeout)
		states, err := l.opts.ReplicaStates(bounded, r.broker, part)
		cancel()
		if err != nil {
			return err
		}
		if len(states) != len(part) {
			return fmt.Errorf("the response has %d replicas, want %d", len(states), len(part))
		}
		r.states = append(r.states, states...)
	}
	return nil
}
