package tidy

import (
	"go/ast"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// testCommand matches the arguments of a command that runs tests.
	testCommand = regexp.MustCompile("(?:go test|gotest|test_races) ([^`;\n]*)")
	packageWord = regexp.MustCompile(`\./([\w/{},]*[\w}])(?: |$)`)
	selection   = regexp.MustCompile(`(?:-run|-bench) (?:'([^']+)'|"([^"]+)"|(\S+))`)
	// computedPattern matches a pattern that has a variable in the names of its tests.
	computedPattern = regexp.MustCompile(`^[^/]*(\{\{|\$[(\w])`)
	// These match commands in short forms: a call in .ci/verify, and a line of .ci/deferred.
	processesCall = regexp.MustCompile(`(?m)^[^#\n]*test_processes +`)
	deferredLine  = regexp.MustCompile(`(?m)^(\./\S+) +(\^\S+)$`)
	// innerChoice matches a choice in a pattern, or in a word of the shell, that contains no other.
	innerChoice = regexp.MustCompile(`\(([^()]*)\)(\??)|\{([^{}]*,[^{}]*)\}`)
)

// 'go test' passes if its pattern selects nothing. So after a move or a rename, a recipe would check less, and not say so.
func TestRecipesFindTheirTests(t *testing.T) {
	tests := testsByFolder(t)
	files := []string{"Justfile", "README.md", ".ci/run", ".ci/verify", ".ci/deferred", ".ci/scenarios", "testdata/released/README.md"}
	pages, _ := filepath.Glob(filepath.Join(root, manual, "*.md")) // the pattern is valid
	for _, page := range pages {
		files = append(files, path.Join(manual, filepath.Base(page)))
	}
	checked := 0
	for _, name := range files {
		text := strings.ReplaceAll(read(t, name), "\\\n", "")
		text = processesCall.ReplaceAllString(text, "gotest ./cluster/tests/e2e -run ")
		text = deferredLine.ReplaceAllString(text, "gotest $1 -run $2")
		for line := range strings.Lines(text) {
			if command := testCommand.FindStringSubmatch(line); command != nil {
				missing, count := missingTests(command[1], tests)
				for _, m := range missing {
					t.Errorf("%s: no test is found for %s in: %s", name, m, command[1])
				}
				checked += count
			}
		}
	}
	if checked < 100 {
		t.Errorf("checked %d names of tests, want at least 100; if there are more, the test does not recognise them", checked)
	}
}

func TestMissingTestsAreFound(t *testing.T) {
	tests := map[string][]string{"a/b": {"TestOne", "TestTwo"}, "a/c": {"BenchmarkThree"}}
	for command, want := range map[string][]string{
		`./a/{b,c} -run 'Test(One|Two)$/sub|Three' -v`: nil,
		`./a/b -run 'Test(One|Four)$'`:                 {"TestFour$"},
		"./a/b -run " + noTests + " -bench Three":      {"Three"},
		`./a/b -run ^TestFive$`:                        {"^TestFive$"},
		`./a/gone -v`:                                  {"a/gone"},
	} {
		if got, _ := missingTests(command, tests); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

// noTests is the pattern with which recipes run only benchmarks. It is split, since it also marks unfinished work.
const noTests = "XX" + "X"

// missingTests returns the packages of a command that have no tests, and the alternatives of its
// patterns that select none. It also counts the alternatives.
func missingTests(command string, tests map[string][]string) (missing []string, count int) {
	var names []string
	for _, word := range packageWord.FindAllStringSubmatch(command, -1) {
		for _, folder := range expandChoices(word[1]) {
			if len(tests[folder]) == 0 {
				missing = append(missing, folder)
			}
			names = append(names, tests[folder]...)
		}
	}
	for _, m := range selection.FindAllStringSubmatch(command, -1) {
		pattern := m[1] + m[2] + m[3]
		if pattern == noTests || computedPattern.MatchString(pattern) {
			continue
		}
		for _, choice := range expandChoices(pattern) {
			for alternative := range strings.SplitSeq(choice, "|") {
				top, _, _ := strings.Cut(alternative, "/")
				if matched, err := regexp.Compile(top); err != nil || !slices.ContainsFunc(names, matched.MatchString) {
					missing = append(missing, top)
				}
				count++
			}
		}
	}
	return missing, count
}

// expandChoices returns the texts that (a|b), (a)? and {a,b} stand for.
func expandChoices(text string) (all []string) {
	m := innerChoice.FindStringSubmatch(text)
	if m == nil {
		return []string{text}
	}
	choices := strings.Split(m[1]+strings.ReplaceAll(m[3], ",", "|"), "|")
	if m[2] != "" {
		choices = append(choices, "")
	}
	for _, choice := range choices {
		all = append(all, expandChoices(strings.Replace(text, m[0], choice, 1))...)
	}
	return all
}

// testsByFolder returns the names of the tests and benchmarks of each package.
func testsByFolder(t *testing.T) map[string][]string {
	tests := map[string][]string{}
	for _, f := range tree(t) {
		for _, d := range f.ast.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && f.isTest && (strings.HasPrefix(fn.Name.Name, "Test") || strings.HasPrefix(fn.Name.Name, "Benchmark")) {
				tests[f.folder] = append(tests[f.folder], fn.Name.Name)
			}
		}
	}
	return tests
}
