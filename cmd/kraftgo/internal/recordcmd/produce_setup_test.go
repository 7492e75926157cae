package recordcmd

import (
	"flag"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/urfave/cli/v2"
)

// Ctrl-C also ends the program that writes to the pipe, and may reach it first.
func TestTheUnfinishedLineOfAPipeWaitsForASignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer reader.Close()
		writer.WriteString("whole\nhal")
		writer.Close()
		flags := flag.NewFlagSet("produce", flag.PanicOnError)
		for _, f := range ProduceCommand().Flags {
			f.Apply(flags)
		}
		in, _, err := newInput(cli.NewContext(&cli.App{Reader: reader}, flags, nil))
		if err != nil {
			t.Fatal(err)
		}
		signalArrives := time.Now().Add(10 * time.Millisecond)
		for _, want := range []string{"whole", "hal"} {
			record, err := in.Next()
			if err != nil || string(record.Value) != want {
				t.Fatalf("got %v and the error %v, want %q", record, err, want)
			}
			if isAfterSignal := time.Now().After(signalArrives); isAfterSignal != (want == "hal") {
				t.Errorf("%q is read after a signal has arrived: %v; want that only for the unfinished line", want, isAfterSignal)
			}
		}
	})
}
