package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
)

func TestTheAdviceForAFullDiskWorksWithoutAnAgreedTime(t *testing.T) {
	for _, isWaiting := range []bool{false, true} {
		var h Health
		h.assessReports(brokerReports{1: {
			measure.RoomSetting:        `[{"full":true}]`,
			measure.ClockStatusSetting: fmt.Sprintf(`{"waiting":%t}`, isWaiting),
		}}, newGaps())
		next := h.Problems[0].Next
		if strings.Contains(next, "retention.ms") == isWaiting || strings.Contains(next, "retention.bytes") != isWaiting {
			t.Errorf("deletion by age waits: %t, and the advice is %q; want retention.bytes only then, and retention.ms only otherwise", isWaiting, next)
		}
	}
}

func TestEachReportIsAssessedAndDutiesLast(t *testing.T) {
	for _, report := range problems.Reports {
		if assessments[report] == nil {
			t.Errorf("the report %s has no assessment; want a call of assessWith", report.Setting)
		}
	}
	if last := problems.Reports[len(problems.Reports)-1]; last != problems.Duties.Report {
		t.Errorf("the last report is %s, want the duties", last.Setting)
	}
}
