package lifecycle

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// removeExpiredTokens removes delegation tokens that have expired: when the controller's term
// begins, and then at the interval of the settings, until ctx ends. Clients cannot log in with an
// expired token even before it is removed, since brokers check at each login whether the token has
// expired.
func (l *Supervisor) removeExpiredTokens(ctx context.Context) {
	tick := time.NewTicker(config.Milliseconds(l.opts.Settings.StaticInt("delegation.token.expiry.check.interval.ms")))
	defer tick.Stop()
	worker := l.opts.Duties.Start(ctx, background.TokenExpiry, "")
	for {
		l.awaitAgreedTime(ctx)
		worker.Expect(0)
		var err error
		for more := true; more; {
			more, err = l.removeSomeExpiredTokens(ctx)
			worker.Report("", err)
		}
		worker.Rest()
		next := tick.C
		if err != nil {
			next = time.After(background.RetryPause)
		}
		select {
		case <-ctx.Done():
			return
		case <-next:
		}
	}
}

// awaitAgreedTime returns when most nodes agree on the time, or ctx has ended.
func (l *Supervisor) awaitAgreedTime(ctx context.Context) {
	for {
		if _, isAgreed := l.opts.AgreedTime(); isAgreed {
			return
		}
		if !backoff.Sleep(ctx, time.Second) {
			return
		}
	}
}

// removeSomeExpiredTokens makes one change, and reports whether there are more expired tokens.
func (l *Supervisor) removeSomeExpiredTokens(ctx context.Context) (more bool, _ error) {
	agreed, isAgreed := l.opts.AgreedTime()
	if !isAgreed {
		return false, nil
	}
	now := agreed.UnixMilli()
	// If no token has expired, Change is not called, since it would first wait for other changes of
	// the metadata.
	if records, _ := control.RemoveExpiredTokens(l.opts.Quorum.Image(), now); len(records) == 0 {
		return false, nil
	}
	removed := 0
	err := l.opts.Controller.Change(ctx, func(m *metadata.Image) (records []metadata.Record) {
		records, more = control.RemoveExpiredTokens(m, now)
		removed = len(records)
		return records
	})
	if err != nil {
		if ctx.Err() == nil {
			l.opts.Log.Warn("could not remove expired delegation tokens", "error", err)
		}
		return false, err
	}
	l.opts.Log.Info("expired delegation tokens removed", "tokens", removed)
	return more, nil
}
