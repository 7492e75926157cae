package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/requestlog"
)

const (
	// firstStallLimit is how long a request may move no byte. It doubles with each stall of a call, up to
	// maxStallDoublings times. So a dead connection is soon replaced, and a slow server still gets through.
	firstStallLimit   = 15 * time.Second
	maxStallDoublings = 2
	// Sockets and proxies take up to bufferedBytes of an upload at once, and pass them on unseen. An upload
	// gets the time for that at slowBytesPerSecond.
	bufferedBytes      = 4 << 20
	slowBytesPerSecond = 64 << 10
	// directoryStallLimit is how long one system call may take. A sync on a busy disk is slow.
	directoryStallLimit = 2 * time.Minute
)

// ErrStalled means that a transfer was given up, since it had stopped to advance.
var ErrStalled = errors.New("the transfer has made no progress")

// watchdog ends a context when a transfer stands still.
type watchdog struct {
	limit  time.Duration
	timer  *time.Timer
	cancel context.CancelCauseFunc
}

// watch returns a context whose cause is [ErrStalled] after a time without progress. The caller must call stop.
func watch(ctx context.Context, limit time.Duration) (context.Context, *watchdog) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(limit, func() {
		cancel(fmt.Errorf("%w for %s: check the store, and the network to it", ErrStalled, limit))
	})
	return ctx, &watchdog{limit, timer, cancel}
}

func (w *watchdog) noteProgress() { w.timer.Reset(w.limit) }

func (w *watchdog) stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// stallsKey is the key of a context's value that counts the stalled requests of one call of a store.
type stallsKey struct{}

func countingStalls(ctx context.Context) context.Context {
	return context.WithValue(ctx, stallsKey{}, new(atomic.Int32))
}

// stallLimit returns how long a request may stand still, after some earlier ones of its call have stalled.
func stallLimit(stalls int32, uploadBytes int64) time.Duration {
	draining := time.Duration(min(uploadBytes, bufferedBytes)/slowBytesPerSecond) * time.Second
	return (firstStallLimit + draining) << min(stalls, maxStallDoublings)
}

// watchedTransport fails the requests that stand still. No request has a limit for its whole time.
type watchedTransport struct{ next http.RoundTripper }

// RoundTrip implements [http.RoundTripper].
func (t watchedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	stalls, ok := request.Context().Value(stallsKey{}).(*atomic.Int32)
	if !ok {
		stalls = new(atomic.Int32)
	}
	ctx, dog := watch(request.Context(), stallLimit(stalls.Load(), request.ContentLength))
	explain := func(err error) error {
		if cause := context.Cause(ctx); errors.Is(cause, ErrStalled) {
			stalls.Add(1)
			return cause
		}
		return err
	}
	request = request.WithContext(ctx)
	if request.ContentLength > 0 {
		request.Body = sentBody{request.Body, dog}
	}
	response, err := requestlog.Transport(t.next).RoundTrip(request)
	if err != nil {
		dog.stop()
		return nil, explain(err)
	}
	dog.noteProgress()
	response.Body = receivedBody{response.Body, dog, explain}
	return response, nil
}

// sentBody is the body of a request. The transport reads on when it has sent what it had.
type sentBody struct {
	io.ReadCloser
	dog *watchdog
}

func (b sentBody) Read(p []byte) (int, error) {
	b.dog.noteProgress()
	return b.ReadCloser.Read(p)
}

// receivedBody is the body of a response.
type receivedBody struct {
	body    io.ReadCloser
	dog     *watchdog
	explain func(error) error
}

func (b receivedBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	if n > 0 {
		b.dog.noteProgress()
	}
	if err != nil && err != io.EOF {
		err = b.explain(err)
	}
	return n, err
}

func (b receivedBody) Close() error {
	defer b.dog.stop()
	return b.body.Close()
}
