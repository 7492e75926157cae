package tests

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// An eligible leader is a replica that is not in sync, but is allowed to become the leader. If a
// partition has one, 'topic describe' shows it in the column ELIGIBLE. While all replicas are in
// sync, there is no such column.
func TestDescribeNamesEligibleLeaders(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	two := one.Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "2", "--replicas", "2", "--config", "min.insync.replicas=2")
	sh.WaitForTopic(t, "t")
	if got := sh.Must(t, "", "topic", "describe", "t"); regexp.MustCompile("ELIGIBLE").MatchString(got) {
		t.Errorf("want no column for eligible leaders while all replicas are in sync, got\n%s", got)
	}
	gone := two.Broker()
	two.Stop()
	end := time.Now().Add(20 * time.Second)
	for !slices.Equal(commandtest.Parse[[]operate.TopicDescription](t, sh.Must(t, "", "topic", "describe", "t", "--format", "json"))[0].Partitions[1].Eligible, []int32{gone}) {
		if time.Now().After(end) {
			t.Fatalf("after 20 s, want broker %d as eligible leader of partition 1, got\n%s", gone, sh.Must(t, "", "topic", "describe", "t"))
		}
	}
	want := regexp.MustCompile(`OFFLINE +ELIGIBLE +LAST KNOWN\n0 +1 +\d+ +[12],[12] +1 +2 +2 +-\n1 +1 +\d+ +[12],[12] +1 +2 +2 +-\n$`)
	if got := sh.Must(t, "", "topic", "describe", "t"); !want.MatchString(got) {
		t.Errorf("want broker 2 as eligible leader of both partitions, got\n%s", got)
	}
}
