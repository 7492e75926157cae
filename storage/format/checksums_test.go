package format

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"testing"
)

// checkFlips flips each bit of a file, which must then be refused or have the same content.
func checkFlips[T any](t *testing.T, file []byte, want T, parse func([]byte) (T, error)) {
	t.Helper()
	if got, err := parse(file); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%q has %v (%v), want %v", file, got, err, want)
	}
	for bit := range 8 * len(file) {
		flipped := bytes.Clone(file)
		flipped[bit/8] ^= 1 << (bit % 8)
		if got, err := parse(flipped); err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%q is read as %v", flipped, got)
		}
	}
}

func TestNoFlippedBitChangesACheckpoint(t *testing.T) {
	for last := range 20 { // the checksum begins and ends with either digit
		offsets := []LogOffset{{"orders", 1, 120}, {"orders", 2, 1000}}
		epochs := []EpochStart{{0, 0}, {3, 10}, {5, 200}}
		for range last {
			offsets[1].Offset += 10
			epochs[2].Start += 10
		}
		checkFlips(t, AddChecksum(EncodeLogOffsets(offsets)), offsets, ParseLogOffsets)
		checkFlips(t, AddChecksum(EncodeEpochs(epochs)), epochs, ParseEpochs)
	}
	checkFlips(t, AddChecksum(EncodeEpochs(nil)), []EpochStart{}, ParseEpochs)
}

type jsonFile struct {
	Founded    bool              `json:"founded"`
	Generation uint64            `json:"generation"`
	Addresses  map[string]string `json:"addresses"`
}

func parseJSONFile(b []byte) (f jsonFile, err error) {
	err = ParseJSON(b, &f)
	return f, err
}

func TestNoFlippedBitChangesAJSONFile(t *testing.T) {
	want := jsonFile{true, 1<<63 + 1, map[string]string{"gossip": "127.0.0.1:9094", "rack": "<a>"}}
	file, err := EncodeJSON(want)
	if err != nil {
		t.Fatal(err)
	}
	checkFlips(t, file, want, parseJSONFile)

	var compact bytes.Buffer
	withoutChecksum, _ := json.Marshal(want)
	if err := json.Compact(&compact, file); err != nil {
		t.Fatal(err)
	}
	for _, b := range [][]byte{compact.Bytes(), withoutChecksum, bytes.ReplaceAll(file, []byte("\n"), []byte("\r\n"))} {
		if got, err := parseJSONFile(b); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s has %v (%v), want %v", b, got, err, want)
		}
	}
	if _, err := parseJSONFile(bytes.Replace(file, []byte("9094"), []byte("9194"), 1)); !errors.Is(err, ErrChecksum) {
		t.Errorf("an edited file gets %v, want ErrChecksum", err)
	}
}
