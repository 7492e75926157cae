package compare

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
)

// modelRecord is a record of a modelReplica. An empty value is a tombstone.
type modelRecord struct {
	offset     int64
	key, value string
}

// modelReplica is a fetch.ReplicaSource in memory. It returns two records for each fetch.
type modelReplica struct {
	records             []modelRecord
	start, stable, high int64
	beforeFetch         func()
	err                 error
}

func (m *modelReplica) LogStart(context.Context) (int64, error) { return m.start, nil }

func (m *modelReplica) Fetch(_ context.Context, offset int64, _ int32) (*kmsg.FetchResponseTopicPartition, error) {
	if m.beforeFetch != nil {
		m.beforeFetch()
	}
	if m.err != nil {
		return nil, m.err
	}
	if offset < m.start {
		return nil, kerr.OffsetOutOfRange
	}
	answer := &kmsg.FetchResponseTopicPartition{LogStartOffset: m.start, LastStableOffset: m.stable, HighWatermark: m.high}
	n := 0
	for _, r := range m.records {
		if r.offset >= offset && r.offset < m.stable && n < 2 {
			answer.RecordBatches = append(answer.RecordBatches, r.encode()...)
			n++
		}
	}
	return answer, nil
}

// encode returns a batch with the record.
func (r modelRecord) encode() []byte {
	record := kmsg.Record{}
	if r.key != "" {
		record.Key = []byte(r.key)
	}
	if r.value != "" {
		record.Value = []byte(r.value)
	}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	batch := kmsg.RecordBatch{FirstOffset: r.offset, Magic: 2, ProducerID: -1, NumRecords: 1, Records: record.AppendTo(nil)}
	out := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(out[8:], uint32(len(out)-12))
	binary.BigEndian.PutUint32(out[17:], crc32.Checksum(out[21:], crc32.MakeTable(crc32.Castagnoli)))
	return out
}

func (m *modelReplica) write(key, value string) {
	m.records = append(m.records, modelRecord{m.high, key, value})
	m.high++
	m.stable = m.high
}

// compact cleans the records below end.
func (m *modelReplica) compact(end int64, removeTombstones bool) {
	newest := map[string]int64{}
	for _, r := range m.records {
		if r.offset < end {
			newest[r.key] = r.offset
		}
	}
	m.records = slices.DeleteFunc(m.records, func(r modelRecord) bool {
		return r.offset < end && (r.offset < newest[r.key] || r.value == "" && removeTombstones)
	})
}

// newModelReplica returns a replica with a record for each word KEY=VALUE, and a gap for each "-".
func newModelReplica(words string) *modelReplica {
	m := &modelReplica{}
	for word := range strings.FieldsSeq(words) {
		key, value, isRecord := strings.Cut(word, "=")
		if m.write(key, value); !isRecord {
			m.records = m.records[:len(m.records)-1]
		}
	}
	return m
}

func compareModels(t *testing.T, byKey bool, maxKeys int, patience time.Duration, replicas ...*modelReplica) ReplicaComparison {
	t.Helper()
	var readers []*fetch.ReplicaReader
	for i, m := range replicas {
		readers = append(readers, &fetch.ReplicaReader{Broker: int32(i + 1), Source: m, Patience: patience})
	}
	out := ReplicaComparison{ByKey: byKey}
	if err := out.compare(t.Context(), readers, maxKeys); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestComparisonFindsWhatConsumersWouldSee(t *testing.T) {
	for _, c := range []struct {
		name        string
		byKey       bool
		logs        []string
		differences int64
		groups      [][]int32
	}{
		{"compacted to different points", true, []string{"a=1 b=1 a=2 b= c=1", "- - a=2 b= c=1", "- - a=2 - c=1"}, 0, [][]int32{{1, 2, 3}}},
		{"a deleted key is back", true, []string{"- - c=1", "a=1 - c=1", "a=1 a= c=1"}, 1, [][]int32{{1, 3}, {2}}},
		{"a newer record is lost", true, []string{"a=1 a=2 c=1", "a=1 - c=1"}, 1, [][]int32{{1}, {2}}},
		{"another key at an offset", true, []string{"a=1 c=1", "b=1 c=1"}, 2, [][]int32{{1}, {2}}},
		{"all differ", true, []string{"a=1", "a=2", "a=3"}, 1, [][]int32{{1}, {2}, {3}}},
		{"an overwritten difference", true, []string{"a=1 a=3", "a=2 a=3"}, 0, [][]int32{{1, 2}}},
		{"every record counts without compaction", false, []string{"a=1 a=3", "a=2 a=3", "a=2 a=3"}, 1, [][]int32{{1}, {2, 3}}},
		{"a record without a key is lost", false, []string{"=1 a=3", "- a=3"}, 1, [][]int32{{1}, {2}}},
		{"compacted in the past", false, []string{"a=1 a=3", "- a=3"}, 0, [][]int32{{1, 2}}},
	} {
		var replicas []*modelReplica
		for _, words := range c.logs {
			replicas = append(replicas, newModelReplica(words))
		}
		if got := compareModels(t, c.byKey, 100, 0, replicas...); got.Differences != c.differences || !reflect.DeepEqual(got.Groups, c.groups) {
			t.Errorf("%s: got %+v, want %d differences and the groups %v", c.name, got, c.differences, c.groups)
		}
	}
}

func TestComparisonNamesStuckAndUnreadReplicas(t *testing.T) {
	const words = "a=1 b=1 c=1"
	stuck, behind, failing := newModelReplica(words), newModelReplica("a=1"), newModelReplica(words)
	stuck.stable, failing.err = 1, kerr.KafkaStorageError
	got := compareModels(t, true, 100, 0, stuck, newModelReplica(words), behind, failing, newModelReplica(words))
	if !got.Differs() || !reflect.DeepEqual(got.Stuck, []StuckReplica{{1, 1, 3}}) || len(got.Unread) != 2 || !reflect.DeepEqual(got.Groups, [][]int32{{2, 5}}) {
		t.Errorf("got %+v, want broker 1 stuck, 3 and 4 not read, and 2 and 5 in agreement", got)
	}
}

// Between any two fetches, records are written, and each replica compacts its log, removes
// tombstones and deletes old records on its own. Only keys that one replica has lost are reported.
func TestComparisonIsExactWhileLogsChange(t *testing.T) {
	for seed := range uint64(400) {
		random := rand.New(rand.NewPCG(seed, 0))
		replicas := []*modelReplica{{}, {}, {}}
		writeAll := func(key, value string) {
			for _, m := range replicas {
				m.write(key, value)
			}
		}
		write := func() {
			writeAll(fmt.Sprint("k", random.IntN(20)), []string{"", "x", "y"}[random.IntN(3)])
		}
		for range 40 {
			write()
		}
		lost := int64(seed % 2 * 7)
		for i := range lost {
			writeAll(fmt.Sprint("lost", i), "x")
			replicas[1].records = replicas[1].records[:len(replicas[1].records)-1]
		}
		writeAll("last", "x")
		for _, m := range replicas {
			m.beforeFetch = func() {
				switch other := replicas[random.IntN(3)]; random.IntN(12) {
				case 0:
					other.compact(random.Int64N(other.high), random.IntN(2) == 0)
				case 1:
					other.start = min(other.start+random.Int64N(2), 20)
				case 2, 3:
					write()
					writeAll("last", "x")
				}
			}
		}
		var got ReplicaComparison
		synctest.Test(t, func(t *testing.T) { // so that the pauses between requests take no time
			got = compareModels(t, true, []int{4, 100}[random.IntN(2)], time.Minute, replicas...)
		})
		want := [][][]int32{{{1, 2, 3}}, {{1, 3}, {2}}}[seed%2]
		if got.Differences != lost || !reflect.DeepEqual(got.Groups, want) {
			t.Fatalf("seed %d: got %+v, want %d differences and the groups %v", seed, got, lost, want)
		}
	}
}

func TestAComparisonHoldsALimitedNumberOfKeys(t *testing.T) {
	full, empty := &modelReplica{}, newModelReplica(strings.Repeat("- ", 200))
	for i := range 200 {
		full.write(fmt.Sprint(i), "x")
	}
	scan := newReplicaScan([]*fetch.ReplicaReader{{Source: full}, {Source: empty}}, 30)
	scan.end = 200
	if suspects, _, err := scan.findSuspects(t.Context(), 0, 1<<64-1); err != nil || len(suspects) > 30 {
		t.Errorf("got %d keys and error %v, want at most 30", len(suspects), err)
	}
}
