package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// commitRaw commits an offset for the first partitions of the topic "t".
func commitRaw(c *rawConn, group int, partitions int32, offset int64) error {
	q := &kmsg.OffsetCommitRequest{Version: 7, Group: fmt.Sprint("g", group), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t"}}}
	for p := range partitions {
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: offset, LeaderEpoch: -1})
	}
	var a kmsg.OffsetCommitResponse
	if err := c.request(q, &a); err != nil {
		return err
	}
	return kerr.ErrorForCode(a.Topics[0].Partitions[0].ErrorCode)
}

// measureCommits lets 50 loops commit one offset at a time, for 1,000 groups in turn.
func measureCommits(b *broker, length time.Duration) (string, error) {
	const loops, groups = 50, 1000
	var result string
	for range 2 { // the first round is the warm-up
		var commits atomic.Int64
		before, err := b.cpu()
		begin := time.Now()
		err = errors.Join(err, inLoops(b.addr, loops, func(i int, c *rawConn) (err error) {
			for ; err == nil && time.Since(begin) < length; i += loops {
				err = retryFor(time.Minute, func() error { return commitRaw(c, i%groups, 1, commits.Load()) })
				commits.Add(1)
			}
			return err
		}))
		after, afterErr := b.cpu()
		if err := errors.Join(err, afterErr); err != nil {
			return "", err
		}
		n := float64(commits.Load())
		result = fmt.Sprintf("%.0f commits/s, %.0f us of CPU each", n/since(begin), (after-before)/n*1e6)
	}
	return result, nil
}

// measureGroupTakeover commits 100 offsets for each of some groups, all at one coordinator, and kills
// it. It measures from the election of the next one until that has answered a commit and a fetch.
func measureGroupTakeover(b *broker, admin *kadm.Client, groups int) (string, error) {
	const loops = 20
	addrs := strings.Split(b.addr, ",") // brokers of both kinds are numbered from 1 on, in this order
	var old int32
	err := retryFor(time.Minute, func() error {
		topics, err := admin.ListTopicsWithInternal(context.Background(), "__consumer_offsets")
		p := topics["__consumer_offsets"].Partitions[0]
		if old = p.Leader; err == nil && len(p.ISR) < len(addrs) {
			return errors.New("the replicas of __consumer_offsets are not in sync")
		}
		return err
	})
	before, cpuErr := b.cpu()
	if err := errors.Join(err, cpuErr); err != nil {
		return "", err
	}
	err = inLoops(addrs[old-1], loops, func(i int, c *rawConn) (err error) {
		for ; err == nil && i < groups; i += loops {
			err = retryFor(time.Minute, func() error { return commitRaw(c, i, 100, 7) })
		}
		return err
	})
	pause(3 * time.Second) // the work in the background belongs to the cost
	after, cpuErr := b.cpu()
	if err := errors.Join(err, cpuErr, syscall.Kill(b.pids[old-1], syscall.SIGKILL)); err != nil {
		return "", err
	}
	next, err := awaitNewCoordinator(addrs[int(old)%len(addrs)], old)
	if err != nil {
		return "", err
	}
	begin := time.Now()
	err = inLoops(addrs[next-1], 1, func(_ int, c *rawConn) error {
		return errors.Join(retryFor(time.Minute, func() error { return commitRaw(c, 0, 1, 8) }), retryFor(time.Minute, func() error { return fetchRaw(c, groups-1) }))
	})
	return fmt.Sprintf("%.0f ms after the election; the commits took %.2f s of CPU", 1000*since(begin), after-before), err
}

// awaitNewCoordinator asks a broker until __consumer_offsets has another leader than old.
func awaitNewCoordinator(addr string, old int32) (next int32, _ error) {
	err := inLoops(addr, 1, func(_ int, c *rawConn) error {
		return retryFor(time.Minute, func() error {
			var a kmsg.MetadataResponse
			if err := c.request(&kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{{Topic: new("__consumer_offsets")}}}, &a); err != nil {
				return err
			}
			if next = a.Topics[0].Partitions[0].Leader; next == old || next < 0 {
				return errors.New("there is no new coordinator")
			}
			return nil
		})
	})
	return next, err
}

// fetchRaw fetches the offsets of a group, which must be 100.
func fetchRaw(c *rawConn, group int) error {
	var a kmsg.OffsetFetchResponse
	if err := c.request(&kmsg.OffsetFetchRequest{Version: 5, Group: fmt.Sprint("g", group)}, &a); err != nil {
		return err
	}
	if len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 100 {
		return errors.Join(errors.New("offsets are missing"), kerr.ErrorForCode(a.ErrorCode))
	}
	return nil
}
