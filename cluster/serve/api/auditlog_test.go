package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/auth"
)

func TestALogLineHasABoundedPartOfManyGroups(t *testing.T) {
	var names []string
	for i := range 1000 {
		names = append(names, fmt.Sprintf("team%03d", i))
	}
	if got := (loggedGroups{auth.NewGroups(names...)}).LogValue().String(); !strings.HasSuffix(got, ",team255 and 744 more") {
		t.Errorf("got %s, want the first 256 groups and the number of the others", got)
	}
}
