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
	"testing"
)

const (
	root   = "../.."
	module = "github.com/kraftgo/kraftgo/"

	maxFileLines     = 1000
	maxFunctionLines = 100
)

// allowedImports lists which packages of this module the code in a folder may import, tests
// excepted. If a folder is not listed, the list of the nearest folder above it counts. An entry in
// a list also allows the folders below it, and "*" allows all.
var allowedImports = map[string][]string{
	"wire":                         {"wire"},
	"wire/message":                 {"wire"},
	"wire/record":                  {"wire"},
	"wire/compress":                {"wire"},
	"wire/batch":                   {"wire", "wire/compress"},
	"storage/vfs":                  {},
	"storage/wal":                  {"wire", "storage/vfs"},
	"storage/clean":                {"wire"},
	"storage/segment":              {"wire", "storage/vfs"},
	"storage":                      {"wire", "storage/vfs", "storage/wal", "storage/clean", "storage/segment", "replication/logcopy"},
	"storage/disk":                 {"wire", "storage"},
	"storage/logdirs":              {"wire", "storage", "replication/logcopy"},
	"storage/kv":                   {"wire", "storage/vfs"},
	"storage/inspect":              {"wire", "storage"},
	"replication":                  {"wire", "replication/logcopy"},
	"replication/logcopy":          {"wire"},
	"replication/burst":            {},
	"replication/replica":          {"wire", "replication", "storage"},
	"metadata":                     {"wire"},
	"metadata/config":              {"wire"},
	"metadata/control":             {"wire", "metadata", "metadata/config"},
	"metadata/feed":                {"wire", "metadata", "storage/vfs"},
	"metadata/quorum":              {"wire", "metadata", "storage/vfs"},
	"coordinator/groups/classic":   {"wire", "metadata"},
	"coordinator/groups/offset":    {"wire", "metadata"},
	"coordinator/groups":           {"wire", "metadata", "coordinator", "storage/kv"},
	"coordinator/shard":            {"wire", "storage", "storage/kv", "replication/logcopy"},
	"coordinator/transactions/txn": {"wire"},

	"coordinator/journal":            {"wire", "storage", "replication", "coordinator/shard"},
	"coordinator/shard/shardtest":    {"wire", "coordinator/shard", "replication/logcopy"},
	"coordinator/transactions":       {"wire", "coordinator/shard", "coordinator/transactions/txn", "storage/kv"},
	"cluster/buildinfo":              {},
	"cluster/datadir":                {"wire", "metadata", "storage/vfs", "cluster/security/escape"},
	"cluster/security/escape":        {},
	"cluster/host/memory":            {},
	"cluster/measure":                {"cluster/host/memory"},
	"cluster/internal/peers/secrets": {},
	"cluster/internal/wallclock":     {},
	"cluster/placement":              {"wire", "metadata", "replication", "storage", "cluster/settings"},
	"cluster/settings":               {"wire", "metadata"},
	"cluster/admin/lag":              {"wire", "metadata", "replication/replica", "coordinator/groups"},
	"cluster/host/socket":            {},
	"cluster/listen":                 {"wire", "cluster/host/socket", "cluster/auth", "replication/burst"},
	"cluster/admin":                  {},
	"cluster/auth":                   {"wire", "metadata"},
	"cluster/security/quota":         {"metadata"},
	"cluster/listen/login":           {"wire", "cluster/auth", "cluster/listen", "cluster/security/sasl"},
	"cluster/security/sasl":          {"wire", "metadata", "cluster/auth", "cluster/security/tlskeys"},
	"cluster/lifecycle":              {"wire", "metadata", "cluster/settings"},
	"cluster/security/tlskeys":       {"metadata/config"},
	"cluster/operate/loadtest":       {},
	"cluster/schemas":                {},
	"cluster/operate":                {"wire", "metadata", "cluster/auth", "cluster/security/escape", "cluster/measure", "cluster/security/quota"},
	"cluster/api":                    {"wire", "metadata", "replication", "storage", "coordinator", "cluster/auth", "cluster/security/escape", "cluster/admin/lag", "cluster/listen", "cluster/lifecycle", "cluster/measure", "cluster/security/quota", "cluster/settings"},
	"cluster":                        {"*"},
	"cmd/kraftgo":                    {"cluster", "metadata/config", "storage/inspect", "storage/logdirs", "storage/vfs", "wire"},
	"cmd/bench":                      {"cluster/e2e/acked", "cluster/security/tlskeys", "storage/vfs"},
	"cmd/release":                    {},
	"cmd/wiregen":                    {},
	"cmd/tidy":                       {},
}

// purePackages lists the packages that only compute. They start no goroutines, and use no clock,
// file, socket, lock, logger or random numbers.
var purePackages = []string{"replication", "replication/burst", "replication/logcopy", "metadata", "metadata/config", "metadata/control", "coordinator/groups/classic", "coordinator/groups/offset", "coordinator/transactions/txn", "cluster/auth", "wire", "wire/message", "wire/record", "storage/clean"}

// impureImports lists what a pure package must not import.
var impureImports = []string{"os", "net", "sync", "log", "log/slog", "math/rand", "math/rand/v2", "crypto/rand", "os/exec", "io/fs"}

// forbidden lists packages that no file may import, each with the reason.
var forbidden = map[string]string{
	"github.com/twmb/franz-go/pkg/kfake": "a fake broker: tests use real brokers of kraftgo and Kafka",
	"github.com/boltdb/bolt":             "crashes under the race detector; raft-boltdb/v2 with bbolt takes its place",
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
// the folder cluster/e2e/clients, which has programs for tests, such as clients in other languages.
func tree(t *testing.T) []file {
	t.Helper()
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
		if d.IsDir() && (rel != "." && strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules" || rel == "cluster/e2e/clients" || isDataDir(p)) {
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
	if err != nil {
		t.Fatal(err)
	}
	if len(out) < 100 {
		t.Fatalf("found %d Go files, want at least 100: the test looks in the wrong place", len(out))
	}
	return out
}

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

// allowedFor returns which packages a folder may import. The second result is false if
// allowedImports has neither the folder nor one above it.
func allowedFor(folder string) ([]string, bool) {
	for f := folder; f != "."; f = path.Dir(f) {
		if r, ok := allowedImports[f]; ok {
			return r, true
		}
	}
	return nil, false
}

// covers reports whether a list in allowedImports permits the import of the package `name`. It does
// if it has this package, a folder above it, or "*".
func covers(list []string, name string) bool {
	return slices.ContainsFunc(list, func(a string) bool { return a == "*" || name == a || strings.HasPrefix(name, a+"/") })
}

// A package imports only packages of lower layers, as allowedImports says.
func TestImportsPointDown(t *testing.T) {
	for _, f := range tree(t) {
		list, ok := allowedFor(f.folder)
		if !ok {
			t.Errorf("%s: folder %s is not in allowedImports; want a line there that says what it may import", f.name, f.folder)
			continue
		}
		for _, i := range f.imports() {
			if why, bad := forbidden[i]; bad {
				t.Errorf("%s imports %s: %s", f.name, i, why)
			}
			pathInModule, ok := strings.CutPrefix(i, module)
			if ok && !f.isTest && pathInModule != f.folder && !covers(list, pathInModule) {
				t.Errorf("%s imports %s; %s may import %v", f.name, pathInModule, f.folder, list)
			}
		}
	}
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

// No file has more than maxFileLines lines, and no function outside of tests more than
// maxFunctionLines. Generated files are excepted.
func TestFilesAndFunctionsAreShort(t *testing.T) {
	for _, f := range tree(t) {
		if f.isGenerated {
			continue
		}
		if n := strings.Count(f.text, "\n"); n > maxFileLines {
			t.Errorf("%s has %d lines; want at most %d", f.name, n, maxFileLines)
		}
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || f.isTest {
				continue
			}
			if n := f.fileSet.Position(fn.End()).Line - f.fileSet.Position(fn.Pos()).Line; n > maxFunctionLines {
				t.Errorf("%s: %s has %d lines; want at most %d", f.name, fn.Name.Name, n, maxFunctionLines)
			}
		}
	}
}

// leftOver matches marks of unfinished work. They are split here, so that this file does not match.
var leftOver = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|XX` + `X|HA` + `CK)\b`)

// Source is ASCII, has no marks of unfinished work, and tests do not sleep.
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
			if f.isTest && strings.Contains(line, "time.Sle"+"ep(") {
				t.Errorf("%s:%d: a test sleeps; wait for a condition with a deadline", f.name, i+1)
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
