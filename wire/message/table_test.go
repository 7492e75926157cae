package message

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// The package has the same requests as the list in testdata, with the versions that Kafka 4.4
// supports. Of some requests it also has older versions, which Kafka 4.4 no longer supports.
func TestVersionsAreKafkas(t *testing.T) {
	file, err := os.Open("testdata/kafka-4.4-versions.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	seen := 0
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "#") {
			continue
		}
		var want Info
		if _, err := fmt.Sscan(lines.Text(), &want.Key, &want.Name, &want.MinVersion, &want.MaxVersion,
			&want.FlexibleFrom, &want.LatestStable); err != nil {
			t.Fatalf("%q: %v", lines.Text(), err)
		}
		seen++
		have, ok := Lookup(want.Key)
		if !ok || have.MinVersion > want.MinVersion {
			t.Errorf("%s: Lookup returned %v, and the lowest version %d; want true, and a lowest version of at most %d, as in Kafka", want.Name, ok, have.MinVersion, want.MinVersion)
		}
		have.MinVersion = want.MinVersion
		if have != want {
			t.Errorf("have %+v, Kafka has %+v", have, want)
		}
		if Name(want.Key) != want.Name || NewRequest(want.Key).APIKey() != want.Key ||
			NewRequest(want.Key).NewResponse().APIKey() != want.Key {
			t.Errorf("%s: Name, NewRequest or NewResponse does not match key %d", want.Name, want.Key)
		}
	}
	if n := len(All()); n != seen || n == 0 {
		t.Errorf("the package has %d keys, want %d as in Kafka's list", n, seen)
	}
}

// CountErrors passes on the error codes at every level of a response, and returns how many are
// ErrNone.
func TestCountErrors(t *testing.T) {
	partition := func(code wire.ErrorCode) ProduceResponsePartition { return ProduceResponsePartition{ErrorCode: code} }
	for name, c := range map[string]struct {
		response Response
		errors   string
		none     int
	}{
		"in partitions": {&ProduceResponse{Topics: []ProduceResponseTopic{
			{Partitions: []ProduceResponsePartition{partition(wire.ErrNone), partition(wire.ErrCorruptMessage)}},
			{Partitions: []ProduceResponsePartition{partition(wire.ErrNone), partition(wire.ErrRequestTimedOut)}},
		}}, "CORRUPT_MESSAGE REQUEST_TIMED_OUT ", 2},
		"at the top and below":                    {&FindCoordinatorResponse{ErrorCode: wire.ErrNotController, Coordinators: make([]FindCoordinatorResponseCoordinator, 3)}, "NOT_CONTROLLER ", 3},
		"in a field that only some versions have": {&FetchResponse{ErrorCode: wire.ErrFetchSessionIDNotFound}, "FETCH_SESSION_ID_NOT_FOUND ", 0},
	} {
		errors := ""
		none := c.response.CountErrors(func(code wire.ErrorCode) { errors += code.String() + " " })
		if errors != c.errors || none != c.none {
			t.Errorf("%s: CountErrors passed on the errors %q and returned %d, want %q and %d", name, errors, none, c.errors, c.none)
		}
	}
}

// The package does not have keys that Kafka does not have, or that Kafka uses only between brokers
// and controllers. No function panics if it gets such a key.
func TestAbsentKeys(t *testing.T) {
	for _, key := range []wire.APIKey{-32768, -1, 4, 5, 6, 7, 52, 56, 58, 67, 95, 32767} {
		if info, ok := Lookup(key); ok || NewRequest(key) != nil || Name(key) != "" {
			t.Errorf("key %d was found as %+v, want that it is absent", key, info)
		}
	}
}

func TestVersionOutOfRange(t *testing.T) {
	for _, info := range All() {
		for _, version := range []int16{info.MinVersion - 1, info.MaxVersion + 1, -32768, 32767} {
			m := NewRequest(info.Key)
			if err := m.Decode(nil, version); !errors.Is(err, wire.ErrVersion) {
				t.Errorf("Decode of a request of %s version %d returned %v, want ErrVersion", info.Name, version, err)
			}
			if err := m.NewResponse().Decode(nil, version); !errors.Is(err, wire.ErrVersion) {
				t.Errorf("Decode of a response of %s version %d returned %v, want ErrVersion", info.Name, version, err)
			}
		}
	}
}

// The fields of a new message have Kafka's defaults. Decode also sets a field to its default if the
// decoded version does not have that field.
func TestDefaults(t *testing.T) {
	fetch := NewRequest(KeyFetch).(*FetchRequest)
	if fetch.ReplicaID != -1 || fetch.ReplicaState.ReplicaID != -1 || fetch.MaxBytes != 0x7fffffff || fetch.SessionEpoch != -1 {
		t.Errorf("new FetchRequest is %+v, want Kafka's defaults", fetch)
	}
	*fetch = FetchRequest{ReplicaID: 7, MaxBytes: 9, SessionEpoch: 5, Topics: []FetchRequestTopic{{
		Topic: "a", Partitions: []FetchRequestPartition{{Partition: 3, FetchOffset: 4, LastFetchedEpoch: 8}},
	}}}
	var decoded FetchRequest
	if err := decoded.Decode(fetch.AppendTo(nil, 0), 0); err != nil {
		t.Fatal(err)
	}
	p := decoded.Topics[0].Partitions[0]
	if decoded.ReplicaID != 7 || decoded.MaxBytes != 0x7fffffff || decoded.SessionEpoch != -1 || decoded.ReplicaState.ReplicaEpoch != -1 ||
		p.CurrentLeaderEpoch != -1 || p.LastFetchedEpoch != -1 || p.LogStartOffset != -1 || p.HighWatermark != 1<<63-1 || p.FetchOffset != 4 {
		t.Errorf("version 0 was decoded to %+v, want defaults in the fields that it lacks", decoded)
	}
	if err := decoded.Decode(fetch.AppendTo(nil, 18), 18); err != nil {
		t.Fatal(err)
	}
	if decoded.ReplicaID != -1 || decoded.ReplicaState != (FetchRequestReplicaState{}) || decoded.Topics[0].Partitions[0].HighWatermark != 0 {
		t.Errorf("version 18 was decoded to %+v; want -1 in ReplicaID, which version 18 does not have, and 0 in ReplicaState and HighWatermark, as encoded", decoded)
	}
}

// Null and an empty array of topics stay different when a Metadata request is encoded and decoded:
// null asks for all topics, and an empty array for none. Version 0 has no null, and its empty array
// asks for all topics.
func TestNullAndEmpty(t *testing.T) {
	for version := int16(0); version <= 13; version++ {
		for _, topics := range [][]MetadataRequestTopic{nil, {}} {
			var have MetadataRequest
			if err := have.Decode((&MetadataRequest{Topics: topics}).AppendTo(nil, version), version); err != nil {
				t.Fatal(err)
			}
			if len(have.Topics) != 0 || version > 0 && (have.Topics == nil) != (topics == nil) {
				t.Errorf("version %d: topics %#v were encoded and decoded to %#v", version, topics, have.Topics)
			}
		}
	}
}
