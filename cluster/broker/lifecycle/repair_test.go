package lifecycle

import (
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// If a live broker has not reported its replicas for maxSurveySilence, a leader can be elected
// without its report. If the broker reports its replicas in between, or restarts, that time begins
// anew.
func TestSilentBrokersAreGivenUp(t *testing.T) {
	s := metadata.NewState()
	register := func(index wire.Index) {
		t.Helper()
		if _, err := s.Apply(index, 1, metadata.Command{Term: 1, Records: []metadata.Record{&metadata.RegisterBroker{Broker: 1, Directory: wire.UUID{1}, Generation: uint64(index)}}}); err != nil {
			t.Fatal(err)
		}
	}
	register(1)
	partition := wire.TopicIDPartition{Topic: wire.UUID{0xa}}
	leaderless := []control.Leaderless{{Partition: partition, LiveReplicas: []wire.BrokerID{1}}}
	const (
		reports, silent  = true, false
		givenUp, awaited = true, false
	)
	var brokers silentBrokers
	start := time.Unix(0, 0)
	checkAfter := func(after time.Duration, hasReported, wantGivenUp bool) {
		t.Helper()
		key := control.SurveyKey{Partition: partition, Broker: 1, Epoch: s.Image().Broker(1).Epoch}
		survey := control.SurveyResults{}
		if hasReported {
			survey[key] = control.ReplicaState{End: 7}
		}
		got := brokers.giveUp(start.Add(after), s.Image(), leaderless, survey)
		if slices.Contains(got, 1) != wantGivenUp || survey[key].Unresponsive != wantGivenUp {
			t.Errorf("after %v: giveUp returned brokers %v, and the survey is %+v; want broker 1 given up: %t", after, got, survey, wantGivenUp)
		}
	}
	checkAfter(0, silent, awaited)
	checkAfter(maxSurveySilence-1, silent, awaited)
	checkAfter(maxSurveySilence, silent, givenUp)
	checkAfter(maxSurveySilence+1, reports, awaited)
	checkAfter(maxSurveySilence+2, silent, awaited)
	checkAfter(2*maxSurveySilence+1, silent, awaited)
	register(2) // the broker restarts
	checkAfter(2*maxSurveySilence+2, silent, awaited)
	checkAfter(3*maxSurveySilence+2, silent, givenUp)
}
