package tidy

import (
	"go/types"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// promisedPackages are the packages whose exported names stay. The manual has the same list, in
// architecture.md.
var promisedPackages = []string{
	"wire/...", "storage", "storage/vfs", "storage/wal", "cluster", "cluster/kraftgotest", "cluster/buildinfo", "cluster/operate", "cluster/schemas",
}

// aliasPackages have the former names of types that a program reaches through a promised package.
// Nothing in this tree imports them.
var aliasPackages = []string{"replication/logcopy"}

// releases are the commits of the released versions.
var releases = []string{"c8718d7", "8dde799b", "e38bbaaf", "7bf3ce27", "85f1d47a", "b26fbecf", "39f53315"}

// A program that uses the promised packages of a release compiles with this tree. The types of
// other packages count too, if the program can reach them through a promised one.
func TestReleasedAPIStays(t *testing.T) {
	tier.Second(t)
	current, _ := loadAPI(t, root)
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			released, promised := loadAPI(t, extractRelease(t, release))
			exceptions := readExceptions(t, release)
			for _, change := range incompatibleChanges(released, current, promised) {
				if !exceptions[change] {
					t.Errorf("want the released form too, as a deprecated one; got\n%s", change)
				}
				delete(exceptions, change)
			}
			for change := range exceptions {
				t.Errorf("testdata/%s.txt lists a change that does not exist: %s", release, change)
			}
		})
	}
}

// extractRelease returns a directory with the source of a release, from the Git history.
func extractRelease(t *testing.T, commit string) string {
	t.Helper()
	if err := exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatalf("the API cannot be compared, since this checkout has no commit %s (%v); CI needs the whole history: 'git fetch --unshallow'", commit, err)
		}
		t.Skipf("SKIPPED: the API is not compared, since this checkout has no commit %s", commit)
	}
	dir := t.TempDir()
	archive := filepath.Join(dir, "source.tar")
	for _, words := range [][]string{{"git", "-C", root, "archive", "-o", archive, commit}, {"tar", "-xf", archive, "-C", dir}} {
		if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", strings.Join(words, " "), err, out)
		}
	}
	return dir
}

// loadAPI returns the promised packages that the tree at dir has, and in `all` also those that they
// import, and the packages of aliases.
func loadAPI(t *testing.T, dir string) (all map[string]*types.Package, promised []*types.Package) {
	t.Helper()
	var patterns []string
	for _, p := range slices.Concat(promisedPackages, aliasPackages) {
		if _, err := os.Stat(filepath.Join(dir, strings.TrimSuffix(p, "/..."))); err == nil {
			patterns = append(patterns, "./"+p)
		}
	}
	all = checkTypes(t, "linux", listDependencies(t, dir, "linux", patterns...))
	for path, p := range all {
		name, isOwn := strings.CutPrefix(path, module)
		if isOwn && slices.ContainsFunc(promisedPackages, func(pattern string) bool {
			folder, withSubfolders := strings.CutSuffix(pattern, "/...")
			return name == folder || withSubfolders && strings.HasPrefix(name, folder+"/")
		}) {
			promised = append(promised, p)
		}
	}
	return all, promised
}

// readExceptions returns the changes since a release that are accepted. The file explains each.
func readExceptions(t *testing.T, release string) map[string]bool {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", release+".txt"))
	if err != nil {
		t.Fatal(err)
	}
	exceptions := map[string]bool{}
	for line := range strings.Lines(string(b)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			exceptions[line] = true
		}
	}
	return exceptions
}

// changedName matches the name in the package's scope that a message of apidiff is about.
var changedName = regexp.MustCompile(`^[(*]*(\w+)`)

// incompatibleChanges returns the changes that break a program which uses the promised packages.
func incompatibleChanges(released map[string]*types.Package, current currentAPI, promised []*types.Package) (changes []string) {
	r := reachable{}
	for _, p := range promised {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				r.addObject(o)
			}
		}
	}
	paths := map[string]bool{}
	for o := range r {
		// The standard library is the same on both sides. Its paths have no dot in the first element.
		if first, _, _ := strings.Cut(o.Pkg().Path(), "/"); strings.Contains(first, ".") {
			paths[o.Pkg().Path()] = true
			for _, c := range current.changedMembers(o) {
				changes = append(changes, strings.ReplaceAll(o.Pkg().Path()+": "+c, module, ""))
			}
		}
	}
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		prefix := strings.TrimPrefix(path, module) + ": "
		if current[path] == nil {
			changes = append(changes, prefix+"removed")
			continue
		}
		for _, c := range apidiff.Changes(released[path], current[path]).Changes {
			if c.Compatible || current.onlyTypesMoved(released[path], c.Message) {
				continue
			}
			// A message whose subject is not found counts, so that no change is missed.
			if m := changedName.FindStringSubmatch(c.Message); m == nil || r.covers(released[path].Scope().Lookup(m[1])) {
				changes = append(changes, prefix+strings.ReplaceAll(c.Message, module, ""))
			}
		}
	}
	return changes
}

// reachable is the set of declarations that a program can reach from the promised packages.
type reachable map[types.Object]bool

// covers reports whether o is in the set, is a constant of a type in the set, or is nil.
func (r reachable) covers(o types.Object) bool {
	if c, ok := o.(*types.Const); ok {
		if named, ok := types.Unalias(c.Type()).(*types.Named); ok && named.Obj().Pkg() == c.Pkg() && r[named.Obj()] {
			return true
		}
	}
	return o == nil || r[o]
}

func (r reachable) addObject(o types.Object) {
	if o.Pkg() == nil || r[o] {
		return
	}
	r[o] = true
	named, ok := o.Type().(*types.Named)
	if !ok || named.Obj() != o {
		r.addType(o.Type())
		return
	}
	r.addType(named.Underlying())
	for m := range named.Methods() {
		if m.Exported() {
			r.addType(m.Type())
		}
	}
}

func (r reachable) addType(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		r.addObject(t.Obj())
		for argument := range t.TypeArgs().Types() {
			r.addType(argument)
		}
	case *types.Map:
		r.addType(t.Key())
		r.addType(t.Elem())
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		r.addType(t.Elem())
	case *types.Signature:
		r.addType(t.Params())
		r.addType(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			r.addType(v.Type())
		}
	case *types.Struct:
		for f := range t.Fields() {
			if f.Exported() || f.Embedded() {
				r.addType(f.Type())
			}
		}
	case *types.Interface:
		for m := range t.Methods() {
			if m.Exported() {
				r.addType(m.Type())
			}
		}
	}
}
