package txn

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// A transaction cannot get more partitions than fit a record. It can still be aborted, and the
// records for that fit too.
func TestPartitionsMustFitARecord(t *testing.T) {
	c := testConfig
	c.MaxRecordBytes = 1000
	x := &Transaction{ProducerID: 1, PreviousProducerID: 1, NextProducerID: wire.NoProducerID, Epoch: maxUsableEpoch, StartedAt: wire.NoTimestamp}
	id := wire.ProducerID(2)
	call := Call{Version: 5, NewProducerID: &id}
	for i := 0; ; i++ {
		r := &message.AddPartitionsToTxnRequestTransaction{TransactionalID: "x", ProducerID: 1, ProducerEpoch: maxUsableEpoch, Topics: []message.AddPartitionsToTxnRequestTopic{
			{Name: fmt.Sprint("topic", i), Partitions: []wire.Partition{0}},
		}}
		d, a := AddPartitions(c, x, r, call)
		if code := a.TopicResults[0].ResultsByPartition[0].PartitionErrorCode; code != wire.ErrNone {
			if code != wire.ErrUnknownServerError || d.Next != nil || i < 10 {
				t.Fatalf("topic %d: got %v and %+v, want %v and no change", i, code, d, wire.ErrUnknownServerError)
			}
			break
		}
		x = d.Next
	}
	d, a := EndTxn(x, &message.EndTxnRequest{TransactionalID: "x", ProducerID: 1, ProducerEpoch: maxUsableEpoch}, call)
	if a.ErrorCode != wire.ErrNone {
		t.Fatalf("abort: got %v, want no error", a.ErrorCode)
	}
	if n := record.Size(d.Record, c.RecordVersion()); n > c.MaxRecordBytes {
		t.Errorf("the record of the abort has %d bytes, want at most %d", n, c.MaxRecordBytes)
	}
}

// A transaction times out after its timeout, and an unused id expires at the end of the expiration
// time.
func TestDeadlines(t *testing.T) {
	x := &Transaction{State: Ongoing, StartedAt: 1000, UpdatedAt: 1500, TimeoutMs: 100, NextProducerID: wire.NoProducerID}
	for _, c := range []struct {
		timeout int32
		now     wire.Timestamp
		aborts  bool
	}{{100, 1100, false}, {100, 1101, true}, {math.MaxInt32, math.MaxInt64, false}} {
		x.TimeoutMs = c.timeout
		if d := TimeOut(testConfig, x, Call{Now: c.now}); (d.Next != nil) != c.aborts {
			t.Errorf("timeout %d at %d: got the decision %+v, want an abort: %t", c.timeout, c.now, d, c.aborts)
		}
	}
	expiration := Config{Expiration: time.Second}
	for s := Empty; s <= CompleteAbort; s++ {
		x.State = s
		at, ok := x.Expiry(expiration)
		if want := s == Empty || s == CompleteCommit || s == CompleteAbort; ok != want || at != 2500 {
			t.Errorf("state %v: Expiry returned %d and %t, want 2500 and %t", s, at, ok, want)
		}
	}
}

// The pattern of ListTransactions must match the whole id.
func TestPatternMatchesWholeIDs(t *testing.T) {
	for _, c := range []struct {
		pattern, id string
		matches     bool
	}{{"a|ab", "ab", true}, {"a", "ab", false}, {"b", "ab", false}, {"a.*", "a\n", false}, {"(?s)a.*", "a\n", true}, {"a$", "a", true}} {
		f, a := NewFilter(&message.ListTransactionsRequest{DurationFilter: -1, TransactionalIDPattern: &c.pattern})
		if a.ErrorCode != wire.ErrNone {
			t.Errorf("pattern %q: got %v, want no error", c.pattern, a.ErrorCode)
		} else if got := f.Matches(&Transaction{}, c.id, 0); got != c.matches {
			t.Errorf("pattern %q matches %q: got %t, want %t", c.pattern, c.id, got, c.matches)
		}
	}
	for _, pattern := range []string{"a)|(b", "[", "a{1001}"} {
		if _, a := NewFilter(&message.ListTransactionsRequest{TransactionalIDPattern: &pattern}); a.ErrorCode != wire.ErrInvalidRegularExpression {
			t.Errorf("pattern %q: got %v, want %v", pattern, a.ErrorCode, wire.ErrInvalidRegularExpression)
		}
	}
}

// A record with a state that is never written is an error.
func TestUnknownStatesAreErrors(t *testing.T) {
	for _, status := range []int8{-1, 6, 7, 127} {
		if x, err := FromRecord(&record.TransactionLogValue{TransactionStatus: status}); err == nil {
			t.Errorf("status %d: got %+v, want an error", status, x)
		}
	}
}
