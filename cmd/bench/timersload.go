//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/replication/schedule"
)

// timerLoad schedules timers, and compares what a consumer of their target gets with the contract.
type timerLoad struct {
	topic              string
	producer, consumer *kgo.Client
	consuming          sync.WaitGroup

	mu           sync.Mutex
	timers       []sentTimer // by their keys
	late         []time.Duration
	latestAppend time.Duration // by the timestamps in the target
	failure      error
}

type sentTimer struct {
	due                     time.Time
	isCanceled, isDelivered bool
	isCancelLate            bool // it was acknowledged only after the due time, so either may win
}

func timerSettings(target, state string) map[string]*string {
	return map[string]*string{config.ScheduleTarget: &target, config.ScheduleState: &state}
}

var timerValues = sync.OnceValue(func() [][]byte { return manyRandomValues(100, 4096) })

func timerRecord(topic string, number int, due time.Time) *kgo.Record {
	values := timerValues()
	return &kgo.Record{Topic: topic, Key: strconv.AppendInt(nil, int64(number), 10), Value: values[number%len(values)], Headers: []kgo.RecordHeader{
		{Key: schedule.HeaderID, Value: []byte("timeout")}, {Key: schedule.HeaderAt, Value: strconv.AppendInt(nil, due.UnixMilli(), 10)},
	}}
}

func (b *timersBench) startTimerLoad(target string, partitions int32) (*timerLoad, error) {
	return b.startTimerLoadIn(config.ScheduleActive, target, partitions)
}

func (b *timersBench) startTimerLoadIn(state, target string, partitions int32) (l *timerLoad, err error) {
	l = &timerLoad{topic: config.SchedulePrefix + target, producer: b.client}
	admin := kadm.NewClient(b.client)
	_, targetErr := admin.CreateTopic(context.Background(), partitions, 3, nil, target)
	_, err = admin.CreateTopic(context.Background(), -1, -1, timerSettings(target, state), l.topic)
	if err := errors.Join(targetErr, err, b.awaitIdle()); err != nil {
		return nil, err
	}
	if l.consumer, err = b.newClient(kgo.ConsumeTopics(target)); err != nil {
		return nil, err
	}
	l.consuming.Go(func() {
		for fetches := (kgo.Fetches{}); !fetches.IsClientClosed(); fetches = l.consumer.PollFetches(context.Background()) {
			fetches.EachRecord(l.noteDelivery)
		}
	})
	return l, nil
}

func (b *timersBench) resume(topic string) error {
	responses, err := kadm.NewClient(b.client).AlterTopicConfigs(context.Background(), []kadm.AlterConfig{{Name: config.ScheduleState, Value: new(config.ScheduleActive)}}, topic)
	if err != nil {
		return err
	}
	return responses[0].Err
}

func (l *timerLoad) close() {
	l.consumer.Close()
	l.consuming.Wait()
}

func (l *timerLoad) noteFailure(_ *kgo.Record, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failure = cmp.Or(l.failure, err)
}

func (l *timerLoad) noteDelivery(r *kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	number, _ := strconv.Atoi(string(r.Key)) // timerRecord has made it
	t := &l.timers[number]
	late := time.Since(t.due)
	if late < 0 || t.isDelivered {
		l.failure = cmp.Or(l.failure, fmt.Errorf("timer %d arrives %s after its due time; has it arrived before: %t", number, late, t.isDelivered))
	}
	t.isDelivered = true
	l.late = append(l.late, late)
	l.latestAppend = max(l.latestAppend, r.Timestamp.Sub(t.due))
}

func (l *timerLoad) deliveries() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.late)
}

// schedule sends a timer, and with isCanceled also its cancellation, a second later.
func (l *timerLoad) schedule(due time.Time, isCanceled bool) {
	l.mu.Lock()
	number := len(l.timers)
	l.timers = append(l.timers, sentTimer{due: due.Truncate(time.Millisecond), isCanceled: isCanceled, isCancelLate: true})
	l.mu.Unlock()
	l.producer.Produce(context.Background(), timerRecord(l.topic, number, due), l.noteFailure)
	if !isCanceled {
		return
	}
	time.AfterFunc(time.Second, func() {
		cancel := timerRecord(l.topic, number, due)
		cancel.Headers[1] = kgo.RecordHeader{Key: schedule.HeaderCancel, Value: []byte("true")}
		l.producer.Produce(context.Background(), cancel, func(r *kgo.Record, err error) {
			l.noteFailure(r, err)
			l.mu.Lock()
			defer l.mu.Unlock()
			l.timers[number].isCancelLate = !time.Now().Before(l.timers[number].due)
		})
	})
}

// schedulePaced sends 1,000 timers per second.
func (l *timerLoad) schedulePaced(delay time.Duration, cancelsAThird bool, isOver func() bool) {
	for next := time.Now(); !isOver(); pause(time.Until(next)) {
		for range 10 {
			l.schedule(next.Add(delay), cancelsAThird && rand.IntN(3) == 0)
			next = next.Add(time.Millisecond)
		}
	}
}

// finish waits for all timers, and returns the percentiles of how late they were.
func (l *timerLoad) finish() (late result, _ error) {
	// A canceled timer would arrive with the last one, and a repeated one before the confirmation of that.
	pause(time.Until(l.timers[len(l.timers)-1].due) + 2*time.Second)
	err := retryFor(time.Minute, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for number, t := range l.timers {
			if t.isCanceled == t.isDelivered && !(t.isCanceled && t.isCancelLate) {
				return fmt.Errorf("timer %d is lost, or has arrived though it was canceled: %+v", number, t)
			}
		}
		return nil
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := errors.Join(l.failure, err); err != nil {
		return late, err
	}
	late.setPercentiles(l.late)
	return late, nil
}
