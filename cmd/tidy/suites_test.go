package tidy

import (
	"slices"
	"strings"
	"testing"
)

// nodeStarters are the packages with which a test starts nodes in its own process. Each links a whole broker
// into the test, which takes seconds after almost any edit.
var nodeStarters = []string{"cluster/kraftgotest", "cluster/tests/support/nodetest", "cmd/kraftgo/internal/commandtest"}

// suites are the packages whose tests may start nodes. The manual's page on testing says what each is for.
var suites = []string{
	"cluster/tests/protocol", "cluster/tests/differential", "cluster/tests/failures", "cluster/tests/features", "cluster/tests/simnodes",
	"cluster/admin/console", "cmd/kraftgo/tests",
	// These two link a node anyway, and their tests need unexported names too.
	"cmd/kraftgo/internal/root", "cmd/kraftgo/internal/servecmd",
}

func TestOnlySuitesStartNodes(t *testing.T) {
	unused := slices.Clone(suites)
	for _, f := range tree(t) {
		importsStarter := slices.ContainsFunc(nodeStarters, func(starter string) bool { return slices.Contains(f.imports(), module+starter) })
		callsStart := slices.Contains(f.imports(), module+"cluster") && strings.Contains(f.text, "cluster.Start(")
		if !f.isTest || !importsStarter && !callsStart {
			continue
		}
		if !slices.Contains(suites, f.folder) {
			t.Errorf("%s can start a node; move such tests to a suite, for example one below cluster/tests", f.name)
		}
		unused = slices.DeleteFunc(unused, func(suite string) bool { return suite == f.folder })
	}
	if len(unused) > 0 {
		t.Errorf("the suites %v start no node; remove them from the list", unused)
	}
}
