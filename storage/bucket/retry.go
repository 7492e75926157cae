package bucket

import (
	"context"
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

const (
	// The pause after a failed transfer doubles from firstRetryPause up to maxRetryPause.
	firstRetryPause = 100 * time.Millisecond
	maxRetryPause   = 5 * time.Second
)

// Retry is called when the transfer of an object has failed for the nth time in a row, and reports whether
// it is tried again. Calls for different objects may run at the same time.
type Retry func(err error, n int) bool

// Briefly is the [Retry] for a caller whose user waits for an answer.
func Briefly(_ error, n int) bool { return n < 4 }

// Retrying returns the bucket such that each download is repeated by itself, while the others go on.
func (b *Bucket) Retrying(retry Retry) *Bucket {
	retrying := *b
	retrying.retry = retry
	return &retrying
}

// transfer returns the result of read, which it repeats if the bucket is a retrying one.
func transfer[T any](ctx context.Context, b *Bucket, read func() (T, error)) (T, error) {
	pause := firstRetryPause
	for n := 1; ; n++ {
		result, err := confirmed(ctx, b, read)
		isAnswered := err == nil || IsLost(err)
		if isAnswered || ctx.Err() != nil || b.retry == nil || !b.retry(err, n) {
			return result, err
		}
		if !backoff.Sleep(ctx, pause) {
			return result, errors.Join(err, ctx.Err())
		}
		pause = backoff.Double(pause, firstRetryPause, maxRetryPause) // no jitter: Retry counts the attempts
	}
}
