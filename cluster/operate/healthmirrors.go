package operate

import (
	"context"
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// addMirrorProblems adds what the status of the mirrors shows, if the cluster reports one.
func (c *Client) addMirrorProblems(ctx context.Context, h *Health) error {
	response, err := untilDone(ctx, func(ctx context.Context) (MirrorResponse, error) {
		return c.requestMirror(ctx, MirrorRequest{Action: MirrorActionStatus})
	})
	if errors.Is(err, ErrNoMirrors) {
		return nil
	}
	for _, d := range response.RiskyDefaults {
		h.Notes = append(h.Notes, d.Problem())
	}
	for _, m := range response.Mirrors {
		add := func(list *[]Problem, kind ProblemKind, severity Severity, topics []string, text string) {
			nameWord := escape.Word(m.Name)
			*list = append(*list, Problem{Kind: kind, Severity: severity, Broker: NoBroker, Topics: topics, Mirror: m.Name, Text: escape.Line("mirror " + m.Name + " " + text), Next: "'kraftgo mirror status " + nameWord + "' shows more"})
		}
		var failing, halted, late []string
		var whyFailing, whyHalted string
		for _, t := range m.TopicStates {
			switch {
			case t.State == MirrorSwitching:
				halted, whyHalted = append(halted, t.Topic), t.Topic+": a cut-over or failover has begun, and has not ended"
			case t.State == MirrorStopped:
				halted, whyHalted = append(halted, t.Topic), t.Topic+": "+t.Problems[0].Reason
			case len(t.Problems) > 0:
				failing, whyFailing = append(failing, t.Topic), t.Topic+": "+t.Problems[0].Reason
			case t.LateRecords > 0 && t.State == MirrorCutOver:
				late = append(late, t.Topic)
			}
		}
		if len(m.Problems) > 0 {
			add(&h.Problems, MirrorFailing, Warning, nil, "fails: "+m.Problems[0])
		} else if len(failing) > 0 {
			add(&h.Problems, MirrorFailing, Warning, failing, fmt.Sprintf("fails to copy %s, such as %s", plural.Count(len(failing), "topic"), whyFailing))
		}
		if len(halted) > 0 {
			add(&h.Problems, MirrorHalted, Warning, halted, fmt.Sprintf("does not copy %s, such as %s", plural.Count(len(halted), "topic"), whyHalted))
		}
		if len(late) > 0 {
			add(&h.Problems, MirrorLateRecords, Warning, late, fmt.Sprintf("was cut over, but a producer has written to %s of its source since, such as %s",
				plural.Count(len(late), "topic"), late[0]))
		}
		if m.State == MirrorPaused {
			add(&h.Notes, MirrorIsPaused, Note, nil, "is paused")
		}
	}
	return err
}
