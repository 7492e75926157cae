package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"sync"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// offsetsFile has a slot of slotSize bytes for each replica. The slot with the index i begins at
// byte i*slotSize. The durable offset and the high watermark are written without a sync. They
// survive the end of the process. After a restart of the machine, the file usually has their last
// values too, but it may have older ones. The other fields are synced when they change.
const (
	offsetsFile = "kraftgo.offsets"
	slotSize    = 64
	noLimit     = wire.Offset(math.MaxInt64)
)

// slotData is the content of a replica's slot.
type slotData struct {
	key     wire.TopicIDPartition
	durable wire.Offset // 0: none was written
	// limit is the maximum recovery point: if the checkpoint file has a higher one, limit is used.
	// A truncation lowers limit, since the checkpoint file still has the recovery point from before
	// the truncation.
	limit wire.Offset
	start wire.Offset // start of the log
	// watermark is the high watermark as it was when the field durable was last written. Clients
	// may have read all records below it.
	watermark wire.Offset
}

// offsets is the open offsets file.
type offsets struct {
	file vfs.File
	mu   sync.Mutex // locked during a sync, which makes all earlier writes durable
}

func openOffsets(fsys vfs.FS, dir string) (*offsets, error) {
	name := dir + "/" + offsetsFile
	f, err := fsys.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		if f, err = fsys.Create(name); err == nil {
			err = fsys.SyncDir(dir)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", name, err)
	}
	return &offsets{file: f}, nil
}

// read returns a slot's data. If the slot is damaged or belongs to another replica, the data is
// that of a new replica.
func (o *offsets) read(slot int, key wire.TopicIDPartition) (slotData, error) {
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
func (o *offsets) readSlot(slot int, key wire.TopicIDPartition) (data slotData, isOwner bool, err error) {
	data = slotData{key: key, limit: noLimit}
	var b [slotSize]byte
	if _, err := o.file.ReadAt(b[:], int64(slot)*slotSize); err != nil {
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return data, false, err
	}
	r := wire.NewReader(b[:])
	id, partition := r.UUID(), wire.Partition(r.Int32())
	if binary.BigEndian.Uint32(b[slotSize-4:]) != crc32.ChecksumIEEE(b[:slotSize-4]) || id != key.Topic || partition != key.Partition {
		return data, false, nil
	}
	data.durable, data.limit, data.start = wire.Offset(r.Int64()), wire.Offset(r.Int64()), wire.Offset(r.Int64())
	data.watermark = wire.Offset(r.Int64())
	return data, true, nil
}

func (o *offsets) write(slot int, n slotData) error {
	var b [slotSize]byte
	copy(b[:], n.key.Topic[:])
	binary.BigEndian.PutUint32(b[16:], uint32(n.key.Partition))
	binary.BigEndian.PutUint64(b[20:], uint64(n.durable))
	binary.BigEndian.PutUint64(b[28:], uint64(n.limit))
	binary.BigEndian.PutUint64(b[36:], uint64(n.start))
	binary.BigEndian.PutUint64(b[44:], uint64(n.watermark))
	binary.BigEndian.PutUint32(b[slotSize-4:], crc32.ChecksumIEEE(b[:slotSize-4]))
	_, err := o.file.WriteAt(b[:], int64(slot)*slotSize)
	return err
}

func (o *offsets) sync() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.file.Sync()
}

// keeper stores the offsets that a log needs after a restart. It writes them to the replica's slot
// in the offsets file.
type keeper struct {
	d     *Disk
	entry *entry

	mu             sync.Mutex
	data           slotData
	callsOfLowerTo int  // how often LowerTo was called
	isRemoved      bool // the replica was removed: the slot may belong to another
	// storedPoint is the lowest recovery point that the log can have after a power cut.
	storedPoint wire.Offset
}

// Note implements [storage.Keeper]. It writes the durable offset and the high watermark, without a
// sync.
func (k *keeper) Note(durable wire.Offset) {
	watermark := wire.Offset(0)
	if k.d.options.HighWatermark != nil {
		watermark = k.d.options.HighWatermark(k.entry.Key())
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.data.durable = durable
	k.data.watermark = max(k.data.watermark, watermark)
	if err := k.writeLocked(); err != nil {
		k.d.markFailed(fmt.Errorf("write durable offset of %s: %w", k.entry.DirName(), err))
	}
}

// writeLocked writes the slot, unless the replica was removed.
func (k *keeper) writeLocked() error {
	if k.isRemoved {
		return nil
	}
	return k.d.offsets.write(k.entry.slot, k.data)
}

// stopWrites makes all later writes do nothing. It must be called before the manifest gives the
// slot to another replica. The log is closed by then, but a checkpoint that includes it may still
// be running.
func (k *keeper) stopWrites() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.isRemoved = true
}

// writeDurably writes the slot and syncs the file. If the sync fails, the kernel may have dropped
// the data of other replicas too, and the next sync would succeed although that data is lost. So a
// failed sync takes the directory offline.
func (k *keeper) writeDurably() error {
	if err := k.writeLocked(); err != nil {
		return err
	}
	err := k.d.offsets.sync()
	if err != nil {
		k.d.markFailed(fmt.Errorf("write the offsets of %s: %w", k.entry.DirName(), err))
	}
	return err
}

// LowerTo implements [storage.Keeper]. Before a truncation it lowers the offsets in the slot,
// durably.
func (k *keeper) LowerTo(offset wire.Offset) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.data.durable, k.data.limit = min(k.data.durable, offset), min(k.data.limit, offset)
	k.data.watermark = min(k.data.watermark, offset)
	k.storedPoint = min(k.storedPoint, offset)
	k.callsOfLowerTo++
	return k.writeDurably()
}

// Start implements [storage.Keeper]. It stores the start offset of the log, durably.
func (k *keeper) Start(offset wire.Offset) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.data.start = offset
	if err := k.writeDurably(); err != nil {
		return err
	}
	k.d.markDirtyIfOpen(k.entry.Key())
	return nil
}

// Begin implements [storage.Keeper]. It writes to the manifest, durably, that the log has files.
func (k *keeper) Begin() error {
	return k.d.changeManifest([]string{startedText(k.entry.Key())}, func() { k.entry.hadFiles = true })
}

// watermark returns the high watermark that was last written.
func (k *keeper) watermark() wire.Offset {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.data.watermark
}

// clearLimit removes the limit on the recovery point. It is called once the checkpoint file has a
// newer recovery point. But if LowerTo was called after that recovery point was taken, the log was
// cut meanwhile, and the limit stays. To find that out, the caller calls timesLowered before it
// takes the recovery point, and passes the result as the parameter callsBefore.
//
// clearLimit does not sync the file. It returns true if it has written to it.
func (k *keeper) clearLimit(callsBefore int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.data.limit == noLimit || k.callsOfLowerTo != callsBefore {
		return false
	}
	k.data.limit = noLimit
	if err := k.writeLocked(); err != nil {
		k.d.markFailed(fmt.Errorf("write the offsets of %s: %w", k.entry.DirName(), err))
	}
	return true
}

// noteStoredPoint is called when a recovery point is durable in the checkpoint file, and so is the
// removal of the limit. The parameter callsBefore is that of clearLimit.
func (k *keeper) noteStoredPoint(point wire.Offset, callsBefore int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.callsOfLowerTo == callsBefore {
		k.storedPoint = point
	}
}

// storedRecoveryPoint returns the lowest recovery point that the log can have after a power cut.
func (k *keeper) storedRecoveryPoint() wire.Offset {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.storedPoint
}

// timesLowered returns how often LowerTo was called.
func (k *keeper) timesLowered() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.callsOfLowerTo
}
