// Package golden is for tests. It compares the JSON messages between brokers with those that
// released versions write. The messages of a release are in testdata/COMMIT/json.golden of the
// package under test, one in each line, and never change.
package golden

import (
	"encoding"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

var newRelease = flag.String("write-release", "", "write the JSON messages into testdata/`COMMIT`; run it in a checkout of that commit")

// Message is a pointer to an empty message, with its name in the files.
type Message struct {
	Name  string
	Value any
}

// Read returns the lines of a golden file by their names.
func Read(t *testing.T, file string) map[string]string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	messages := map[string]string{}
	for line := range strings.Lines(string(b)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		messages[name] = text
	}
	return messages
}

// CheckJSON checks that every field of each released message is read, and written again with the
// same value. A message may have more fields now, which the release ignores.
func CheckJSON(t *testing.T, messages ...Message) {
	t.Helper()
	if *newRelease != "" {
		write(t, filepath.Join("testdata", *newRelease), messages)
	}
	files, _ := filepath.Glob("testdata/*/json.golden") // the pattern is valid
	if len(files) == 0 {
		t.Fatal("testdata has no messages of a release")
	}
	for _, file := range files {
		released := Read(t, file)
		for _, m := range messages {
			text, ok := released[m.Name]
			if !ok {
				continue
			}
			delete(released, m.Name)
			decoded := reflect.New(reflect.TypeOf(m.Value).Elem()).Interface()
			if err := json.Unmarshal([]byte(text), decoded); err != nil {
				t.Errorf("%s: %s: %v", file, m.Name, err)
			}
			written, err := json.Marshal(decoded)
			var got, want any
			if err != nil || json.Unmarshal(written, &got) != nil || json.Unmarshal([]byte(text), &want) != nil || !hasAllFields(got, want) {
				t.Errorf("%s: %s is written as %s (%v), want all fields of %s", file, m.Name, written, err, text)
			}
		}
		for name := range released {
			t.Errorf("%s: the test lacks the released message %q", file, name)
		}
	}
}

// hasAllFields reports whether two JSON values are equal, except for fields that only got has.
func hasAllFields(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		for name, value := range want {
			if !hasAllFields(fields[name], value) {
				return false
			}
		}
		return true
	case []any:
		list, _ := got.([]any)
		for i := range want {
			if len(list) != len(want) || !hasAllFields(list[i], want[i]) {
				return false
			}
		}
		return true
	}
	return got == want
}

func write(t *testing.T, dir string, messages []Message) {
	var lines []byte
	for _, m := range messages {
		v := reflect.New(reflect.TypeOf(m.Value).Elem())
		(&Filler{WithOptional: true}).Fill(t, v.Elem())
		text, err := json.Marshal(v.Interface())
		if err != nil {
			t.Fatal(err)
		}
		lines = fmt.Appendf(lines, "%s: %s\n", m.Name, text)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "json.golden"), lines, 0o644); err != nil {
		t.Fatal(err)
	}
}

// Filler gives every field of a message a value that is not zero and that no other field has.
type Filler struct {
	// WithOptional includes the fields with omitempty. Those of a later level have it, and are not
	// sent before that level.
	WithOptional bool
	last         int64
	enclosing    []reflect.Type // the structs that are being filled
}

// Fill fills v, which must be addressable.
func (f *Filler) Fill(t *testing.T, v reflect.Value) {
	f.last++
	if f.fillOpaque(t, v) {
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		// A type that contains itself, such as a schema with its references, would never end.
		if slices.Contains(f.enclosing, v.Type()) {
			return
		}
		f.enclosing = append(f.enclosing, v.Type())
		defer func() { f.enclosing = f.enclosing[:len(f.enclosing)-1] }()
		for i := range v.NumField() {
			field := v.Type().Field(i)
			if (field.IsExported() || field.Anonymous) && (f.WithOptional || !strings.Contains(field.Tag.Get("json"), "omitempty")) {
				f.fillField(t, v.Field(i))
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.Fill(t, v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		f.Fill(t, v.Index(0))
		f.Fill(t, v.Index(1))
	case reflect.Array:
		for i := range v.Len() {
			if v.Index(i).CanInt() {
				f.Fill(t, v.Index(i))
			} else {
				v.Index(i).SetUint(uint64(f.last) & 0xff)
			}
		}
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		f.Fill(t, key)
		f.Fill(t, value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.String:
		v.SetString(fmt.Sprintf("text %d", f.last))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(f.last))
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(f.last)
	case reflect.Interface: // JSON cannot restore its type, so no message sends one
	default:
		t.Fatalf("a message has a field of type %s, which Fill does not know: add the type to Fill", v.Type())
	}
}

// fillOpaque fills v if its type has an encoding of its own, and reports whether it has one.
func (f *Filler) fillOpaque(t *testing.T, v reflect.Value) bool {
	var err error
	switch value := v.Addr().Interface().(type) {
	case *time.Time:
		*value = time.Unix(f.last, 0).UTC()
	case json.Unmarshaler: // raw JSON, or the groups of a user
		err = value.UnmarshalJSON(fmt.Appendf(nil, `["text %d"]`, f.last))
	case encoding.TextUnmarshaler:
		if v.Kind() != reflect.Struct {
			return false
		}
		err = value.UnmarshalText(fmt.Appendf(nil, "%032x", f.last)) // a hash
	default:
		return false
	}
	if err != nil {
		t.Fatal(err)
	}
	return true
}

// fillField also fills an embedded struct of an unexported type, of which only the fields can be set.
func (f *Filler) fillField(t *testing.T, v reflect.Value) {
	if v.CanSet() {
		f.Fill(t, v)
		return
	}
	for _, field := range v.Fields() {
		f.Fill(t, field)
	}
}
