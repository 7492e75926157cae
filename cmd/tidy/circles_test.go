package tidy

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// testHelper is the one package that the tests of any folder may import. It imports no package of
// this module.
const testHelper = "cluster/kraftgotest/wait"

// Go refuses a circle between packages, but not one between the top-level folders that they are in.
// The imports of tests count too.
func TestTopLevelFoldersFormNoCircle(t *testing.T) {
	arrows := folderArrows{}
	for _, f := range tree(t) {
		for _, i := range f.imports() {
			if imported, ok := strings.CutPrefix(i, module); ok && !(f.isTest && imported == testHelper) {
				arrows.add(f.name, imported)
			}
		}
	}
	if len(arrows) == 0 {
		t.Fatal("found no import from one top-level folder to another: the test looks in the wrong place")
	}
	if circle := arrows.circle(); circle != nil {
		t.Errorf("top-level folders import each other; want what they share moved to the lowest of them:\n%s", strings.Join(circle, "\n"))
	}
}

// Tests are left out here, since those of any folder may start a whole node.
func TestFoldersOfClusterFormNoCircle(t *testing.T) {
	arrows := folderArrows{}
	for _, f := range tree(t) {
		file, isInCluster := strings.CutPrefix(f.name, "cluster/")
		for _, i := range f.imports() {
			if imported, ok := strings.CutPrefix(i, module+"cluster/"); ok && isInCluster && !f.isTest && rankOf(f.folder) < rankOf("cluster/tests") {
				arrows.add(file, imported)
			}
		}
	}
	if len(arrows["node"]) == 0 {
		t.Fatal("found no import of cluster/node: the test looks in the wrong place")
	}
	if circle := arrows.circle(); circle != nil {
		t.Errorf("folders of cluster import each other; want what they share moved to the lowest of them:\n%s", strings.Join(circle, "\n"))
	}
}

func TestCirclesAreFound(t *testing.T) {
	arrows := folderArrows{}
	for _, i := range [][2]string{{"a/a.go", "b"}, {"a/a.go", "c"}, {"b/x/x.go", "c/y"}, {"c/c.go", "c/y"}, {"c/c.go", "d"}} {
		arrows.add(i[0], i[1])
	}
	if got := arrows.circle(); got != nil {
		t.Errorf("all imports point down; got the circle %q", got)
	}
	arrows.add("d/d.go", "b/z")
	if got, want := arrows.circle(), []string{"b/x/x.go imports c/y", "c/c.go imports d", "d/d.go imports b/z"}; !slices.Equal(got, want) {
		t.Errorf("got the circle %q, want %q", got, want)
	}
}

// folderArrows has, for each top-level folder, the others that it imports, each with one such import.
type folderArrows map[string]map[string]string

func (a folderArrows) add(file, imported string) {
	from, _, _ := strings.Cut(file, "/")
	to, _, _ := strings.Cut(imported, "/")
	if from == to {
		return
	}
	if a[from] == nil {
		a[from] = map[string]string{}
	}
	a[from][to] = file + " imports " + imported
}

// circle returns the imports that form a circle, or nil if there is none.
func (a folderArrows) circle() []string {
	for _, folder := range slices.Sorted(maps.Keys(a)) {
		if imports := a.path(folder, folder, map[string]bool{}); imports != nil {
			return imports
		}
	}
	return nil
}

// path returns imports that lead from one folder to another, through folders that were not seen yet.
func (a folderArrows) path(from, to string, seen map[string]bool) []string {
	seen[from] = true
	for _, next := range slices.Sorted(maps.Keys(a[from])) {
		if next == to {
			return []string{a[from][next]}
		}
		if seen[next] {
			continue
		}
		if rest := a.path(next, to, seen); rest != nil {
			return append([]string{a[from][next]}, rest...)
		}
	}
	return nil
}
