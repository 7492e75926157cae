package registry

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/internal/golden"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

func TestReleasedMessagesKeepTheirFields(t *testing.T) {
	golden.CheckJSON(t, []golden.Message{
		{Name: "relayed request", Value: &Request{}},
		{Name: "known schema", Value: &knownSchema{}},
		{Name: "acceptance", Value: &acceptance{}},
		{Name: "error", Value: &subjects.Error{}},
	}...)
}
