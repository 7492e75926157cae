package placement

import (
	"errors"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
)

func TestOnlyATrimIsReportedAsOne(t *testing.T) {
	for _, cause := range []string{"trim", "lost file", "retention", "size limit"} {
		b := newTestBroker(t)
		b.change(topic("a", self)...)
		if err := b.Begin(); err != nil {
			t.Fatal(err)
		}
		key := wire.TopicIDPartition{Topic: topicID("a")}
		log := b.opts.Disk.Log(key)
		options := log.Options()
		options.SegmentBytes = 1024
		options.RetentionAge = -1
		err := log.SetOptions(options)
		for range 20 { // two segments
			b.appendRecord(key)
		}
		var failure error
		switch cause {
		case "trim":
			_, failure = log.SetLogStart(20)
		case "retention":
			options.RetentionAge = time.Millisecond
			err = errors.Join(err, log.SetOptions(options))
			_, failure = log.Retain(20)
		case "size limit": // of this node alone, in a topic that has its own limit of age
			b.change(&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: "a"}, Name: "retention.ms", Value: new("-1")})
			options.RetentionBytes = 1
			err = errors.Join(err, log.SetOptions(options))
			_, failure = log.Retain(20)
		case "lost file":
			b.stop()
			failure = b.files.Remove(storage.SegmentFile(log.Dir(), 0))
		}
		if err := errors.Join(err, failure); err != nil {
			t.Fatal(err)
		}
		b.stop()
		b = openTestBroker(t, b.files, b.state)
		list := []wire.TopicIDPartition{key}
		states := ReplicaStates(b.opts.Disk, list)
		AddTrims(states, b.opts.Disk, b.state.Image(), list)
		if s := states[0]; s.Start == 0 || s.IsTrimmed != (cause == "trim") {
			t.Errorf("after a %s the state is %+v", cause, s)
		}
		// The loss ends the replica's eligibility, but needs no operator.
		isLoss := cause == "lost file"
		if s, why := states[0], b.opts.Disk.Log(key).Suspect(); (why != "") != isLoss || s.HasLostStart != isLoss || s.Suspect {
			t.Errorf("after a %s the state is %+v, and the log is suspect for %q", cause, s, why)
		}
	}
}
