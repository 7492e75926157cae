package tests

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestThePropertiesOfAnApplicationMoveItsOffsetsOnlyIfAsked(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1"})
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1")
	sh.Must(t, "a\nb\nc\n", "produce", "t", "--key", "k", "--header", "h=1")
	for i, c := range []struct {
		property, flags, printed string
		committed                int
	}{
		{"", "", "abc", 1},
		{"enable.auto.commit=true", "", "abc", 1},
		{"enable.auto.commit=FALSE", "--group GROUP", "bc", 1},
		{"enable.auto.offset.store=false", "--group GROUP", "bc", 1},
		{"auto.offset.reset=latest", "--value a", "a", 1},
		{"enable.auto.commit=true", "--key k", "abc", 1},
		{"", "--header h=1", "abc", 1},
		{"", "--where x=1", "", 1},
		{"", "--last 1", "c", 1},
		{"", "--value b --group GROUP", "b", 3},
		{"group.protocol=CONSUMER", "--group GROUP", "bc", 3},
	} {
		group := fmt.Sprint("g", i)
		sh.Must(t, "", "group", "reset", group, "--topic", "t", "--to", "offset:1", "--yes")
		words := strings.Fields("consume t --until end --format %v " + strings.ReplaceAll(c.flags, "GROUP", group))
		printed, notes, code := sh.Run("", append(words, "--command-config", commandtest.WriteFile(t, "group.id="+group+"\n"+c.property))...)
		offsets := sh.Must(t, "", "group", "export", group)
		if code != 0 || printed != c.printed || offsets != fmt.Sprintf("t,0,%d\n", c.committed) {
			t.Errorf("want %+v; got %q, the offsets %q and exit %d: %s", c, printed, offsets, code, notes)
		}
	}
	sh.Ends(t, 0, "", "group list", "g10 consumer")
}

func TestIgnoredPropertiesThatChangeTheResultAreNamed(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	for _, c := range []struct {
		line, property string
		isNamed        bool
	}{
		{"produce t", "transactional.id=x", true},
		{"produce t", "partitioner.class=my.Own", true},
		{"produce t", "partitioner=consistent_random", false},
		{"produce t", "partitioner=murmur2_random", false},
		{"produce t --acks 1", "enable.idempotence=true", true},
		{"produce t", "enable.idempotence=true", false},
		{"consume t --until end --group g", "group.instance.id=x", true},
		{"consume t --until end", "group.instance.id=x", false},
	} {
		_, notes, code := sh.Run("", append(strings.Fields(c.line), "--command-config", commandtest.WriteFile(t, c.property))...)
		if code != 0 || strings.Contains(notes, "has no effect") != c.isNamed {
			t.Errorf("want %+v; got exit %d and %q", c, code, notes)
		}
	}
}
