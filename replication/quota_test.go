package replication

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// For 30 seconds, 1000 bytes are copied in each second, and then none.
func TestMeter(t *testing.T) {
	var m Meter
	for second := range 30 {
		m.Add(time.Duration(second)*time.Second, 1000)
	}
	if r := m.Rate(30 * time.Second); r != 1000 {
		t.Errorf("after 30 seconds: rate %v, want 1000", r)
	}
	if r := m.Rate(35 * time.Second); r != 500 {
		t.Errorf("after 35 seconds: rate %v, want 500", r)
	}
	if r := m.Rate(time.Hour); r != 0 {
		t.Errorf("after an hour: rate %v, want 0", r)
	}
}

func TestParseThrottled(t *testing.T) {
	for _, c := range []struct {
		value string
		want  []wire.Partition // the throttled ones of the partitions 0 to 3 on broker 2
	}{
		{"", nil}, {" * ", []wire.Partition{0, 1, 2, 3}}, {"0:2,3:2,1:1", []wire.Partition{0, 3}}, {" 3:2 , 1:2", []wire.Partition{1, 3}},
		{"0:1,1:22", nil}, {"99999999999:2,1:2", []wire.Partition{1}},
	} {
		var got []wire.Partition
		throttled := ParseThrottled(c.value, 2)
		for p := range wire.Partition(4) {
			if throttled.Has(p) {
				got = append(got, p)
			}
		}
		if len(got) != len(c.want) || len(got) > 0 && (got[0] != c.want[0] || got[len(got)-1] != c.want[len(got)-1]) || (throttled == nil) != (len(c.want) == 0) {
			t.Errorf("ParseThrottled(%q) has the partitions %v, want %v; if there are none, it must return nil", c.value, got, c.want)
		}
	}
}

// A replica that was just added has to copy the whole log. The high watermark does not wait for it,
// and it may be throttled, until it has every record that the leader had half a second ago.
func TestTheWatermarkWaitsForAnAddedFollowerOnceItHasCaughtUp(t *testing.T) {
	l := newTestLeader([]wire.BrokerID{1, 2}, []wire.BrokerID{1, 2})
	setMarks := func(now time.Duration, leaderEnd, broker2End wire.Offset) {
		l.SetOwnMarks(now, Marks{leaderEnd, leaderEnd})
		l.FollowerFetched(now, 2, 9, broker2End)
		l.FollowerSynced(now, 2, 9, 5, broker2End)
	}
	setMarks(0, 100, 100)
	now := time.Minute
	l.UpdateAssignment(now, Assignment{Epoch: 5, PartitionEpoch: 8, Replicas: []wire.BrokerID{1, 2, 3}, InSync: []wire.BrokerID{1, 2}})
	l.FollowerFetched(now, 3, 9, 0)
	if !l.WatermarkWaitsFor(now, 2) || l.WatermarkWaitsFor(now, 3) || l.WatermarkWaitsFor(now, 4) {
		t.Fatalf("the high watermark waits for brokers 2, 3 and 4: %v, %v, %v; want only 2", l.WatermarkWaitsFor(now, 2), l.WatermarkWaitsFor(now, 3), l.WatermarkWaitsFor(now, 4))
	}
	if setMarks(now, 110, 110); l.HighWatermark() != 110 {
		t.Fatalf("high watermark %d, want 110: broker 3 was only just added", l.HighWatermark())
	}
	now += 10 * time.Second
	l.FollowerFetched(now, 3, 9, 100) // the leader's log end when the replica was added
	l.FollowerSynced(now, 3, 9, 5, 100)
	if l.WatermarkWaitsFor(now, 3) {
		t.Fatal("the high watermark waits for a follower that is ten seconds behind")
	}
	now += 100 * time.Millisecond
	l.FollowerFetched(now, 3, 9, 110)
	l.FollowerSynced(now, 3, 9, 5, 110)
	if !l.WatermarkWaitsFor(now, 3) {
		t.Fatal("the high watermark does not wait for a follower that has everything")
	}
	if setMarks(now+time.Millisecond, 120, 120); l.HighWatermark() != 110 {
		t.Fatalf("high watermark %d, want 110: broker 3 is about to join", l.HighWatermark())
	}
}
