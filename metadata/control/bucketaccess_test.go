package control

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

func TestOnlyAMinorityIsDemotedForLackingTheBucket(t *testing.T) {
	// A letter for each broker: usable, lacking, unknown, or fenced. A capital one has the note.
	for brokers, want := range map[string]string{
		"uul": "map[3:true]", "uuul": "map[4:true]", "uufl": "map[4:true]",
		"lll": "map[]", "ull": "map[]", "uull": "map[]", "u?l": "map[]", "uu?": "map[]",
		"uuL": "map[]", "ufL": "map[]", "??L": "map[]", "uuF": "map[]",
		"uuU": "map[3:false]", "ulL": "map[3:false]", "uulL": "map[4:false]", "uffLl": "map[4:false]",
	} {
		s := newStateWithTopic(t, len(brokers), partitionWithISR(1, 2, 3))
		all := AllLatencies{}
		for i, letter := range brokers {
			id := wire.BrokerID(i + 1)
			if 'A' <= letter && letter <= 'Z' {
				s.commit(&metadata.ConfigRecord{Resource: brokerNotes(id), Name: string(LacksBucket), Value: new("true")})
				letter += 'a' - 'A'
			}
			if letter == 'f' {
				s.commit(&metadata.BrokerState{Broker: id, Fenced: true})
				continue
			}
			all[id] = Latencies{Bucket: map[rune]BucketAccess{'u': BucketUsable, 'l': BucketLacking}[letter]}
		}
		if got := fmt.Sprint(DueBucketNotes(s.image(), all)); got != want {
			t.Errorf("%s: got %s, want %s", brokers, got, want)
		}
	}
}
