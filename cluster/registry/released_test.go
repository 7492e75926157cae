package registry

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/tests/support/golden"
)

func TestReleasedMessagesKeepTheirFields(t *testing.T) {
	golden.CheckJSON(t, []golden.Message{
		{Name: "relayed request", Value: &Request{}},
		{Name: "known schema", Value: &knownSchema{}},
		{Name: "acceptance", Value: &acceptance{}},
		{Name: "error", Value: &subjects.Error{}},
	}...)
}
