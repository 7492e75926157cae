package lifecycle

import (
	"context"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// CutsRequest asks whether the followers on a broker may cut their logs. Brokers send it to the
// controller.
type CutsRequest struct {
	Broker wire.BrokerID `json:"Broker"`
	Cuts   []control.Cut `json:"Cuts"`
}

// JudgeCuts serves a [CutsRequest]. The verdicts are in the order of the request.
func (l *Supervisor) JudgeCuts(ctx context.Context, r CutsRequest) (verdicts []control.Verdict, err error) {
	m := l.opts.Quorum.Image()
	followers, leaders := control.FindDoubtfulCuts(m, r.Cuts)
	survey := control.SurveyResults{}
	for _, questions := range [][]control.Question{followers, leaders} {
		for _, report := range l.askBrokers(ctx, m, byBroker(questions)) {
			report.addTo(survey)
		}
	}
	var records []metadata.Record
	err = l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		records, verdicts = control.JudgeCuts(m, r.Broker, r.Cuts, survey, l.allowsUncleanElection(m))
		return records
	})
	if err == nil && len(records) > 0 {
		l.opts.Log.Warn("leaders lack records that a follower has; electing again", "follower", r.Broker, "partitions", len(records))
		l.wakeLoops()
	}
	return verdicts, err
}
