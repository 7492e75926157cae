package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/pipe"
)

const (
	// lastWriteTimeout is how long a write, and the wait for its reader, may go on after a signal.
	lastWriteTimeout = time.Second
	// A reader that empties the pipe within promptRead gets twice as many records next time.
	promptRead = 100 * time.Millisecond
	maxOffer   = 1 << 16 // records
)

// pipedOutput is the output of a run that commits or accepts records, if it is a pipe. A record in a
// pipe is lost with its reader, so it counts as consumed only when it has left the pipe.
type pipedOutput struct {
	*pipe.Writer
	c       *cli.Context
	size    int64 // of the text of all records so far
	wasRead bool  // awaitReader has succeeded

	// offer is how many records a member of a consumer group writes at a time. Most programs read all
	// that a pipe has into a buffer of their own, so a slow one must not be offered much.
	offer int
	ends  []int64 // size after each record of the current poll
}

// newPipedOutput returns nil if the output is no pipe.
func newPipedOutput(c *cli.Context) *pipedOutput {
	if w := pipe.NewWriter(c.App.Writer); w != nil {
		return &pipedOutput{Writer: w, c: c, offer: 1}
	}
	return nil
}

// catchBrokenPipes makes a write without a reader fail. The signal would otherwise kill the process
// before it has acknowledged what was read, and left its group.
func catchBrokenPipes() (stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGPIPE)
	return func() { signal.Stop(signals) }
}

// measuring returns a format that also keeps p.size.
func (p *pipedOutput) measuring(format records.Format) records.Format {
	return func(dst []byte, r *kgo.Record) []byte {
		text := format(dst, r)
		p.size += int64(len(text) - len(dst))
		return text
	}
}

// awaitReader waits until the pipe is empty. After the end of ctx, it may return context.DeadlineExceeded.
func (p *pipedOutput) awaitReader(ctx context.Context) error {
	if !p.wasRead {
		// A program that reads only after this command has ended would wait for ever without a hint.
		hint := time.AfterFunc(explainAfter, func() {
			output.PrintNote(p.c, "kraftgo: nothing reads the output yet, and a record counts as consumed only when it has left the pipe. Still waiting")
		})
		defer hint.Stop()
	}
	err := p.AwaitEmpty(ctx)
	if errors.Is(err, context.Canceled) {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastWriteTimeout)
		defer cancel()
		err = p.AwaitEmpty(last)
	}
	if err != nil {
		return fmt.Errorf("write: %w", err)
	}
	p.wasRead = p.size > 0
	return nil
}

// awaitPolled waits for the reader, unless writeErr says that writing has failed. It returns those records of a
// poll whose text has left the pipe. A signal is no error.
func (p *pipedOutput) awaitPolled(ctx context.Context, polled []*kgo.Record, writeErr error) (taken []*kgo.Record, err error) {
	began := time.Now()
	if err = writeErr; err == nil {
		err = p.awaitReader(ctx)
	}
	if time.Since(began) > promptRead {
		p.offer = max(p.offer/2, 1)
	} else if len(polled) >= p.offer {
		p.offer = min(p.offer*2, maxOffer)
	}
	count, _ := slices.BinarySearch(p.ends, p.Taken()+1)
	p.ends = p.ends[:0]
	if ctx.Err() != nil && writeErr == nil {
		err = nil // Ctrl-C ends the reader too
	}
	return polled[:count], err
}
