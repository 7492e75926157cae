package inspect

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// parseExactly parses a checkpoint file. Since the file may have no checksum, it accepts only the
// exact bytes that Kafka and kraftgo write for its rows. But it also accepts an empty file, as one
// without rows: Kafka creates the file before it has something to write.
func parseExactly[Row any](b []byte, parse func([]byte) ([]Row, error), encode func([]Row) []byte) ([]Row, error) {
	if len(b) == 0 {
		return []Row{}, nil
	}
	rows, err := parse(b)
	if plain := encode(rows); err == nil && !bytes.Equal(b, plain) && !bytes.Equal(b, format.AddChecksum(plain)) {
		return nil, fmt.Errorf("%w: its blanks, line ends or numbers are not written as Kafka writes them", format.ErrCheckpoint)
	}
	return rows, err
}

func parseLogOffsets(b []byte) ([]format.LogOffset, error) {
	return parseExactly(b, format.ParseLogOffsets, format.EncodeLogOffsets)
}

func parseEpochs(b []byte) ([]format.EpochStart, error) {
	return parseExactly(b, format.ParseEpochs, format.EncodeEpochs)
}

// Owner is the content of partition.metadata: the partition that a directory belongs to.
type Owner struct {
	TopicID wire.TopicID
	// Partition is -1 if Kafka wrote the file, since its files do not have the partition.
	Partition wire.Partition
}

// MarshalJSON implements [json.Marshaler]. The topic id is in its text form.
func (o *Owner) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		TopicID   string         `json:"topicId"`
		Partition wire.Partition `json:"partition"`
	}{o.TopicID.String(), o.Partition})
}

// parseOwner parses the file partition.metadata.
func parseOwner(b []byte) (Owner, error) {
	var o Owner
	o.TopicID, o.Partition = format.ParseOwner(b)
	switch lineEnd := []byte("\n"); {
	case bytes.Equal(bytes.TrimSuffix(b, lineEnd), bytes.TrimSuffix(format.EncodeOwner(o.TopicID, o.Partition), lineEnd)):
		return o, nil
	case bytes.HasPrefix(b, append(format.EncodeOwner(o.TopicID, -1), '\n')):
		return o, fmt.Errorf("partition.metadata has the line %q; want a partition", b[len(format.EncodeOwner(o.TopicID, -1))+1:])
	}
	return o, errors.New("partition.metadata does not begin with version 0 and a valid topic id")
}

// LogOffset is a row of a checkpoint file of a log directory, as an [Item].
type LogOffset format.LogOffset

// EpochStart is a row of leader-epoch-checkpoint, as an [Item].
type EpochStart format.EpochStart
