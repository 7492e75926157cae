package inspect

import (
	"bytes"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// readManifest records the replicas that kraftgo.manifest has.
func (d *directory) readManifest() {
	b := d.readFile(format.ManifestFile)
	if b == nil {
		d.report(DamagedDirectory, format.ManifestFile, 0, 0, "there is no such file, though the directory has %s", format.SlotsFile)
		return
	}
	m, valid, err := format.ParseManifest(b)
	if err != nil && (err != format.ErrLastLine || d.stop == stopClean) {
		line, _, _ := bytes.Cut(b[valid:], []byte("\n"))
		d.report(DamagedDirectory, format.ManifestFile, int64(valid), int64(min(valid+len(line)+1, len(b))), "%v", err)
	}
	d.uuid, d.slots, d.names = m.UUID, map[string]int{}, map[wire.TopicIDPartition]string{}
	for key, r := range m.Replicas {
		name := wire.TopicPartition{Topic: r.Topic, Partition: key.Partition}.String()
		l := d.log(name)
		l.replica, l.started = key, r.HadFiles
		d.slots[name], d.names[key] = r.Slot, name
	}
}

// readSlots records the offsets that kraftgo.offsets and the checkpoint files have for the replicas
// of the manifest. They are combined as kraftgo does at a start.
func (d *directory) readSlots() {
	points, starts := d.readOffsets(format.RecoveryPointFile), d.readOffsets(format.LogStartFile)
	b := d.readFile(format.SlotsFile)
	for _, name := range slices.Sorted(maps.Keys(d.logs)) {
		l, limit := d.logs[name], format.NoLimit
		if at := int64(d.slots[name]) * format.SlotSize; at+format.SlotSize <= int64(len(b)) {
			slot, isValid := format.ParseSlot(b[at : at+format.SlotSize])
			switch {
			case !isValid && !isZero(b[at:at+format.SlotSize]):
				d.report(DamagedDirectory, format.SlotsFile, at, at+format.SlotSize, "the offsets of %s have a wrong checksum", name)
			case slot.Key == l.replica:
				l.durable, l.start, limit = slot.Durable, slot.Start, slot.Limit
				l.hasTier, l.tierStart = slot.HasTier, slot.TierStart
			}
		}
		if o, ok := points[name]; ok {
			// If the slot has a lower limit, the next start uses the limit as the recovery point.
			// The limit does not show where the log has ended, so hasPoint is false then.
			l.hasPoint, l.point = o.Offset <= limit, min(o.Offset, limit)
		}
		if o, ok := starts[name]; ok && limit == format.NoLimit {
			l.start = max(l.start, o.Offset)
		}
	}
}

func isZero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}
