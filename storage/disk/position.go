package disk

import "github.com/kraftgo/kraftgo/storage/format"

// Each log directory stores its own position in the metadata, since a disk can be older or newer
// than the node's copy of the metadata.

// Position returns the stored position, or the zero value. Metadata that descends from it has known
// all replicas of the directory.
func (d *Disk) Position() format.MetadataPosition {
	d.manifestMu.Lock()
	defer d.manifestMu.Unlock()
	return d.manifest.position
}

// TrackPosition stores the result of current now, and with each replica that is added. The caller
// must have removed the replicas that this metadata does not know. While current is nil or returns
// the zero value, the stored position stays.
func (d *Disk) TrackPosition(current func() format.MetadataPosition) {
	d.manifestMu.Lock()
	defer d.manifestMu.Unlock()
	d.currentPosition = current
	d.storePositionLocked()
}

// refreshPosition stores the position if its branch has changed, since the metadata drops old branches.
func (d *Disk) refreshPosition() {
	d.manifestMu.Lock()
	defer d.manifestMu.Unlock()
	if d.currentPosition != nil && d.currentPosition().Branch != d.manifest.position.Branch {
		d.storePositionLocked()
	}
}

func (d *Disk) storePositionLocked() {
	if len(d.manifest.entries) > 0 && d.Err() == nil {
		// On a full disk the earlier position stays valid. Other errors take the directory offline.
		_ = d.writeWithPositionLocked(nil)
	}
}

// writeWithPositionLocked appends changes and the current position to the manifest, atomically.
func (d *Disk) writeWithPositionLocked(changes []string) error {
	var position format.MetadataPosition
	if d.currentPosition != nil {
		position = d.currentPosition()
	}
	if position.Branch.IsZero() || position == d.manifest.position {
		return d.writeManifestLocked(changes)
	}
	if err := d.writeManifestLocked(append(changes, format.PositionText(position))); err != nil {
		return err
	}
	d.manifest.position = position
	return nil
}
