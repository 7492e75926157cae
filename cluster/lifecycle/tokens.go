package lifecycle

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// removeExpiredTokens removes delegation tokens that have expired: when the controller's term
// begins, and then at the interval of the settings, until ctx ends. Clients cannot log in with an
// expired token even before it is removed, since brokers check at each login whether the token has
// expired.
func (l *Supervisor) removeExpiredTokens(ctx context.Context) {
	tick := time.NewTicker(config.Milliseconds(l.opts.Settings.StaticInt("delegation.token.expiry.check.interval.ms")))
	defer tick.Stop()
	for {
		l.awaitAgreedTime(ctx)
		for more := true; more; {
			more = l.removeSomeExpiredTokens(ctx)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// awaitAgreedTime returns when most nodes agree on the time, or ctx has ended.
func (l *Supervisor) awaitAgreedTime(ctx context.Context) {
	for {
		if _, isAgreed := l.opts.AgreedTime(); isAgreed {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
}

// removeSomeExpiredTokens makes one change, and reports whether there are more expired tokens.
func (l *Supervisor) removeSomeExpiredTokens(ctx context.Context) (more bool) {
	agreed, isAgreed := l.opts.AgreedTime()
	if !isAgreed {
		return false
	}
	now := agreed.UnixMilli()
	// If no token has expired, Change is not called, since it would first wait for other changes of
	// the metadata.
	if records, _ := control.RemoveExpiredTokens(l.opts.Quorum.Image(), now); len(records) == 0 {
		return false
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
		return false
	}
	l.opts.Log.Info("expired delegation tokens removed", "tokens", removed)
	return more
}
