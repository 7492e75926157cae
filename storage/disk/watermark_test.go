package disk

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// A power cut can leave a watermark above the end of a log that acknowledges before it syncs. The
// next records at these offsets are not committed.
func TestAStoredWatermarkDoesNotVouchForLaterRecords(t *testing.T) {
	o := options(newFS(t))
	for _, watermark := range []wire.Offset{100, 3} {
		o.HighWatermark = func(wire.TopicIDPartition) wire.Offset { return watermark }
		d, _ := mustOpen(t, o)
		if err := d.Add(firstReplica); err != nil {
			t.Fatal(err)
		}
		appendTo(t, d, firstReplica, 3)
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
	d, _ := mustOpen(t, o)
	defer d.Close()
	if got := d.Watermark(firstReplica.Key()); got != 3 {
		t.Errorf("the watermark is %d in a log that ends at %d, want 3", got, d.Log(firstReplica.Key()).End())
	}
}
