package bucketcmd

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

const mendingAdvice = "A running cluster finds a missing object within a day, and uploads again what it still has. With another prefix, its nodes begin a new backup at once"

// verifiedPoint is the output of 'bucket verify'.
type verifiedPoint struct {
	backupstatus.Point
	Partitions int   `json:"partitions"`
	Bytes      int64 `json:"bytes"` // of records
	// Damage has a text for each lost object, and Missing has what a restore would lack for that.
	Damage  []string           `json:"damage,omitempty"`
	Missing []backupstatus.Gap `json:"missing,omitempty"`

	losses []error // of Damage
}

func bucketVerify(c *cli.Context) error {
	b, err := openBucket(c)
	if err != nil {
		return err
	}
	at, err := ReadPointTime(c)
	if err != nil {
		return err
	}
	b = b.Retrying(bucket.Briefly)
	p, err := b.Choose(c.Context, c.String("point"), at)
	if err != nil {
		return exit.Refuse("%w", err)
	}
	if !p.Name.IsExact {
		output.PrintNote(c, "this point is inconsistent, so %s: %s", bucket.LooseRisk, strings.Join(p.WhyLoose, "; "))
	}
	content, metadataErr := b.Metadata(c.Context, p)
	rows, tableErr := b.Table(c.Context, p)
	result, readErr := verifyRows(c, b, p, rows, readTopics(content))
	if result.Damage != nil {
		if err := output.PrintData(c, result, result.addDamage); err != nil {
			return err
		}
	}
	switch err := errors.Join(metadataErr, tableErr, readErr); {
	case bucket.IsLost(err):
		intact := b.AdviseIntact(c.Context, p.Name, append(result.losses, metadataErr, tableErr, readErr)...)
		return exit.Refuse("point %d cannot be restored: %w. %s. %s", p.Name.Number, err, intact, mendingAdvice)
	case err != nil:
		return exit.Refuse("point %d cannot be restored: %w. %s", p.Name.Number, err, mendingAdvice)
	case result.Missing != nil:
		return exit.Refuse("point %d cannot be restored whole: %s. %s. A restore of point %[1]d with --skip-damage has all records but those in the list; "+
			"before a take-over, move the corrupt objects of logs/ out of the bucket. %[4]s",
			p.Name.Number, result.Damage[0], b.AdviseIntact(c.Context, p.Name, result.losses...), mendingAdvice)
	case result.Damage != nil:
		return exit.Refuse("point %d still has all its records, but older ones may not: %s. %s", p.Name.Number, result.Damage[0], mendingAdvice)
	}
	return output.PrintResult(c, result, "the %s point %d of %s is intact: %s with %s", p.Name.Kind(), p.Name.Number, p.Name.At().Format(time.RFC3339), plural.Count(len(rows), "partition"), operate.FormatBytes(result.Bytes))
}

func (v *verifiedPoint) addDamage(t *output.Table) {
	for _, text := range v.Damage {
		t.AddRow(text)
	}
	for _, gap := range v.Missing {
		t.AddRow(gap.String())
	}
}

// verifyRows reads all records of a point. After an error, the result has the damage that was found until then.
func verifyRows(c *cli.Context, b *bucket.Bucket, p *bucket.Point, rows []bucket.Row, topics pointTopics) (verifiedPoint, error) {
	var bytes atomic.Int64
	count := func(batches []byte) error {
		bytes.Add(int64(len(batches)))
		return nil
	}
	logs := make([]bucket.Log, len(rows))
	gaps := make([][]backupstatus.Gap, len(rows))
	for i := range rows {
		logs[i] = bucket.Log{Row: &rows[i], Visit: count, Skip: func(from, to wire.Offset) error {
			gaps[i] = append(gaps[i], topics.describeGap(rows[i].Partition, from, to))
			return nil
		}}
	}
	reported := time.Now()
	losses, err := b.ReadAround(c.Context, p, logs, func(p bucket.Progress) {
		if time.Since(reported) > 10*time.Second {
			reported = time.Now()
			output.PrintNote(c, "read %s of %s", operate.FormatBytes(p.Done), operate.FormatBytes(p.Total))
		}
	})
	result := verifiedPoint{
		Point:      backupstatus.Point{Number: p.Name.Number, Time: p.Name.At(), IsExact: p.Name.IsExact},
		Partitions: len(rows), Bytes: bytes.Load(), Missing: slices.Concat(gaps...), losses: losses,
	}
	for _, loss := range losses {
		result.Damage = append(result.Damage, loss.Error())
	}
	return result, err
}

// pointTopics has what the metadata of a point says of its topics.
type pointTopics struct {
	names       map[wire.TopicID]string
	isCompacted map[string]bool
}

// readTopics decodes the metadata of a point as far as it can. That of a newer version may have unknown records.
func readTopics(content []byte) pointTopics {
	topics := pointTopics{map[wire.TopicID]string{}, map[string]bool{}}
	r := wire.NewReader(content)
	r.Bytes(true) // the JSON before the records
	for n := r.ArrayLength(true, false, 2); n > 0; n-- {
		record, err := metadata.ReadRecord(&r)
		if err != nil {
			break
		}
		switch record := record.(type) {
		case *metadata.TopicRecord:
			topics.names[record.ID] = record.Name
		case *metadata.ConfigRecord:
			if record.Resource.Type == metadata.ResourceTopic && record.Name == "cleanup.policy" && record.Value != nil {
				topics.isCompacted[record.Resource.Name] = strings.Contains(*record.Value, "compact")
			}
		}
	}
	return topics
}

// describeGap names a deleted topic by its id, since the metadata lacks it.
func (t pointTopics) describeGap(id wire.TopicIDPartition, from, to wire.Offset) backupstatus.Gap {
	name := cmp.Or(t.names[id.Topic], id.Topic.String())
	return backupstatus.Gap{Topic: name, Partition: int32(id.Partition), First: int64(from), Last: int64(to - 1), IsCompacted: t.isCompacted[name]}
}
