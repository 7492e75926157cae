package health

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
)

// assessments has the function that finds the problems in each of [problems.Reports].
var assessments = map[*problems.Report]func(*Health, brokerReports, *gaps){}

// assessWith sets the function for a report. It gets the values by broker.
func assessWith[T any](report problems.ReportOf[T], assess func(*Health, map[int32]T)) {
	assessments[report.Report] = func(h *Health, reports brokerReports, g *gaps) {
		assess(h, decodeReports[T](reports, report.Setting, report.Subject, g))
	}
}

// eachBroker returns an assessment that calls assess for each broker, in the order of their ids.
func eachBroker[T any](assess func(*Health, int32, T)) func(*Health, map[int32]T) {
	return func(h *Health, byBroker map[int32]T) {
		for _, id := range slices.Sorted(maps.Keys(byBroker)) {
			assess(h, id, byBroker[id])
		}
	}
}

// brokerReports has the reports in JSON, by broker and setting.
type brokerReports map[int32]map[string]string

// requestReports sets s.ProtectiveSettings and returns the reports, with one request to each broker.
func requestReports(ctx context.Context, c *operate.Client, s *operate.Survey, g *gaps) brokerReports {
	var reportNames []string
	subjects := []string{"settings"}
	if s.IsKraftgo() {
		for _, report := range problems.Reports {
			reportNames = append(reportNames, report.Setting)
			subjects = append(subjects, report.Subject)
		}
	}
	slices.Sort(subjects)
	about := reportSubject(strings.Join(subjects, ", "))
	names := append(protectiveNames(), reportNames...)
	var mu sync.Mutex // guards both maps
	reports := brokerReports{}
	s.ProtectiveSettings = map[int32]map[string]string{}
	g.askEach(ctx, s, about, func(ctx context.Context, b *operate.Broker) error {
		r, err := c.DescribeBrokerFully(ctx, b.ID, names)
		if err != nil {
			return err
		}
		settings := valuesInForce(r)
		maps.DeleteFunc(settings, func(name, _ string) bool { return slices.Contains(reportNames, name) })
		mu.Lock()
		defer mu.Unlock()
		reports[b.ID] = operate.ValuesOf(r)
		if len(settings) > 0 {
			s.ProtectiveSettings[b.ID] = settings
		}
		return nil
	})
	return reports
}

// decodeReports returns one report of each broker that has it, and notes the others in g.
func decodeReports[T any](reports brokerReports, name, about string, g *gaps) map[int32]T {
	out := map[int32]T{}
	for id, values := range reports {
		var value T
		err := errOlderBroker
		if text, ok := values[name]; ok {
			err = json.Unmarshal([]byte(text), &value)
		}
		if err == nil {
			out[id] = value
		}
		g.add(reportSubject(about), id, err)
	}
	return out
}

// assessReports adds what the reports show. It comes last, as assessDuties must.
func (h *Health) assessReports(reports brokerReports, g *gaps) {
	for _, report := range problems.Reports {
		assessments[report](h, reports, g)
	}
}
