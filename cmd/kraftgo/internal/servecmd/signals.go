//go:build linux || darwin

package servecmd

import (
	"context"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime/pprof"
	"sync"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
)

// signalGracePeriod is the time after the first signal in which further signals are ignored. Such
// signals have the same cause as the first one: a terminal and the program that started this one
// may both send a signal, and systemd sends SIGHUP right after SIGTERM. A later signal ends the
// process at once.
const signalGracePeriod = time.Second

// handleStopSignals returns a context that ends with the first of [exit.EndSignals]. A signal that
// comes later than signalGracePeriod after the first one ends the process at once. The function
// endSignalHandling ends the handling of signals, so that any later signal ends the process at
// once. It reports whether a signal has come before.
func handleStopSignals(log *slog.Logger) (ctx context.Context, endSignalHandling func() (came bool)) {
	ctx, cancel := context.WithCancel(context.Background())
	signals, result := make(chan os.Signal, 1), make(chan bool, 1)
	signal.Notify(signals, exit.EndSignals()...)
	go func() { // ends after the first signal, or when endSignalHandling closes the channel
		first, came := <-signals
		cancel()
		if came {
			time.AfterFunc(signalGracePeriod, func() {
				signal.Stop(signals)
				log.Info("still stopping; another signal ends the process at once", "signal", first)
			})
		}
		result <- came
	}()
	return ctx, sync.OnceValue(func() bool {
		signal.Stop(signals) // no signal is sent to the channel after this
		close(signals)
		return <-result
	})
}

// handlePipeAndQuitSignals keeps a node running after two signals that end a Go process by default,
// and do not end Apache Kafka:
//
//   - SIGPIPE, which the process gets when it writes a log line and the reader of standard error
//     has ended ('grep -m1 ready', a log collector that restarts);
//   - SIGQUIT, by which operators request a thread dump: the stacks of all goroutines are written
//     to w.
func handlePipeAndQuitSignals(w io.Writer) (release func()) {
	signal.Ignore(syscall.SIGPIPE)
	quitSignals := make(chan os.Signal, 1)
	signal.Notify(quitSignals, syscall.SIGQUIT)
	go func() {
		for range quitSignals {
			_ = pprof.Lookup("goroutine").WriteTo(w, 2) // an error means that standard error has no reader
		}
	}()
	return func() {
		signal.Stop(quitSignals)
		close(quitSignals)
	}
}
