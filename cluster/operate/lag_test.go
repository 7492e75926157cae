package operate

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The time of a record comes from the header of its batch. Not every header has the time of the
// first record.
func TestTimeAt(t *testing.T) {
	for name, c := range map[string]struct {
		attributes  int16
		first, want int64
	}{
		"times of the producer": {0, 1000, 1500},
		"time of the broker":    {0x08, 1000, 2000},
		"delete horizon":        {0x40, 90_000, 2000},
	} {
		b := kmsg.RecordBatch{FirstOffset: 100, Magic: 2, Attributes: c.attributes, LastOffsetDelta: 10, FirstTimestamp: c.first, MaxTimestamp: 2000}
		if got, ok := timeAt(b.AppendTo(nil), 105); !ok || got != c.want {
			t.Errorf("%s: got %d, %v; want %d", name, got, ok, c.want)
		}
	}
}
