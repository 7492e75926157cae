package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const (
	root   = "../.."
	module = "github.com/kraftgo/kraftgo/"
)

// purePackages lists the packages that only compute. They start no goroutines, and use no clock,
// file, socket, lock, logger or random numbers.
var purePackages = []string{"replication", "replication/schedule", "storage/base/burst", "storage/base/textfile", "storage/backlog", "storage/logcopy", "metadata", "metadata/condition", "metadata/config", "metadata/control", "metadata/annotation", "storage/base/plural", "coordinator/groups/classic", "coordinator/groups/consumer", "coordinator/groups/streams", "coordinator/groups/assignor", "coordinator/groups/offset", "coordinator/transactions/txn", "cluster/auth", "cmd/internal/kafkaimage", "wire", "wire/message", "wire/record", "storage/clean", "storage/format", "storage/pace/tokenbucket", "cluster/operate/records/fields"}

// impureImports lists what a pure package must not import.
var impureImports = []string{"os", "net", "sync", "log", "log/slog", "math/rand", "math/rand/v2", "crypto/rand", "os/exec", "io/fs"}

// forbidden lists packages that no file may import, each with the reason.
var forbidden = map[string]string{
	"github.com/twmb/franz-go/pkg/kfake": "a fake broker: tests use real brokers of kraftgo and Kafka",
	"github.com/boltdb/bolt":             "crashes under the race detector; bbolt takes its place",
}

// file is a Go file of the tree.
type file struct {
	name        string // path from the top of the tree, with slashes
	folder      string // path from the top of the tree
	text        string
	isTest      bool // its name ends with _test.go
	isGenerated bool // it begins with the line that marks generated code
	ast         *ast.File
	fileSet     *token.FileSet
}

// tree returns all Go files of the tree. It leaves out test data, data directories of nodes, and
// the folder cluster/tests/e2e/clients, which has programs for tests, such as clients in other languages.
func tree(t *testing.T) []file {
	t.Helper()
	out, err := parseTree()
	if err != nil {
		t.Fatal(err)
	}
	if len(out) < 100 {
		t.Fatalf("found %d Go files, want at least 100: the test looks in the wrong place", len(out))
	}
	return out
}

// parseTree takes a second, so all tests share its result.
var parseTree = sync.OnceValues(func() ([]file, error) {
	var out []file
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, p)
		if err != nil {
			return err
		}
		rel = filepath.ToSlash(rel)
		if d.IsDir() && (rel != "." && strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules" || rel == "cluster/tests/e2e/clients" || isDataDir(p)) {
			return filepath.SkipDir
		}
		if d.IsDir() || path.Ext(rel) != ".go" {
			return nil
		}
		b, err := os.ReadFile(p)
		if err != nil {
			return err
		}
		f := file{name: rel, folder: path.Dir(rel), text: string(b), isTest: strings.HasSuffix(rel, "_test.go"), fileSet: token.NewFileSet()}
		f.isGenerated = strings.HasPrefix(f.text, "// Code generated")
		f.ast, err = parser.ParseFile(f.fileSet, p, b, parser.ParseComments)
		out = append(out, f)
		return err
	})
	return out, err
})

// isDataDir reports whether a folder is the data directory of a node. A user who follows the
// tutorial has such folders in the checkout. The tests skip them, since files in them appear and
// disappear while a node runs.
func isDataDir(folder string) bool {
	_, err := os.Stat(filepath.Join(folder, "kraftgo.lock"))
	return err == nil
}

func (f *file) imports() []string {
	var out []string
	for _, i := range f.ast.Imports {
		out = append(out, strings.Trim(i.Path.Value, `"`))
	}
	return out
}

// The packages in purePackages only compute.
func TestPurePackagesOnlyCompute(t *testing.T) {
	for _, f := range tree(t) {
		if f.isTest || !slices.Contains(purePackages, f.folder) {
			continue
		}
		for _, i := range f.imports() {
			if slices.Contains(impureImports, i) {
				t.Errorf("%s imports %s, and %s is pure", f.name, i, f.folder)
			}
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				t.Errorf("%s: a goroutine in a pure package", f.fileSet.Position(n.Pos()))
			case *ast.SelectorExpr:
				if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" && slices.Contains([]string{"Now", "Sleep", "After", "AfterFunc", "NewTimer", "NewTicker", "Since", "Until"}, n.Sel.Name) {
					t.Errorf("%s: time.%s in a pure package", f.fileSet.Position(n.Pos()), n.Sel.Name)
				}
			}
			return true
		})
	}
}

// Each package has a doc comment.
func TestPackagesSayWhatTheyAreFor(t *testing.T) {
	documented := map[string]bool{}
	folders := map[string]bool{}
	for _, f := range tree(t) {
		if f.isTest {
			continue
		}
		folders[f.folder] = true
		if f.ast.Doc != nil && len(f.ast.Doc.Text()) > 60 {
			documented[f.folder] = true
		}
	}
	for folder := range folders {
		if !documented[folder] {
			t.Errorf("package %s has no doc comment of more than 60 characters; want one that says what it is for", folder)
		}
	}
}

// leftOver matches marks of unfinished work. They are split here, so that this file does not match.
var leftOver = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|XX` + `X|HA` + `CK)\b`)

// Source is ASCII, and has no marks of unfinished work.
func TestTextIsPlainAndFinished(t *testing.T) {
	for _, f := range tree(t) {
		for i, line := range strings.Split(f.text, "\n") {
			for _, r := range line {
				if r > 126 {
					t.Errorf("%s:%d: character %q is not ASCII", f.name, i+1, r)
					break
				}
			}
			if leftOver.MatchString(line) {
				t.Errorf("%s:%d: want no note about unfinished work, got %s", f.name, i+1, strings.TrimSpace(line))
			}
		}
	}
}

// The modules hashicorp/raft and hashicorp/raft-boltdb work with each other only in the versions
// below. So go.mod pins these versions, and they must not be updated by accident.
func TestGoModKeepsPinnedVersions(t *testing.T) {
	mod, err := os.ReadFile(root + "/go.mod")
	if err != nil {
		t.Fatal(err)
	}
	for _, pin := range []string{"github.com/hashicorp/raft-boltdb/v2 v2.3.0", "github.com/hashicorp/raft v1.8.0"} {
		if !strings.Contains(string(mod), pin) {
			t.Errorf("go.mod does not have %s, want this version; with other versions, the two modules do not build, or do not work with each other", pin)
		}
	}
}
