package txn

import (
	"flag"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// differencesFile has the scripts in which the answers differ from Kafka's on purpose, with the
// reasons.
const differencesFile = "differences.txt"

var accept = flag.Bool("accept", false, "rewrite testdata/"+differencesFile)

// text returns the steps of a script with their answers.
func (s script) text() string {
	var b strings.Builder
	for _, st := range s.steps {
		b.WriteString(st.line + "\n")
		for _, a := range st.answer {
			b.WriteString("  " + a + "\n")
		}
	}
	return b.String()
}

// recordedFiles returns the names of the files with answers of Kafka.
func recordedFiles(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	for i := range files {
		files[i] = filepath.Base(files[i])
	}
	return slices.DeleteFunc(files, func(f string) bool { return f == differencesFile })
}

// The responses and the records are those of Kafka 4.4, except for the differences in
// testdata/differences.txt.
func TestAnswersAreTheSameAsInKafka(t *testing.T) { compareWithKafka(t, script.play) }

// compareWithKafka compares the answers to all recorded scripts. The function play returns a script
// with our answers.
func compareWithKafka(t *testing.T, play func(s script, version int16) (script, error)) {
	t.Helper()
	differences := map[string]script{}
	for _, s := range readScripts(t, differencesFile) {
		if len(s.comments) == 0 {
			t.Errorf("%s: %s has no comment with the reason", differencesFile, s.name)
		}
		differences[s.name] = s
	}
	var accepted []script
	count := 0
	for _, file := range recordedFiles(t) {
		for _, kafka := range readScripts(t, file) {
			count++
			ours, err := play(kafka, transactionVersionOf(file))
			if err != nil {
				t.Errorf("%s: %s: %v", file, kafka.name, err)
				continue
			}
			listed, isListed := differences[kafka.name]
			if *accept {
				if ours.text() != kafka.text() {
					ours.comments = listed.comments
					accepted = append(accepted, ours)
				}
				continue
			}
			delete(differences, kafka.name)
			switch {
			case isListed && ours.text() == kafka.text():
				t.Errorf("%s: the answers are Kafka's; remove the script from %s", kafka.name, differencesFile)
			case isListed && ours.text() != listed.text():
				t.Errorf("%s: got other answers than %s has:\n%s\nwant:\n%s", kafka.name, differencesFile, ours.text(), listed.text())
			case !isListed && ours.text() != kafka.text():
				t.Errorf("%s: %s: got\n%s\nwant the answers of Kafka:\n%s", file, kafka.name, ours.text(), kafka.text())
			}
		}
	}
	if *accept {
		writeScripts(t, differencesFile, accepted)
		return
	}
	for name := range differences {
		t.Errorf("%s has %s, which is no recorded script", differencesFile, name)
	}
	if count < 280 {
		t.Errorf("found %d scripts, want at least 280", count)
	}
}
