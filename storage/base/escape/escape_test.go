package escape

import (
	"encoding/json"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

var hostileNames = []string{
	"", "a b", " a ", "it's", `say "x"`, "$(touch made)", "`touch made`", "a;touch made;", "';touch made;'", "a\\", "!!", "*", "~", "#", "=ls", "{a,b}", "a>made",
	"g\x1b[2J\nrow", "\n';touch made;'", "b\xfccher", "\u009b2J", "\u202eabc", "a\tb\r", "\x1bb", `$'b\xfccher'`, "\u20ac $",
}

func TestOrdinaryNamesStay(t *testing.T) {
	for _, name := range []string{"billing", "app-1.eu_west", "B\u00fccher", "\u6ce8\u6587", "User:CN=a,O=b", "/var/lib/kraftgo", "a@b.example"} {
		if got := []string{Name(name), Word(name), Argument(name), Cell(name), Text(name)}; !slices.Equal(got, slices.Repeat([]string{name}, 5)) {
			t.Errorf("got %q, want %q in every medium", got, name)
		}
	}
}

func TestForms(t *testing.T) {
	for _, c := range [][2]string{
		{Name("my group (old)"), "my group (old)"},
		{Name("b\xfccher\n"), `$'b\xfccher\n'`},
		{Word("my group"), `"my group"`},
		{Word("it's $5"), `it\'s\ \$5`},
		{Argument("t", "--unclean"), "t --unclean"},
		{Argument("-t", "--unclean"), "--unclean -- -t"},
		{Argument("--yes"), "-- --yes"},
		{Cell("=1+1"), "$'=1+1'"},
		{Cell("@SUM(A1)"), `$'@SUM\x28A1\x29'`},
		{Cell("a;=B1"), `$'a\x3b=B1'`},
		{Cell("@team"), "@team"},
		{Text("a\tb\r\nc\rd\x1b[m\xff\n"), "a\tb\r\n" + `c\rd\x1b[m\xff` + "\n"},
		{Line("a\tb\n"), `a\tb\n`},
		{JSON("\"\u009b\x7f\"\n"), `"\u009b\u007f"` + "\n"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

func TestAShellReadsWordsBack(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("needs bash")
	}
	dir := t.TempDir()
	bash := func(script string) string {
		shell := exec.Command("bash", "-c", script)
		shell.Dir = dir
		out, _ := shell.Output() // the callers check the output
		return string(out)
	}
	for _, name := range hostileNames {
		if got := bash("printf '[%s]' " + Word(name)); got != "["+name+"]" {
			t.Errorf("bash reads %s as %q, want the one word %q", Word(name), got, name)
		}
		bash("'no-such-command " + Word(name) + "'") // copied with the quotes of the message
		if got := bash("ls"); got != "" {
			t.Fatalf("%s has made the file %q, want no effect", Word(name), got)
		}
	}
}

func FuzzResultsAreVisibleAndDistinct(f *testing.F) {
	for _, name := range hostileNames {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		for _, escape := range []func(string) string{Name, Word, Cell} {
			got := escape(name)
			if !IsVisible(got) {
				t.Errorf("%q becomes %q, want visible text", name, got)
			}
			// A client can choose the escaped form of another name as its own.
			if got != name && escape(got) == got {
				t.Errorf("%q and %q both become %q, want different results", name, got, got)
			}
		}
		if got := Text(name); !IsVisible(strings.NewReplacer("\r\n", "", "\n", "", "\t", "").Replace(got)) {
			t.Errorf("text %q becomes %q, want visible lines", name, got)
		}
		var want, got string
		text, _ := json.Marshal(name) // a string always encodes
		if json.Unmarshal(text, &want) != nil || json.Unmarshal([]byte(JSON(string(text))), &got) != nil || got != want || !IsVisible(JSON(string(text))) {
			t.Errorf("%s becomes %s, want visible JSON with the same value", text, JSON(string(text)))
		}
	})
}
