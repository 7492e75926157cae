package quorum

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// This file has the layout of raft.db, which metadata/FORMAT.md describes. Releases up to 0.6 use the
// file through raft-boltdb, and ignore the checksums.

const (
	logFileName = "raft.db"

	entriesBucket = "logs"
	valuesBucket  = "conf" // the term and the vote
	// The seal has a bucket of its own, so that one wrong bit cannot hide both it and what it covers.
	sealBucket = "seal"
	sealKey    = "sum"

	// checksumMark stands between an entry and its checksum. No entry without a checksum ends like that.
	checksumMark = "kgCK"
	trailerBytes = len(checksumMark) + crc32.Size
)

// ErrDamaged marks the error of a metadata file that has other bytes than were written.
var ErrDamaged = errors.New("the metadata of this node is corrupt")

func damageIn(file string, cause error) error {
	return fmt.Errorf("%w: %s: %w. Keep the data directory, and see 'Corrupt metadata' in 'kraftgo manual repair'", ErrDamaged, file, cause)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(key, content []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, content)
}

func indexKey(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

func encodeEntry(entry *raft.Log) (value []byte, err error) {
	var handle codec.MsgpackHandle
	handle.TimeNotBuiltin = true // as raft-boltdb does
	if err := codec.NewEncoderBytes(&value, &handle).Encode(entry); err != nil {
		return nil, err
	}
	sum := checksum(indexKey(entry.Index), value)
	return binary.BigEndian.AppendUint32(append(value, checksumMark...), sum), nil
}

// splitTrailer returns a value without its checksum, and the checksum if it has one.
func splitTrailer(value []byte) (content []byte, sum uint32, hasSum bool) {
	at := len(value) - trailerBytes
	if at < 0 || !bytes.HasPrefix(value[at:], []byte(checksumMark)) {
		return value, 0, false
	}
	return value[:at], binary.BigEndian.Uint32(value[at+len(checksumMark):]), true
}

// decodeEntry verifies and decodes the entry at an index.
func decodeEntry(index uint64, value []byte, entry *raft.Log) error {
	content, sum, hasSum := splitTrailer(value)
	if hasSum && sum != checksum(indexKey(index), content) {
		return fmt.Errorf("the entry at index %d does not match its checksum", index)
	}
	*entry = raft.Log{}
	// A decoder of a stream would allocate whatever length damaged bytes claim.
	if err := codec.NewDecoderBytes(content, &codec.MsgpackHandle{}).Decode(entry); err != nil || entry.Index != index {
		return fmt.Errorf("the entry at index %d cannot be decoded", index)
	}
	return nil
}

// seal covers the file as a whole, so that no entry, term or vote can vanish or return to an older value.
// It counts only if the file's last transaction has written it, since older releases leave it as it is.
type seal struct {
	transaction uint64
	sum         uint64 // of the sealTerm of all entries and values
}

// sealTerm returns what a key adds to the seal. For an entry it takes the stored checksum, so that the seal
// still holds when an entry is damaged that a snapshot has replaced.
func sealTerm(key, value []byte) uint64 {
	_, sum, hasSum := splitTrailer(value)
	if !hasSum {
		sum = checksum(key, value)
	}
	return uint64(checksum(key, nil))<<32 | uint64(sum)
}

func (s seal) encode() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, s.transaction), s.sum)
}

func decodeSeal(b []byte) seal {
	if len(b) != 16 {
		return seal{}
	}
	return seal{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

// logScan is what scanLog has found in the file.
type logScan struct {
	term     uint64
	sum      uint64 // that the seal should have
	isSealed bool
	// The entries from tailStart to last have no gap. last is 0 if there are no entries.
	tailStart, last uint64
	lastUnchecked   uint64 // the last entry without a checksum; 0: none
	lastDamaged     uint64 // 0: no entry is damaged
	entryDamage     error  // of the entry lastDamaged
	fileDamage      error  // of anything else; the other fields may then be incomplete
}

// scanLog verifies the file, and calls visit with each intact entry. A missing or empty file has no entries.
func scanLog(name string, visit func(*raft.Log)) (s logScan, err error) {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return s, err
	}
	var stored seal
	hasBucket := map[string]bool{}
	transaction, err := walkBolt(f, info.Size(), func(bucket string, key, value []byte) {
		switch {
		case key == nil:
			hasBucket[bucket] = true
		case bucket == entriesBucket:
			s.sum += sealTerm(key, value)
			s.addEntry(key, value, visit)
		case bucket == valuesBucket:
			s.sum += sealTerm(key, value)
			if string(key) == currentTermKey && len(value) == 8 {
				s.term = binary.BigEndian.Uint64(value)
			}
		case bucket == sealBucket && string(key) == sealKey:
			stored = decodeSeal(value)
		}
	})
	s.fileDamage = cmp.Or(err, s.fileDamage)
	// bbolt creates a file with the transactions 0 and 1. In every release, the next one adds the buckets.
	if transaction > 1 && !(hasBucket[entriesBucket] && hasBucket[valuesBucket]) {
		s.fileDamage = cmp.Or(s.fileDamage, errors.New("its entries or its term are missing"))
	}
	s.isSealed = stored != seal{} && stored.transaction == transaction
	if s.isSealed && stored.sum != s.sum {
		s.fileDamage = cmp.Or(s.fileDamage, errors.New("its entries, term and vote do not match their checksum"))
	}
	return s, nil
}

func (s *logScan) addEntry(key, value []byte, visit func(*raft.Log)) {
	if len(key) != 8 {
		s.fileDamage = errBoltElement
		return
	}
	index := binary.BigEndian.Uint64(key)
	if s.last == 0 || index != s.last+1 {
		s.tailStart = index
	}
	s.last = index
	if _, _, hasSum := splitTrailer(value); !hasSum {
		s.lastUnchecked = index
	}
	var entry raft.Log
	if err := decodeEntry(index, value, &entry); err != nil {
		s.lastDamaged, s.entryDamage = index, err
		return
	}
	visit(&entry)
}
