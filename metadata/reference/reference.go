// Package reference is for the tests that generate pages of the manual. Each of these tests is in
// the package that has the facts of its page. The package is below metadata, since the settings are
// its lowest user.
package reference

import (
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var writes = flag.Bool("write-reference", false, "write the generated pages of the manual again ('go generate ./cmd/kraftgo' does it)")

// Check fails the test unless a file has the text. With -write-reference, it writes the file instead.
func Check(t testing.TB, file, text string) {
	t.Helper()
	if present, err := os.ReadFile(file); err == nil && string(present) == text {
		return
	}
	if !*writes {
		t.Fatalf("%s is not what the binary says now: run 'go generate ./cmd/kraftgo'", file)
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// lineWidth is the width that 'kraftgo manual' gives to tables.
const lineWidth = 110

// Entry returns an item of a list, with its text below its head. In a table, the long names would
// leave no room for the text.
func Entry(head, text string) string { return wrap("-", head) + wrap(" ", text) }

// wrap returns indented lines, of which the first begins with mark.
func wrap(mark, text string) (lines string) {
	line := mark
	for word := range strings.FieldsSeq(text) {
		beginsList := strings.Trim(word, "*+-1.)") == "" // in Markdown, if it began a line
		if len(line) > 1 && len(line)+1+len(word) > lineWidth && !beginsList {
			lines += line + "\n"
			line = " "
		}
		line += " " + word
	}
	return lines + line + "\n"
}

// minSectionEntries is how many names must share a prefix to get a section of their own.
const minSectionEntries = 3

// Sections returns entries in the order of their names, with a heading of the given level, such as
// "##", for each common prefix. A search of the manual then leads to a short section.
func Sections(level string, entries map[string]string, prefixOf func(name string) string) string {
	byPrefix := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		prefix := prefixOf(name)
		byPrefix[prefix] = append(byPrefix[prefix], entries[name])
	}
	var sections, others string
	for _, prefix := range slices.Sorted(maps.Keys(byPrefix)) {
		text := strings.Join(byPrefix[prefix], "")
		if len(byPrefix[prefix]) < minSectionEntries {
			others += text
		} else {
			sections += "\n" + level + " `" + prefix + "*`\n\n" + text
		}
	}
	return sections + "\n" + level + " Other names\n\n" + others
}
