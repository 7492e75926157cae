package health

import (
	"context"
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// addMirrorProblems adds what the status of the mirrors shows, if the cluster reports one.
func addMirrorProblems(ctx context.Context, c *operate.Client, h *Health) error {
	response, err := operate.UntilDone(ctx, func(ctx context.Context) (mirrors.Response, error) {
		return mirrors.Send(ctx, c, mirrors.Request{Action: mirrors.ActionStatus})
	})
	if errors.Is(err, mirrors.ErrNoMirrors) {
		return nil
	}
	for _, d := range response.RiskyDefaults {
		h.Notes = append(h.Notes, d.Problem())
	}
	for _, m := range response.Mirrors {
		add := func(list *[]operate.Problem, kind operate.ProblemKind, severity operate.Severity, topics []string, text string) {
			nameWord := escape.Word(m.Name)
			*list = append(*list, operate.Problem{Kind: kind, Severity: severity, Broker: operate.NoBroker, Topics: topics, Mirror: m.Name, Text: escape.Line("mirror " + m.Name + " " + text), Next: "'kraftgo mirror status " + nameWord + "' shows more"})
		}
		var failing, halted, late []string
		var whyFailing, whyHalted string
		for _, t := range m.TopicStates {
			switch {
			case t.State == mirrors.StateSwitching:
				halted, whyHalted = append(halted, t.Topic), t.Topic+": a cut-over or failover has begun, and has not ended"
			case t.State == mirrors.StateStopped:
				halted, whyHalted = append(halted, t.Topic), t.Topic+": "+t.Problems[0].Reason
			case len(t.Problems) > 0:
				failing, whyFailing = append(failing, t.Topic), t.Topic+": "+t.Problems[0].Reason
			case t.LateRecords > 0 && t.State == mirrors.StateCutOver:
				late = append(late, t.Topic)
			}
		}
		if len(m.Problems) > 0 {
			add(&h.Problems, operate.MirrorFailing, operate.Warning, nil, "fails: "+m.Problems[0])
		} else if len(failing) > 0 {
			add(&h.Problems, operate.MirrorFailing, operate.Warning, failing, fmt.Sprintf("fails to copy %s, such as %s", plural.Count(len(failing), "topic"), whyFailing))
		}
		if len(halted) > 0 {
			add(&h.Problems, operate.MirrorHalted, operate.Warning, halted, fmt.Sprintf("does not copy %s, such as %s", plural.Count(len(halted), "topic"), whyHalted))
		}
		if len(late) > 0 {
			add(&h.Problems, operate.MirrorLateRecords, operate.Warning, late, fmt.Sprintf("was cut over, but a producer has written to %s of its source since, such as %s",
				plural.Count(len(late), "topic"), late[0]))
		}
		if m.State == mirrors.StatePaused {
			add(&h.Notes, operate.MirrorIsPaused, operate.Note, nil, "is paused")
		}
	}
	return err
}
