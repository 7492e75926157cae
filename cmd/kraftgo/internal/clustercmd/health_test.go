package clustercmd

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestWaitPrintsNewProblemsAndOccasionalProgress(t *testing.T) {
	var reports []problemReport // one per second
	for range 10 {
		reports = append(reports, problemReport{Kind: operate.NoAnswer, Text: "no answer"}, problemReport{Kind: operate.BrokerFenced, Broker: new(int32(2)), Text: "broker 2"})
	}
	for range 100 {
		reports = append(reports, problemReport{Kind: operate.BrokerFenced, Broker: new(int32(3)), Text: "broker 3"})
	}
	for n := 70; n > 0; n-- {
		reports = append(reports, problemReport{Kind: operate.PartitionsUnderReplicated, Text: fmt.Sprint(n, " partitions")})
	}
	var reasons waitReasons
	var got []string
	for second, p := range reports {
		if reasons.admit(p, time.Unix(int64(second), 0)) {
			got = append(got, p.Text)
		}
	}
	if want := []string{"no answer", "broker 2", "broker 3", "70 partitions", "40 partitions", "10 partitions"}; !slices.Equal(got, want) {
		t.Errorf("printed %q, want %q", got, want)
	}
}
