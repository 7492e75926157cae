package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal"
	"github.com/kraftgo/kraftgo/wire"
)

// planDirectory completes the plan for the files of the log directory itself.
func (r *Repair) planDirectory(p *Plan) {
	for _, f := range p.Findings {
		switch {
		case f.Kind == Unreadable:
			p.Refusal = "a file cannot be read. If the system says 'permission denied', " + runAsNodeAdvice
		case strings.HasSuffix(f.File, "/"+format.ManifestFile) && !p.RebuildsManifest():
			var err error
			if p.manifest, err = r.makeManifest(); err != nil {
				p.Refusal = fmt.Sprintf("%s cannot be rebuilt: %v. Replace the node: see 'Replace a node' in 'kraftgo manual repair'", format.ManifestFile, err)
			}
		}
	}
}

// repairDirectory repairs the files of the log directory itself. It removes damaged checkpoint
// files, and empties damaged slots of kraftgo.offsets. A node can start without these offsets, and
// then reads more of the logs.
func (r *Repair) repairDirectory(p *Plan) (Repaired, error) {
	if r.source.directory.isKafka {
		return r.repairKafkasDirectory(p)
	}
	w := &dirRepair{Repair: r, plan: p, dir: r.source.directory.path}
	if err := w.createAsideDir("kraftgo"); err != nil {
		return Repaired{}, err
	}
	for _, f := range p.Findings {
		name := f.File[len(w.dir)+1:]
		var err error
		switch {
		case name == format.ManifestFile:
			if err = w.copyAside(name); err == nil {
				err = vfs.WriteFile(r.fsys, f.File, p.manifest)
			}
		case name == format.SlotsFile:
			if err = w.copyAside(name); err == nil {
				err = r.writeSlot(f.From, make([]byte, format.SlotSize))
			}
		case strings.HasPrefix(name, format.WALPrefix):
			err = w.copyAside(name) // the next start applies its valid groups, and removes the file
		default:
			err = w.moveAside(name)
		}
		if err != nil {
			return Repaired{}, err
		}
	}
	return Repaired{Kept: w.asideDir}, nil
}

// writeSlot writes a slot of kraftgo.offsets durably. A slot is never torn, since it does not reach
// past a sector.
func (r *Repair) writeSlot(at int64, slot []byte) error {
	f, err := r.fsys.Open(r.source.directory.path + "/" + format.SlotsFile)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(slot, at)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// lowerRecorded lowers the offsets that the log directory has recorded for a partition, as the node
// does before it cuts a log.
func (r *Repair) lowerRecorded(partition string, end wire.Offset) error {
	d := r.source.directory
	if d.isKafka {
		return r.lowerCheckpoints(partition, end)
	}
	l := d.logs[partition]
	slot := format.Slot{Key: l.replica, Durable: min(l.durable, end), Limit: end, Start: min(l.start, end), HasTier: l.hasTier, TierStart: l.tierStart}
	var b [format.SlotSize]byte
	slot.Encode(&b)
	return r.writeSlot(int64(d.slots[partition])*format.SlotSize, b[:])
}

// errCorruptWAL leaves a corrupt write-ahead log to a start, which knows whether the page cache was lost.
var errCorruptWAL = errors.New("it is corrupt, so the newest records may be lost. Start the node, which marks the replicas that may lack them. " +
	"If other corruption is left, stop it and repair again")

// restore writes into the segments what only the write-ahead log has, as the next start of a killed
// node would, and removes the write-ahead log. Otherwise the next start would write these bytes at
// their old positions, into segments that were repaired.
func (r *Repair) restore() error {
	d := r.source.directory
	if damage, err := wal.FindDamage(r.fsys, d.path, d.uuid); err != nil || len(damage) > 0 {
		return cmp.Or(err, errCorruptWAL)
	}
	w := &walPatches{d: d}
	segments := map[segmentKey]*restoredSegment{}
	defer func() {
		for _, s := range segments {
			s.close()
		}
	}()
	err := wal.Replay(r.fsys, d.path, d.uuid, func(entries []wal.Entry) error {
		for _, e := range entries {
			key := segmentKey{e.Key, e.Base}
			if segments[key] == nil {
				segments[key] = w.openSegment(key)
			}
			s := segments[key]
			if s.file != nil && e.Position > s.size { // the call of lacks below closes the file
				if err := s.file.Sync(); err != nil {
					return err
				}
			}
			if p := (patch{e.Position, e.Bytes}); s.lacks(p) {
				if _, err := s.file.WriteAt(p.bytes, p.position); err != nil {
					return err
				}
				s.buf = s.buf[:0]
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	// A segment may have the bytes only in the page cache.
	for key, s := range segments {
		if s.file != nil {
			if err := s.file.Sync(); err != nil {
				return fmt.Errorf("sync a segment of %s: %w", d.names[key.replica], err)
			}
		}
	}
	d.wal = nil
	return wal.Remove(r.fsys, d.path)
}
