package protobuf

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// The serializer for Java prints a file of an edition like one of proto2: without a first line, with
// the label optional, and with reserved names in quotes. Only its features show what it is.

const editionLine = `edition = "2023";` + "\n"

// AsEdition returns a text without a line for its syntax as one of edition 2023, and whether it has
// features. For any other text it returns "". All that follows the new line keeps its column.
func AsEdition(text string) (mended string, hasFeatures bool) {
	text = cleanText(text)
	if strings.HasPrefix(text, "syntax") || new(budget).scan(text) != nil {
		return "", false
	}
	wrapped, breaks := wrapLines(text)
	tree, err := parseSyntax(mainFile, wrapped)
	if err != nil || tree.Syntax != nil || tree.Edition != nil {
		return "", false
	}
	out := []byte(text)
	overwrite := func(n ast.Node, word string) {
		info := tree.NodeInfo(n)
		at := info.Start().Offset
		added, _ := slices.BinarySearch(breaks, at)
		copy(out[at-added:], word+strings.Repeat(" ", len(info.RawText())-len(word)))
	}
	_ = ast.Walk(tree, &ast.SimpleVisitor{DoVisitNode: func(n ast.Node) error { // it returns no error
		switch n := n.(type) {
		case *ast.OptionNameNode:
			first := n.Parts[0]
			hasFeatures = hasFeatures || !first.IsExtension() && first.Name.AsIdentifier() == "features"
		case *ast.FieldNode:
			if hasNeedlessLabel(tree, n) {
				overwrite(n.Label.KeywordNode, "")
			}
		case *ast.ReservedNode:
			for _, name := range n.Names {
				if literal, ok := name.(*ast.StringLiteralNode); ok && protoreflect.Name(literal.Val).IsValid() {
					overwrite(literal, " "+literal.Val)
				}
			}
		}
		return nil
	}})
	return editionLine + string(out), hasFeatures
}

// hasNeedlessLabel reports whether a field means the same in an edition without its label.
func hasNeedlessLabel(tree *ast.FileNode, f *ast.FieldNode) bool {
	if f.Label.Required {
		return f.Options != nil && slices.Contains(appendTokens(nil, tree, f.Options), "LEGACY_REQUIRED")
	}
	return f.Label.IsPresent() && !f.Label.Repeated
}

// WithEdition returns the result of [AsEdition] for a text with features, and any other unchanged.
func WithEdition(text string) string {
	if strings.Contains(text, "features") {
		if mended, hasFeatures := AsEdition(text); hasFeatures {
			return mended
		}
	}
	return text
}

// compileWithEdition compiles a text that may lack the line of its edition.
func (c *compiler) compileWithEdition(ctx context.Context, path, text string) (*unit, error) {
	mended := WithEdition(text)
	u, err := c.compileText(ctx, path, mended)
	if placed, ok := errors.AsType[*schema.PlacedError](err); ok && mended != text && !errors.As(err, new(*referenceError)) {
		placed.Line--
	}
	return u, err
}
