//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/replication/schedule"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// undeletedTimers are those of a schedule topic that was deleted while it delivered, and has come back whole.
type undeletedTimers struct {
	target string
	acked  []string // their values
}

// undeleteTimers deletes and undeletes one schedule topic after another. Their targets stay.
func (b *simBackup) undeleteTimers(ctx context.Context) {
	u := &undeleter{simBackup: b, random: rand.New(rand.NewPCG(b.seed, 19)), admin: b.newClient()}
	defer u.admin.Close()
	for number := 0; ctx.Err() == nil; number++ {
		target := fmt.Sprint("reminded-", number)
		u.topic = config.SchedulePrefix + target
		u.create(ctx, target, nil)
		u.create(ctx, u.topic, map[string]*string{config.ScheduleTarget: &target})
		id, ok := u.awaitTopic(ctx)
		if !ok {
			return
		}
		acked := u.writeTimers(ctx)
		u.pause(time.Duration(u.random.IntN(int(undeletedDelay))))
		if r, ok := u.deleteAndUndelete(ctx, id); ok && !r.IsIncomplete {
			b.undeletedTimers = append(b.undeletedTimers, undeletedTimers{target, acked})
			u.activate(ctx, u.admin, u.topic)
		}
	}
}

// undeletedDelay bounds the delays of the timers, and the time until the deletion. So some are delivered by then.
const undeletedDelay = 500 * time.Millisecond

// writeTimers returns the values that were acknowledged.
func (u *undeleter) writeTimers(ctx context.Context) (acked []string) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	producer := u.newClient()
	defer producer.Close()
	defer context.AfterFunc(ctx, producer.Close)() // an idempotent producer outlives its context
	var records []*kgo.Record
	for i := range 30 {
		after := kgo.RecordHeader{Key: schedule.HeaderAfter, Value: fmt.Append(nil, u.random.Int64N(undeletedDelay.Milliseconds()))}
		records = append(records, &kgo.Record{Topic: u.topic, Value: []byte(strconv.Itoa(i)), Headers: []kgo.RecordHeader{after}})
	}
	for _, r := range producer.ProduceSync(ctx, records...) {
		if r.Err == nil {
			acked = append(acked, string(r.Record.Value))
		}
	}
	return acked
}

// activate lets a restored schedule topic deliver.
func (b *simBackup) activate(ctx context.Context, client *kgo.Client, topic string) {
	b.repeat(ctx, func(ctx context.Context) bool {
		return operate.NewClient(client).ChangeSettings(ctx, topicResource(topic), []operate.SettingChange{{Name: config.ScheduleState}}) == nil
	})
}

// checkUndeletedTimers checks that each target has each acknowledged timer, and none twice. The faults have ended.
func (b *simBackup) checkUndeletedTimers() {
	client := b.newClient()
	defer client.Close()
	for _, u := range b.undeletedTimers {
		ctx, cancel := contextFor(time.Minute)
		topic := config.SchedulePrefix + u.target
		b.activate(ctx, client, topic)
		var status *operate.Schedule
		values := map[int64]string{} // by offset
		isDelivered := b.repeat(ctx, func(ctx context.Context) bool {
			topics, _ := kadm.NewClient(client).ListTopics(ctx, topic) // without them, there is no status
			status, _ = operate.NewClient(client).Schedule(ctx, topics[topic])
			return status != nil && len(status.Missing) == 0 && status.Pending == 0 && status.Partitions[0].Unconfirmed == 0
		}) && b.readTopic(ctx, backupstatus.TopicRestore{Topic: u.target}, func(r *batch.Record) { values[int64(r.Offset)] = string(r.Value) })
		if cancel(); !isDelivered {
			b.addFailure("the undeleted %s does not deliver its timers: its status is %+v", topic, status)
			return
		}
		counts := map[string]int{}
		for _, value := range values {
			if counts[value]++; counts[value] == 2 {
				b.addFailure("the undeleted %s has delivered timer %s twice: %v", topic, value, values)
				return
			}
		}
		if i := slices.IndexFunc(u.acked, func(value string) bool { return counts[value] == 0 }); i >= 0 {
			b.addFailure("the undeleted %s has not delivered timer %s: %v", topic, u.acked[i], values)
			return
		}
		b.count("schedule topics undeleted")
	}
}
