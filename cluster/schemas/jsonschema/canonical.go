package jsonschema

import (
	"context"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
)

// Essence implements [schema.Schema].
func (s *parsed) Essence(_ context.Context, isNormalized bool) (string, error) {
	root, err := jsontext.Parse([]byte(s.text))
	if err != nil {
		return "", err
	}
	style := jsontext.Style{SortKeys: isNormalized, AppendNumber: jsontext.AppendExactNumber}
	return string(style.Append(nil, root)), nil
}
