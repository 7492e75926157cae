package txn

import (
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// testConfig has Kafka's defaults.
var testConfig = Config{MaxTimeout: 15 * time.Minute, Expiration: 7 * 24 * time.Hour, MaxRecordBytes: 1 << 20, Version: 2}

// driver is a transaction coordinator in memory, for one transactional id. Unless a test sets the
// functions, appends never fail, and markers are written at once, except to the topic "held".
type driver struct {
	c      Config
	name   string
	now    wire.Timestamp
	nextID wire.ProducerID
	t      *Transaction
	log    []*record.TransactionLogValue // nil is a tombstone

	appendToLog func(v *record.TransactionLogValue) bool // returns false if the driver must load the log again
	onMarkers   func(m *Markers)                         // is called with the markers that a decision needs
}

func newDriver(name string, version int16) *driver {
	d := &driver{c: testConfig, name: name, now: 1e12, nextID: 5000}
	d.c.Version = version
	d.appendToLog = func(v *record.TransactionLogValue) bool {
		d.log = append(d.log, v)
		return true
	}
	d.onMarkers = d.confirmMarkers
	return d
}

// newCall returns the argument Call for the next decision, 10 ms after the last one.
func (d *driver) newCall(version int16) Call {
	d.now += 10
	return Call{Version: version, Now: d.now}
}

// decide makes a call, and carries out the decision. It provides a producer id if the decision
// needs one.
func decide[R any](d *driver, version int16, f func(Call) (Decision, R)) R {
	call := d.newCall(version)
	decision, response := f(call)
	if decision.NeedsProducerID {
		if decision.Next != nil || decision.Record != nil {
			panic("a decision that needs a producer id has a new state")
		}
		d.nextID++
		id := d.nextID
		call.NewProducerID = &id
		decision, response = f(call)
	}
	d.carryOut(decision)
	return response
}

func (d *driver) carryOut(decision Decision) {
	if decision.Next != nil {
		d.t = decision.Next
	}
	if decision.Record != nil && !d.appendToLog(decision.Record) {
		return
	}
	if decision.Markers != nil {
		d.onMarkers(decision.Markers)
	}
}

// confirmMarkers only reports the markers as written, one partition at a time. The driver has no
// partitions.
func (d *driver) confirmMarkers(m *Markers) {
	d.now++
	if len(m.Partitions) == 0 {
		d.carryOut(MarkersWritten(d.t, m, nil, d.now))
	}
	for _, p := range m.Partitions {
		if p.Topic != "held" {
			d.carryOut(MarkersWritten(d.t, m, []wire.TopicPartition{p}, d.now))
		}
	}
}

// load replaces the state by that in a record, as a new coordinator does.
func (d *driver) load(v *record.TransactionLogValue) error {
	t, err := FromRecord(v)
	if err != nil {
		return err
	}
	d.t = t
	if m := t.Markers(); m != nil {
		d.onMarkers(m)
	}
	return nil
}

// wake does the work that is due at the driver's time.
func (d *driver) wake() {
	if d.t == nil {
		return
	}
	decide(d, 0, func(c Call) (Decision, struct{}) { return TimeOut(d.c, d.t, c), struct{}{} })
	if at, ok := d.t.Expiry(d.c); ok && at <= d.now {
		d.t, d.log = nil, append(d.log, nil)
	}
}

// serve returns the response to a request.
func (d *driver) serve(m message.Request, version int16) message.Response {
	switch m := m.(type) {
	case *message.InitProducerIDRequest:
		a := decide(d, version, func(c Call) (Decision, message.InitProducerIDResponse) { return InitProducerID(d.c, d.t, m, c) })
		return &a
	case *message.AddPartitionsToTxnRequest:
		var results []message.AddPartitionsToTxnResponseTransactionResult
		for _, part := range SplitAddPartitions(m, version) {
			results = append(results, decide(d, version, func(c Call) (Decision, message.AddPartitionsToTxnResponseTransactionResult) {
				return AddPartitions(d.c, d.t, &part, c)
			}))
		}
		a := JoinAddPartitions(results, version)
		return &a
	case *message.AddOffsetsToTxnRequest:
		a := decide(d, version, func(c Call) (Decision, message.AddOffsetsToTxnResponse) {
			return AddOffsets(d.c, d.t, m, testGroupPartition, c)
		})
		return &a
	case *message.EndTxnRequest:
		a := decide(d, version, func(c Call) (Decision, message.EndTxnResponse) { return EndTxn(d.t, m, c) })
		return &a
	case *message.DescribeTransactionsRequest:
		a := Describe(d.t, m.TransactionalIDs[0])
		return &message.DescribeTransactionsResponse{TransactionStates: []message.DescribeTransactionsResponseTransactionState{a}}
	case *message.ListTransactionsRequest:
		d.now += 10
		f, a := NewFilter(m)
		if a.ErrorCode == wire.ErrNone && d.t != nil && f.Matches(d.t, d.name, d.now) {
			a.TransactionStates = append(a.TransactionStates, ListEntry(d.t, d.name))
		}
		return &a
	}
	panic(fmt.Sprintf("unknown request %T", m))
}

// coordinator serves the requests of a script.
type coordinator interface {
	serve(m message.Request, version int16) message.Response
	// seed makes the coordinator load a record.
	seed(v *record.TransactionLogValue) error
	// await waits until the transactional id has the given state; "none": until the coordinator
	// does not know the id any more. It returns the last state that it has seen. If it has waited
	// in vain, this is not the given state.
	await(state string) string
	// records returns the records of the transactional id, without the record that seed has loaded;
	// nil is a tombstone.
	records() []*record.TransactionLogValue
}

// driver implements coordinator.
func (d *driver) seed(v *record.TransactionLogValue) error {
	if err := d.load(v); err != nil {
		return err
	}
	d.wake()
	return nil
}

func (d *driver) await(string) string {
	d.now += 1000 // the timeouts for which scripts wait are shorter
	d.wake()
	if d.t == nil {
		return "none"
	}
	return d.t.State.String()
}

func (d *driver) records() []*record.TransactionLogValue { return d.log }

// play sends the requests of a script in testdata to this package. It returns the script with the
// answers.
func (s script) play(version int16) (script, error) {
	d := newDriver(s.name, version)
	return s.playOn(d, version, int64(d.now))
}

// playOn sends the requests of the script to a coordinator. It returns the script with the answers.
// The parameter version is the transaction.version, and now is the present time in milliseconds.
func (s script) playOn(d coordinator, version int16, now int64) (script, error) {
	names, recordVersion := &symbols{}, Config{Version: version}.RecordVersion()
	out := script{name: s.name, steps: slices.Clone(s.steps)}
	for i := range out.steps {
		st := &out.steps[i]
		st.answer = nil
		c := parse(st.line)
		switch c.verb {
		case "state":
			if err := d.seed(c.seed(names, 1_000_000, now)); err != nil {
				return out, err
			}
		case "await":
			if state := d.await(c.words[0]); state != c.words[0] {
				return out, fmt.Errorf("%s: the state is %s", st.line, state)
			}
		case "log":
			for _, v := range d.records() {
				if v != nil { // decode it, since version 0 lacks some fields
					b := record.Append(nil, v, recordVersion)
					v = &record.TransactionLogValue{}
					if _, err := record.Decode(v, b); err != nil {
						return out, err
					}
				}
				st.answer = append(st.answer, names.renderRecord(v, recordVersion))
			}
		default:
			st.answer = names.render(s.name, d.serve(c.request(s.name, names), c.version))
		}
	}
	return out, nil
}
