package tidy

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// foldersWithMessages have text that people read. The folders below them count too.
var foldersWithMessages = []string{"cmd/kraftgo", "cluster/operate", "cluster/report", "cluster/mirror", "cluster/admin/console", "metadata/control"}

// fixedPlural matches a count in a format that is followed by a plural, perhaps with an adjective.
var fixedPlural = regexp.MustCompile(`%d ((more|other|further|valid|open|dead|live) )?` +
	`(partitions|topics|brokers|nodes|voters|groups|members|replicas|leaders|records|keys|letters|offsets|segments|files|directories|mirrors|transactions|problems|users)\b`)

// allowedPlurals has, by file, a part of each format that may keep its fixed plural.
var allowedPlurals = map[string][]string{
	// The count is never 1.
	"cluster/admin/console/topicchanges.go":     {"will have %d partitions", "has %d partitions now"},
	"cluster/mirror/definition.go":              {"at most %d letters"},
	"cluster/mirror/requests.go":                {"at most %d mirrors"},
	"cluster/mirror/topics.go":                  {"more than %d partitions"},
	"cluster/operate/check/nodes.go":            {"%d files and connections"},
	"cluster/operate/check/topics.go":           {"%d topics (%s)"},
	"cluster/operate/health/health.go":          {"%d of %d brokers"},
	"cmd/kraftgo/internal/storagecmd/repair.go": {"%d offsets, %d to %d"},
	"cmd/kraftgo/internal/topiccmd/compare.go":  {"%d of %d partitions compared"},
	"metadata/control/moveplace.go":             {"%d replicas share"},
	"metadata/control/reassign.go":              {"must keep %d replicas"},

	// Released brokers send this sentence, and scripts search for this line of the tool.
	"cluster/report/admincall/reasons.go":        {"%d replicas are in sync"},
	"cmd/kraftgo/internal/standincmd/brokers.go": {"Expected %d brokers"},

	// The text is a value in a structured log line.
	"metadata/control/voters.go": {"%d voters, %d are wanted"},
}

// A message does not say "1 partitions": its plurals come from the package storage/base/plural.
func TestPluralsAgreeWithCounts(t *testing.T) {
	used := map[[2]string]bool{} // by file and part
	for _, f := range tree(t) {
		if f.isTest || !slices.ContainsFunc(foldersWithMessages, func(folder string) bool { return strings.HasPrefix(f.name, folder+"/") }) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			literal, ok := n.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				return true
			}
			text := literal.Value
			for _, part := range allowedPlurals[f.name] {
				if strings.Contains(text, part) {
					used[[2]string{f.name, part}] = true
					text = strings.ReplaceAll(text, part, "")
				}
			}
			for _, found := range fixedPlural.FindAllString(text, -1) {
				t.Errorf("%s: %q is wrong for a count of 1; want plural.Count, or a line in allowedPlurals if the count is never 1", f.fileSet.Position(literal.Pos()), found)
			}
			return true
		})
	}
	for name, parts := range allowedPlurals {
		for _, part := range parts {
			if !used[[2]string{name, part}] {
				t.Errorf("allowedPlurals lists %q, which %s does not have", part, name)
			}
		}
	}
}
