package streams

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// The records of each member repeat the ids.
func TestTheIDOfASubtopologyIsShort(t *testing.T) {
	sent, _ := chain(0, 1)
	sent.Subtopologies[0].SubtopologyID = strings.Repeat("x", 1000)
	if refusal := Validate(joinOf("a", "a", sent)); refusal == nil || refusal.Code != wire.ErrStreamsInvalidTopology {
		t.Errorf("got %v, want STREAMS_INVALID_TOPOLOGY", refusal)
	}
}
