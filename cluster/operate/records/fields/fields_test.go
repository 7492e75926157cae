package fields

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

const order = `{"id":"007","note":"a \"b\" }","st\u0061te":"l\u0061te", "big":12345678901234567891,"count":"42","gone":null,"ok":true,
	"time":"2026-12-20T10:00:00Z","a.b":{"":1},"price":"12.50","hex":"1e3","local":"2026-12-20 12:00:00.25+0200","twice":1,"twice":2,
	"data" : {"status":"FAILED","amount":100.50,"none":[],"items":[{"sku":"A","tags":["x"]},{"sku":"B","tags":["y","z"]}]}}`

var matching = []string{
	"", "data.status = FAILED", `.data.status=="FAILED"`, "data.status != PAID", "data.amount > 100 AND data.amount <= 1005e-1", "data.amount = 100.5",
	"id = 007", "count >= 42", "count < 100", "big > 12345678901234567890", "gone = null", "gone present", "missing absent", "ok = true", "state = late",
	`note = "a \"b\" }"`, "note contains b", "state contains lat", "time > 2026-12-20T09:59", `"a.b"."" = 1`, "twice = 1", ". present",
	"data.items[1].sku = B", "data.items[*].sku = B", "data.items[*].tags[*] = z", "data.none[*] absent", "data.none[0] absent", "id.x absent", "data != 1",
	"data.items[*].tags[1] absent", "price = 12.5", "count = 42.0", "time = 2026-12-20T12:00+02:00", `time = "2026-12-20 11:00:00.000+01:00"`,
	"time > 2026-12-20T11:00+02:00", "time < 2026-12-20T10:00:00.5Z", `time < "2026-12-20 11:00"`, "local > 2026-12-20T11:59", "local < 2026-12-20T10:01Z", "time > 2026-12",
}

var notMatching = []string{
	"status = FAILED", "data.status = failed", "data.status = FAIL", "data.status = FAILED and ok = false", "data.amount > 100.5", `data.amount = "100.50"`,
	"id = 7", "big = 12345678901234567890", "gone absent", `gone = "null"`, "missing != 1", "missing < 1", "note > 1", "data.amount < x", "ok contains true",
	"twice = 2", "data.items[0].sku = B", "data.items[2] present", "data.items.sku present", "data[0] present", "data.none = []", "data.items[*].sku absent",
	"data.none[*].sku absent", "missing[*].sku absent", `price = "12.5"`, "price != 12.5", "hex = 1000", "count = 042",
	"time != 2026-12-20T10:00Z", "time > 2026-12-20T09:00-02:00", "note > 2026-12-20T10:00Z",
}

func TestConditions(t *testing.T) {
	for _, text := range slices.Concat(matching, notMatching) {
		f, err := Parse(text)
		if want := slices.Contains(matching, text); err != nil || f.Matches([]byte(order)) != want {
			t.Errorf("%s: matches is not %v (%v)", text, want, err)
		}
	}
}

func TestASurveyNamesConditionsThatCannotHold(t *testing.T) {
	for text, want := range map[string]string{
		"data.status = PAID and late present": "",
		"ok = true and Status = FAILED":       "No searched record has the field Status. Did you mean data.status?",
		"big > 2026-12-20":                    `can big be compared with "2026-12-20"`,
		"data.items[*].tags = x":              "can data.items[*].tags be compared",
	} {
		f, _ := Parse(text)
		s := NewSurvey(f)
		for _, value := range [][]byte{[]byte(order), nil, []byte(`{"cut":`), []byte(`{"late":1}`)} {
			s.Add(value)
		}
		if got := strings.Join(s.Hints(), " "); !strings.Contains(got, want) || want == "" && got != "" || s.NotJSON != 1 {
			t.Errorf("%s: got %q, and %d texts that are not JSON; want %q, and 1", text, got, s.NotJSON, want)
		}
	}
}

func TestOnlyJSONMatches(t *testing.T) {
	for _, text := range []string{"a = 1", "b absent"} {
		f, _ := Parse(text)
		for _, value := range []string{"", "a = 1", `{"a":1`, `{"a":1} x`} {
			if f.Matches([]byte(value)) {
				t.Errorf("%s matches %q, want no match", text, value)
			}
		}
	}
}

func TestErrorsNameThePlaceAndWhatIsWanted(t *testing.T) {
	for text, want := range map[string]string{
		"status":           "at the end: want =, !=",
		"status =":         "at the end: want a value",
		"status = 'a'":     `at character 10 ("'a'"): want a value`,
		"a = 1 or b = 2":   `at character 7 ("or b = 2"): want "and"`,
		"a = 1, b = 2":     `want "and"`,
		"a = 1 and":        "at the end: want the path",
		`a = "b`:           "closing quote",
		"a[-1] = 1":        "an index such as",
		"a..b = 1":         "want the path",
		"a > .5":           "is no number",
		"a presently":      "want =",
		"a = \xff":         "not UTF-8",
		"a = 1 \x1b[2J = ": `("\x1b[2J = ")`,
		strings.Repeat("a = 1 and ", MaxConditions) + "a = 1": "16 conditions",
		strings.Repeat("a.", MaxSteps) + "a = 1":              "32 names",
		strings.Repeat("a", MaxBytes+1):                       "may have 4096",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %s", text, err, want)
		}
	}
}

func TestListsOfPaths(t *testing.T) {
	if paths, err := ParsePaths(` a.b[2] , "x,y",.`); fmt.Sprint(paths) != `[a.b[2] "x,y" .]` {
		t.Errorf("got %v, %v; want three paths", paths, err)
	}
	if _, err := ParsePaths("a b"); err == nil || !strings.Contains(err.Error(), "want a comma") {
		t.Errorf("got %v, want an error about the comma", err)
	}
}

func TestWalkEndsAtACut(t *testing.T) {
	var got []string
	Walk([]byte(`{"a":{"b":1,"c":[{}]},"d e":"x","f":123`), func(path Path, value []byte) bool {
		got = append(got, Like(path, value).String())
		return true
	})
	if want := []string{"a.b = 1", "a.c present", `"d e" = x`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// modelValues is Path.hasValue by way of encoding/json. It returns all values at the path.
func modelValues(text json.RawMessage, path Path) (out []string) {
	d := json.NewDecoder(bytes.NewReader(text))
	if len(path) == 0 {
		return []string{string(bytes.TrimSpace(text))}
	}
	first, _ := d.Token()
	if isName := path[0].index == byName; isName && first != json.Delim('{') || !isName && first != json.Delim('[') {
		return nil
	}
	for i := 0; d.More(); i++ {
		var name json.Token
		if first == json.Delim('{') {
			name, _ = d.Token()
		}
		var value json.RawMessage
		_ = d.Decode(&value) // the text is valid
		if name == path[0].name || i == path[0].index {
			return modelValues(value, path[1:])
		}
		if path[0].index == anyItem {
			out = append(out, modelValues(value, path[1:])...)
		}
	}
	return out
}

// A filter is printed as it is read, and finds the values that encoding/json finds.
func FuzzFilter(f *testing.F) {
	for _, text := range slices.Concat(matching, notMatching) {
		f.Add(text, []byte(order))
	}
	f.Fuzz(func(t *testing.T, text string, value []byte) {
		isJSON := json.Valid(value) && utf8.Valid(value)
		Depth(value)
		Walk(value, func(path Path, found []byte) bool {
			if !isJSON || !bytes.Equal(path.Find(value), found) { // or a name is there twice
				return true
			}
			text := Like(path, found).String()
			if own, err := Parse(text); len(text) <= MaxBytes && (err != nil || !own.Matches(value)) {
				t.Errorf("%s does not match the text that it was made from (%v)", text, err)
			}
			return true
		})
		_, _ = ParsePaths(text)
		filter, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(filter.String()); len(filter.String()) <= MaxBytes && (err != nil || !reflect.DeepEqual(again, filter)) {
			t.Errorf("%s is read back as %s, %v", filter, again, err)
		}
		survey := NewSurvey(filter)
		survey.Add(value)
		survey.Hints()
		got, want := filter.Matches(value), true
		if !isJSON {
			return
		}
		for _, c := range filter {
			if items, rest := c.path.cutAtItems(); c.operator == absent {
				want = want && slices.ContainsFunc(modelValues(value, items), func(v string) bool { return modelValues([]byte(v), rest) == nil })
			} else {
				want = want && slices.ContainsFunc(modelValues(value, c.path), func(v string) bool { return c.accepts([]byte(v)) })
			}
		}
		if got != want {
			t.Errorf("%s: matches is %v, want %v", filter, got, want)
		}
	})
}

func FuzzNumbers(f *testing.F) {
	numbers := []string{"0", "-0.0", "0.05", "5e-2", "10", "9.99", "10.01", "1E+1", "-10", "-9", "100.10", "1001e-1", "1.", "1e", "-"}
	for _, a := range numbers {
		for _, b := range numbers {
			f.Add(a, b)
		}
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		x, isNumber := parseNumber([]byte(a))
		y, ok := parseNumber([]byte(b))
		if json.Valid([]byte(a)) && strings.Trim(a, "0123456789+-.eE") == "" && !isNumber {
			t.Errorf("%s is not read as a number", a)
		}
		if !isNumber || !ok || max(x.exponent, y.exponent) > 1000 || min(x.exponent, y.exponent) < -1000 {
			return
		}
		exactX, _ := new(big.Rat).SetString(a)
		exactY, _ := new(big.Rat).SetString(b)
		if exactX != nil && exactY != nil && x.compare(y) != exactX.Cmp(exactY) {
			t.Errorf("comparing %s with %s gives %d, want %d", a, b, x.compare(y), exactX.Cmp(exactY))
		}
	})
}

func TestComparisonsThatOnlyLookLikeTimesOrAmountsWarn(t *testing.T) {
	for text, want := range map[string]int{
		"ts > -1h and ts <= now and size < 10MB and day >= 20.12.2026 and day > 2026-13-01": 5,
		`ts > "-1h" and ttl = 1h and n > -1 and day > 2026-12-20 and name >= Nowak`:         0,
	} {
		if f, err := Parse(text); err != nil || len(f.Warnings()) != want {
			t.Errorf("%s: got %q (error %v), want %d warnings", text, f.Warnings(), err, want)
		}
	}
}
