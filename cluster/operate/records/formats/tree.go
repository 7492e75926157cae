package formats

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"time"
)

// object is a map that keeps the order of its members.
type object []member

type member struct{ key, value any }

// appendJSON appends a value that a decoder has returned.
func appendJSON(out []byte, value any) []byte {
	switch v := value.(type) {
	case nil:
		return append(out, "null"...)
	case bool, int64, uint64, *big.Int:
		return fmt.Append(out, v)
	case float32:
		return appendFloat(out, float64(v), 32)
	case float64:
		return appendFloat(out, v, 64)
	case string:
		return appendString(out, v)
	case []byte:
		return appendString(out, base64.StdEncoding.EncodeToString(v))
	case time.Time:
		return appendString(out, v.UTC().Format(time.RFC3339Nano))
	case []any:
		out = append(out, '[')
		for _, item := range v {
			out = append(appendJSON(out, item), ',')
		}
		return append(bytes.TrimSuffix(out, []byte(",")), ']')
	case object:
		out = append(out, '{')
		for _, m := range v {
			if key := appendJSON(nil, m.key); key[0] == '"' {
				out = append(out, key...)
			} else {
				out = appendString(out, string(key))
			}
			out = append(appendJSON(append(out, ':'), m.value), ',')
		}
		return append(bytes.TrimSuffix(out, []byte(",")), '}')
	}
	return appendString(out, fmt.Sprint(value))
}

// checkKey refuses a key whose text would be escaped again for each map around it.
func checkKey(key any) error {
	switch key.(type) {
	case object, []any:
		return errors.New("a key of a map is a map or array")
	}
	return nil
}

// parseJSON returns the value of a text. Its numbers are of the types int64, uint64 and float64.
func parseJSON(text []byte) (any, error) {
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		return nil, fmt.Errorf("want JSON: %w", err)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return readJSON(d, 0)
}

func readJSON(d *json.Decoder, depth int) (any, error) {
	token, _ := d.Token() // the text is valid
	if number, ok := token.(json.Number); ok {
		return parseNumber(string(number))
	}
	if _, ok := token.(json.Delim); !ok {
		return token, nil
	}
	if depth == MaxDepth {
		return nil, errTooDeep
	}
	items := []any{}
	for d.More() {
		item, err := readJSON(d, depth+1)
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	if end, _ := d.Token(); end == json.Delim(']') {
		return items, nil
	}
	members := object{}
	for i := 0; i < len(items); i += 2 {
		members = append(members, member{items[i], items[i+1]})
	}
	return members, nil
}

func parseNumber(text string) (any, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, nil
	}
	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		return n, nil
	}
	x, err := strconv.ParseFloat(text, 64)
	if err != nil || !bytes.ContainsAny([]byte(text), ".eE") {
		return nil, fmt.Errorf("the number %.30s does not fit 64 bits; write it as a string", text)
	}
	return x, nil
}
