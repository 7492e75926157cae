package workload

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Each rule finds what it is for, and accepts what compaction and unknown outcomes may leave.
func TestRulesTellWrongReplicasFromRightOnes(t *testing.T) {
	// The index in this list is the id of a record, and its offset if it is acknowledged.
	history := []struct {
		key            string
		isTombstone    bool
		state          transactionState // "": no transaction
		isAcknowledged bool
	}{
		0: {"overwritten", false, "", true},
		1: {"deleted", false, "", true},
		2: {"aborted", false, aborted, true},
		3: {"committed", false, committed, true},
		4: {"overwritten", false, "", true},
		5: {"deleted", true, "", true},
		6: {"undecided", false, committing, true},
		7: {"unacknowledged", false, "", false},
	}
	type reads [][]int // for each read, the ids of the records that a consumer gets
	for _, c := range []struct {
		name          string
		reads         reads
		moved         map[int]int64 // by id: offsets other than the id
		start, stable int64
		want          rule
	}{
		{name: "not compacted yet", reads: reads{{0, 1, 3, 4, 5, 6, 7}}, stable: 8},
		{name: "compacted", reads: reads{{3, 4}, {3, 4}}, stable: 8},
		{name: "a follower that is behind", reads: reads{{0, 1}, {0, 1}}, stable: 2},
		{name: "a cleaning during a read", reads: reads{{1, 3, 4}, {3, 4}}, stable: 8},
		{name: "lost value", reads: reads{{0, 3}}, stable: 8, want: ruleMissing},
		{name: "lost after it was read", reads: reads{{3, 4, 7}, {3, 4}}, stable: 8, want: ruleMissing},
		{name: "hidden commit", reads: reads{{4}}, stable: 8, want: ruleWhole},
		{name: "hidden after it was read", reads: reads{{3, 4, 6}, {3, 4}}, stable: 8, want: ruleWhole},
		{name: "aborted record", reads: reads{{2, 3, 4}}, stable: 8, want: ruleAborted},
		{name: "deleted key", reads: reads{{1, 3, 4}, {1, 3, 4}}, stable: 8, want: ruleDeletedKey},
		{name: "replaced record", reads: reads{{3, 7}}, moved: map[int]int64{7: 4}, stable: 8, want: ruleReplaced},
		{name: "moved record", reads: reads{{3, 4}}, moved: map[int]int64{4: 7}, stable: 8, want: ruleOneOffset},
		{name: "deleted without a request", reads: reads{{3, 4}}, start: 1, stable: 8, want: ruleStart},
		{name: "stable past the end", reads: reads{{3, 4}, {3, 4}}, stable: 9, want: ruleStableRange},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, name := newModel(), partitionName{"t", 0}
			m.addPartition(name, true, 0)
			for id, h := range history {
				var in *transaction
				if h.state != "" {
					in = &transaction{state: h.state}
				}
				if r := m.send(name, h.key, h.isTombstone, in); h.isAcknowledged {
					m.acknowledge(r, int64(id))
				}
			}
			var got, want []rule
			for _, ids := range c.reads {
				v := &view{start: c.start, end: c.stable, stable: c.stable, high: 8}
				for _, id := range ids {
					r := &kgo.Record{Offset: int64(id), Key: []byte(history[id].key), Headers: []kgo.RecordHeader{{Key: idHeader, Value: fmt.Append(nil, id)}}}
					if !history[id].isTombstone {
						r.Value = valueOf(id)
					}
					if offset, ok := c.moved[id]; ok {
						r.Offset = offset
					}
					v.records = append(v.records, r)
				}
				for _, found := range m.check(name, 1, v) {
					got = append(got, found.rule)
				}
			}
			if c.want != "" {
				want = []rule{c.want}
			}
			if !slices.Equal(got, want) {
				t.Errorf("got the broken rules %q, want %q", got, want)
			}
		})
	}
}
