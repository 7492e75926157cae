package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// A value that is decoded in vain shows by its note.
func TestASearchForAKeyDecodesNoOtherValue(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	q := sh.NewQueue(t)
	sh.Must(t, "ann:\x00\x00\x00\x00\x63unknown\nbob:\x00\x00\x00\x00\x64unknown\n", q.Words("produce TOPIC --key-separator :")...)
	for _, how := range []string{"--until end", "--last 1"} {
		if got := q.Want("consume TOPIC --decode --key bob "+how, 0, "the value at offset 1 is printed as it is"); strings.Contains(got, "offset 0") {
			t.Errorf("%s: got\n%swant that the value of ann is not decoded", how, got)
		}
	}
}
