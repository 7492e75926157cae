package txn

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// CoordinatorFuncs has the functions through which [CompareWithKafka] uses a coordinator outside of
// this package. They are the methods of the interface coordinator.
type CoordinatorFuncs struct {
	Serve   func(m message.Request, version int16) message.Response
	Seed    func(v *record.TransactionLogValue) error
	Await   func(state string) string
	Records func() []*record.TransactionLogValue
}

func (c CoordinatorFuncs) serve(m message.Request, version int16) message.Response {
	return c.Serve(m, version)
}
func (c CoordinatorFuncs) seed(v *record.TransactionLogValue) error { return c.Seed(v) }
func (c CoordinatorFuncs) await(state string) string                { return c.Await(state) }
func (c CoordinatorFuncs) records() []*record.TransactionLogValue   { return c.Records() }

// CompareWithKafka compares the answers of a coordinator with the recorded ones of Kafka. For each
// script, it calls run with a transactional id and a transaction.version. The function run makes a
// coordinator for them. Then it calls play with this coordinator, and with the present time in
// milliseconds. The function play sends the requests of the script to the coordinator.
func CompareWithKafka(t *testing.T, run func(name string, version int16, play func(c CoordinatorFuncs, now int64))) {
	t.Helper()
	compareWithKafka(t, func(s script, version int16) (out script, err error) {
		run(s.name, version, func(c CoordinatorFuncs, now int64) { out, err = s.playOn(c, version, now) })
		return out, err
	})
}

// GroupPartition has the offsets of the group in the scripts.
var GroupPartition wire.TopicPartition = testGroupPartition
