package recordcmd

import (
	"flag"
	"io"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// If a run with --until end gets no records, it asks the leaders for their end offsets. It must not
// end as soon as the leaders have answered, since the client may still be waiting for a leader that
// is gone.
func TestARunIsNotOverWhileALeaderMayHaveChanged(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	flags := flag.NewFlagSet("consume", flag.ContinueOnError)
	flags.String("bootstrap-server", node.Client(), "")
	flags.String("command-config", "", "")
	c := cli.NewContext(&cli.App{Writer: io.Discard, ErrWriter: io.Discard}, flags, nil)
	e := newEndOffsets()
	e.at["t"] = map[int32]int64{0: 9}
	for n := 1; ; n++ {
		over, err := e.handleEmptyPoll(c, &consumeRun{})
		if err != nil {
			t.Fatal(err)
		}
		if over != (time.Duration(n-pollsBeforeCheck)*pollTimeout > 10*time.Second) {
			t.Fatalf("after %d polls without a record, handleEmptyPoll returned %t; want false until the polls after the check of the leaders have taken more than 10 s, and then true", n, over)
		}
		if over {
			return
		}
	}
}
