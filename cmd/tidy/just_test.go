package tidy

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// justCall matches the arguments of just in quotes, or in a line of an example. Elsewhere, "just" is an English word.
	justCall = regexp.MustCompile("(?m)[`']just ([^`']+)[`']|^(?://\t|#   )?just (.+?)(?:  |$)")
	// soakStep matches the scenarios of a step in .ci/soak.
	soakStep = regexp.MustCompile(`(?m)^  "\w+ +(.*)"$`)

	recipeName    = regexp.MustCompile(`(?m)^([a-z-]+)[ :]`)
	benchmarkName = regexp.MustCompile(`(?m)^\t\{"([a-z-]+)", \w+Command,`)
	scenarioEntry = regexp.MustCompile(`(?m)^([a-z-]+)\n((?:  .*\n)+)`)
	variablesLine = regexp.MustCompile(`(?m)^  variables .*`)
)

// justNames are the names that may follow just.
type justNames struct {
	recipes, benchmarks []string
	variables           map[string]string // the line with the variables of each scenario
}

func readJustNames(t *testing.T) justNames {
	names := justNames{variables: map[string]string{}}
	for _, m := range recipeName.FindAllStringSubmatch(read(t, "Justfile"), -1) {
		names.recipes = append(names.recipes, m[1])
	}
	for _, m := range benchmarkName.FindAllStringSubmatch(read(t, "cmd/bench/main.go"), -1) {
		names.benchmarks = append(names.benchmarks, m[1])
	}
	for _, m := range scenarioEntry.FindAllStringSubmatch(read(t, ".ci/scenarios"), -1) {
		names.variables[m[1]] = variablesLine.FindString(m[2])
	}
	return names
}

// unknownWord returns the first argument of just that names no recipe, benchmark, scenario or variable, or "".
func (n justNames) unknownWord(arguments string) string {
	words := strings.Fields(arguments)
	switch {
	case !slices.Contains(n.recipes, words[0]):
		return words[0]
	case len(words) == 1 || words[1] == "NAME" || words[1] == "--list" || words[1] == "--dry-run":
		return ""
	case words[0] == "bench" && !slices.Contains(n.benchmarks, words[1]):
		return words[1]
	case words[0] != "scenario":
		return ""
	}
	variables := ""
	for _, word := range words[1:] {
		var isKnown bool
		if variable, _, isVariable := strings.Cut(word, "="); isVariable {
			isKnown = strings.Contains(variables, " "+variable+"=")
		} else {
			variables, isKnown = n.variables[word]
		}
		if !isKnown {
			return word
		}
	}
	return ""
}

// The manual, comments, skip messages and the soak name only recipes, benchmarks and scenarios that exist.
func TestCallsOfJustNameWhatExists(t *testing.T) {
	names := readJustNames(t)
	texts := map[string]string{}
	for _, f := range tree(t) {
		texts[f.name] = f.text
	}
	for _, name := range append(documents(t), "Justfile", ".ci/run", ".ci/verify", ".ci/soak", ".ci/scenario", ".ci/scenarios", "testdata/released/README.md") {
		texts[name] = read(t, name)
	}
	delete(texts, "cmd/tidy/just_test.go") // its patterns look like calls
	texts[".ci/soak"] = soakStep.ReplaceAllString(texts[".ci/soak"], "just scenario $1")
	checked := 0
	for name, text := range texts {
		for _, m := range justCall.FindAllStringSubmatch(text, -1) {
			if word := names.unknownWord(m[1] + m[2]); word != "" {
				t.Errorf("%s: there is no %q for: %s", name, word, m[0])
			}
			checked++
		}
	}
	if checked < 100 {
		t.Errorf("checked %d calls of just, want at least 100; if there are more, the test does not recognise them", checked)
	}
}

func TestWrongCallsOfJustAreFound(t *testing.T) {
	names := readJustNames(t)
	for arguments, want := range map[string]string{
		"verify arm":                "",
		"bench zones -rate 1":       "",
		"scenario sim SEEDS=1 fuzz": "",
		"bench-zones":               "bench-zones",
		"bench -brokers 3":          "-brokers",
		"scenario gone":             "gone",
		"scenario distance 30":      "30",
		"scenario sim fuzz SEEDS=1": "SEEDS=1",
	} {
		if got := names.unknownWord(arguments); got != want {
			t.Errorf("%s: got the unknown word %q, want %q", arguments, got, want)
		}
	}
}
