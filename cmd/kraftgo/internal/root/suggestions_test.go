package root

import (
	"cmp"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/admin/dashboards"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// suggestion is a command line in a message of the source code.
type suggestion struct {
	place   string
	line    string     // after "kraftgo ", with the verbs of package fmt
	strings []ast.Expr // the arguments for the verbs in line that print text
}

var (
	// suggestedLine matches a command in quotes, after a colon or a pipe, or indented on its own line.
	suggestedLine = regexp.MustCompile(`'kraftgo ([^']+)'|(?:^|\n  |: |\| )kraftgo ([^\n#]+)`)
	formatVerb    = regexp.MustCompile(`%(?:\[(\d+)\])?[-+# 0-9.]*([a-zA-Z%])`)
)

// constantText returns the text of string literals that are joined by +. Any other operand becomes
// the verb %s, and is returned too.
func constantText(e ast.Expr) (text string, operands []ast.Expr) {
	if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ = strconv.Unquote(literal.Value) // the parser has checked it
		return text, nil
	}
	if sum, ok := e.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		left, first := constantText(sum.X)
		right, second := constantText(sum.Y)
		return left + right, append(first, second...)
	}
	return "%s", []ast.Expr{e}
}

// suggestionsIn returns the command lines in a format string.
func suggestionsIn(place, format string, args []ast.Expr) (out []suggestion) {
	commands := readOnlyApp().Commands
	for _, m := range suggestedLine.FindAllStringSubmatchIndex(format, -1) {
		from, to := max(m[2], m[4]), max(m[3], m[5])
		s := suggestion{place: place, line: format[from:to]}
		if m[2] < 0 && cmdline.FindCommand(commands, strings.Fields(s.line + " -")[0]) == nil {
			continue // a sentence about kraftgo
		}
		next := 0
		for _, verb := range formatVerb.FindAllStringSubmatchIndex(format, -1) {
			if verb[2] >= 0 {
				next, _ = strconv.Atoi(format[verb[2]:verb[3]]) // the expression matches only digits
				next--
			}
			letter := format[verb[4]:verb[5]]
			if verb[0] >= from && verb[0] < to && strings.Contains("svq", letter) && next < len(args) {
				s.strings = append(s.strings, args[next])
			}
			if letter != "%" {
				next++
			}
		}
		out = append(out, s)
	}
	return out
}

// suggestionsOfFile returns the command lines in the messages of a file. Help texts have their own
// tests.
func suggestionsOfFile(files *token.FileSet, file *ast.File) (out []suggestion) {
	seen := map[ast.Node]bool{}
	add := func(e ast.Expr, args []ast.Expr) bool {
		text, operands := constantText(e)
		if seen[e] || !strings.Contains(text, "kraftgo ") {
			return false
		}
		seen[e] = true
		if len(operands) > 0 {
			args = operands
		}
		out = append(out, suggestionsIn(files.Position(e.Pos()).String(), text, args)...)
		return true
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.KeyValueExpr:
			return !slices.Contains([]string{"UsageText", "Description"}, types.ExprString(n.Key))
		case *ast.ValueSpec:
			return !strings.HasSuffix(n.Names[0].Name, "Help")
		case *ast.CallExpr:
			if name := types.ExprString(n.Fun); name == "cmdline.Example" || name == "Derive" || name == "secrets.Derive" { // a help text, or the label of a key
				return false
			}
			for i, arg := range n.Args {
				add(arg, n.Args[i+1:])
			}
		case ast.Expr:
			return !seen[n] && !add(n, nil)
		}
		return true
	})
	return out
}

// allSuggestions returns the command lines in all messages of the program.
func allSuggestions(t *testing.T) (out []suggestion) {
	t.Helper()
	files := token.NewFileSet()
	for _, folder := range []string{"../..", "../../../../cluster", "../../../../coordinator", "../../../../metadata", "../../../../replication", "../../../../storage"} {
		err := filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() && (d.Name() == "tests" || d.Name() == "commandtest" || d.Name() == "testdata") {
				return filepath.SkipDir
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err == nil {
				out = append(out, suggestionsOfFile(files, file)...)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(out) < 200 {
		t.Fatalf("found %d suggested commands, want at least 200; the test does not recognise them any more", len(out))
	}
	return out
}

// escapedExpression matches what may be put into a suggested command: a result of package escape,
// or several words that are ready for a shell, under a name that says so.
var escapedExpression = regexp.MustCompile(`^(escape\.Word|escape\.Arguments?|alertArgument)\(|^[\w.]*([fF]lag|[wW]ord|grant)\w*(\(.*\))?$`)

func TestSuggestedCommandsEscapeTheirNames(t *testing.T) {
	t.Parallel()
	for _, s := range allSuggestions(t) {
		for _, e := range s.strings {
			if text := types.ExprString(e); !escapedExpression.MatchString(text) {
				t.Errorf("%s: 'kraftgo %s' has %s unescaped; want escape.Argument for an argument, or escape.Word for a flag's value", s.place, s.line, text)
			}
		}
	}
}

// Every suggested command exists with its flags. One with arguments for a cluster is also run. The
// cluster may refuse it, since its names are made up, but the command line must be right.
func TestSuggestedCommandsWorkAsPrinted(t *testing.T) {
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	suggestions := allSuggestions(t)
	t.Chdir(t.TempDir()) // for relative file names; this rules out t.Parallel
	if err := os.WriteFile("plan.json", []byte(samplePlan), 0o600); err != nil {
		t.Fatal(err)
	}
	done, runs := map[string]bool{}, 0
	for _, s := range suggestions {
		words := sampleWords(s)
		key := strings.Join(words, " ")
		if done[key] {
			continue
		}
		done[key] = true
		command, rest := &cli.Command{Subcommands: readOnlyApp().Commands}, words
		for len(rest) > 0 && cmdline.FindCommand(command.Subcommands, rest[0]) != nil {
			command, rest = cmdline.FindCommand(command.Subcommands, rest[0]), rest[1:]
		}
		if wrong := describeUnknownWord(words); wrong != "" {
			t.Errorf("%s: 'kraftgo %s': %s", s.place, s.line, wrong)
			continue
		}
		hasArgument := len(rest) > 0 && !strings.HasPrefix(rest[0], "-")
		if !hasArgument || cmdline.FindFlag(command.Flags, "bootstrap-server") == nil || slices.Contains([]string{"profile", "consume"}, words[0]) {
			continue // it is only mentioned, needs a node's directory, changes a profile, or does not end
		}
		runs++
		if _, stderr, code := commandWithSampleInput(sh, words); code != 0 && code != 2 {
			t.Errorf("%s: kraftgo %q: exit %d, %s", s.place, words, code, stderr)
		}
	}
	if runs < 30 {
		t.Errorf("ran %d commands, want at least 30", runs)
	}
}

const samplePlan = `{"version":1,"partitions":[{"topic":"7","partition":0,"replicas":[1]}]}`

// commandWithSampleInput runs a command with a standard input that it can use.
func commandWithSampleInput(sh *commandtest.Shell, words []string) (stdout, stderr string, code int) {
	if words[0] == "reassign" {
		return sh.Run(samplePlan, words...)
	}
	return sh.Run("a long password\n", words...)
}

// alertTemplate matches a value that Prometheus puts into the text of an alert.
var alertTemplate = regexp.MustCompile(`\{\{.*\}\}`)

// sampleWords returns the words of a suggestion as a user would type them. 7 is a valid name of
// everything, and a valid number.
func sampleWords(s suggestion) []string {
	args := s.strings
	line := formatVerb.ReplaceAllStringFunc(alertTemplate.ReplaceAllString(s.line, "7"), func(verb string) string {
		if !strings.ContainsAny(verb, "svq") || len(args) == 0 {
			return "7"
		}
		arg := args[0]
		args = args[1:]
		call, ok := arg.(*ast.CallExpr)
		if !ok || !strings.HasPrefix(types.ExprString(call.Fun), "escape.") {
			return sampleFragments[types.ExprString(arg)]
		}
		words := []string{cmp.Or(sampleFragments[types.ExprString(call.Args[0])], "7")}
		for _, flag := range call.Args[1:] {
			text, _ := constantText(flag)
			words = append(words, text)
		}
		return strings.Join(words, " ")
	})
	return strings.Fields(strings.NewReplacer("WRONG_BROKER", "7", "RIGHT_BROKER", "8", "BROKER", "7").Replace(line))
}

// sampleFragments has samples for the parts of suggestions that are not plain names, by their
// expressions in the source. Unescaped parts without a sample are left out.
var sampleFragments = map[string]string{
	"r.grant": "read topic 7", "grant": "read topic 7", "CommandWord(right)": "alter", "setting": "retention.ms", "differing[0]": "7:0",
	"pair": "num.partitions=1", "pairWord": "num.partitions=1", "settingWord": "kraftgo.note.00000007", "removalWord": "remove",
}

// The texts of package operate and those below it, such as errors, mention commands that the user can
// run. All these commands and their flags exist.
func TestOperateNamesCommandsThatExist(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../../../cluster/operate/*.go")
	below, belowErr := filepath.Glob("../../../../cluster/operate/*/*.go")
	if err := errors.Join(err, belowErr); err != nil {
		t.Fatal(err)
	}
	files = append(files, below...)
	quoted := regexp.MustCompile(`'kraftgo ([^'\n]+)'`)
	found := 0
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range quoted.FindAllStringSubmatch(string(text), -1) {
			found++
			if wrong := describeUnknownWord(strings.Fields(m[1])); wrong != "" {
				t.Errorf("%s has %s: %s", filepath.Base(name), m[0], wrong)
			}
		}
	}
	if found < 30 {
		t.Errorf("found %d commands, want at least 30; does the regular expression of this test still find them?", found)
	}
}

// Alerts name only commands that exist.
func TestAlertsNameCommandsThatExist(t *testing.T) {
	t.Parallel()
	commands := 0
	for _, a := range dashboards.Alerts() {
		for _, quoted := range regexp.MustCompile(`'kraftgo ([^']+)'`).FindAllStringSubmatch(a.Advice, -1) {
			commands++
			if wrong := describeUnknownWord(strings.Fields(quoted[1])); wrong != "" {
				t.Errorf("%s names 'kraftgo %s': %s", a.Name, quoted[1], wrong)
			}
		}
	}
	if commands < 10 {
		t.Errorf("found %d commands, want at least 10; if there are more, the test does not recognise them", commands)
	}
}
