// Package jsontext reads JSON for the schema formats that are written in it. Unlike encoding/json
// it keeps the order of keys, the texts of numbers and the position of each value, and it needs a
// known amount of memory: a [Document] is the text itself and a flat list of tokens.
package jsontext

import (
	"bytes"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Document is a parsed JSON text. It may be read by several goroutines at the same time.
type Document struct {
	text   []byte
	tokens []token
}

// token is a value or a key. The tokens of the contents of an array or object follow its own.
type token struct {
	start, end uint32 // offsets in the text
	// after is the index of the first token behind the contents. Other tokens have no contents, so
	// a string uses the field to say whether it has escapes: 1 if so.
	after uint32
}

const tokenBytes = 12

// MemoryBytes returns the size of the text and its tokens.
func (d *Document) MemoryBytes() int { return len(d.text) + tokenBytes*cap(d.tokens) }

// ParseBytes returns how much [Document.Parse] may allocate for a text of a size.
func ParseBytes(size int) int { return tokenBytes * maxTokens(size) }

// maxTokens counts two bytes for a token, except for brackets that are not closed yet.
func maxTokens(size int) int { return size/2 + min(size, schema.MaxDepth) + 2 }

// Root returns the value that is the whole text.
func (d *Document) Root() Value { return Value{d, 0} }

// Release drops the text, and keeps at most maxBytes of memory for the next call of Parse.
func (d *Document) Release(maxBytes int) {
	if d.text = nil; d.MemoryBytes() > maxBytes {
		d.tokens = nil
	}
}

// Parse replaces the contents of d. The document refers to text, which must not change.
func (d *Document) Parse(text []byte) error { return d.parse(text, false) }

// Parse returns the value of a text, which may begin with a byte order mark.
func Parse(text []byte) (Value, error) {
	d := new(Document)
	return d.Root(), d.Parse(bytes.TrimPrefix(text, byteOrderMark))
}

var byteOrderMark = []byte("\xef\xbb\xbf")

func (d *Document) parse(text []byte, allowComments bool) error {
	if len(text) > math.MaxInt32 {
		return fmt.Errorf("the text has %d bytes: %w", len(text), schema.ErrTooLarge)
	}
	d.text, d.tokens = text, d.tokens[:0]
	p := parser{Document: d, allowComments: allowComments}
	if err := p.value(0); err != nil {
		return err
	}
	if p.skipSpace(); p.at < len(text) {
		return p.unexpected("the end of the text")
	}
	return nil
}

type parser struct {
	*Document
	at            int
	allowComments bool
}

// errorAt adds the line and the column of an offset to an error.
func (d *Document) errorAt(offset int, cause error) error {
	before := d.text[:offset]
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	column := 1
	for _, c := range line {
		if utf8.RuneStart(c) {
			column++
		}
	}
	return &schema.PlacedError{Line: 1 + bytes.Count(before, []byte{'\n'}), Column: column, Cause: cause}
}

func (p *parser) unexpected(wanted string) error {
	found := schema.ErrTextEnds
	if r, size := utf8.DecodeRune(p.text[p.at:]); r == utf8.RuneError && size == 1 {
		found = fmt.Errorf("found the byte 0x%02x", p.text[p.at])
	} else if r == '/' || r == '#' {
		found = fmt.Errorf("found %q; JSON has no comments", r)
	} else if size > 0 {
		found = fmt.Errorf("found %q", r)
	}
	return p.errorAt(p.at, fmt.Errorf("not JSON: expected %s, but %w", wanted, found))
}

// peek returns the next byte, or 0 at the end.
func (p *parser) peek() byte {
	if p.at < len(p.text) {
		return p.text[p.at]
	}
	return 0
}

func (p *parser) skipSpace() {
	for {
		switch p.peek() {
		case ' ', '\t', '\r', '\n':
			p.at++
		case '/':
			if !p.allowComments || !p.skipComment() {
				return
			}
		default:
			return
		}
	}
}

func (p *parser) skipComment() bool {
	rest := p.text[p.at:]
	if bytes.HasPrefix(rest, []byte("//")) {
		if n := bytes.IndexAny(rest, "\r\n"); n >= 0 {
			rest = rest[:n]
		}
		p.at += len(rest)
		return true
	}
	if bytes.HasPrefix(rest, []byte("/*")) {
		if n := bytes.Index(rest[2:], []byte("*/")); n >= 0 {
			p.at += n + 4
			return true
		}
	}
	return false
}

// grow makes room for all tokens that the text can have, so that it allocates once for a text.
func (p *parser) grow() {
	count := 2
	for _, c := range []byte(",:[{") {
		count += bytes.Count(p.text, []byte{c})
	}
	p.tokens = append(make([]token, 0, min(count, maxTokens(len(p.text)))), p.tokens...)
}

func (p *parser) value(depth int) (err error) {
	p.skipSpace()
	index := len(p.tokens)
	if index == cap(p.tokens) {
		p.grow()
	}
	p.tokens = append(p.tokens, token{start: uint32(p.at)})
	after := 0
	switch c := p.peek(); c {
	case '{', '[':
		err = p.contents(c, depth+1)
		after = len(p.tokens)
	case '"':
		after, err = p.string()
	case 't':
		err = p.word("true")
	case 'f':
		err = p.word("false")
	case 'n':
		err = p.word("null")
	default:
		err = p.number()
	}
	p.tokens[index].end, p.tokens[index].after = uint32(p.at), uint32(after)
	return err
}

func (p *parser) contents(opening byte, depth int) error {
	if depth > schema.MaxDepth {
		return p.errorAt(p.at, fmt.Errorf("brackets are nested more than %d deep: %w", schema.MaxDepth, schema.ErrTooLarge))
	}
	closing := opening + ']' - '['
	p.at++
	if p.skipSpace(); p.peek() == closing {
		p.at++
		return nil
	}
	for {
		if opening == '{' {
			if p.skipSpace(); p.peek() != '"' {
				return p.unexpected("a key in double quotes")
			}
			if err := p.value(depth); err != nil {
				return err
			}
			if p.skipSpace(); p.peek() != ':' {
				return p.unexpected("':'")
			}
			p.at++
		}
		if err := p.value(depth); err != nil {
			return err
		}
		switch p.skipSpace(); p.peek() {
		case ',':
			p.at++
		case closing:
			p.at++
			return nil
		default:
			return p.unexpected(fmt.Sprintf("',' or '%c'", closing))
		}
	}
}

func (p *parser) word(word string) error {
	if end := p.at + len(word); end <= len(p.text) && string(p.text[p.at:end]) == word {
		p.at = end
		return nil
	}
	return p.unexpected("a value")
}

// string returns 1 if the string has escapes.
func (p *parser) string() (escaped int, _ error) {
	for p.at++; ; {
		text, at := p.text, p.at
		for at < len(text) && text[at]-' ' < utf8.RuneSelf-' ' && text[at] != '"' && text[at] != '\\' {
			at++
		}
		switch p.at = at; {
		case p.peek() == '"':
			p.at++
			return escaped, nil
		case p.peek() == '\\':
			escaped = 1
			p.at++
			if _, isCode := escapedCode(text[at:]); isCode {
				p.at += 5
			} else if unescaped[p.peek()] != 0 {
				p.at++
			} else {
				return 0, p.unexpected(`one of "\/bfnrt, or u and four hexadecimal digits, behind the backslash`)
			}
		case p.peek() < ' ':
			return 0, p.unexpected("the closing quote of the string")
		default:
			_, size := utf8.DecodeRune(text[at:])
			if size == 1 {
				return 0, p.unexpected("UTF-8")
			}
			p.at += size
		}
	}
}

// unescaped has the byte that a backslash and a letter stand for.
var unescaped = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// escapedCode reads \u and four digits from the start of b.
func escapedCode(b []byte) (code rune, ok bool) {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return 0, false
	}
	for _, c := range b[2:6] {
		switch lower := c | 0x20; {
		case isDigit(c):
			code = code<<4 | rune(c-'0')
		case lower >= 'a' && lower <= 'f':
			code = code<<4 | rune(lower-'a'+10)
		default:
			return 0, false
		}
	}
	return code, true
}

func isDigit(c byte) bool { return c-'0' < 10 }

func (p *parser) digits() bool {
	start := p.at
	for isDigit(p.peek()) {
		p.at++
	}
	return p.at > start
}

func (p *parser) number() error {
	if p.peek() == '-' {
		p.at++
	}
	if p.peek() == '0' {
		p.at++
	} else if !p.digits() {
		return p.unexpected("a value")
	}
	if p.peek() == '.' {
		if p.at++; !p.digits() {
			return p.unexpected("a digit")
		}
	}
	if p.peek()|0x20 == 'e' {
		if p.at++; p.peek() == '+' || p.peek() == '-' {
			p.at++
		}
		if !p.digits() {
			return p.unexpected("a digit")
		}
	}
	return nil
}
