package root

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/servecmd"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/spelling"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/manual"
	"github.com/kraftgo/kraftgo/metadata/reference"
)

// The manual's page of commands is up to date. It is generated from the commands.
func TestCommandReference(t *testing.T) {
	t.Parallel()
	reference.Check(t, "../../manual/commands.md", commandReference())
}

func TestIndexReference(t *testing.T) {
	t.Parallel()
	page := "# Index\n\nAll pages of the manual, by subject.\n"
	for _, chapter := range manualChapters {
		page += "\n## " + chapter.title + "\n\n| page | subject |\n|---|---|\n"
		for name := range strings.FieldsSeq(chapter.pages) {
			page += fmt.Sprintf("| [%s](%[1]s.md) | %s |\n", name, manualSummary(name))
		}
	}
	reference.Check(t, "../../manual/index.md", page)
}

// commandReference returns the text of the manual's page of commands.
func commandReference() string {
	var out strings.Builder
	out.WriteString(`# Commands

Every command with its flags and an example, generated from the code.

` + "`--help` of a command prints the same" + `. Flags may come before or after arguments. Arguments after ` + "`--`" + ` are not read as flags.

| exit code | meaning |
|---|---|
| 0 | done |
| 1 | the command was used wrongly, a node could not start, 'storage check' found corruption, or 'topic compare' found replicas that differ or cannot be read |
| 2 | the broker refused, or could not be reached |
| 3 | 'apply --dry-run' found a difference |
| 130 | a signal ended the command before it was done |

## Commands by purpose

` + groupTable() + `
## Flags of every command that talks to a cluster

` + "```\n" + flagTable(connection.Flags()) + "```\n" + `
## Flags of every command that runs a node

Each of them is a setting too: its name is in parentheses. See [configuration](configuration.md).

` + "```\n" + flagTable(servecmd.NodeFlags()) + "```\n")
	describeCommands(&out, newApp(environ.Env{}).Commands, "kraftgo")
	return out.String()
}

// groupTable lists the commands in the groups that --help has.
func groupTable() string {
	table := "| purpose | commands |\n|---|---|\n"
	for _, group := range commandGroups {
		table += fmt.Sprintf("| %s | `%s` |\n", group.title, strings.Join(group.names, "`, `"))
	}
	return table
}

// describeCommands writes a section for each command in list. If a command has subcommands, each of
// these has a section instead. The parameter parent has the words that a user types before the name
// of one of these commands, such as "kraftgo topic".
func describeCommands(out *strings.Builder, list []*cli.Command, parent string) {
	// The page lists the flags of connection.Flags and servecmd.NodeFlags at its start, so the
	// sections leave them out. A command may have another flag with the same name as one of these. So
	// flags are compared by their whole help text, and not by name.
	common := map[string]bool{}
	for _, f := range append(connection.Flags(), servecmd.NodeFlags()...) {
		common[f.String()] = true
	}
	for _, c := range list {
		name := parent + " " + c.Name
		if c.Hidden || c.Name == "help" && parent != "kraftgo" {
			continue
		}
		if len(c.Subcommands) > 0 {
			describeCommands(out, c.Subcommands, name)
			continue
		}
		fmt.Fprintf(out, "\n## %s\n\n```\n%s\n\n%s\n", name, c.UsageText, c.Usage)
		if c.Description != "" {
			fmt.Fprintf(out, "\n%s\n", c.Description)
		}
		own := slices.DeleteFunc(slices.Clone(c.Flags), func(f cli.Flag) bool { return common[f.String()] || f.Names()[0] == "help" })
		if len(own) > 0 {
			fmt.Fprintf(out, "\n%s", flagTable(own))
		}
		out.WriteString("```\n")
	}
}

// flagTable lists flags as --help does.
func flagTable(flags []cli.Flag) string {
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 8, 2, ' ', 0)
	for _, f := range flags {
		fmt.Fprintln(w, f.String())
	}
	if err := w.Flush(); err != nil {
		panic(err) // cannot happen, since a strings.Builder returns no errors
	}
	return out.String()
}

// 'kraftgo manual' lists all pages with their summaries, and prints a page by its name.
func TestManualListsAndPrintsItsPages(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	entries, err := manual.Files.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	var files []string
	for _, e := range entries {
		files = append(files, strings.TrimSuffix(e.Name(), ".md"))
	}
	if names := slices.Sorted(slices.Values(manualPages)); !slices.Equal(names, files) {
		t.Fatalf("the command knows the pages %v, and the folder has %v", names, files)
	}
	list := sh.Must(t, "", "manual")
	for _, name := range manualPages {
		text := sh.Must(t, "", "manual", name)
		lines := strings.SplitN(text, "\n", 5)
		if !strings.HasPrefix(lines[0], "# ") || lines[1] != "" || lines[2] == "" || lines[3] != "" || len(lines[2]) > 100 {
			t.Errorf("page %s does not begin with a title, and a summary of one line:\n%s", name, strings.Join(lines[:4], "\n"))
		}
		if !strings.Contains(list, "  "+name+" ") || !strings.Contains(list, lines[2]) {
			t.Errorf("'kraftgo manual' does not list %s with %q:\n%s", name, lines[2], list)
		}
	}
	out, stderr, code := sh.Run("", "manual", "tutor")
	if code != 1 || out != "" || !strings.Contains(stderr, `no page "tutor"`) || !strings.Contains(stderr, "  tutorial ") {
		t.Errorf("a wrong name: exit %d, %q, %q; want 1 and the list of pages", code, out, stderr)
	}
	if got := sh.Must(t, "", "__complete", "--", "manual", "tu"); got != "tutorial\n" {
		t.Errorf("'manual tu' completes to %q", got)
	}
}

// Tables of the manual are printed with wrapped cells, and lines outside of code are short enough
// for a terminal.
func TestTablesFitIntoATerminal(t *testing.T) {
	t.Parallel()
	const page = "# T\n\n| what | why |\n|---|---|\n| a long cell with words | b |\n| `x` | y |\n\n```\n| code |\n```\n"
	const want = "# T\n\n  what         why\n  -----------  ---\n\n  a long cell  b\n  with words\n\n  `x`          y\n\n```\n| code |\n```\n"
	if got := wrapTables(page, 18); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for _, name := range manualPages {
		code := false
		for line := range strings.Lines(wrapTables(manualPage(name), manualWidth)) {
			code = code != strings.HasPrefix(line, "```")
			if len(line) > 160 && !code {
				t.Errorf("page %s has a line of %d characters, which a terminal breaks: %s", name, len(line), line)
			}
		}
	}
}

var (
	codeInPage  = regexp.MustCompile("(?ms)^```[a-z]*\n(.*?)^```|`([^`]+)`")
	commandLine = regexp.MustCompile(`(?m)(?:^|[(|;&$] *|do |if |until |-- )(?:\./)?kraftgo ((?:[^|;&#\n)>\\]|\\\n)+)`) // up to the end of the command
)

// The manual uses only commands and flags that exist.
func TestManualUsesCommandsThatExist(t *testing.T) {
	t.Parallel()
	readme, err := os.ReadFile("../../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	pages := map[string]string{"README.md": string(readme)}
	for _, name := range manualPages {
		if name != "commands" { // that page is made from the commands themselves
			pages[path.Join("manual", name+".md")] = manualPage(name)
		}
	}
	found := 0
	for page, text := range pages {
		for _, code := range codeInPage.FindAllStringSubmatch(text, -1) {
			for _, m := range commandLine.FindAllStringSubmatch(code[1]+code[2], -1) {
				found++
				if wrong := describeUnknownWord(strings.Fields(strings.ReplaceAll(m[1], "\\\n", " "))); wrong != "" {
					t.Errorf("%s has 'kraftgo %s': %s", page, strings.TrimSpace(m[1]), wrong)
				}
			}
		}
	}
	if found < 50 {
		t.Errorf("found %d commands in the manual, want at least 50; if there are more, the test does not recognise them", found)
	}
	if describeUnknownWord([]string{"topic", "make"}) == "" || describeUnknownWord([]string{"topic", "create", "t", "--copies", "3"}) == "" {
		t.Error("want an error for a command and for a flag that do not exist")
	}
}

// readOnlyApp has the commands for tests that look up thousands of words. It must not be run.
var readOnlyApp = sync.OnceValue(func() *cli.App { return newApp(environ.Env{}) })

// describeUnknownWord looks for a command or flag in a command line that does not exist. It returns
// a text about the first one, such as "no flag --copies", or "" if all exist.
func describeUnknownWord(words []string) string {
	app := readOnlyApp()
	if own, err := spelling.Translate(app.Commands, words); err == nil {
		words = own
	}
	list, flags := app.Commands, app.Flags
	for i, word := range words {
		c := cmdline.FindCommand(list, word)
		if c == nil {
			if i == 0 && !strings.HasPrefix(word, "-") || len(list) > 0 && i > 0 && !strings.HasPrefix(word, "-") {
				return "no command " + word
			}
			words = words[i:]
			break
		}
		list, flags = c.Subcommands, c.Flags
	}
	for _, word := range words {
		name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
		if strings.HasPrefix(word, "-") && len(word) > 1 && name != "help" && name != "version" && name != "" && !isNumber(name) && cmdline.FindFlag(flags, name) == nil {
			return "no flag " + word
		}
	}
	return ""
}

func isNumber(word string) bool { return word[0] >= '0' && word[0] <= '9' }
