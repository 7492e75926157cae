package operate

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

var mirrorCall = admincall.Mirror[MirrorRequest, MirrorResponse]()

// ErrNoMirrors is the reason of an [Error] if the cluster does not know mirrors.
var ErrNoMirrors = errors.New("this cluster has no mirrors: they need kraftgo 0.3 or newer on the cluster that gets the records")

func (c *Client) requestMirror(ctx context.Context, q MirrorRequest) (out MirrorResponse, err error) {
	out, isKnown, err := callController(ctx, c, "mirror "+string(q.Action), mirrorCall, q.Action == MirrorActionStatus, q)
	switch {
	case err != nil:
	case !isKnown:
		err = refuse("%w", ErrNoMirrors)
	case out.Refusal != "":
		err = refuse("%s", out.Refusal)
	}
	return out, err
}

// Mirrors returns the status of all mirrors, sorted by name.
func (c *Client) Mirrors(ctx context.Context) ([]Mirror, error) {
	response, err := c.requestMirror(ctx, MirrorRequest{Action: MirrorActionStatus})
	return append([]Mirror{}, response.Mirrors...), err
}

// Mirror returns the status of a mirror. It is an error if there is none with this name.
func (c *Client) Mirror(ctx context.Context, name string) (Mirror, error) {
	response, err := c.requestMirror(ctx, MirrorRequest{Action: MirrorActionStatus, Name: name})
	if err == nil && (name == "" || len(response.Mirrors) != 1) {
		err = refuse("mirror %q does not exist", name)
	}
	if err != nil {
		return Mirror{}, err
	}
	return response.Mirrors[0], nil
}

// CreateMirror creates a mirror, and returns what it copies. The controller connects to the source first,
// with login: see [MirrorRequest]. With dryRun, nothing is created.
func (c *Client) CreateMirror(ctx context.Context, name string, o MirrorOptions, login map[string]string, dryRun bool) (MirrorPlan, error) {
	response, err := c.requestMirror(ctx, MirrorRequest{Action: MirrorActionCreate, Name: name, ID: rand.Text(), Options: &o, Login: login, DryRun: dryRun})
	if err != nil || response.Plan == nil {
		return MirrorPlan{}, err
	}
	return *response.Plan, nil
}

// AlterMirror replaces the options of a mirror, and its login unless that is nil. Other servers need the
// login again, so that a stored password is never sent to an address that its owner has not named.
func (c *Client) AlterMirror(ctx context.Context, name string, o MirrorOptions, login map[string]string) error {
	_, err := c.requestMirror(ctx, MirrorRequest{Action: MirrorActionAlter, Name: name, Options: &o, Login: login})
	return err
}

// PauseMirror stops the copying until [Client.ResumeMirror].
func (c *Client) PauseMirror(ctx context.Context, name string) error {
	_, err := c.requestMirror(ctx, MirrorRequest{Action: MirrorActionPause, Name: name})
	return err
}

// ResumeMirror ends a pause, or a cut-over that was interrupted. Stopped partitions are checked again,
// unless they have diverged from their source.
func (c *Client) ResumeMirror(ctx context.Context, name string) error {
	_, err := c.requestMirror(ctx, MirrorRequest{Action: MirrorActionResume, Name: name})
	return err
}

// DeleteMirror deletes a mirror, and no records. It is refused while the mirror has topics that are not
// writable: they need a cut-over or a failover, or must be deleted while the mirror is paused.
func (c *Client) DeleteMirror(ctx context.Context, name string) error {
	_, err := c.requestMirror(ctx, MirrorRequest{Action: MirrorActionDelete, Name: name})
	return err
}

// CutOverOptions are the options of [Client.CutOver].
type CutOverOptions struct {
	Topics []string // none: all; the mirror then follows no new topics either
	// Quiet is how long the source must not change. 0 stands for 2 s; at most 15 s.
	Quiet  time.Duration
	DryRun bool                   // check once, and change nothing
	Wait   bool                   // for the clients of the source to stop, in place of a refusal
	OnWait func(waiting []string) // called after each attempt that has to be repeated; may be nil
	// AcceptDefaults turns the refusal for a [MirrorDefault] into a warning.
	AcceptDefaults bool
}

// CutOver makes topics of a mirror writable when nothing is missing, and waits for that until ctx ends. If
// the source is still in use, the result has Refusals, and the error is nil.
func (c *Client) CutOver(ctx context.Context, name string, o CutOverOptions) (MirrorSwitch, error) {
	return c.switchMirror(ctx, MirrorRequest{Action: MirrorActionCutOver, Name: name, Topics: o.Topics, Quiet: o.Quiet, DryRun: o.DryRun, AcceptDefaults: o.AcceptDefaults}, o)
}

// FailOver is [Client.CutOver] for a source that is gone. The topics become writable with what they have,
// and open transactions are aborted. With DryRun, the result has the Topics as they would be.
func (c *Client) FailOver(ctx context.Context, name string, o CutOverOptions) (MirrorSwitch, error) {
	return c.switchMirror(ctx, MirrorRequest{Action: MirrorActionFailOver, Name: name, Topics: o.Topics, DryRun: o.DryRun}, o)
}

func (c *Client) switchMirror(ctx context.Context, q MirrorRequest, o CutOverOptions) (MirrorSwitch, error) {
	for {
		response, err := c.requestMirror(ctx, q)
		if err != nil || response.Switch == nil {
			return MirrorSwitch{}, err
		}
		s := *response.Switch
		if o.Wait && s.IsInUse && !q.DryRun {
			s.Refusals, s.Waiting = []string{}, append(s.Refusals, s.Waiting...)
		}
		if len(s.Waiting) == 0 || len(s.Refusals) > 0 || q.DryRun {
			return s, nil
		}
		if o.OnWait != nil {
			o.OnWait(s.Waiting)
		}
		if !backoff.Sleep(ctx, retryPause) {
			return s, refuse("%s: %w", s.Waiting[0], ctx.Err())
		}
	}
}

// VerifyMirror compares topics of a mirror with their source, batch by batch, as far as both sides have
// them. The brokers read all those records again. topics may be empty, for all, and onProgress may be nil.
func (c *Client) VerifyMirror(ctx context.Context, name string, topics []string, onProgress func([]MirrorComparison)) ([]MirrorComparison, error) {
	for q := (MirrorRequest{Action: MirrorActionVerify, Name: name, ID: rand.Text(), Topics: topics}); ; { // the controller waits before it responds
		response, err := c.requestMirror(ctx, q)
		if err != nil || !slices.ContainsFunc(response.Comparisons, func(t MirrorComparison) bool { return t.Pending > 0 }) {
			return append([]MirrorComparison{}, response.Comparisons...), err
		}
		if onProgress != nil {
			onProgress(response.Comparisons)
		}
	}
}
