package declare

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// Options say what a plan may do.
type Options struct {
	// Prune deletes the topics, users and subjects that the files mark, and the users, ACLs and quotas that
	// are missing in a section that the files have.
	Prune bool
	// Force allows changes of settings that delete records, more partitions of a compacted topic, and a new DENY
	// that misses what it seems to name.
	Force bool
	// Caller is the user as which brokers know the client; "" if that is not known.
	Caller string
	// CheckLogin finds out whether a password works. If it is nil, no password can be compared.
	CheckLogin LoginCheck
}

// planner makes one Plan.
type planner struct {
	*Client
	Options
	want *State
	plan *Plan

	brokers []int32 // that are alive
	// mirrors has the mirrors that still copy, once listMirrors has been called.
	mirrors    []mirrors.Mirror
	mirrorsErr error
	hasMirrors bool
}

// errStale says that brokers disagree on whether a topic exists, as they do just after a change.
var errStale = errors.New("topics are being created or deleted at the moment; run the command again")

// Plan compares a state with the cluster. It changes nothing.
func (c *Client) Plan(ctx context.Context, want *State, o Options) (*Plan, error) {
	for deadline := time.Now().Add(operate.RequestTimeout); ; {
		p := &planner{Client: c, Options: o, want: want, plan: &Plan{Changes: []*Change{}, Notes: Problems{}, Refusals: Problems{}}}
		err := p.run(ctx)
		switch {
		case err == nil:
			return p.plan, nil
		case !errors.Is(err, errStale):
			return nil, err
		case time.Now().After(deadline) || !backoff.Sleep(ctx, retryPause):
			return nil, operate.WrapError("compare the topics", err)
		}
	}
}

func (p *planner) run(ctx context.Context) error {
	for _, part := range []func(context.Context) error{p.planTopics, p.planGroups, p.planAccess, p.planQuotas, p.planSubjects, p.validate} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	p.noteDoubtfulSettings(ctx)
	slices.SortStableFunc(p.plan.Refusals, func(a, b Problem) int { return cmp.Or(cmp.Compare(a.File, b.File), a.Line-b.Line) })
	return nil
}

func (p *planner) add(c *Change) {
	c.Status = Planned
	p.plan.Changes = append(p.plan.Changes, c)
}

func (p *planner) note(at Place, format string, args ...any) {
	p.plan.Notes = append(p.plan.Notes, problemf(at, format, args...))
}

func (p *planner) refuse(at Place, format string, args ...any) {
	p.plan.Refusals = append(p.plan.Refusals, problemf(at, format, args...))
}

func (p *planner) refuseFor(at Place, err error) {
	p.plan.Refusals = append(p.plan.Refusals, Problem{at, err.Error(), err})
}

func (p *planner) prunes(section Section) bool { return p.Prune && p.want.has[section] }

// listMirrors returns the mirrors that still copy. It asks the cluster only once.
func (p *planner) listMirrors(ctx context.Context) ([]mirrors.Mirror, error) {
	if !p.hasMirrors {
		all, err := timed(ctx, func(ctx context.Context) ([]mirrors.Mirror, error) { return mirrors.List(ctx, p.cluster) })
		p.hasMirrors, p.mirrors = true, slices.DeleteFunc(all, func(m mirrors.Mirror) bool { return m.State.IsWritable() })
		if !errors.Is(err, mirrors.ErrNoMirrors) {
			p.mirrorsErr = err
		}
	}
	return p.mirrors, p.mirrorsErr
}

func (p *planner) sortChanges() {
	slices.SortStableFunc(p.plan.Changes, func(a, b *Change) int { return int(a.step - b.step) })
}

// validate puts the changes in order, and has the brokers check those that they can check.
func (p *planner) validate(ctx context.Context) error {
	p.sortChanges()
	for _, batch := range batches(p.plan.Changes) {
		if !canValidate(batch[0].step) {
			continue
		}
		results, err := p.sendBatch(ctx, batch, true)
		if err != nil {
			return err
		}
		for i, err := range results {
			if errors.Is(err, kerr.TopicAlreadyExists) || errors.Is(err, kerr.UnknownTopicOrPartition) {
				return errStale
			}
			if err != nil && !(batch[i].followsDraining && errors.Is(err, kerr.InvalidPartitions)) {
				p.plan.Refusals = append(p.plan.Refusals, batch[i].problem(err))
			}
		}
	}
	return nil
}

func scopeOf(c *Change) config.Scope {
	if c.step == alterGroups {
		return config.Group
	}
	return config.Topic
}

// noteDoubtfulSettings adds a note for each value that the brokers accept, and that is probably a
// mistake. Many topics may share such a value, so only its first place gets the note.
func (p *planner) noteDoubtfulSettings(ctx context.Context) {
	isChecked := map[[2]string]bool{}
	for _, c := range p.plan.Changes {
		kind := kmsg.ConfigResourceTypeTopic
		if scopeOf(c) == config.Group {
			kind = kmsg.ConfigResourceTypeGroupConfig
		}
		for _, s := range c.settings {
			pair := [2]string{s.name, s.value}
			if s.isUnset || c.hasWrongUnit || isChecked[pair] {
				continue
			}
			isChecked[pair] = true
			for _, warning := range p.cluster.SettingWarnings(ctx, kind, s.change()) {
				p.note(s.at, "%s", warning)
			}
		}
	}
}
