package avro

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Essence implements [schema.Schema].
func (s *parsed) Essence(ctx context.Context, isNormalized bool) (string, error) {
	defaults := newDefaultEncoder(ctx)
	w := printer{form: formEssence, budget: &defaults.budget, defined: map[*node]bool{}}
	w.style = jsontext.Style{SortKeys: isNormalized, AppendNumber: w.appendExactNumber}
	// 1 and 1.0 are one number, but they differ as the default of an int or of a union. So the
	// encoded defaults are compared too.
	effects := sha256.New()
	s.walk(func(n *node) {
		if n.kind != kindRecord {
			return
		}
		for i := range n.fields {
			fits := defaults.encodeDefault(&n.fields[i])
			fmt.Fprintf(effects, "%t %x;", fits, defaults.out)
		}
	})
	w.node(s.root, "")
	if err := defaults.budget.Err(); err != nil {
		return "", err
	}
	if w.isCut {
		return "", fmt.Errorf("%w with its references written out", schema.ErrTooLarge)
	}
	return fmt.Sprintf("%s %x", w.out, effects.Sum(nil)), nil
}

// appendExactNumber prints the number that the printed form has.
func (w *printer) appendExactNumber(dst, text []byte) []byte {
	return appendExact(dst, w.appendJavaNumber(nil, text))
}

// appendExact prints a number of the printed form in the same way for all its spellings.
func appendExact(dst, printed []byte) []byte {
	if printed[0] == '"' { // NaN or an infinity
		return append(dst, printed...)
	}
	return jsontext.AppendExactNumber(dst, printed)
}

// walk visits each type of the schema once, also those of its references.
func (s *parsed) walk(visit func(*node)) {
	isSeen := map[*node]bool{}
	for todo := []*node{s.root}; len(todo) > 0; todo = todo[1:] {
		n := todo[0]
		if n == nil || isSeen[n] {
			continue
		}
		isSeen[n] = true
		visit(n)
		todo = append(append(todo, n.element), n.branches...)
		if n.kind == kindRecord {
			for _, f := range n.fields {
				todo = append(todo, f.node)
			}
		}
	}
}
