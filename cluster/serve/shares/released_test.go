package shares

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/tests/support/golden"
)

func TestReleasedMessagesKeepTheirFields(t *testing.T) {
	golden.CheckJSON(t, golden.Message{Name: "call", Value: &call{}}, golden.Message{Name: "answer", Value: &answer{}})
}
