//go:build linux

package main

import (
	"context"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// measureIdle creates a topic, and then measures the cluster. The parameter settle is the time
// between the two, and the parameter measure is how long the measurement takes. measureIdle returns
// which share of one core the cluster uses, and the cluster's memory in bytes.
func measureIdle(b *broker, partitions int, replicas int16, settle, measure time.Duration) (share float64, pss int64, err error) {
	c, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(b.addr, ",")...))
	if err != nil {
		return 0, 0, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err = kadm.NewClient(c).CreateTopic(ctx, int32(partitions), replicas, nil, "idle")
	c.Close()
	if err != nil {
		return 0, 0, err
	}
	pause(settle)
	before, err := b.cpu()
	if err != nil {
		return 0, 0, err
	}
	begin := time.Now()
	pause(measure)
	after, err := b.cpu()
	if err != nil {
		return 0, 0, err
	}
	share = (after - before) / since(begin)
	pss, err = b.resident()
	return share, pss, err
}
