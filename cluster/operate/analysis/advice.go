package analysis

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire/compress"
)

const (
	// Below minRecords, skew and small batches cost nothing, and may be chance.
	minRecords    = 1000
	minHotRecords = 200
	// A partition is hot if it has maxSkew times the mean.
	maxSkew = 1.5
	// Batches are tiny below both of these. That matters from minBatchesPerSecond on.
	tinyBatchRecords    = 4
	tinyBatchBytes      = 4 << 10
	minBatchesPerSecond = 50
	// Compression is worth its CPU from this ratio on, and worth a change from so many bytes on.
	worthwhileRatio = 2
	worthwhileBytes = 1 << 20
)

// settings has those of a topic that the advice depends on. Each is "" if it is not known.
type settings struct{ maxMessageBytes, cleanupPolicy string }

// advise returns the advice for a report.
// No advice contains a key, since pages and terminals treat a command in it as ours.
func advise(r *Report, s settings) []Advice {
	out := []Advice{}
	for _, a := range []*Advice{adviseOnSplitKeys(r), adviseOnMovedKeys(r, s.cleanupPolicy), adviseOnSkew(r), adviseOnSize(r, s.maxMessageBytes), adviseOnBatches(r), adviseOnCompression(r)} {
		if a != nil {
			out = append(out, *a)
		}
	}
	return out
}

func adviseOnSplitKeys(r *Report) *Advice {
	split := r.Keys.Split
	if split.Low == 0 {
		return nil
	}
	a := &Advice{Kind: "split-keys", Text: fmt.Sprintf("Keys in more than one partition: %s. Their records have no order, and compaction and tombstones reach only one partition.", split)}
	switch r.Placement.Kind {
	case Grown:
		a.Text += fmt.Sprintf(" The topic seems to have had %s before.", r.Placement.formerSizes())
		a.Next = "Retention ends this by itself. A compacted topic keeps the old values, so have the application write its present state to a new topic."
	case Consistent:
		a.Next = "It is the empty key, which librdkafka sends to any partition. Give these records a real key, or none."
	case Mixed:
		a.Text += " The producers seem to use different partitioners."
		a.Next = "Give all producers the one that wrote most keys. 'kraftgo produce' has --partitioner, and librdkafka the setting partitioner."
	default:
		a.Next = "Look for a producer that chooses partitions by itself or in turns, or whose partitioner ignores keys."
	}
	return a
}

// adviseOnMovedKeys warns before the keys of a compacted topic are split, while a copy is still right.
func adviseOnMovedKeys(r *Report, cleanupPolicy string) *Advice {
	if r.Placement.Kind != Grown || r.Keys.Split.Low > 0 || !strings.Contains(cleanupPolicy, "compact") {
		return nil
	}
	return &Advice{Kind: "moved-keys",
		Text: fmt.Sprintf("The topic seems to have had %s before. New records and tombstones will miss the partitions of most older keys.", r.Placement.formerSizes()),
		Next: fmt.Sprintf("Stop the producers, and move to a new topic. 'kraftgo topic copy' with --partitioner %s puts each key where it belongs.", r.Placement.Partitioners[0])}
}

func adviseOnSkew(r *Report) *Advice {
	hot := r.Fullest()
	if r.Records < minRecords || hot.Records < minHotRecords || r.Skew < maxSkew {
		return nil
	}
	a := &Advice{Kind: "skew", Text: fmt.Sprintf("Partition %d has %s of the records, %.1f times the mean, so its consumer falls behind first.", hot.Partition, Percent(ratio(hot.Records, r.Records)), r.Skew)}
	excess := hot.Records - r.Records/int64(len(r.Partitions))
	var hotKeys, ofHotKeys int64 // those with twice the records of an average key, and their records
	for _, k := range r.Keys.Heaviest {
		if here := k.recordsIn(hot.Partition); here >= 2*(r.Records/max(r.Keys.Distinct.Value, 1)) && ofHotKeys < excess/2 {
			hotKeys++
			ofHotKeys += here
		}
	}
	switch {
	case r.WithoutKey > r.Records/2:
		a.Next = "Most records have no key. Look for a producer that names the partition, or that sends large batches and runs only briefly."
	case ofHotKeys >= excess/2:
		a.Kind = "hot-key"
		a.Text += fmt.Sprintf(" Its %s %s of all records.", plural.Pick(hotKeys, "heaviest key alone has", fmt.Sprint(hotKeys, " heaviest keys have")), Percent(ratio(ofHotKeys, r.Records)))
		a.Next = "More partitions do not spread one key. Use a finer key, or add a suffix to this one if its records need no common order."
	case r.Keys.Distinct.Value < 20*int64(len(r.Partitions)):
		a.Kind = "few-keys"
		a.Next = fmt.Sprintf("With only %s, a hash cannot fill the partitions evenly. Use a finer key, or no key if the records need no order.", counted(r.Keys.Distinct.Value, "key"))
	case r.Placement.Kind == Grown:
		a.Next = "The older records were written to fewer partitions. Analyze the time since partitions were added."
	case r.Placement.Kind == Consistent:
		a.Next = "The hash is the usual one, so several busy keys share this partition. Use a finer key."
	default:
		a.Next = "No single key explains it. Look for a producer that names the partition, or has a partitioner of its own."
	}
	return a
}

func adviseOnSize(r *Report, maxMessageBytes string) *Advice {
	limit, err := strconv.ParseInt(maxMessageBytes, 10, 64)
	largest := r.Sizes.Largest
	if err != nil || largest == nil || largest.Bytes < limit/2 {
		return nil
	}
	return &Advice{Kind: "large-records",
		Text: fmt.Sprintf("The largest record has %s, and the topic's max.message.bytes allows %s after compression.", operate.FormatBytes(largest.Bytes), operate.FormatBytes(limit)),
		Next: fmt.Sprintf("Save it with 'kraftgo consume %s'. Keep large values elsewhere and send a reference, or raise the limits of the topic and its producers.",
			escape.Argument(r.Topic, fmt.Sprintf("--partition %d --from offset:%d --count 1 --format %%v > record.bin", largest.Partition, largest.Offset)))}
}

func adviseOnBatches(r *Report) *Advice {
	b := r.Batches
	switch {
	case b.Count < minRecords, r.First == nil:
		return nil
	case b.RecordsPerBatch >= tinyBatchRecords, b.StoredBytes/b.Count >= tinyBatchBytes:
		return nil
	case r.Removed > r.Records/2: // compaction has thinned them
		return nil
	case float64(b.Count) < minBatchesPerSecond*r.Last.Sub(*r.First).Seconds():
		return nil
	}
	return &Advice{Kind: "tiny-batches",
		Text: fmt.Sprintf("The batches are tiny: %.1f records and %s on average. Each costs the brokers about as much as a full one.", b.RecordsPerBatch, operate.FormatBytes(b.StoredBytes/b.Count)),
		Next: "Do not wait or flush after each record, keep one producer for the life of the process, and set linger.ms to 5 or more."}
}

func adviseOnCompression(r *Report) *Advice {
	b := r.Batches
	if b.Codecs[compress.None.String()] < (b.Count+1)/2 || b.ZstdRatio < worthwhileRatio || b.StoredBytes < worthwhileBytes {
		return nil
	}
	return &Advice{Kind: "uncompressed",
		Text: fmt.Sprintf("Most batches are not compressed. With zstd, a sample of them is %.1f times smaller.", b.ZstdRatio),
		Next: "Set compression.type=zstd or lz4 in the producers."}
}
