package features

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// damage makes fetches have one batch each, as if each were a segment, and changes the batch at an offset.
func (p *sourceProxy) damage(offset wire.Offset, change func(batch.Header)) {
	p.editFetches(func(_ wire.TopicID, a *kmsg.FetchResponseTopicPartition) {
		h, _, err := batch.Next(a.RecordBatches)
		if err != nil {
			return
		}
		if a.RecordBatches = h; h.BaseOffset() == offset {
			change(h)
		}
	})
}

func TestDamagedBatchIsReportedAndCopiedAfterItsRepair(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	move := func(h batch.Header) { h.SetBaseOffset(h.BaseOffset() + 2) } // no checksum covers that field
	for name, c := range map[string]struct {
		offset       wire.Offset
		change       func(batch.Header)
		copy, reason string
	}{
		"the offsets of the first batch": {0, move, "start 0: stable 0 end 0", "two different batches for offset 2"},
		"the offsets of a later batch":   {1, move, "start 0: 0:a=1 stable 1 end 1", "two different batches for offset 3"},
		"a record":                       {1, func(h batch.Header) { h[len(h)-2]++ }, "start 0: 0:a=1 stable 1 end 1", "corrupt records after offset 1"},
	} {
		t.Run(name, func(t *testing.T) {
			source, proxy, target := newProxiedSites(t)
			source.create("t", 1)
			for _, record := range []string{"a=1", "b=1", "c=1", "d=1", "e=1"} {
				source.write("t", record)
			}
			proxy.damage(c.offset, c.change)
			target.mirror(source, mirrors.Options{})
			target.awaitText(c.reason, target.status)
			if got := target.contents("t", false); !strings.Contains(got, c.copy) {
				t.Errorf("the copy is %q, want %q", got, c.copy)
			}
			proxy.edit.Store(nil)
			target.awaitEqual(source, "t")
			target.cutOver()
		})
	}
}
