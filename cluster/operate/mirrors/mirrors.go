package mirrors

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

var mirrorCall = admincall.Mirror[Request, Response]()

// ErrNoMirrors is the reason of an [operate.Error] if the cluster does not know mirrors.
var ErrNoMirrors = errors.New("this cluster has no mirrors: they need kraftgo 0.3 or newer on the cluster that gets the records")

// Send sends a request about mirrors to the controller, and returns its response.
func Send(ctx context.Context, c *operate.Client, q Request) (out Response, err error) {
	out, isKnown, err := operate.CallController(ctx, c, "mirror "+string(q.Action), mirrorCall, q.Action == ActionStatus, q)
	switch {
	case err != nil:
	case !isKnown:
		err = operate.Refuse("%w", ErrNoMirrors)
	case out.Refusal != "":
		err = operate.Refuse("%s", out.Refusal)
	}
	return out, err
}

// List returns the status of all mirrors, sorted by name.
func List(ctx context.Context, c *operate.Client) ([]Mirror, error) {
	response, err := Send(ctx, c, Request{Action: ActionStatus})
	return append([]Mirror{}, response.Mirrors...), err
}

// Get returns the status of a mirror. It is an error if there is none with this name.
func Get(ctx context.Context, c *operate.Client, name string) (Mirror, error) {
	response, err := Send(ctx, c, Request{Action: ActionStatus, Name: name})
	if err == nil && (name == "" || len(response.Mirrors) != 1) {
		err = operate.Refuse("mirror %q does not exist", name)
	}
	if err != nil {
		return Mirror{}, err
	}
	return response.Mirrors[0], nil
}

// Create creates a mirror, and returns what it copies. The controller connects to the source first,
// with login: see [Request]. With dryRun, nothing is created.
func Create(ctx context.Context, c *operate.Client, name string, o Options, login map[string]string, dryRun bool) (Plan, error) {
	response, err := Send(ctx, c, Request{Action: ActionCreate, Name: name, ID: rand.Text(), Options: &o, Login: login, DryRun: dryRun})
	if err != nil || response.Plan == nil {
		return Plan{}, err
	}
	return *response.Plan, nil
}

// Alter replaces the options of a mirror, and its login unless that is nil. Other servers need the
// login again, so that a stored password is never sent to an address that its owner has not named.
func Alter(ctx context.Context, c *operate.Client, name string, o Options, login map[string]string) error {
	_, err := Send(ctx, c, Request{Action: ActionAlter, Name: name, Options: &o, Login: login})
	return err
}

// Pause stops the copying until [Resume].
func Pause(ctx context.Context, c *operate.Client, name string) error {
	_, err := Send(ctx, c, Request{Action: ActionPause, Name: name})
	return err
}

// Resume ends a pause, or a cut-over that was interrupted. Stopped partitions are checked again,
// unless they have diverged from their source.
func Resume(ctx context.Context, c *operate.Client, name string) error {
	_, err := Send(ctx, c, Request{Action: ActionResume, Name: name})
	return err
}

// Delete deletes a mirror, and no records. It is refused while the mirror has topics that are not
// writable: they need a cut-over or a failover, or must be deleted while the mirror is paused.
func Delete(ctx context.Context, c *operate.Client, name string) error {
	_, err := Send(ctx, c, Request{Action: ActionDelete, Name: name})
	return err
}

// CutOverOptions are the options of [CutOver].
type CutOverOptions struct {
	Topics []string // none: all; the mirror then follows no new topics either
	// Quiet is how long the source must not change. 0 stands for 2 s; at most 15 s.
	Quiet  time.Duration
	DryRun bool                   // check once, and change nothing
	Wait   bool                   // for the clients of the source to stop, in place of a refusal
	OnWait func(waiting []string) // called after each attempt that has to be repeated; may be nil
	// AcceptDefaults turns the refusal for a [Default] into a warning.
	AcceptDefaults bool
}

// CutOver makes topics of a mirror writable when nothing is missing, and waits for that until ctx ends. If
// the source is still in use, the result has Refusals, and the error is nil.
func CutOver(ctx context.Context, c *operate.Client, name string, o CutOverOptions) (Switch, error) {
	return switchMirror(ctx, c, Request{Action: ActionCutOver, Name: name, Topics: o.Topics, Quiet: o.Quiet, DryRun: o.DryRun, AcceptDefaults: o.AcceptDefaults}, o)
}

// FailOver is [CutOver] for a source that is gone. The topics become writable with what they have,
// and open transactions are aborted. With DryRun, the result has the Topics as they would be.
func FailOver(ctx context.Context, c *operate.Client, name string, o CutOverOptions) (Switch, error) {
	return switchMirror(ctx, c, Request{Action: ActionFailOver, Name: name, Topics: o.Topics, DryRun: o.DryRun}, o)
}

func switchMirror(ctx context.Context, c *operate.Client, q Request, o CutOverOptions) (Switch, error) {
	for {
		response, err := Send(ctx, c, q)
		if err != nil || response.Switch == nil {
			return Switch{}, err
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
		if !backoff.Sleep(ctx, operate.RetryPause) {
			return s, operate.Refuse("%s: %w", s.Waiting[0], ctx.Err())
		}
	}
}

// Verify compares topics of a mirror with their source, batch by batch, as far as both sides have
// them. The brokers read all those records again. topics may be empty, for all, and onProgress may be nil.
func Verify(ctx context.Context, c *operate.Client, name string, topics []string, onProgress func([]Comparison)) ([]Comparison, error) {
	for q := (Request{Action: ActionVerify, Name: name, ID: rand.Text(), Topics: topics}); ; { // the controller waits before it responds
		response, err := Send(ctx, c, q)
		if err != nil || !slices.ContainsFunc(response.Comparisons, func(t Comparison) bool { return t.Pending > 0 }) {
			return append([]Comparison{}, response.Comparisons...), err
		}
		if onProgress != nil {
			onProgress(response.Comparisons)
		}
	}
}
