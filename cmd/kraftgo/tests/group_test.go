package tests

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestGroupCommands(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "2")
	sh.Must(t, "1\n2\n3\n", "produce", "t", "--partition", "0")
	r := sh.Start(t, "consume", "t", "--group", "billing")
	for _, want := range []string{"1\n", "2\n", "3\n"} {
		r.Expect(t, want)
	}
	live := commandtest.Parse[[]groups.GroupDescription](t, sh.Must(t, "", "group", "describe", "billing", "--format", "json"))[0]
	if len(live.Members) != 1 || !reflect.DeepEqual(live.Members[0].Assignment, map[string][]int32{"t": {0, 1}}) || live.Members[0].Host != "/127.0.0.1" {
		t.Errorf("got %+v, want one member on 127.0.0.1 with partitions 0 and 1 of t", live)
	}
	if len(live.Offsets) != 2 || live.Offsets[1].Owner != live.Members[0].Member || *live.Offsets[0].End != 3 {
		t.Errorf("got %+v, want partitions 0 and 1 with the member as owner, and 3 as the end of partition 0", live.Offsets)
	}
	sh.Fails(t, 2, "has members", "group", "delete", "billing")
	sh.Fails(t, 2, "has members", "group", "reset", "billing", "--topic", "t", "--to", "start", "--execute")
	sh.Fails(t, 2, "has members", "group", "reset", "billing", "--topic", "t", "--to", "start", "--dry-run")
	r.Signal(t, os.Interrupt)
	r.WaitForExit(t, 0)

	sh.Must(t, "4\n", "produce", "t", "--partition", "0")
	want := "GROUP    TYPE     STATE  MEMBERS\nbilling  classic  Empty  0\n"
	if got := sh.Must(t, "", "group", "list"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	table := sh.Must(t, "", "group", "describe", "billing")
	if !strings.Contains(table, "\nTOPIC  PARTITION  COMMITTED  END  LAG  OWNER\nt      0          3          4    1    -\n") {
		t.Errorf("want a committed offset of 3, an end of 4 and a lag of 1, got\n%s", table)
	}
	if got := sh.Must(t, "", "consume", "t", "--group", "billing", "--until", "end"); got != "4\n" {
		t.Errorf("the group goes on with %q, want record 4", got)
	}

	dry := sh.Must(t, "", "group", "reset", "billing", "--topic", "t", "--to", "offset:1", "--partition", "0")
	if want := "TOPIC  PARTITION  COMMITTED  NEW\nt      0          4          1\n"; dry != want {
		t.Errorf("got\n%swant\n%s", dry, want)
	}
	if got := sh.Must(t, "", "consume", "t", "--group", "billing", "--until", "end"); got != "" {
		t.Errorf("after a reset without --execute, the group consumed %q, want nothing", got)
	}
	sh.Must(t, "", "group", "reset", "billing", "--topic", "t", "--to", "offset:1", "--execute")
	if got := sh.Must(t, "", "consume", "t", "--group", "billing", "--count", "2"); got != "2\n3\n" {
		t.Errorf("after the reset, the group consumed %q, want records 2 and 3", got)
	}
	if got := sh.Must(t, "", "consume", "t", "--group", "billing", "--until", "end"); got != "4\n" {
		t.Errorf("after a run with --count, the group consumed %q, want record 4, since only printed records are committed", got)
	}
	for _, command := range []string{"describe", "export"} {
		if got := sh.Must(t, "", "__complete", "--", "group", command, ""); got != "billing\n" {
			t.Errorf("'group %s' completes to %q, want billing", command, got)
		}
	}
	sh.Must(t, "", "group", "delete", "billing")
	sh.Fails(t, 2, "does not exist", "group", "delete", "billing")
	sh.Fails(t, 2, "group billing does not exist", "group", "describe", "billing")
	if got := sh.Must(t, "", "group", "list", "--format", "json"); got != "[]\n" {
		t.Errorf("got %q, want '[]'", got)
	}
}
