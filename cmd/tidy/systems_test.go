package tidy

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// nodePackages lists packages that only a broker or controller needs. On Windows, the command
// kraftgo must not import them. So they may use the system calls of Unix.
var nodePackages = []string{"cluster", "coordinator", "replication", "storage"}

// listedPackage is what 'go list -json' prints of a package.
type listedPackage struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	// ImportMap has those import paths in the source that differ from the path of the imported
	// package, each with the path of that package.
	ImportMap map[string]string
	Standard  bool
}

// macOS has all packages, and Windows has the commands for clients. This test finds what
// would not compile there. It does not run the compiler, since that would take minutes. Instead, it
// reads the declarations of all packages that are needed, and checks the types in the
// packages of this module.
func TestTheTreeBuildsOnOtherSystems(t *testing.T) {
	wait.Long(t)
	for _, system := range []string{"darwin", "windows"} {
		t.Run(system, func(t *testing.T) {
			t.Parallel()
			checkTypes(t, system, listPackages(t, system))
		})
	}
}

// listPackages returns the packages that must compile on an operating system.
// Each package stands after those that it imports.
func listPackages(t *testing.T, system string) []listedPackage {
	t.Helper()
	if system == "darwin" {
		return listDependencies(t, root, system, "./...")
	}
	packages := listDependencies(t, root, system, "./cmd/kraftgo")
	for _, p := range packages {
		pathInModule, isOwn := strings.CutPrefix(p.ImportPath, module)
		if isOwn && slices.Contains(nodePackages, strings.TrimSuffix(pathInModule, "/")) {
			t.Errorf("on %s the command imports %s, which is for nodes: put the file that needs it under '//go:build linux || darwin'", system, pathInModule)
		}
	}
	return packages
}

// listDependencies returns the packages that match the patterns in the tree at dir, and all that
// they import on an operating system. Each package stands after those that it imports.
func listDependencies(t *testing.T, dir, system string, patterns ...string) (out []listedPackage) {
	t.Helper()
	list := exec.Command("go", append([]string{"list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap,Standard"}, patterns...)...)
	list.Dir = dir
	list.Env = append(os.Environ(), "GOOS="+system, "GOARCH=arm64", "CGO_ENABLED=0")
	var stderr bytes.Buffer
	list.Stderr = &stderr
	text, err := list.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", list, err, &stderr)
	}
	for d := json.NewDecoder(bytes.NewReader(text)); ; {
		var p listedPackage
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return out
		} else if err != nil {
			t.Fatal(err)
		}
		out = append(out, p)
	}
}

// importer finds packages that were checked before.
type importer struct {
	checked map[string]*types.Package
	renamed map[string]string // the ImportMap of the package that imports
}

// Import implements [types.Importer].
func (i importer) Import(name string) (*types.Package, error) {
	if other := i.renamed[name]; other != "" {
		name = other
	}
	if name == "unsafe" {
		return types.Unsafe, nil
	}
	if p := i.checked[name]; p != nil {
		return p, nil
	}
	return nil, errors.New("not in the list of packages")
}

// checkTypes checks the types of packages, and reports errors in those of this module. It returns
// the packages by their import paths.
func checkTypes(t *testing.T, system string, packages []listedPackage) map[string]*types.Package {
	checked := map[string]*types.Package{}
	for _, p := range packages {
		isOwn := strings.HasPrefix(p.ImportPath, module)
		if isOwn {
			// 'go test' may reuse the result of an earlier run if no file or folder that the test
			// reads has changed. The test reads only the files that are built for this system. But
			// a change to another file may make it one of these. So the test also reads the folder.
			// Then 'go test' runs the test again after a change to any file in the folder.
			if _, err := os.ReadDir(p.Dir); err != nil {
				t.Fatal(err)
			}
		}
		fileSet := token.NewFileSet()
		var files []*ast.File
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(fileSet, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
		c := types.Config{
			IgnoreFuncBodies: !isOwn,
			FakeImportC:      true,
			Sizes:            types.SizesFor("gc", "arm64"),
			Importer:         importer{checked, p.ImportMap},
			Error: func(err error) {
				if isOwn {
					t.Errorf("on %s: %v", system, err)
				}
			},
		}
		checked[p.ImportPath], _ = c.Check(p.ImportPath, fileSet, files, nil) // the function Error above gets the errors
	}
	if len(checked) < 100 {
		t.Errorf("checked %d packages for %s, want at least 100; if the command consists of more, the test does not find them", len(checked), system)
	}
	return checked
}
