package tidy

import (
	"go/ast"
	"regexp"
	"slices"
	"testing"
)

var (
	loopPause = regexp.MustCompile(`runtime\.Gosched\(|time\.Sleep\(|<-time\.After\(|\bpause(For)?\(`)
	// loopBound matches the use of a clock or a context, a select, a wait that has its own limit, or a
	// counter in the loop's header or first statement. A background loop that ends in another way
	// says "// until stop ...".
	loopBound = regexp.MustCompile(`deadline|time\.(Now|Since)\(|now\(\)|\bctx\b|Context\(\)|select \{|eventually|// until stop|^for .*; \w+ [<>].*; \w+(\+\+|--)|\+\+ \{\s+if \w+ >`)
)

// A test that polls without a bound hangs until the whole run times out, and does not say why. This
// rule goes by the text, so it finds a forgotten bound, but not one that has no effect.
func TestPollingLoopsOfTestsHaveABound(t *testing.T) {
	for _, f := range tree(t) {
		if !f.isTest && !slices.Contains(f.imports(), "testing") {
			continue
		}
		for n := range ast.Preorder(f.ast) {
			if _, ok := n.(*ast.ForStmt); !ok {
				continue
			}
			begin := f.fileSet.Position(n.Pos())
			text := f.text[begin.Offset:f.fileSet.Position(n.End()).Offset]
			if loopPause.MatchString(text) && !loopBound.MatchString(text) {
				t.Errorf("%s:%d: the loop polls without a bound; want wait.Until or wait.NewDeadline", f.name, begin.Line)
			}
		}
	}
}
