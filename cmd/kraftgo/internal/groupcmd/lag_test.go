package groupcmd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// The table of 'group describe --lag' has the age of the first unread record of each partition.
func TestBehindOfPartitions(t *testing.T) {
	t.Parallel()
	behind := (90 * time.Minute).Milliseconds()
	group := groups.GroupDescription{Group: "g", Offsets: []groups.GroupPartition{
		{Topic: "t", Partition: 0, Committed: new(int64(3)), End: new(int64(9)), Lag: new(int64(6)), Owner: "m", BehindMillis: &behind},
		{Topic: "t", Partition: 1, Committed: new(int64(9)), End: new(int64(9)), Lag: new(int64(0)), Owner: "m", BehindMillis: new(int64)},
		{Topic: "t", Partition: 2, End: new(int64(9))},
	}}
	var out strings.Builder
	table := output.NewTable(cli.NewContext(&cli.App{Writer: &out}, nil, nil))
	printGroups(table, []groups.GroupDescription{group}, true)
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}
	_, offsets, _ := strings.Cut(out.String(), "\nTOPIC")
	var got []string
	for _, line := range strings.Split(strings.TrimSpace(offsets), "\n") {
		words := strings.Fields(line)
		got = append(got, words[len(words)-1])
	}
	if want := []string{"BEHIND", "1h30m0s", "0s", "-"}; !slices.Equal(got, want) {
		t.Errorf("the last column is %q, want %q, in\n%s", got, want, out.String())
	}
}
