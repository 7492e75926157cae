package segment

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/wal"
)

// A wrong bit in a .txnindex file would show aborted records to consumers, or hide committed ones. Kafka's
// format has no place for a checksum, so that is in a file beside it: the number of bytes that it covers, and
// their CRC-32C. The file is not synced. If it is torn or missing, the index is used unchecked. If it
// is outdated, it covers only the index's first entries, or makes the index count as damaged.

const abortedSumBytes = 8

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func encodeAbortedSum(index []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(len(index))), crc32.Checksum(index, castagnoli))
}

// readAbortedFile returns the entries of the .txnindex file. isValid is false if the file is damaged, or
// if it is missing although its checksum is not.
func (s *Segment) readAbortedFile() (entries []format.AbortedEntry, exists, isValid bool, err error) {
	index, indexErr := readIfExists(s.dir.FS, s.Path+TxnIndexSuffix)
	sum, sumErr := readIfExists(s.dir.FS, s.Path+TxnSumSuffix)
	if err := errors.Join(indexErr, sumErr); err != nil {
		return nil, true, false, err
	}
	if len(sum) == abortedSumBytes {
		covered := int(binary.BigEndian.Uint32(sum))
		if covered > len(index) || binary.BigEndian.Uint32(sum[4:]) != crc32.Checksum(index[:covered], castagnoli) {
			return nil, true, false, nil
		}
	}
	entries, isValid = decodeAborted(index, s.Base)
	return entries, index != nil, isValid, nil
}

// writeAbortedSum writes the checksum for a .txnindex file with these entries, under a name with the suffix.
// A full disk only leaves the index unchecked.
func (s *Segment) writeAbortedSum(entries []format.AbortedEntry, suffix string) error {
	f, err := s.dir.FS.Create(s.Path + TxnSumSuffix + suffix)
	if err == nil {
		_, err = f.WriteAt(encodeAbortedSum(encodeAborted(nil, entries)), 0)
		err = errors.Join(err, f.Close())
	}
	if wal.IsFull(err) {
		return nil
	}
	return err
}
