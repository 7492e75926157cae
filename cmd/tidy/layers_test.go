package tidy

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
)

// layers ranks the packages, the lowest first. A package may import those of its own layer and of
// lower ones. A pattern includes the folders below it, and the longest matching pattern decides, so
// a new package is in the layer of its parent.
var layers = []struct{ name, patterns string }{
	{"protocol", "wire"},
	{"utilities", "storage/base storage/pace storage/vfs"},
	{"storage", "storage"},
	{"replication", "replication"},
	{"coordinators", "coordinator"},
	{"metadata", "metadata"},
	{"clients and shared libraries", `cluster/auth cluster/bounds cluster/buildinfo cluster/host
		cluster/measure cluster/operate cluster/report cluster/schemas cluster/security`},
	{"parts of a node", "cluster/* cluster/node/*"},
	{"request handlers", "cluster/serve/api"},
	{"node", "cluster cluster/node cluster/node/laststart cluster/node/protection"},
	{"command libraries", "cmd/internal cmd/kraftgo/*"},
	{"commands", "cmd/kraftgo cmd/kraftgo/internal/root cmd/kraftgo/internal/*cmd"},
	// The last two layers are above the product, so that its binary contains neither.
	{"test support", `cluster/tests cluster/kraftgotest cluster/schemas/internal/schematest
		cluster/operate/clientlogin/logintest cluster/security/sso/ssotest cmd/kraftgo/internal/commandtest
		coordinator/shard/shardtest metadata/reference storage/wal/waltest`},
	{"tools", "cmd"},
}

// rankOf returns the index of a package's layer, or -1 if it has none.
func rankOf(folder string) int {
	rank := -1
	longest := 0
	for i, layer := range layers {
		for pattern := range strings.FieldsSeq(layer.patterns) {
			if isWithin(folder, pattern) && len(pattern) > longest {
				rank = i
				longest = len(pattern)
			}
		}
	}
	return rank
}

// isWithin reports whether a folder or one of its parents matches a pattern.
func isWithin(folder, pattern string) bool {
	for ; folder != "."; folder = path.Dir(folder) {
		if matches, _ := path.Match(pattern, folder); matches { // a malformed pattern matches nothing
			return true
		}
	}
	return false
}

// importViolation returns why one package of this module must not import another, or "" if it may.
func importViolation(importer, imported string) string {
	from, to := rankOf(importer), rankOf(imported)
	switch {
	case from < 0 || to < 0:
		return "a new top-level folder needs a place in layers"
	case to > from:
		return fmt.Sprintf("the layer %q is above %q; move what both need down", layers[to].name, layers[from].name)
	case isWithin(importer, "metadata") && to >= rankOf("storage") && !isWithin(imported, "metadata"):
		return "the metadata is independent of logs, replication and coordinators; connect them in cluster"
	case importer == testHelper:
		return "the tests of every layer import this package, so it imports none"
	case slices.Contains(purePackages, importer) && !isForPurePackage(importer, imported):
		return "a pure package imports only pure packages and those of wire"
	}
	return ""
}

func isForPurePackage(importer, imported string) bool {
	if importer == "cmd/internal/kafkaimage" && imported == "cluster/security/sasl" {
		return true // for its parser of JAAS configurations
	}
	return slices.Contains(purePackages, imported) || isWithin(imported, "wire")
}

// Tests may import any layer, but no forbidden package.
func TestImportsPointDown(t *testing.T) {
	for _, f := range tree(t) {
		for _, i := range f.imports() {
			why := forbidden[i]
			if imported, ok := strings.CutPrefix(i, module); ok && !f.isTest {
				why = importViolation(f.folder, imported)
			}
			if why != "" {
				t.Errorf("%s imports %s: %s", f.name, i, why)
			}
		}
	}
}

func TestImportViolationsAreFound(t *testing.T) {
	for _, c := range []struct {
		importer, imported string
		isAllowed          bool
	}{
		{"cluster/new", "storage/new", true},
		{"cmd/bench", "cluster/kraftgotest/new", true},
		{"cmd/kraftgo/internal/commandtest", "cluster/tests/e2e/new", true},
		{"cmd/kraftgo/internal/newcmd", "cluster/kraftgotest/new", false},
		{"cmd/kraftgo/internal/output", "cmd/kraftgo/internal/newcmd", false},
		{"cmd/kraftgo", "cmd/bench", false},
		{"cluster/new", "cluster", false},
		{"cluster/operate", "cluster/broker/lifecycle", false},
		{"coordinator/groups", "metadata", false},
		{"metadata/quorum", "replication", false},
		{"replication", "storage/vfs", false},
		{testHelper, "wire", false},
		{"cluster", "new", false},
	} {
		if why := importViolation(c.importer, c.imported); (why == "") != c.isAllowed {
			t.Errorf("%s imports %s: got the violation %q, want allowed = %t", c.importer, c.imported, why, c.isAllowed)
		}
	}
}
