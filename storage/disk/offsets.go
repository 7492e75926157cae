package disk

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// offsets is the open offsets file, which has a slot for each replica. The durable offset and the
// high watermark are written without a sync. They survive the end of the process. A sync follows within
// about noteSyncPause, so after a restart of the machine the file may have older values. The other
// fields are synced when they change.
type offsets struct {
	file  vfs.File
	mu    sync.Mutex    // locked during a sync, which makes all earlier writes durable
	noted chan struct{} // has a token if a durable offset waits for a sync
}

func openOffsets(fsys vfs.FS, dir string) (*offsets, error) {
	name := dir + "/" + format.SlotsFile
	f, err := fsys.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		if f, err = fsys.Create(name); err == nil {
			err = fsys.SyncDir(dir)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", name, err)
	}
	return &offsets{file: f, noted: make(chan struct{}, 1)}, nil
}

// read returns a slot's data. If the slot is damaged or belongs to another replica, the data is
// that of a new replica.
func (o *offsets) read(slot int, key wire.TopicIDPartition) (format.Slot, error) {
	n, _, err := o.readSlot(slot, key)
	return n, err
}

// has reports whether a slot holds valid data of the replica.
func (o *offsets) has(slot int, key wire.TopicIDPartition) (bool, error) {
	_, isOwner, err := o.readSlot(slot, key)
	return isOwner, err
}

// readSlot reads a slot. If the slot is damaged or belongs to another replica, isOwner is false,
// and data is that of a new replica.
func (o *offsets) readSlot(slot int, key wire.TopicIDPartition) (data format.Slot, isOwner bool, err error) {
	data = format.Slot{Key: key, Limit: format.NoLimit}
	var b [format.SlotSize]byte
	if _, err := o.file.ReadAt(b[:], int64(slot)*format.SlotSize); err != nil {
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return data, false, err
	}
	if stored, isValid := format.ParseSlot(b[:]); isValid && stored.Key == key {
		return stored, true, nil
	}
	return data, false, nil
}

// reportDamage adds the file to the report if a slot was written, and has a wrong checksum. A power
// loss cannot tear a slot, since each is within one sector.
func (o *offsets) reportDamage(dir string, report *Report) error {
	slots := bufio.NewReader(io.NewSectionReader(o.file, 0, math.MaxInt64))
	for {
		var b [format.SlotSize]byte
		_, err := io.ReadFull(slots, b[:])
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read %s: %w", format.SlotsFile, err)
		}
		if _, isValid := format.ParseSlot(b[:]); !isValid && b != [format.SlotSize]byte{} {
			report.DamagedFiles = append(report.DamagedFiles, dir+"/"+format.SlotsFile)
			return nil
		}
	}
}

func (o *offsets) write(slot int, n format.Slot) error {
	var b [format.SlotSize]byte
	n.Encode(&b)
	_, err := o.file.WriteAt(b[:], int64(slot)*format.SlotSize)
	return err
}

func (o *offsets) sync() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.file.Sync()
}

// noteSyncPause is how long a durable offset waits for its sync. After a power cut, recovery can take
// damage above the stored offset for a torn write. The kernel alone would leave half a minute of
// acknowledged records there.
const noteSyncPause = time.Second

// syncNotes syncs the durable offsets until stopping is closed. No producer waits for it.
func (d *Disk) syncNotes(stopping <-chan struct{}) {
	for d.Err() == nil {
		select {
		case <-stopping:
			return
		case <-d.offsets.noted:
		}
		select {
		case <-stopping:
			return
		case <-time.After(noteSyncPause):
		}
		if err := d.offsets.sync(); err != nil { // see keeper.writeDurably
			d.markFailed(fmt.Errorf("sync %s: %w", format.SlotsFile, err))
		}
	}
}

// checkpointStore stores the offsets that a log needs after a restart. It writes them to the replica's slot
// in the offsets file.
type checkpointStore struct {
	d     *Disk
	entry *entry

	mu             sync.Mutex
	data           format.Slot
	callsOfLowerTo int  // how often LowerTo was called
	isRemoved      bool // the replica was removed: the slot may belong to another
	// storedPoint is the lowest recovery point that the log can have after a power cut.
	storedPoint wire.Offset
}

// Note implements [storage.CheckpointStore]. It writes the durable offset and the high watermark, without a
// sync.
func (k *checkpointStore) Note(durable wire.Offset) {
	watermark := wire.Offset(0)
	if k.d.options.HighWatermark != nil {
		watermark = k.d.options.HighWatermark(k.entry.Key())
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.data.Durable = durable
	k.data.Watermark = max(k.data.Watermark, watermark)
	if err := k.writeLocked(); err != nil {
		k.d.markFailed(fmt.Errorf("write durable offset of %s: %w", k.entry.DirName(), err))
	}
	select {
	case k.d.offsets.noted <- struct{}{}:
	default:
	}
}

// writeLocked writes the slot, unless the replica was removed.
func (k *checkpointStore) writeLocked() error {
	if k.isRemoved {
		return nil
	}
	return k.d.offsets.write(k.entry.slot, k.data)
}

// stopWrites makes all later writes do nothing. It must be called before the manifest gives the
// slot to another replica. The log is closed by then, but a checkpoint that includes it may still
// be running.
func (k *checkpointStore) stopWrites() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.isRemoved = true
}

// writeDurably writes the slot and syncs the file. If the sync fails, the kernel may have dropped
// the data of other replicas too, and the next sync would succeed although that data is lost. So a
// failed sync takes the directory offline.
func (k *checkpointStore) writeDurably() error {
	if err := k.writeLocked(); err != nil {
		return err
	}
	err := k.d.offsets.sync()
	if err != nil {
		k.d.markFailed(fmt.Errorf("write the offsets of %s: %w", k.entry.DirName(), err))
	}
	return err
}

// LowerTo implements [storage.CheckpointStore]. Before a truncation it lowers the offsets in the slot,
// durably.
func (k *checkpointStore) LowerTo(offset wire.Offset) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.data.Durable, k.data.Limit = min(k.data.Durable, offset), min(k.data.Limit, offset)
	k.data.Watermark = min(k.data.Watermark, offset)
	k.storedPoint = min(k.storedPoint, offset)
	k.callsOfLowerTo++
	return k.writeDurably()
}

// limitWatermark lowers the stored watermark to the end of a log that has lost committed records, as
// is possible with durability=replicated. Otherwise it would vouch for the next records there.
func (k *checkpointStore) limitWatermark(end wire.Offset) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.data.Watermark <= end {
		return nil
	}
	k.data.Watermark = end
	return k.writeDurably()
}

// Start implements [storage.CheckpointStore]. It stores the start offset of the log, durably.
func (k *checkpointStore) Start(offset wire.Offset) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.data.Start = offset
	if err := k.writeDurably(); err != nil {
		return err
	}
	k.d.markDirtyIfOpen(k.entry.Key())
	return nil
}

// keepTierMark is KeepTierMark of [storage.Config]. A mark is set without a sync, since all tiers of a
// disk may get theirs at once, and the next start sets one that a power cut has lost.
func (k *checkpointStore) keepTierMark(m storage.TierMark) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.data.HasTier, k.data.TierStart = m.IsSet, m.Start
	if m.IsSet {
		return k.writeLocked()
	}
	return k.writeDurably()
}

// Begin implements [storage.CheckpointStore]. It writes to the manifest, durably, that the log has files.
func (k *checkpointStore) Begin() error {
	return k.d.changeManifest([]string{format.StartedText(k.entry.Key())}, func() { k.entry.hadFiles = true })
}

// watermark returns the high watermark that was last written.
func (k *checkpointStore) watermark() wire.Offset {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.data.Watermark
}

// clearLimit removes the limit on the recovery point. It is called once the checkpoint file has a
// newer recovery point. But if LowerTo was called after that recovery point was taken, the log was
// cut meanwhile, and the limit stays. To find that out, the caller calls timesLowered before it
// takes the recovery point, and passes the result as the parameter callsBefore.
//
// clearLimit does not sync the file. It returns true if it has written to it.
func (k *checkpointStore) clearLimit(callsBefore int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.data.Limit == format.NoLimit || k.callsOfLowerTo != callsBefore {
		return false
	}
	k.data.Limit = format.NoLimit
	if err := k.writeLocked(); err != nil {
		k.d.markFailed(fmt.Errorf("write the offsets of %s: %w", k.entry.DirName(), err))
	}
	return true
}

// noteStoredPoint is called when a recovery point is durable in the checkpoint file, and so is the
// removal of the limit. The parameter callsBefore is that of clearLimit.
func (k *checkpointStore) noteStoredPoint(point wire.Offset, callsBefore int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.callsOfLowerTo == callsBefore {
		k.storedPoint = point
	}
}

// storedRecoveryPoint returns the lowest recovery point that the log can have after a power cut.
func (k *checkpointStore) storedRecoveryPoint() wire.Offset {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.storedPoint
}

// timesLowered returns how often LowerTo was called.
func (k *checkpointStore) timesLowered() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.callsOfLowerTo
}
