package logcopy

import (
	"reflect"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// These cases need leader epochs, elections or logs of kraftgo 0.2, which TestExploreCopies
// does not have. The receiver ends at offset 20, and the source offers a batch from there.
func TestDecisionsAfterElectionsAndUpgrades(t *testing.T) {
	epochs := []wire.EpochStart{{Epoch: 1, Start: 0}, {Epoch: 4, Start: 50}}
	for _, c := range []struct {
		name     string
		receiver Receiver
		source   Compaction
		want     Decision
	}{
		{
			"an incomplete copy continues from another replica with the same history",
			Receiver{Compaction: Compaction{100, 4, 90}}, Compaction{120, 4, 100},
			Decision{Kind: Continue, Compaction: Compaction{100, 4, 100}, MustStore: true},
		},
		{
			"after an unclean election, what it has inherited does not count",
			Receiver{Compaction: Compaction{100, 3, 90}}, Compaction{120, 4, 100},
			Decision{Kind: BeginAgain, Offset: 5},
		},
		{
			"a replica that may be elected is not emptied",
			Receiver{IsReliedOn: true}, Compaction{120, 4, 100},
			Decision{Kind: Wait},
		},
		{
			"a source that is cleaned less far than its removal offset can be copied from its start",
			Receiver{Compaction: Compaction{RemovedBelow: 100}, HasOneSource: true}, Compaction{RemovedBelow: 100},
			Decision{Kind: Continue, Compaction: Compaction{RemovedBelow: 100}},
		},
		{
			"but not once it has been cleaned",
			Receiver{Compaction: Compaction{RemovedBelow: 100}, HasOneSource: true}, Compaction{100, 4, 100},
			Decision{Kind: BeginAgain, Offset: 5},
		},
	} {
		c.receiver.End = Position{20, 1}
		offer := Offer{Start: 5, HasBatches: true, FirstBatchStart: 20, FirstBatchLast: 22, Source: &Description{Start: 5, Next: 23, Compaction: c.source, Epochs: epochs}}
		if got := Decide(c.receiver, offer); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

// A log that was cleaned with records that the source does not have lacks the records that these
// have replaced. A truncation would not bring them back.
func TestALogThatDivergesWithinItsCleanedPartBeginsAgain(t *testing.T) {
	r := Receiver{End: Position{100, 2}, Ends: func(wire.LeaderEpoch) (wire.LeaderEpoch, wire.Offset) { return 2, 100 }}
	for cleanedTo, want := range map[wire.Offset]Decision{60: {Kind: Truncate, Offset: 60}, 61: {Kind: BeginAgain}} {
		r.CleanedTo = cleanedTo
		if got := Decide(r, Offer{Comparison: Comparison{Diverges: true, Epoch: 2, End: 60}}); got != want {
			t.Errorf("cleaned up to %d: got %+v, want %+v", cleanedTo, got, want)
		}
	}
}

var testDescription = Description{Start: 1, Next: 300, Compaction: Compaction{200, 7, 100}, Epochs: []wire.EpochStart{{Epoch: 3, Start: 1}, {Epoch: 7, Start: 64}}}

// Brokers of other versions read this form.
func TestADescriptionKeepsItsForm(t *testing.T) {
	const want = "\x02\xd8\x04\x90\x03\x0e\xc8\x01\x04\x06\x02\x0e\x80\x01"
	if got := testDescription.AppendTo(nil); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
	var d Description
	if err := d.Decode([]byte(want)); err != nil || !reflect.DeepEqual(d, testDescription) {
		t.Errorf("decoded %+v, %v; want %+v", d, err, testDescription)
	}
	for n := range len(want) {
		if d.Decode([]byte(want[:n])) == nil {
			t.Errorf("the first %d bytes were decoded, want an error", n)
		}
	}
}

// What Decode accepts stays the same when it is encoded and decoded again.
func FuzzDescription(f *testing.F) {
	f.Add(testDescription.AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		var d, again Description
		if d.Decode(b) != nil {
			return
		}
		if err := again.Decode(d.AppendTo(nil)); err != nil || !reflect.DeepEqual(d, again) {
			t.Fatalf("decoded %+v, and then %+v, %v; want the same", d, again, err)
		}
	})
}
