package mirror

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/tests/support/golden"
)

func TestReleasedMessagesKeepTheirFields(t *testing.T) {
	golden.CheckJSON(t,
		golden.Message{Name: "call", Value: &call{}}, golden.Message{Name: "reply", Value: &reply{}}, golden.Message{Name: "definition", Value: &definition{}},
		golden.Message{Name: "client request", Value: &mirrors.Request{}}, golden.Message{Name: "client response", Value: &mirrors.Response{}})
	const want = "[status audits confirm settle compare offsets groups trim]"
	if got := fmt.Sprint([]callKind{callStatus, callAudits, callConfirm, callSettle, callCompare, callOffsets, callGroups, callTrim}); got != want {
		t.Errorf("the kinds of calls are %s, want %s", got, want)
	}
}
