package analysis

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/scan"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

func emptyTally(t *testing.T, partitions int) *tally {
	r := &Report{Topic: "t"}
	for i := range partitions {
		r.Partitions = append(r.Partitions, Partition{Partition: int32(i), End: 1 << 40})
	}
	out, err := newTally(r)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func (t *tally) put(key string, partition int32) {
	t.addRecord(&t.report.Partitions[partition], 0, 0, []byte(key), []byte{}, 0)
}

func (t *tally) putBy(partitioner, key string) {
	t.put(key, records.Partitioners[partitioner]([]byte(key), len(t.report.Partitions)))
}

func (t *tally) mustFinish(test *testing.T) *Report {
	if err := t.finish(DefaultTopKeys); err != nil {
		test.Fatal(err)
	}
	t.report.Advice = advise(t.report, settings{cleanupPolicy: "compact"})
	return t.report
}

func TestMemoryIsFlatFromOneToTenMillionKeys(t *testing.T) {
	tier.Second(t)
	tally := emptyTally(t, 12)
	// The sketches fill and thin in cycles, so the peak of some samples stands for each half.
	var peaks [2]uint64
	for i := range 10_000_000 {
		tally.put(strconv.Itoa(i), int32(i%12))
		if isEarly := i < 1_000_000; i%50_000 == 0 && (isEarly || i > 9_000_000) {
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			half := map[bool]int{true: 0, false: 1}[isEarly]
			peaks[half] = max(peaks[half], m.HeapAlloc)
		}
	}
	distinct := tally.mustFinish(t).Keys.Distinct
	t.Logf("the heap has %d bytes up to a million keys, and %d at ten million; distinct keys: %+v", peaks[0], peaks[1], distinct)
	if peaks[1] > peaks[0]+peaks[0]/4 || peaks[1] > 32<<20 || distinct.Low > 10_000_000 || distinct.High < 10_000_000 || distinct.High-distinct.Low > 350_000 {
		t.Error("want the same memory, below 32 MiB, and ten million keys within 1.7 %")
	}
}

// The bounds of a heavy key always hold, also if it begins after the counters were thinned.
func TestHeavyKeysAmongMany(t *testing.T) {
	tally := emptyTally(t, 4)
	random := rand.New(rand.NewPCG(3, 4))
	zipf := rand.NewZipf(random, 1.01, 1, 1<<40)
	exact := map[string]int64{}
	for i := range 250_000 {
		key := strconv.FormatUint(zipf.Uint64(), 10)
		if i > 200_000 && i%3 == 0 {
			key = "late"
		}
		exact[key]++
		tally.putBy("crc32", key)
	}
	tally.putBy("murmur2", "0")
	tally.put("0", 3)
	exact["0"] += 2
	r := tally.mustFinish(t)
	if len(r.Keys.Heaviest) != DefaultTopKeys || string(r.Keys.Heaviest[0].Key.Bytes) != "late" {
		t.Fatalf("the heaviest keys are %+v, want ten, and the late one first", r.Keys.Heaviest)
	}
	for _, k := range r.Keys.Heaviest {
		if n := exact[string(k.Key.Bytes)]; n < k.Records.Low || n > k.Records.High || k.Records.IsExact() || k.Records.High-k.Records.Low > r.Records*6/100_000 {
			t.Errorf("%s has %+v records, want a close estimate of %d", k.Key.Bytes, k.Records, n)
		}
	}
	if r.Keys.Split.Low != 1 || r.Keys.Split.IsExact() || len(r.Keys.SplitExamples) != 1 {
		t.Errorf("the split keys are %+v, such as %+v; want at least the one", r.Keys.Split, r.Keys.SplitExamples)
	}
}

func TestAdviceOnSkewNamesItsCause(t *testing.T) {
	for want, fill := range map[string]func(t *tally, i int){
		"":           func(t *tally, i int) { t.putBy("murmur2", fmt.Sprint(i)) },
		"hot-key":    func(t *tally, i int) { t.putBy("crc32", fmt.Sprint(i*(i%2))) },
		"few-keys":   func(t *tally, i int) { t.putBy("fnv1a", fmt.Sprint(i%5)) },
		"skew":       func(t *tally, i int) { t.put(fmt.Sprint(i), int32(i%3)) },
		"moved-keys": func(t *tally, i int) { t.put(fmt.Sprint(i), records.Partitioners["crc32"](fmt.Append(nil, i), 11)) },
		"split-keys": func(t *tally, i int) { t.put(fmt.Sprint(i/2), int32(i%12)) },
	} {
		tally := emptyTally(t, 12)
		for i := range 6000 {
			fill(tally, i)
		}
		got := ""
		for _, a := range tally.mustFinish(t).Advice {
			got += a.Kind
		}
		if got != want {
			t.Errorf("the advice is %+v, want the kind %q", tally.report.Advice, want)
		}
	}
}

func (t *tally) putBatch(test *testing.T, codec compress.Codec, millis wire.Timestamp, values ...[]byte) {
	var b batch.Builder
	b.Reset(batch.Template{Codec: codec})
	for _, value := range values {
		if err := b.Append(millis, nil, value, nil); err != nil {
			test.Fatal(err)
		}
	}
	h, err := b.Finish()
	if err != nil {
		test.Fatal(err)
	}
	t.report.Offsets += int64(len(values))
	t.addBatch(&t.report.Partitions[0], h, 0, false)
}

func TestTinyBatchesMatterOnlyAtAHighRate(t *testing.T) {
	for millisApart, want := range map[wire.Timestamp]int{1: 1, 1000: 0} {
		tally := emptyTally(t, 1)
		for i := range wire.Timestamp(2000) {
			tally.putBatch(t, compress.None, i*millisApart, []byte("value"))
		}
		if r := tally.mustFinish(t); len(r.Advice) != want || want == 1 && r.Advice[0].Kind != "tiny-batches" {
			t.Errorf("with batches %d ms apart, the advice is %+v; want %d on tiny batches", millisApart, r.Advice, want)
		}
	}
}

func TestRandomValuesGetNoAdviceToCompress(t *testing.T) {
	tally := emptyTally(t, 1)
	value := make([]byte, 2*worthwhileBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // never fails
	tally.putBatch(t, compress.None, 0, value)
	if r := tally.mustFinish(t); len(r.Advice) > 0 || r.Batches.ZstdRatio == 0 {
		t.Errorf("the advice is %+v for the batches %+v, want none after a trial", r.Advice, r.Batches)
	}
}

func TestABatchThatExpandsTooFarIsNamed(t *testing.T) {
	tally := emptyTally(t, 1)
	tally.putBatch(t, compress.Zstd, 0, make([]byte, scan.MaxPlainBytes), nil)
	tally.putBatch(t, compress.Zstd, 0, make([]byte, 1<<20))
	r := tally.mustFinish(t)
	if r.Records != 1 || r.Removed != 0 || len(r.Problems()) != 1 || r.Batches.CompressionRatio < 1000 {
		t.Errorf("the report is %+v, want the second batch with its ratio, and a problem for the first", r)
	}
}

func TestOddKeysAndTimesHaveJSON(t *testing.T) {
	tally := emptyTally(t, 1)
	for _, key := range []string{"", "\xff\x00", "x" + strings.Repeat("\u00e9", 100)} {
		tally.addRecord(&tally.report.Partitions[0], 0, -1, []byte(key), []byte{}, 0)
		tally.addRecord(&tally.report.Partitions[0], 0, 1_800_000_000_000_000, []byte(key), nil, 0)
	}
	text, err := json.Marshal(tally.mustFinish(t))
	for _, want := range []string{`"text":"","length":0`, `"base64":"/wA="`, "\u00e9" + `","length":201`, `"lastTime":null`, `"tombstones":3`} {
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("the JSON is %s (%v), want %s in it", text, err, want)
		}
	}
}

func TestPlacementNamesNoWrongCause(t *testing.T) {
	murmur2 := func(key string, partitions int) int32 {
		return records.Partitioners["murmur2"]([]byte(key), partitions)
	}
	for want, fill := range map[string]func(t *tally){
		"grown [murmur2] [3 5], 3 and 5 partitions": func(t *tally) {
			for i := range 900 {
				t.put(fmt.Sprint(i), murmur2(fmt.Sprint(i), []int{3, 5, 8}[i%3]))
			}
		},
		"unknown [] [], by itself": func(t *tally) {
			t.putBy("crc32", "a")
			t.putBy("murmur2", "a")
			t.putBy("fnv1a", "a")
		},
		"consistent [crc32] [], the empty key": func(t *tally) {
			for i := range 100 {
				t.putBy("crc32", fmt.Sprint(i))
				t.put("", int32(i%8))
			}
		},
	} {
		tally := emptyTally(t, 8)
		fill(tally)
		r := tally.mustFinish(t)
		placement, advice, _ := strings.Cut(want, ", ")
		if p := r.Placement; fmt.Sprint(p.Kind, " ", p.Partitioners, p.FormerCounts) != placement || !strings.Contains(fmt.Sprint(r.Advice), advice) {
			t.Errorf("the placement is %+v with the advice %+v, want %s", p, r.Advice, want)
		}
	}
}

func TestAHotKeyIsNamedDespiteStrayRecords(t *testing.T) {
	for _, strays := range []int32{1, 11} {
		tally := emptyTally(t, 12)
		for partition := range strays {
			tally.put("hot", partition)
		}
		for i := range 7000 {
			if i < 4000 {
				tally.put("hot", 11)
			} else {
				tally.putBy("murmur2", fmt.Sprint(i))
			}
		}
		advice := tally.mustFinish(t).Advice
		if last := advice[len(advice)-1]; last.Kind != "hot-key" || !strings.Contains(last.Text, "heaviest key alone has 57.1%") {
			t.Errorf("with strays in %d partitions, the advice is %+v, want the hot key", strays, advice)
		}
	}
}
