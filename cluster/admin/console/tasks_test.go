package console_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

func TestTheOverviewShowsAFailingDutyUntilItSucceeds(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	board := hooks.PartsOf(w.nodes[0].Node()).Duties()
	board.SetLimits(background.Limits{Overdue: time.Hour})
	worker := board.Start(t.Context(), background.Retention, "")
	worker.Report("orders-0", errors.New(hostile))
	r := u.want("/", "retention keeps failing on", "orders-0", "alert(2)", background.Retention.Next)
	if strings.Contains(r.body, "<img src=x") || strings.Contains(r.body, "<script>alert") {
		t.Errorf("the page has the error as markup: %s", r.body)
	}
	worker.Report("orders-0", nil)
	u.want("/", "No problems found.")
}
