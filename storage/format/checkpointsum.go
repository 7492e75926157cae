package format

import (
	"bytes"
	"fmt"
	"hash/crc32"
)

// Kafka's checkpoint files have no field for a checksum, and a wrong digit in one deletes or hides records.
// But Kafka ignores blanks at the end of a row. So the last row ends with a CRC-32C of all before it, as a
// space for each 0 and a tab for each 1. A file of its own could not be replaced together with the rows.

const (
	sumDigits = " \t"
	sumBits   = 32
)

// AddChecksum returns a checkpoint file with its checksum. A file without rows needs none, and has no place for it.
func AddChecksum(checkpoint []byte) []byte {
	if bytes.Equal(checkpoint, checkpointHead(0)) {
		return checkpoint
	}
	b := bytes.Clone(bytes.TrimSuffix(checkpoint, []byte("\n")))
	sum := crc32.Checksum(b, castagnoli)
	for bit := sumBits - 1; bit >= 0; bit-- {
		b = append(b, sumDigits[sum>>bit&1])
	}
	return append(b, '\n')
}

// HasCheckpointSum reports whether a checkpoint file has a checksum, right or wrong, or needs none.
func HasCheckpointSum(b []byte) bool {
	text := bytes.TrimSuffix(b, []byte("\n"))
	return len(bytes.TrimRight(text, sumDigits)) < len(text) || bytes.Equal(b, checkpointHead(0))
}

// verifyCheckpoint accepts a file with the right checksum, and one without any.
func verifyCheckpoint(b []byte) error {
	if !HasCheckpointSum(b) {
		return nil
	}
	checkpoint := append(bytes.Clone(bytes.TrimRight(b, sumDigits+"\n")), '\n')
	if !bytes.Equal(AddChecksum(checkpoint), b) {
		return fmt.Errorf("%w: %w", ErrCheckpoint, ErrChecksum)
	}
	return nil
}
