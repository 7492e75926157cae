//go:build linux || darwin

package storagecmd

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/inspect"
)

func storageCheck(c *cli.Context) error {
	dir, err := directoryToCheck(c)
	if err == nil {
		err = output.CheckFormat(c)
	}
	if err != nil {
		return err
	}
	s, err := openStorage(dir)
	if err != nil {
		return err
	}
	defer s.Close()
	defer printOtherDirectories(c, dir)
	p := &checkPrinter{c: c, isJSON: c.String("format") == "json", lastShown: time.Now(), now: time.Now}
	report, err := s.Check(inspect.CheckOptions{Found: p.printFinding, Progress: p.progress})
	if err != nil {
		return err
	}
	return p.finish(report)
}

// checkPrinter prints the findings of a check, and its progress.
type checkPrinter struct {
	c          *cli.Context
	isJSON     bool
	err        error    // the first error of a write
	damaged    []string // partitions, and "" for the log directory itself
	unreadable int      // files that could not be read
	steps      []nextStep
	// lastShown is when progress was last shown, and at first the start of the check.
	lastShown time.Time
	now       func() time.Time
}

// nextStep is a piece of advice, with the files or directories that it is about.
type nextStep struct {
	text  string
	paths []string
}

// findingLine is a finding as a JSON object.
type findingLine struct {
	Kind      inspect.Kind `json:"kind"`
	Damage    bool         `json:"damage"`
	Partition string       `json:"partition,omitempty"`
	From      int64        `json:"position"`        // the first byte that the finding is about
	To        int64        `json:"end"`             // the byte after the last one that it is about
	First     int64        `json:"firstLostOffset"` // the first lost offset
	End       int64        `json:"endLostOffset"`   // the offset after the last lost one; the same as First if none is lost
	Detail    string       `json:"detail"`
	Next      string       `json:"next,omitempty"`
}

// summaryLine sums up a check as a JSON object.
type summaryLine struct {
	Partitions int   `json:"partitions"`
	Segments   int   `json:"segments"`
	Batches    int64 `json:"batches"`
	Bytes      int64 `json:"bytes"`
	Damaged    int   `json:"damaged"` // findings that are damage
	Notes      int   `json:"notes"`   // the others
	Lost       int64 `json:"lostOffsets"`
	Killed     bool  `json:"killed"` // the node did not shut down cleanly
}

type lineHead struct {
	Type string `json:"type"`
	File string `json:"file"`
}

// printFinding prints a finding.
func (p *checkPrinter) printFinding(f inspect.Finding) {
	if f.Kind == inspect.Unreadable {
		p.unreadable++
	} else if f.Kind.IsDamage() && !slices.Contains(p.damaged, f.Partition) {
		p.damaged = append(p.damaged, f.Partition)
	}
	text, path := adviceFor(&f)
	if i := slices.IndexFunc(p.steps, func(s nextStep) bool { return s.text == text }); text != "" && i < 0 {
		p.steps = append(p.steps, nextStep{text, []string{path}})
	} else if text != "" && !slices.Contains(p.steps[i].paths, path) {
		p.steps[i].paths = append(p.steps[i].paths, path)
	}
	if p.isJSON {
		p.keepError(writeLine(p.c.App.Writer, lineHead{"finding", f.File}, findingLine{
			f.Kind, f.Kind.IsDamage(), f.Partition, f.From, f.To, int64(f.First), int64(f.End), f.Detail, text,
		}))
		return
	}
	_, err := fmt.Fprintln(p.c.App.Writer, describeFinding(&f))
	p.keepError(err)
}

func (p *checkPrinter) keepError(err error) {
	if p.err == nil {
		p.err = err
	}
}

// describeFinding returns a finding as lines for people.
func describeFinding(f *inspect.Finding) string {
	what := "note  "
	if f.Kind == inspect.Unreadable {
		what = "UNREAD"
	} else if f.Kind.IsDamage() {
		what = "DAMAGE"
	}
	where := f.File
	if f.To > f.From {
		where += fmt.Sprintf(", bytes %d to %d", f.From, f.To-1)
	}
	out := fmt.Sprintf("%s  %s: %s", what, where, f.Detail)
	switch f.Lost() {
	case 0:
	case 1:
		out += fmt.Sprintf("\n        lost here: the record at offset %d", f.First)
	default:
		out += fmt.Sprintf("\n        lost here: the records at offsets %d to %d", f.First, f.End-1)
	}
	return out
}

// progressInterval is the time between two lines about the progress of a check.
const progressInterval = 5 * time.Second

// progress prints how far the check is, if progressInterval has passed since the last such line.
func (p *checkPrinter) progress(at inspect.Progress) {
	if now := p.now(); now.Sub(p.lastShown) >= progressInterval {
		p.lastShown = now
		fmt.Fprintf(p.c.App.ErrWriter, "%s of %s, %d of %s checked, now %s\n",
			operate.FormatBytes(at.Bytes), operate.FormatBytes(at.TotalBytes), at.Done, plural.Count(at.Partitions, "partition"), at.Partition)
	}
}

// finish prints what the check has read, and the next steps. If there is damage, it returns an
// error.
func (p *checkPrinter) finish(r inspect.Report) error {
	if p.isJSON {
		p.keepError(writeLine(p.c.App.Writer, lineHead{"summary", r.Directory}, summaryLine{
			r.Partitions, r.Segments, r.Batches, r.Bytes, r.Damaged, r.Notes, r.Lost, r.WasKilled,
		}))
	} else {
		result := ""
		if r.Damaged == 0 {
			result = ": no corruption"
		}
		fmt.Fprintf(p.c.App.ErrWriter, "checked %s with %s, %s%s\n",
			plural.Count(r.Partitions, "partition"), plural.Count(r.Segments, "segment"), operate.FormatBytes(r.Bytes), result)
		printSteps(p.c.App.ErrWriter, p.steps)
	}
	if p.err != nil {
		return fmt.Errorf("write: %w", p.err)
	}
	return p.result(r)
}

// result returns an error that sums up the damage, or nil if there is none.
func (p *checkPrinter) result(r inspect.Report) error {
	var parts []string
	partitions := len(p.damaged)
	if slices.Contains(p.damaged, "") {
		parts = append(parts, "the log directory is corrupt")
		partitions--
	}
	if partitions > 0 {
		parts = append(parts, fmt.Sprintf("%s %s corrupt", plural.Count(partitions, "partition"), plural.Pick(partitions, "is", "are")))
	}
	if r.Lost == 0 && slices.ContainsFunc(p.steps, func(s nextStep) bool { return s.text == startAfterWALDamage }) {
		parts = append(parts, "the newest records may be lost")
	} else if len(parts) > 0 && r.Lost == 0 {
		parts = append(parts, "no record is lost")
	} else if r.Lost > 0 {
		parts = append(parts, fmt.Sprintf("%s %s lost in this replica", plural.Count(r.Lost, "offset"), plural.Pick(r.Lost, "is", "are")))
	}
	if p.unreadable > 0 {
		parts = append(parts, fmt.Sprintf("%d %s could not be read", p.unreadable, plural.Pick(p.unreadable, "file or directory", "files or directories")))
	}
	if len(parts) == 0 {
		return nil
	}
	return errors.New(strings.Join(parts, "; "))
}

// maxStepPaths is how many paths are listed below a next step.
const maxStepPaths = 20

func printSteps(out io.Writer, steps []nextStep) {
	if len(steps) > 0 {
		fmt.Fprintln(out, "Next:")
	}
	for _, s := range steps {
		fmt.Fprintf(out, "- %s\n", s.text)
		for i, path := range s.paths {
			if i == maxStepPaths {
				fmt.Fprintf(out, "    and %d more\n", len(s.paths)-i)
				break
			}
			fmt.Fprintf(out, "    %s\n", path)
		}
	}
}

// These are the next steps.
const (
	fetchAnew = "If other brokers have these partitions ('kraftgo topic describe TOPIC'), remove these directories and start the node: it fetches the partitions again. " +
		"If not, 'kraftgo storage repair' keeps all records that are valid. When a broker of Apache Kafka starts, it may delete all records of a log from the corrupt place on. So copy these directories before you start it."
	remakeIndexes       = "Remove these files and start the node: it makes them again from the records."
	restoreTier         = "Do not remove these files, and no repair helps. Start the node. If the partition gets no leader, 'kraftgo topic elect --unclean' makes a replica take the records from the bucket; below level 5, use 'kraftgo topic restore'."
	startNode           = "Start the node: it repairs this by itself, from another broker if records are missing. If a partition gets no leader, 'kraftgo cluster health' names the election."
	startAfterWALDamage = "Start the node. After a power loss it fetches its partitions again. One that no other broker has needs 'kraftgo topic elect TOPIC --unclean'."
	remakeMetadataFile  = "'kraftgo storage repair' rebuilds this file. Do not remove it: a broker of Apache Kafka does not use a log without it."
	repairFile          = "The node does not start with this file. 'kraftgo storage repair' rebuilds it."
	checkAsNodeUser     = "If the system says 'permission denied', run the check as the user that the node runs as. Otherwise the disk is failing: replace it."
	completeCompaction  = "Start the node that has this directory: the start completes the compaction. Then stop the node, and check again."
)

// adviceFor returns what to do about a finding, and the path that this is about. The text is "" if
// there is nothing to do.
func adviceFor(f *inspect.Finding) (text, path string) {
	partition, name := filepath.Dir(f.File), filepath.Base(f.File)
	if name == f.Partition {
		partition = f.File // the finding is about the directory itself
	}
	if isWALDamage(*f) {
		return startAfterWALDamage, f.File
	}
	segment := strings.TrimSuffix(f.File, filepath.Ext(f.File))
	switch f.Kind {
	case inspect.DamagedBatch, inspect.MissingRecords, inspect.WrongOwner:
		return fetchAnew, partition
	case inspect.LostTier:
		return restoreTier, partition
	case inspect.DamagedIndex:
		return remakeIndexes, segment + ".index, .timeindex and .txnindex"
	case inspect.WrongEpoch, inspect.DamagedFile:
		if strings.HasSuffix(name, ".log") {
			return fetchAnew, partition
		}
		if name == "partition.metadata" {
			return remakeMetadataFile, f.File
		}
		return remakeIndexes, f.File + ", and *.index"
	case inspect.DamagedSnapshot, inspect.Suspect:
		return startNode, f.File
	case inspect.DamagedDirectory:
		if name == "kraftgo.manifest" {
			return repairFile, f.File
		}
		return startNode, f.File
	case inspect.Unreadable:
		return checkAsNodeUser, f.File
	case inspect.UnfinishedCompaction:
		return completeCompaction, partition
	}
	return "", ""
}

func isWALDamage(f inspect.Finding) bool {
	return f.Kind == inspect.DamagedDirectory && strings.HasPrefix(filepath.Base(f.File), format.WALPrefix)
}
