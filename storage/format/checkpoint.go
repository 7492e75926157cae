package format

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
)

// ErrCheckpoint means that a checkpoint file is not as Kafka and kraftgo write it.
var ErrCheckpoint = errors.New("not a checkpoint of version 0")

// parseCheckpoint calls visit with the fields of each row of a checkpoint file: a line with the
// version 0, a line with the number of rows, and the rows, whose fields are separated by blanks.
// The last two fields of a row are numbers that are not negative, of 32 and of 64 bits.
func parseCheckpoint(b []byte, fields int, visit func(row []string, a int32, b int64) error) error {
	if err := verifyCheckpoint(b); err != nil {
		return err
	}
	lines := strings.Split(strings.TrimRight(string(b), "\n"), "\n")
	if len(lines) < 2 || strings.TrimSpace(lines[0]) != "0" {
		return ErrCheckpoint
	}
	if strings.TrimSpace(lines[1]) != strconv.Itoa(len(lines)-2) {
		return fmt.Errorf("%w: it has %d rows, and the second line, which must be their number, is %q", ErrCheckpoint, len(lines)-2, lines[1])
	}
	for i, line := range lines[2:] {
		row := strings.Fields(line)
		if len(row) != fields {
			return fmt.Errorf("%w: row %d is %q; want %d fields", ErrCheckpoint, i+1, line, fields)
		}
		x, errX := strconv.ParseUint(row[fields-2], 10, 31)
		y, errY := strconv.ParseUint(row[fields-1], 10, 63)
		if errX != nil || errY != nil {
			return fmt.Errorf("%w: row %d is %q; want whole numbers of 0 or more", ErrCheckpoint, i+1, line)
		}
		if err := visit(row, int32(x), int64(y)); err != nil {
			return err
		}
	}
	return nil
}

func checkpointHead(rows int) []byte { return fmt.Appendf(nil, "0\n%d\n", rows) }

// LogOffset is a row of a checkpoint file of a log directory.
type LogOffset struct {
	Topic     string         `json:"topic"`
	Partition wire.Partition `json:"partition"`
	Offset    wire.Offset    `json:"offset"`
}

// ParseLogOffsets parses a checkpoint file that has one offset for each log.
func ParseLogOffsets(b []byte) (list []LogOffset, err error) {
	err = parseCheckpoint(b, 3, func(row []string, partition int32, offset int64) error {
		list = append(list, LogOffset{row[0], wire.Partition(partition), wire.Offset(offset)})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// EncodeLogOffsets returns the file that ParseLogOffsets reads.
func EncodeLogOffsets(list []LogOffset) []byte {
	b := checkpointHead(len(list))
	for _, o := range list {
		b = fmt.Appendf(b, "%s %d %d\n", o.Topic, o.Partition, o.Offset)
	}
	return b
}

// EpochStart is a row of [EpochsFile]: a leader epoch, and the offset of its first record.
type EpochStart struct {
	Epoch wire.LeaderEpoch `json:"epoch"`
	Start wire.Offset      `json:"startOffset"`
}

// ParseEpochs parses [EpochsFile]. The epochs ascend, and the starts do not descend.
func ParseEpochs(b []byte) ([]EpochStart, error) {
	list := []EpochStart{}
	err := parseCheckpoint(b, 2, func(_ []string, epoch int32, start int64) error {
		e := EpochStart{wire.LeaderEpoch(epoch), wire.Offset(start)}
		if n := len(list); n > 0 && (list[n-1].Epoch >= e.Epoch || list[n-1].Start > e.Start) {
			return fmt.Errorf("%w: epoch %d at offset %d follows epoch %d at offset %d", ErrCheckpoint, epoch, start, list[n-1].Epoch, list[n-1].Start)
		}
		list = append(list, e)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// EncodeEpochs returns the content of [EpochsFile].
func EncodeEpochs(list []EpochStart) []byte {
	b := checkpointHead(len(list))
	for _, e := range list {
		b = fmt.Appendf(b, "%d %d\n", e.Epoch, e.Start)
	}
	return b
}

// ParseCleaned returns the offset in [CleanedFile], or 0 if the file is damaged.
func ParseCleaned(b []byte) wire.Offset {
	o, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
	if err != nil {
		return 0
	}
	return wire.Offset(max(o, 0))
}
