package format

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/kraftgo/kraftgo/wire"
)

// A file of the write-ahead log consists of groups, each of which begins at a multiple of
// WALBlockSize, with a header. The checksum covers the bytes of the group from WALCoveredAt on.
const (
	WALBlockSize  = 4096
	WALHeaderSize = 64
	WALCoveredAt  = 8
	walMagic      = 0x4b47574c // "KGWL"
)

// WALHeader is the header of a group.
type WALHeader struct {
	Length  int // in bytes, with the header, without the padding
	Entries int // number of entries
	// File is the number of the file. It is 1 for the first file that the write-ahead log began to
	// fill, 2 for the second one, and so on. It is not the number in the file's name.
	File  uint64
	Index uint64 // of the group within the file
	// LowestFile is the lowest number of a file that a replay must read. All bytes in files with
	// lower numbers were synced in the logs' own files.
	LowestFile uint64
	// InFlight is the number of groups right before this one that were not known to be durable when
	// its write began. All groups before those were durable.
	InFlight uint32
	// PreviousGroups is, in the first group of a file, the number of groups in the file before it.
	// All of them were durable. 0: unknown.
	PreviousGroups uint32
}

// Seal writes the header into a group whose entries are complete.
func (h *WALHeader) Seal(b []byte, directory wire.UUID) {
	be := binary.BigEndian
	be.PutUint32(b, walMagic)
	be.PutUint32(b[8:], uint32(h.Length))
	be.PutUint32(b[12:], uint32(h.Entries))
	be.PutUint64(b[16:], h.File)
	be.PutUint64(b[24:], h.Index)
	be.PutUint64(b[32:], h.LowestFile)
	copy(b[40:56], directory[:])
	be.PutUint32(b[56:], h.InFlight)
	be.PutUint32(b[60:], h.PreviousGroups)
	be.PutUint32(b[4:], crc32.Checksum(b[WALCoveredAt:h.Length], castagnoli))
}

// ParseWALHeader reads what Seal has written. The caller verifies the checksum, which is CRC-32C.
// ok is false if b does not begin with a header.
func ParseWALHeader(b []byte) (h WALHeader, directory wire.UUID, checksum uint32, ok bool) {
	be := binary.BigEndian
	if len(b) < WALHeaderSize || be.Uint32(b) != walMagic {
		return h, directory, 0, false
	}
	h = WALHeader{int(be.Uint32(b[8:])), int(be.Uint32(b[12:])), be.Uint64(b[16:]), be.Uint64(b[24:]), be.Uint64(b[32:]), be.Uint32(b[56:]), be.Uint32(b[60:])}
	return h, wire.UUID(b[40:56]), be.Uint32(b[4:]), h.Length >= WALHeaderSize
}
