package analysis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// Fact is a line of a report's summary, for the command and the console alike.
type Fact struct{ Label, Value, Detail string }

// Facts returns the summary of a report. The first one is about its range.
func (r *Report) Facts() []Fact {
	facts := []Fact{r.rangeFact(), r.recordsFact()}
	if r.Records == 0 {
		return facts
	}
	keys := r.Keys
	facts = append(facts,
		Fact{"Tombstones", plural.Thousands(r.Tombstones), ""},
		Fact{"Distinct keys", keys.Distinct.String(), joinDetails(keys.Distinct.remark(), some(r.WithoutKey, "record", " without a key"))})
	if r.Tombstones > 0 {
		facts = append(facts, Fact{"Live keys", keys.Live.String(), joinDetails("not deleted by a tombstone", keys.Live.remark())})
	}
	if r.Placement.Kind != "" {
		facts = append(facts, r.placementFact(), Fact{"Keys in several partitions", keys.Split.String(), keys.Split.remark()})
	}
	if r.Skew > 0 && len(r.Partitions) > 1 {
		facts = append(facts, Fact{"Skew", fmt.Sprintf("%.2f", r.Skew), fmt.Sprintf("records of partition %d, divided by the mean", r.Fullest().Partition)})
	}
	s, size := r.Sizes, operate.FormatBytes
	facts = append(facts,
		Fact{"Median record", size(s.P50), fmt.Sprintf("p90 %s, p99 %s, p99.9 %s", size(s.P90), size(s.P99), size(s.P999))},
		Fact{LargestLabel, size(s.Largest.Bytes), fmt.Sprintf("partition %d, offset %d", s.Largest.Partition, s.Largest.Offset)})
	if b := r.Batches; b.Count > 0 {
		facts = append(facts,
			Fact{"Records per batch", fmt.Sprintf("%.1f", b.RecordsPerBatch), fmt.Sprintf("%s %s of %s on average", plural.Thousands(b.Count), plural.Pick(b.Count, "batch", "batches"), size(b.StoredBytes/b.Count))},
			Fact{"Compression ratio", fmt.Sprintf("%.1f", b.CompressionRatio), "codecs: " + formatShares(b.Codecs, b.Count)})
	}
	return facts
}

// NoAdvice takes the place of the advice of a report that has records and no advice.
const NoAdvice = "The records that were read give no cause for advice."

// LargestLabel is the label of the fact about [Sizes.Largest].
const LargestLabel = "Largest record"

func (r *Report) rangeFact() Fact {
	f := Fact{Label: "Range", Value: counted(r.Offsets, "offset"), Detail: "the whole topic"}
	if n := len(r.Problems()); n > 0 {
		f.Detail = "incomplete in " + plural.Count(n, "partition")
	} else if !r.IsWhole() {
		f.Detail = "of " + plural.Thousands(r.InTopic)
	}
	if r.First != nil {
		f.Detail += fmt.Sprintf(", from %s to %s", r.First.Format(time.RFC3339), r.Last.Format(time.RFC3339))
	}
	f.Detail = joinDetails(f.Detail, some(r.Unstable, "offset", " left out, from an open transaction on"))
	return f
}

func (r *Report) recordsFact() Fact {
	marker := "transaction marker"
	if operate.MayBeSchedule(r.Topic) { // most of them record deliveries
		marker = "control record"
	}
	return Fact{"Records", plural.Thousands(r.Records), joinDetails(operate.FormatBytes(r.Bytes),
		some(r.Removed, "offset", " without a record, as after compaction"), some(r.Aborted, "aborted record", ""), some(r.Markers, marker, ""),
		some(r.OtherTimes, "record", " from other times"))}
}

func (r *Report) placementFact() Fact {
	p := r.Placement
	f := Fact{Label: "Partitioner", Detail: "share of the records that each explains: " + formatShares(p.Explained, 1)}
	switch p.Kind {
	case Consistent:
		f.Value = strings.Join(p.Partitioners, " or ")
		f.Detail = "explains the partition of every key"
	case Grown:
		f.Value = p.Partitioners[0]
		f.Detail = "older records are placed as in a topic with " + p.formerSizes()
	case Mixed:
		f.Value = strings.Join(p.Partitioners, " and ")
	default:
		f.Value = "unknown"
	}
	return f
}

// formerSizes returns the former numbers of partitions in words: 3 and 5 partitions.
func (p Placement) formerSizes() string {
	last := p.FormerCounts[len(p.FormerCounts)-1]
	return strings.ReplaceAll(operate.FormatIDs(p.FormerCounts), ",", " and ") + " " + plural.Noun(last, "partition")
}

// IsWhole reports whether the range has all that a read_committed consumer can read of the topic.
func (r *Report) IsWhole() bool { return r.Offsets+r.Unstable >= r.InTopic }

// Fullest returns the partition with the most records.
func (r *Report) Fullest() Partition {
	return slices.MaxFunc(r.Partitions, func(a, b Partition) int { return cmp.Compare(a.Records, b.Records) })
}

// Problems returns a sentence for each partition that was not read completely.
func (r *Report) Problems() (out []string) {
	for _, p := range r.Partitions {
		if p.Problem != "" {
			out = append(out, fmt.Sprintf("partition %d: %s", p.Partition, p.Problem))
		}
	}
	return out
}

// String returns the number, after "about" if it is an estimate.
func (c Count) String() string {
	if c.IsExact() {
		return plural.Thousands(c.Value)
	}
	return "about " + plural.Thousands(c.Value)
}

// Range returns an exact number, or the bounds of an estimate.
func (c Count) Range() string {
	if c.IsExact() {
		return plural.Thousands(c.Value)
	}
	return plural.Thousands(c.Low) + " to " + plural.Thousands(c.High)
}

// remark marks an estimate; it is "" for an exact number.
func (c Count) remark() string {
	if c.IsExact() {
		return ""
	}
	return "estimated: " + c.Range()
}

// PartitionList returns the partitions of a key as a list: 1,2,3.
func (k Key) PartitionList() string {
	if k.IsInMore {
		return operate.FormatIDs(k.Partitions) + ",..."
	}
	return operate.FormatIDs(k.Partitions)
}

// Percent formats a share from 0 to 1. It rounds to 0 % or 100 % only what is exactly that.
func Percent(share float64) string {
	switch {
	case share > 0 && share < 0.0005:
		return "<0.1%"
	case share < 1 && share >= 0.9995:
		return ">99.9%"
	}
	return fmt.Sprintf("%.1f%%", 100*share)
}

// formatShares lists the parts of a whole, the largest first.
func formatShares[N int64 | float64](parts map[string]N, whole N) string {
	names := slices.SortedFunc(maps.Keys(parts), func(a, b string) int { return cmp.Or(cmp.Compare(parts[b], parts[a]), cmp.Compare(a, b)) })
	for i, name := range names {
		names[i] = name + " " + Percent(float64(parts[name])/float64(whole))
	}
	return strings.Join(names, ", ")
}

func counted(n int64, noun string) string { return plural.Thousands(n) + " " + plural.Noun(n, noun) }

// some returns a number of things with a remark; "" if there are none.
func some(n int64, noun, remark string) string {
	if n == 0 {
		return ""
	}
	return counted(n, noun) + remark
}

func joinDetails(details ...string) string {
	return strings.Join(slices.DeleteFunc(details, func(d string) bool { return d == "" }), "; ")
}
