package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// unbalance puts all partitions on the same brokers with the same leader, and leaves the rest to the
// balancer, which it turns on with a short delay.
func unbalance(ctx context.Context, w *Workload, random *rand.Rand) error {
	all, err := w.placements(ctx)
	if err != nil {
		return err
	}
	brokers := shuffled(random, w.brokers())
	var plan kadm.AlterPartitionAssignmentsReq
	var topics []string
	for _, p := range all {
		plan.Assign(p.Topic, p.Partition, brokers[:min(3, len(brokers))])
		if !slices.Contains(topics, p.Topic) {
			topics = append(topics, p.Topic)
		}
	}
	_, err = w.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "balance", Value: new("always")}}, topics...)
	if err := errors.Join(err, w.enableBalancer(ctx, true), w.assign(ctx, plan)); err != nil {
		return err
	}
	backoff.Sleep(w.operators.ctx, milliseconds(random, 2000, 9000)) // it stands still while an operator moves partitions
	return nil
}

func (w *Workload) enableBalancer(ctx context.Context, on bool) error {
	w.options.Note("balancer: %t", on)
	responses, err := w.admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{
		{Name: "cluster.balance.enable", Value: new(strconv.FormatBool(on))}, {Name: "cluster.balance.delay.ms", Value: new("0")},
	})
	if err != nil || len(responses) != 1 {
		return errors.Join(err, errNotPossible)
	}
	return responses[0].Err
}
