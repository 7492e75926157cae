package lag

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// testImage returns the metadata of three brokers, of which broker 3 is fenced. The topics "a" and
// "b" have the partitions 0 to 3. Broker p+1 leads partition p of each topic, except that partition
// 3 has no leader.
func testImage() *metadata.Image {
	var records []metadata.Record
	for id := range wire.BrokerID(3) {
		records = append(records, &metadata.RegisterBroker{Broker: id + 1, Directory: wire.UUID{byte(id + 1)}}, &metadata.BrokerState{Broker: id + 1, Fenced: id == 2})
	}
	for i, name := range []string{"a", "b"} {
		id := wire.TopicID{byte(i + 1)}
		records = append(records, &metadata.TopicRecord{ID: id, Name: name})
		for p, leader := range []wire.BrokerID{1, 2, 3, wire.NoBroker} {
			records = append(records, &metadata.PartitionRecord{Topic: id, Partition: wire.Partition(p), Leader: leader, Replicas: []wire.BrokerID{1}, ISR: []wire.BrokerID{1}})
		}
	}
	return metadata.NewState().Image().With(records...)
}

// testOptions returns the options of broker 1. In each partition, a record was written each second
// since 1970. So the offset of a record is also its time in seconds.
func testOptions(committed ...groups.CommittedOffset) Options {
	image := testImage()
	unread := func(offsets []replica.PartitionOffset) (out []replica.Unread) {
		for _, p := range offsets {
			now := time.Now().Unix()
			u := replica.Unread{Records: now - int64(p.Offset), Since: wire.NoTimestamp}
			if u.Records > 0 {
				u.Since = wire.Timestamp(p.Offset * 1000)
			}
			out = append(out, u)
		}
		return out
	}
	return Options{
		Broker: 1, Image: func() *metadata.Image { return image }, Stopping: context.Background(),
		Committed: func(context.Context) ([]groups.CommittedOffset, error) { return committed, nil },
		Local:     unread,
		Remote: func(_ context.Context, b *metadata.BrokerInfo, offsets []replica.PartitionOffset) ([]replica.Unread, error) {
			if b.Broker != 2 {
				return nil, errors.New("only broker 2 answers")
			}
			return unread(offsets), nil
		},
	}
}

// The lag of a group in a topic has the number of unread records in all partitions together, and
// the age of the oldest one. A partition does not count if it has no leader, or if its leader does
// not answer. If a group has committed offsets only for partitions that do not count, there is no
// result for this group and topic.
func TestLagsByGroupAndTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := wire.Offset(time.Now().Unix())
		m := New(testOptions(
			groups.CommittedOffset{Group: "g", Topic: "a", Partition: 0, Offset: now - 10},
			groups.CommittedOffset{Group: "g", Topic: "a", Partition: 1, Offset: now - 30},
			groups.CommittedOffset{Group: "g", Topic: "a", Partition: 2, Offset: now - 500},
			groups.CommittedOffset{Group: "g", Topic: "b", Partition: 1, Offset: now},
			groups.CommittedOffset{Group: "h", Topic: "b", Partition: 1, Offset: now - 7},
			groups.CommittedOffset{Group: "h.sent-letters", Topic: "b", Partition: 1, Offset: now - 7},
			groups.CommittedOffset{Group: "i", Topic: "b", Partition: 3, Offset: now - 7},
			groups.CommittedOffset{Group: "i", Topic: "deleted", Partition: 0, Offset: 1},
		))
		want := []Lag{{Group: "g", Topic: "a", Records: 40, Behind: backlog.Oldest{Age: 30 * time.Second}}, {Group: "g", Topic: "b"}, {Group: "h", Topic: "b", Records: 7, Behind: backlog.Oldest{Age: 7 * time.Second}}}
		if got := m.Lags(); !slices.Equal(got, want) {
			t.Errorf("the lags are %v, want %v", got, want)
		}
	})
}

// After a measurement, a Monitor does not measure for a hundred times as long as the measurement
// took, even if Lags is called all the time. If a measurement is slow, Lags waits for maxWait, and
// then returns the lags from before.
func TestMeasurementsAreRare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := testOptions()
		measurementTime, measured := 3*time.Second, 0
		o.Committed = func(context.Context) ([]groups.CommittedOffset, error) {
			<-time.After(measurementTime)
			measured++
			one := []groups.CommittedOffset{{Group: "g", Topic: "a", Offset: wire.Offset(time.Now().Unix() - 5)}}
			return slices.Repeat(one, 1+int(measurementTime/workPerOffset)), nil
		}
		m := New(o)
		begun := time.Now()
		if got := m.Lags(); got != nil || time.Since(begun) != maxWait {
			t.Errorf("a slow measurement returned %v after %s, want nothing after %s", got, time.Since(begun), maxWait)
		}
		for time.Since(begun) < (1+restFactor)*measurementTime-time.Second {
			<-time.After(time.Second)
			m.Lags()
		}
		synctest.Wait()
		if measured != 1 {
			t.Errorf("%d measurements of %s in %s, want 1", measured, measurementTime, time.Since(begun))
		}
		<-time.After(time.Second)
		measurementTime = 0 // from now on
		if got := m.Lags(); len(got) != 1 || measured != 2 {
			t.Errorf("the lags are %v after %d measurements, want those of the second one", got, measured)
		}
	})
}

// Assigned partitions without an offset are counted apart, and each once. A client may assign
// partitions that do not exist.
func TestPartitionsWithoutAnOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now().Unix()
		assign := func(group, topic string, partitions ...int32) groups.Assignment {
			a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: partitions}}}
			return groups.Assignment{Group: group, Data: a.AppendTo(nil)}
		}
		o := testOptions(groups.CommittedOffset{Group: "g", Topic: "a", Offset: wire.Offset(now - 10)})
		o.Assignments = func() []groups.Assignment {
			return []groups.Assignment{assign("g", "a", 0, 1), assign("h", "a", 0, 1, 1, 3, -1, 99), assign("h", "gone", 0), {Group: "i", Data: []byte{1}}}
		}
		want := []Lag{{Group: "g", Topic: "a", Records: 10, Behind: backlog.Oldest{Age: 10 * time.Second}, Uncommitted: now}, {Group: "h", Topic: "a", Uncommitted: 2 * now, HasNoOffsets: true}}
		if got, err := New(o).Measure(t.Context()); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	})
}

func TestPausedLeaderFreezesNoLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		o := testOptions(groups.CommittedOffset{Group: "g", Topic: "a", Partition: 1, Offset: wire.Offset(begun.Unix())})
		pauses := make(chan time.Duration, 1)
		o.Remote = func(_ context.Context, _ *metadata.BrokerInfo, offsets []replica.PartitionOffset) ([]replica.Unread, error) {
			<-time.After(<-pauses)
			return o.Local(offsets), nil
		}
		m := New(o)
		for _, step := range []struct {
			name           string
			at, pause, age time.Duration
			records        int64 // 0: no lag is returned
		}{
			{name: "before", at: 10 * time.Second, records: 10},
			{name: "during a pause", at: 20 * time.Second, pause: 5 * time.Second},
			{name: "after it", at: 27 * time.Second, records: 27},
			{name: "first slow answer", at: 30 * time.Second, pause: 3 * time.Second},
			{name: "second slow answer", at: 45 * time.Second, pause: 3 * time.Second, records: 33, age: 17 * time.Second},
			{name: "slow answer much later", at: 200 * time.Second, pause: 3 * time.Second},
			{name: "fast again", at: 205 * time.Second, records: 205},
		} {
			<-time.After(step.at - time.Since(begun))
			pauses <- step.pause
			var want []Lag
			if step.records > 0 {
				want = []Lag{{Group: "g", Topic: "a", Records: step.records, Behind: backlog.Oldest{Age: time.Duration(step.records) * time.Second}}}
			}
			if got, age := m.LagsWithAge(); !slices.Equal(got, want) || age != step.age {
				t.Fatalf("%s: got %v of age %s, want %v of age %s", step.name, got, age, want, step.age)
			}
		}
	})
}
