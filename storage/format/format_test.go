package format

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

func readSnapshot(b []byte) (list []Producer, err error) {
	err = VisitSnapshot(b, 7, func(p Producer) {
		p.Batches = slices.Clone(p.Batches)
		list = append(list, p)
	})
	return list, err
}

var sampleProducers = []Producer{
	{ID: 1, Epoch: 2, CoordinatorEpoch: 3, LastTimestamp: 40, TransactionStart: 5, WroteAt: 6, Batches: []KeptBatch{{4, 30, 1, 1}, {9, 40, 4, 2}}},
	{ID: 2, TransactionStart: -1, WroteAt: 8, Batches: []KeptBatch{}},
}

func TestASnapshotIsReadAsItWasWritten(t *testing.T) {
	got, err := readSnapshot(EncodeSnapshot(2, slices.Values(sampleProducers)))
	if err != nil || !reflect.DeepEqual(got, sampleProducers) {
		t.Errorf("got %+v, %v; want %+v", got, err, sampleProducers)
	}
}

// No input makes a parser panic, and what a parser accepts survives being written again.
func FuzzParsers(f *testing.F) {
	key := wire.TopicIDPartition{Topic: wire.TopicID{1}, Partition: 2}
	m := Manifest{UUID: wire.UUID{3}, Replicas: map[wire.TopicIDPartition]ListedReplica{key: {"t", 4, false}}}
	f.Add(append(m.Encode(), ManifestLine(StartedText(key), RemovalText(key))...))
	f.Add(EncodeSnapshot(2, slices.Values(sampleProducers)))
	f.Add(EncodeEpochs([]EpochStart{{0, 0}, {3, 9}}))
	f.Add(EncodeLogOffsets([]LogOffset{{"t", 1, 2}}))
	f.Add(EncodeOwner(key.Topic, 2))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, _, err := ParseManifest(b); err == nil {
			if again, _, err := ParseManifest(m.Encode()); err != nil || again.UUID != m.UUID || !maps.Equal(again.Replicas, m.Replicas) {
				t.Errorf("the manifest %+v has become %+v, %v", m, again, err)
			}
		}
		if list, err := ParseEpochs(b); err == nil {
			if again, err := ParseEpochs(EncodeEpochs(list)); err != nil || !slices.Equal(again, list) {
				t.Errorf("the epochs %v have become %v, %v", list, again, err)
			}
		}
		if list, err := ParseLogOffsets(b); err == nil {
			if again, err := ParseLogOffsets(EncodeLogOffsets(list)); err != nil || !slices.Equal(again, list) {
				t.Errorf("the offsets %v have become %v, %v", list, again, err)
			}
		}
		ParseOwner(b)
		if len(b) >= snapshotEntriesAt { // with the right checksum, the parser reads on
			b = bytes.Clone(b)
			binary.BigEndian.PutUint32(b[snapshotCRCAt:], crc32.Checksum(b[snapshotCountAt:], castagnoli))
		}
		if list, err := readSnapshot(b); err == nil {
			if again, err := readSnapshot(EncodeSnapshot(len(list), slices.Values(list))); err != nil || len(again) != len(list) {
				t.Errorf("%d producers have become %d, %v", len(list), len(again), err)
			}
		}
	})
}
