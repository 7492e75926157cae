package tests

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/loadtest"
)

// Each measurement makes a topic of its own, reports what it has measured, and deletes the topic.
func TestBench(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	for _, what := range []string{"produce", "consume", "latency"} {
		var r loadtest.Result
		if err := json.Unmarshal([]byte(sh.Must(t, "", "bench", what, "--records", "300", "--clients", "2", "--partitions", "3", "--format", "json")), &r); err != nil {
			t.Fatal(err)
		}
		if r.Records != 300 || r.PerSecond <= 0 || (r.Latency.P50 > 0) != (what != "consume") {
			t.Errorf("%s measured %+v, want 300 records, a rate above 0, and latencies (but none for consume)", what, r)
		}
	}
	if got := sh.Must(t, "", "topic", "list"); strings.Contains(got, "bench") {
		t.Errorf("after the measurements, the topics are\n%s\nwant none", got)
	}
	sh.Must(t, "", "topic", "create", "t")
	if got := sh.Must(t, "", "bench", "produce", "t", "--records", "10", "--rate", "1000", "--by-partition"); !strings.Contains(got, "p99") || !strings.Contains(got, "PARTITION") {
		t.Errorf("the result is\n%s\nwant percentiles and partitions", got)
	}
	for args, want := range map[string]string{
		"produce none":             "topic none does not exist",
		"latency --rate 0":         "--rate 0",
		"produce --size 1":         "--size 1",
		"produce --acks 0":         "want all or 1",
		"produce --replicas 65537": "--replicas 65537", // would become 1 in 16 bits
		"consume --replicas 0":     "--replicas 0",
		"latency --linger -1s":     "--linger -1s",
		"consume t u":              `"u" is left over`,
	} {
		if _, errs, code := sh.Run("", append([]string{"bench"}, strings.Fields(args)...)...); code == 0 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit code %d, %q; want an error with %q", args, code, errs, want)
		}
	}
}

// A signal while the topic is still being filled ends the command without a result, and deletes the
// topic.
func TestBenchInterruptedBeforeItMeasures(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	measurement := sh.Start(t, "bench", "consume", "--duration", "1h")
	limit := time.Now().Add(time.Minute)
	for !strings.Contains(sh.Must(t, "", "topic", "list"), "kraftgo-bench") {
		if time.Now().After(limit) {
			t.Fatalf("no topic was made; standard error: %s", measurement.Errs.String())
		}
	}
	measurement.Signal(t, os.Interrupt)
	measurement.WaitForExit(t, exit.CodeInterrupted)
	if got := measurement.Errs.String(); !strings.Contains(got, "ended by a signal before anything was measured") {
		t.Errorf("standard error is\n%s\nwant the message that nothing was measured", got)
	}
	if got := sh.Must(t, "", "topic", "list"); strings.Contains(got, "bench") {
		t.Errorf("after the signal, the topics are\n%s\nwant none", got)
	}
}
