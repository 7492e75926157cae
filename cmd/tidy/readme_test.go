package tidy

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The README's table of folders lists exactly those top-level folders that have Go source in or
// below them.
func TestReadmeNamesTheFolders(t *testing.T) {
	var named []string
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z]+)/?` \\|").FindAllStringSubmatch(read(t, "README.md"), -1) {
		named = append(named, m[1])
	}
	slices.Sort(named)
	existing, err := sourceFolders(root)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(named, existing) {
		t.Errorf("README.md names the folders %v, want those that have source: %v", named, existing)
	}
}

// sourceFolders returns the names of the folders in dir that have Go source in or below them,
// sorted. It leaves out folders whose names begin with a dot, and data directories of nodes.
func sourceFolders(dir string) (out []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !e.IsDir() || strings.HasPrefix(e.Name(), ".") || isDataDir(filepath.Join(dir, e.Name())) {
			continue
		}
		found := false
		err := filepath.WalkDir(filepath.Join(dir, e.Name()), func(p string, _ fs.DirEntry, err error) error {
			if found = filepath.Ext(p) == ".go"; found {
				return fs.SkipAll
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		if found {
			out = append(out, e.Name())
		}
	}
	return out, nil
}

// A user who follows the tutorial has data directories of nodes in the checkout, and 'just build'
// creates the folder bin. The tests must not treat these as folders with source.
func TestSourceFoldersLeavesOutDataAndBinaries(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"wire/batch/a.go", "n2/kraftgo.lock", "n2/logs/t-0/a.go", "bin/kraftgo", ".git/a.go"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := sourceFolders(dir); err != nil || !slices.Equal(got, []string{"wire"}) {
		t.Errorf("got the folders %v and the error %v, want wire alone", got, err)
	}
}

// manual is the folder of the manual's pages, from the top of the tree.
const manual = "cmd/kraftgo/manual"

// read returns the text of a file. The parameter name is the path of the file from the top of the
// tree.
func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// documents returns the paths of the README and of the manual's pages.
func documents(t *testing.T) []string {
	pages := []string{"README.md"}
	names, err := fs.Glob(os.DirFS(filepath.Join(root, manual)), "*.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range names {
		pages = append(pages, path.Join(manual, file))
	}
	return pages
}

// Links in the README and in the manual lead to files and headings that exist.
func TestLinksResolve(t *testing.T) {
	found := 0
	for _, page := range documents(t) {
		for _, m := range regexp.MustCompile(`\]\(([^)\s]+)\)`).FindAllStringSubmatch(withoutCode(read(t, page)), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			found++
			target, heading, _ := strings.Cut(m[1], "#")
			name := page
			if target != "" {
				name = path.Join(path.Dir(page), target)
			}
			if _, err := os.Stat(filepath.Join(root, name)); err != nil {
				t.Errorf("%s links to %s: %v", page, m[1], err)
			} else if heading != "" && !slices.Contains(anchors(read(t, name)), heading) {
				t.Errorf("%s links to %s, and %s has no such heading", page, m[1], name)
			}
		}
	}
	if found < 15 {
		t.Errorf("found %d links in README.md and the manual, want at least 15; if there are more, the test does not recognise them", found)
	}
}

// withoutCode returns a page without its blocks of code.
func withoutCode(text string) string {
	return regexp.MustCompile("(?ms)^```.*?^```$").ReplaceAllString(text, "")
}

// anchors returns the names by which links refer to the headings of a page. Such a name is the
// heading in small letters, with a dash for each blank and without punctuation.
func anchors(text string) (out []string) {
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(withoutCode(text), -1) {
		name := regexp.MustCompile(`[^a-z0-9 _-]`).ReplaceAllString(strings.ToLower(m[1]), "")
		out = append(out, strings.ReplaceAll(name, " ", "-"))
	}
	return out
}

// The manual's pages for developers and for migration name only packages and files that exist.
func TestManualNamesFilesThatExist(t *testing.T) {
	found := 0
	for _, page := range []string{"architecture.md", "extending.md", "contributing.md", "testing.md", "kafka-migration.md"} {
		for _, m := range regexp.MustCompile("`((?:cmd|wire|storage|replication|metadata|coordinator|cluster)(?:/[A-Za-z0-9_./-]+)?)`").FindAllStringSubmatch(read(t, path.Join(manual, page)), -1) {
			found++
			if _, err := os.Stat(filepath.Join(root, m[1])); err != nil {
				t.Errorf("%s names %s: %v", page, m[1], err)
			}
		}
	}
	if found < 30 {
		t.Errorf("found %d names of packages and files in the manual, want at least 30; if there are more, the test does not recognise them", found)
	}
}
