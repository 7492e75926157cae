package problems

import (
	"fmt"
	"go/format"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata/reference"
)

func TestTheTableHasNoEmptyCell(t *testing.T) {
	for i, row := range Table {
		hasAlert := row.NoAlert == ""
		for want, holds := range map[string]bool{
			"a name":                                row.Name != "",
			"a report, unless it has only an alert": (row.Report != nil) == (row.Name != OnlyAlert),
			"a section":                             row.Section != "",
			"a meaning":                             row.Meaning != "",
			"a row above it in its section":         row.Meaning != AsAbove || i > 0 && Table[i-1].Section == row.Section,
			"either a metric or NoAlert":            (row.Metric.Name != "") == hasAlert,
			"a help text and a report for a metric that it declares": row.Metric.Read == nil || row.Metric.Help != "" && slices.Contains(Reports, row.Report),
			"either a threshold or NoAlert":                          (row.Threshold != Threshold{}) == hasAlert,
			"either an alert or NoAlert":                             (row.Alert != Alert{}) == hasAlert,
			"all parts of its alert":                                 !hasAlert || !slices.Contains([]string{row.Alert.Name, row.Alert.Wait, row.Alert.Summary, row.Alert.Advice}, ""),
			"the severity critical, warning or info":                 !hasAlert || slices.Contains([]string{"critical", "warning", "info"}, row.Alert.Severity),
			"METRIC{JOB and THRESHOLD in its query":                  !hasAlert || strings.Contains(row.Alert.Query, "METRIC{JOB") && strings.Contains(row.Alert.Query, "THRESHOLD"),
		} {
			if !holds {
				t.Errorf("row %d (%s %s): want %s", i, row.Name, row.Alert.Name, want)
			}
		}
		if row.Metric.Read != nil && slices.Contains(Reports, row.Report) {
			row.Metric.Read(row.Report.Zero, func(string, float64) {}) // it panics if it is made for another report
		}
	}
}

var alertName = regexp.MustCompile(`Kraftgo\w+`)

func TestEachNameStandsForOneRow(t *testing.T) {
	rows := map[string]int{}
	for _, row := range Table {
		rows[row.Name]++
		rows[row.Alert.Name]++
	}
	for _, row := range Table {
		for _, name := range append(alertName.FindAllString(row.NoAlert+" "+row.Meaning, -1), namesOf([]Row{row})...) {
			if rows[name] != 1 {
				t.Errorf("%s has %d rows, want 1", name, rows[name])
			}
		}
	}
}

// namesOf returns the names of the problems in some rows, and then those of the alerts.
func namesOf(rows []Row) []string {
	var kinds, alerts []string
	for _, row := range rows {
		if row.Name != OnlyAlert {
			kinds = append(kinds, row.Name)
		}
		if row.NoAlert == "" {
			alerts = append(alerts, row.Alert.Name)
		}
	}
	return append(kinds, alerts...)
}

// sectionWithTable matches a heading of the page troubleshooting, and the table of problems below it.
var sectionWithTable = regexp.MustCompile(`(### (.+)\n\n\| names \| meaning and fix \|\n\|---\|---\|\n)(?:\|.*\n)*`)

func TestTroubleshootingReference(t *testing.T) {
	tables := map[string]string{}
	for rows := Table; len(rows) > 0; {
		n := 1
		for n < len(rows) && rows[n].Meaning == AsAbove {
			n++
		}
		tables[rows[0].Section] += fmt.Sprintf("| `%s` | %s |\n", strings.Join(namesOf(rows[:n]), "`, `"), rows[0].Meaning)
		rows = rows[n:]
	}
	const file = "../../../cmd/kraftgo/manual/troubleshooting.md"
	present, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	page := sectionWithTable.ReplaceAllStringFunc(string(present), func(section string) string {
		m := sectionWithTable.FindStringSubmatch(section)
		anchor := strings.ReplaceAll(strings.ToLower(m[2]), " ", "-")
		defer delete(tables, anchor)
		return m[1] + tables[anchor]
	})
	if len(tables) > 0 {
		t.Fatalf("the page troubleshooting has no sections %q with a table of problems", slices.Sorted(maps.Keys(tables)))
	}
	reference.Check(t, file, page)
}

// irregularConstants has the released names of constants that do not follow from their values.
var irregularConstants = map[string]string{
	"partitions-under-min-isr": "PartitionsUnderMinISR", "backup-held-by-mark": "BackupHeld", "mirror-paused": "MirrorIsPaused", "topic-policy": "TopicPolicyDoubtful",
}

func TestConstantsReference(t *testing.T) {
	text := "// Code generated from problems/table.go by 'go generate ./cmd/kraftgo'. DO NOT EDIT.\n\npackage operate\n\n" +
		"// The kinds of the problems and notes of health.Health. 'kraftgo manual troubleshooting' explains each.\nconst (\n"
	for _, row := range Table {
		if row.Name == OnlyAlert {
			continue
		}
		constant, isIrregular := irregularConstants[row.Name]
		if !isIrregular {
			for word := range strings.SplitSeq(row.Name, "-") {
				constant += strings.ToUpper(word[:1]) + word[1:]
			}
		}
		text += fmt.Sprintf("%s ProblemKind = %q\n", constant, row.Name)
	}
	source, err := format.Source([]byte(text + ")\n"))
	if err != nil {
		t.Fatal(err)
	}
	reference.Check(t, "../../operate/zz_problemkinds.go", string(source))
}
