package shares

import (
	"encoding/json"
	"testing"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/wire"
)

// The request that opens a state is small, however large the state is.
func TestOpenedStatesFitIntoAResponse(t *testing.T) {
	const partitions, maxResponseBytes = 100, 16 << 20
	var state groups.ShareState
	state.Ranges = make([]byte, 200_000)
	for left := partitions; left > 0; {
		a := &answer{Codes: make([]wire.ErrorCode, left)}
		for i := range a.Codes {
			a.addOpened(i, state)
		}
		if raw, err := json.Marshal(a); err != nil || len(raw) > maxResponseBytes {
			t.Fatalf("the response has %d bytes (%v), and may have %d", len(raw), err, maxResponseBytes)
		}
		if len(a.Opened) != left || a.Codes[0] != wire.ErrNone {
			t.Fatalf("the response has %d of %d states, and the first has the code %s", len(a.Opened), left, a.Codes[0])
		}
		for i, code := range a.Codes {
			if code != wire.ErrNone {
				continue
			}
			if left--; len(a.Opened[i].Ranges) != len(state.Ranges) {
				t.Fatalf("state %d has no error, but lacks its ranges", i)
			}
		}
	}
}
