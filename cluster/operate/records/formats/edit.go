package formats

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
)

// container is a map or an array whose contents are still encoded.
type container struct {
	tags  []byte // of CBOR, before the container
	isMap bool
	items [][]byte // of a map: keys and values in turn
}

func (c container) count() int {
	if c.isMap {
		return len(c.items) / 2
	}
	return len(c.items)
}

// editor encodes an edited text of a format that has containers.
type editor struct {
	*Format
	split  func(data []byte) (_ container, ok bool)
	header func(container) []byte
}

// Edit is [Format.Encode] for a text that was made from that of original. Each value whose text is
// unchanged keeps its bytes, and so its type, which JSON may lack.
func (f *Format) Edit(original, text []byte) ([]byte, error) {
	var e editor
	switch f {
	case MessagePack:
		e = editor{f, splitMessagePack, messagePackHeader}
	case CBOR:
		e = editor{f, splitCBOR, cborHeader}
	default:
		return f.Encode(text)
	}
	if _, err := f.Decode(original); err != nil { // split relies on valid data
		return nil, err
	}
	return f.convert(func(text []byte) ([]byte, error) {
		var compact bytes.Buffer
		if err := json.Compact(&compact, text); err != nil {
			return nil, fmt.Errorf("want JSON: %w", err)
		}
		return e.edit(original, compact.Bytes())
	}, text)
}

func (e editor) textOf(data []byte) []byte {
	text, _ := e.decode(data) // a part of valid data is valid
	return text
}

// edit encodes compact JSON. original is nil for a value that is new.
func (e editor) edit(original, text []byte) (_ []byte, err error) {
	if original == nil {
		return e.encode(text)
	}
	if bytes.Equal(e.textOf(original), text) {
		return original, nil
	}
	c, ok := e.split(original)
	switch {
	case ok && c.isMap && text[0] == '{':
		c.items, err = e.editMembers(c.items, text)
	case ok && !c.isMap && text[0] == '[':
		c.items, err = e.editItems(c.items, text)
	default:
		return e.encode(text)
	}
	return slices.Concat(c.tags, e.header(c), bytes.Join(c.items, nil)), err
}

func (e editor) editMembers(originals [][]byte, text []byte) (out [][]byte, _ error) {
	byName := map[string][][]byte{}
	for pair := range slices.Chunk(originals, 2) {
		key := e.textOf(pair[0])
		name := string(key)
		_ = json.Unmarshal(key, &name) // a key that is no string is named by its text
		if byName[name] != nil {
			return nil, fmt.Errorf("several keys of a map are shown as %.40q; choose the format 'stored', and edit the bytes", name)
		}
		byName[name] = pair
	}
	d := json.NewDecoder(bytes.NewReader(text))
	_, _ = d.Token() // the text is a valid object
	for d.More() {
		name, _ := d.Token()
		var member json.RawMessage
		_ = d.Decode(&member)
		pair := byName[name.(string)]
		if pair == nil {
			key, _ := e.encode(appendString(nil, name.(string))) // every string has an encoding
			pair = [][]byte{key, nil}
		}
		value, err := e.edit(pair[1], member)
		if err != nil {
			return nil, err
		}
		out = append(out, pair[0], value)
	}
	return out, nil
}

func (e editor) editItems(originals [][]byte, text []byte) ([][]byte, error) {
	var texts []json.RawMessage
	err := json.Unmarshal(text, &texts)
	out := e.matchItems(originals, texts)
	for i := 0; i < len(out) && err == nil; i++ {
		out[i], err = e.edit(out[i], texts[i])
	}
	return out, err
}

// matchItems returns the original from which each text was made, or nil. That is the one with the
// same text in the same place, or else with the same text elsewhere, or else the next one left over.
func (e editor) matchItems(originals [][]byte, texts []json.RawMessage) [][]byte {
	out := make([][]byte, len(texts))
	left := slices.Clone(originals)
	places := map[string][]int{}
	for i, original := range originals {
		if text := e.textOf(original); i < len(texts) && bytes.Equal(text, texts[i]) {
			out[i], left[i] = original, nil
		} else {
			places[string(text)] = append(places[string(text)], i)
		}
	}
	for i, text := range texts {
		if same := places[string(text)]; out[i] == nil && len(same) > 0 {
			out[i], left[same[0]] = left[same[0]], nil
			places[string(text)] = same[1:]
		}
	}
	left = slices.DeleteFunc(left, func(original []byte) bool { return original == nil })
	for i := range out {
		if out[i] == nil && len(left) > 0 {
			out[i], left = left[0], left[1:]
		}
	}
	return out
}
