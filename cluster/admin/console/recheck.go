package console

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// A review is a promise, so each confirmation first checks that it still holds. A kind of change needs no
// code for that: by default, any difference in its review leads to a new one. A kind whose review has figures
// that ordinary traffic changes names the rest in change.basis.

// recheck returns neither a plan nor an error if a reviewed plan may be applied. Otherwise it returns the plan
// that needs a review in its place, or why the change is refused now.
func (v *visit) recheck(ctx context.Context, reviewed *change) (*change, error) {
	if reviewed.stillHolds != nil {
		if holds, err := v.askWhetherHolds(ctx, reviewed); holds || err != nil {
			return nil, err
		}
	}
	now, err := v.makePlan(ctx, reviewed.kind, reviewed.form)
	if err != nil {
		return nil, err
	}
	switch {
	case isRecreated(reviewed.topicIDs, now.topicIDs):
		now.notice = "A topic was deleted and created again since the review"
	case reviewed.stillHolds != nil, now.apply == nil, !reflect.DeepEqual(reviewed.basis, now.basis):
		now.notice = "What decides the effect has changed since the review"
	default:
		return nil, nil
	}
	now.notice += ", so nothing was changed. This is the new review."
	return now, nil
}

// askWhetherHolds calls the stillHolds of a plan, unless one of its topics was created again.
func (s *session) askWhetherHolds(ctx context.Context, c *change) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	ids, err := s.topicIDs(ctx, c.topics)
	if err != nil || !maps.Equal(ids, c.topicIDs) {
		return false, err
	}
	return c.stillHolds(ctx)
}

func isRecreated(before, now map[string]kadm.TopicID) bool {
	for name, id := range now {
		if old, ok := before[name]; ok && old != id {
			return true
		}
	}
	return false
}

// digest returns a hash of all that the review of a plan says, also in rows that are not shown.
func (c *change) digest() [sha256.Size]byte {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %q %q %v", c.summary, c.notes, c.confirm, c.Command, c.code)
	if c.preview != nil {
		for _, row := range c.preview.Rows {
			for _, cell := range row {
				fmt.Fprintf(h, "%q", cell.Text)
			}
		}
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// topicIDs returns the ids by which a plan notices that its topics are other ones with the same names.
func (s *session) topicIDs(ctx context.Context, names []string) (map[string]kadm.TopicID, error) {
	if len(names) == 0 {
		return nil, nil
	}
	m, err := s.metadata(ctx, slices.Compact(slices.Sorted(slices.Values(names)))...)
	ids := map[string]kadm.TopicID{}
	for name, t := range m.Topics {
		ids[name], err = t.ID, cmp.Or(err, operate.WrapError("look up topic "+name, t.Err))
	}
	return ids, err
}
