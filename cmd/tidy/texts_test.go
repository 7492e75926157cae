package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// textDecoders has the functions that may match the text of an error, each with the reason.
var textDecoders = map[string]string{
	"cluster/report/admincall.CauseOf":              "released brokers send a fault only as a sentence",
	"cluster/operate/records.JSONReason":            "encoding/json has no type for an unknown field",
	"cluster/schemas/protobuf.isExplicitMapEntry":   "protocompile has no type for this error",
	"cmd/kraftgo/internal/declare.parseSyntaxError": "the YAML library has no type for a syntax error",
	"cmd/kraftgo/internal/output.ErrorText":         "it escapes the user's arguments, and decides nothing",
	"cmd/kraftgo/internal/root.parseFlagError":      "package flag has no types for its errors",
}

// matchingFunction matches the names of the functions of strings and regexp that search a text.
var matchingFunction = regexp.MustCompile(`^(Contains|Count|Cut|EqualFold|Find|HasPrefix|HasSuffix|Index|LastIndex|Match|Replace|Split|TrimPrefix|TrimSuffix)`)

// A message can be reworded without changing what the code does.
func TestNoCodeMatchesTheTextOfAnError(t *testing.T) {
	used := map[string]bool{}
	for _, f := range tree(t) {
		if f.isTest || strings.HasPrefix(f.folder, "cluster/tests/") || strings.HasSuffix(f.folder, "test") && !strings.HasSuffix(f.folder, "/loadtest") {
			continue
		}
		for _, declaration := range f.ast.Decls {
			name := f.folder
			if function, ok := declaration.(*ast.FuncDecl); ok {
				name += "." + function.Name.Name
			}
			for _, at := range findTextMatches(declaration) {
				used[name] = true
				if textDecoders[name] == "" {
					t.Errorf("%s matches the text of an error; want errors.Is or errors.As, or a line in textDecoders if the error has no type", f.fileSet.Position(at))
				}
			}
		}
	}
	for name := range textDecoders {
		if !used[name] {
			t.Errorf("textDecoders lists %s, which matches no error's text", name)
		}
	}
}

// findTextMatches returns where a declaration searches the result of an Error method, or compares it
// with a literal. It follows the result into local variables, and not into other functions.
func findTextMatches(declaration ast.Decl) (found []token.Pos) {
	variables := map[string]bool{}
	var isText func(ast.Expr) bool
	isText = func(e ast.Expr) bool {
		switch e := e.(type) {
		case *ast.Ident:
			return variables[e.Name]
		case *ast.BinaryExpr:
			return e.Op == token.ADD && (isText(e.X) || isText(e.Y))
		case *ast.CallExpr:
			if called, ok := e.Fun.(*ast.SelectorExpr); ok {
				from, _ := called.X.(*ast.Ident)
				return called.Sel.Name == "Error" && len(e.Args) == 0 || from != nil && from.Name == "strings" && slices.ContainsFunc(e.Args, isText)
			}
		}
		return false
	}
	ast.Inspect(declaration, func(n ast.Node) bool {
		isMatch := false
		switch n := n.(type) {
		case *ast.AssignStmt:
			if variable, ok := n.Lhs[0].(*ast.Ident); ok && isText(n.Rhs[0]) {
				variables[variable.Name] = true
			}
		case *ast.CallExpr:
			called, ok := n.Fun.(*ast.SelectorExpr)
			isMatch = ok && matchingFunction.MatchString(called.Sel.Name) && slices.ContainsFunc(n.Args, isText) && !isPunctuation(n.Args[len(n.Args)-1])
		case *ast.BinaryExpr:
			isMatch = (n.Op == token.EQL || n.Op == token.NEQ) && (isText(n.X) && hasWords(n.Y) || isText(n.Y) && hasWords(n.X))
		case *ast.SwitchStmt:
			isMatch = isText(n.Tag)
		}
		if isMatch {
			found = append(found, n.Pos())
		}
		return true
	})
	return found
}

// isPunctuation reports whether an expression is a literal such as ".". Joining sentences needs these.
func isPunctuation(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Kind == token.STRING && strings.Trim(literal.Value, `".:; `) == ""
}

func hasWords(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Kind == token.STRING && !isPunctuation(e)
}

func TestTextMatchesAreFound(t *testing.T) {
	for body, want := range map[string]int{
		`_ = strings.Contains(err.Error(), "x")`:                   1,
		`_ = pattern.MatchString(strings.ToLower(err.Error()))`:    1,
		`text := err.Error(); _ = strings.HasPrefix(text, prefix)`: 1,
		`_ = strings.NewReplacer("a", "b").Replace(err.Error())`:   1,
		`_ = "x" != err.Error()`:                                   1,
		`switch err.Error() {}`:                                    1,
		`_ = strings.TrimSuffix(err.Error(), ".")`:                 0,
		`_ = a.Error() == b.Error()`:                               0,
		`_ = strings.Contains(name, "x")`:                          0,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+body+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(findTextMatches(f.Decls[0])); got != want {
			t.Errorf("%s: found %d matches, want %d", body, got, want)
		}
	}
}
