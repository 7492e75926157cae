package groups

import (
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
)

func TestShareDetailsAreSummedAndTheirProblemsNamed(t *testing.T) {
	g := GroupDescription{Group: "-w\n"}
	for i, text := range []string{
		`{"waiting":1,"in_flight":2,"delayed":3,"dead":4,"dead_pending":5,"lost":6,"oldest":400,"problem":"no topic\n"}`,
		`{"waiting":10,"oldest":-1,"problem":"","of_a_later_release":"` + strings.Repeat("x", 200) + `"}`,
		`{"oldest":900,"problem":"no topic\n"}`,
		`{"waiting":100,`,
	} {
		var tags kmsg.Tags
		tags.Set(admincall.ShareDetails.Response.Tag, append(binary.AppendUvarint(nil, uint64(len(text)+1)), text...))
		tags.Set(1, nil)
		p := GroupPartition{Topic: "t", Partition: int32(i)}
		p.readShareDetails(&tags, time.UnixMilli(1000))
		g.Offsets = append(g.Offsets, p)
	}
	want := ShareRecords{Waiting: 11, InFlight: 2, Delayed: 3, Dead: 4, DeadPending: 5, Lost: 6}
	if lag := g.Lag(); lag.Share == nil || *lag.Share != want || lag.BehindMillis != 600 {
		t.Errorf("got %+v and %d ms, want %+v and 600 ms", lag.Share, lag.BehindMillis, want)
	}
	problems := g.Problems()
	if len(problems) != 1 || !strings.HasSuffix(problems[0].Text, "t-0, t-2") || strings.Contains(problems[0].Text+problems[0].Why+problems[0].Next, "\n") {
		t.Errorf("got %+v, want one problem for the partitions 0 and 2, without line ends", problems)
	}
}
