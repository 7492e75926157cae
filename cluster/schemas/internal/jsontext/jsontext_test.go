package jsontext

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

func TestErrorsNameLineAndColumn(t *testing.T) {
	for text, want := range map[string]string{
		"":                     "line 1, column 1: not JSON: expected a value, but the text ends",
		"{\r\n \"a\": 1,\r\n}": "line 3, column 1: not JSON: expected a key in double quotes, but found '}'",
		"[\"\u00e9\" 1]":       "line 1, column 6: not JSON: expected ',' or ']'",
		"\"\xff\"":             "column 2: not JSON: expected UTF-8, but found the byte 0xff",
		`"\x"`:                 "column 3: not JSON: expected one of",
		"1 // one":             "column 3: not JSON: expected the end of the text",
	} {
		_, err := Parse([]byte(text))
		schematest.CheckError(t, text, err, want)
	}
}

func TestLimitsOfASource(t *testing.T) {
	full := "1" + strings.Repeat(" ", schema.MaxTextBytes-1)
	references := func(n int, text string) []schema.Reference { return slices.Repeat([]schema.Reference{{Text: text}}, n) }
	for name, sides := range map[string][2]schema.Source{
		"text":       {{Text: full}, {Text: full + " "}},
		"reference":  {{Text: "1", References: references(1, full)}, {Text: "1", References: references(1, full+" ")}},
		"total":      {{Text: full, References: references(3, full)}, {Text: "1", References: references(4, full)}},
		"references": {{Text: "1", References: references(schema.MaxReferences, "1")}, {Text: "1", References: references(schema.MaxReferences+1, "1")}},
		"depth":      {{Text: schematest.Nest(schema.MaxDepth, "[", "", "]")}, {Text: schematest.Nest(schema.MaxDepth+1, "[", "", "]")}},
	} {
		if _, _, err := ParseSource(sides[0]); err != nil {
			t.Errorf("%s at its limit: got %v; want no error", name, err)
		}
		if _, _, err := ParseSource(sides[1]); !errors.Is(err, schema.ErrTooLarge) {
			t.Errorf("%s past its limit: got %v; want ErrTooLarge", name, err)
		}
	}
}

func TestDecimalsAgreeWithRationals(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(texts ...string) string { return texts[r.IntN(len(texts))] }
	number := func() (Decimal, *big.Rat, string) {
		text := pick("", "-") + pick("0", "1", "3", "10", "25", "1200", "987654321") + pick("", "", ".0", ".5", ".050", ".25") + pick("", "", "e0", "E1", "e-2", "e+12", "e70")
		exact, _ := new(big.Rat).SetString(text)
		return ParseDecimal([]byte(text)), exact, text
	}
	for range 20_000 {
		a, x, aText := number()
		b, y, bText := number()
		whole := new(big.Int).Quo(x.Num(), x.Denom())
		n, isSmall := a.Truncate()
		got := fmt.Sprint(a.Compare(&b), a.IsInteger(), b.Sign() != 0 && a.IsMultipleOf(&b), isSmall, !isSmall || n == whole.Int64())
		want := fmt.Sprint(x.Cmp(y), x.IsInt(), y.Sign() != 0 && new(big.Rat).Quo(x, y).IsInt(), whole.CmpAbs(big.NewInt(1e18)) < 0, true)
		if got != want {
			t.Fatalf("%s and %s: got %s; want %s", aText, bText, got, want)
		}
	}
}

// The parser accepts what encoding/json accepts, in the memory that it promises, and printing keeps the value.
func FuzzParse(f *testing.F) {
	for _, text := range []string{
		`{"b":[1,-0.50e+3,true,false,null,{}],"a":"\u00e9\ud83d\ude00\ud800\/\n\u001f","b":[]}`, `[1,1,1,1,1]`, `[[[[[[`, `01`, `1.`, `-`, `{"a"}`, `tru`, "\"\t\"",
	} {
		f.Add([]byte(text))
	}
	decode := func(text []byte) (v any) {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		if err := d.Decode(&v); err != nil {
			return err
		}
		return v
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var d Document
		err := d.Parse(text)
		if got := d.MemoryBytes() - len(text); got > ParseBytes(len(text)) {
			t.Errorf("the tokens have %d bytes; want at most %d", got, ParseBytes(len(text)))
		}
		if want := json.Valid(text) && utf8.Valid(text); (err == nil) != want && !errors.Is(err, schema.ErrTooLarge) {
			t.Fatalf("got the error %v; want valid: %t", err, want)
		}
		if err != nil {
			return
		}
		for _, style := range []Style{{}, {SortKeys: true}} {
			if printed := style.Append(nil, d.Root()); !reflect.DeepEqual(decode(printed), decode(text)) {
				t.Errorf("printed %s; want the value of %s", printed, text)
			}
		}
	})
}
