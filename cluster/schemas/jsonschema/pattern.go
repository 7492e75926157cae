package jsonschema

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/dlclark/regexp2/v2"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// pattern is a regular expression of ECMA-262.
type pattern struct {
	source string
	// program is nil if Go's syntax has nothing close to the pattern.
	program *syntax.Prog
	// isLoose says that program matches more strings than the pattern does.
	isLoose    bool
	isAnchored bool   // each match begins at the start of the string
	prefix     string // what each string that matches begins with
	// backtracker is set for most patterns without an exact program. It returns nil if their syntax is unknown.
	backtracker func() *regexp2.Regexp
}

// excludes reports whether no string can match both patterns.
func (p *pattern) excludes(other *pattern) bool {
	return !strings.HasPrefix(p.prefix, other.prefix) && !strings.HasPrefix(other.prefix, p.prefix)
}

const (
	maxPatternBytes = 32 << 10
	maxInstructions = 50_000
	maxRepeat       = 1000 // the limit of regexp/syntax
)

// foldedRange finds the ranges beyond ASCII, other than the one in spaces. With the flag i, the
// parser visits each of their characters.
var (
	foldFlag    = regexp.MustCompile(`\(\?[a-zA-Z]*i`)
	foldedRange = regexp.MustCompile(`-(\\x\{[0-9a-fA-F]*\}|[^\x00-\x7f])`)
)

// parsePrice estimates the work of syntax.Parse in the steps of the parser.
func parsePrice(text string) int {
	price := urlBytes + 100*len(text) + 30_000*(strings.Count(text, `\p`)+strings.Count(text, `\P`))
	if foldFlag.MatchString(text) {
		price += (len(foldedRange.FindAllStringIndex(text, -1)) - strings.Count(text, spaces)) << 20
	}
	return price
}

func (p *parser) compilePattern(source string) (*pattern, error) {
	if known := p.patterns[source]; known != nil {
		return known, nil
	}
	if len(source) > maxPatternBytes {
		return nil, fmt.Errorf("%w: it has more than %d bytes", schema.ErrTooLarge, maxPatternBytes)
	}
	t := translator{rest: source, keepsDot: strings.Contains(source, "(?s")}
	text := t.translate()
	if !p.budget.Spend(parsePrice(text)) {
		return nil, p.budget.Err()
	}
	out := &pattern{source: source, isLoose: t.isLoose}
	p.patterns[source] = out
	tree, err := syntax.Parse(text, syntax.Perl)
	if t.isLoose || err != nil {
		p.prepareBacktracking(out, t.keepsDot)
	}
	if syntaxErr, ok := errors.AsType[*syntax.Error](err); ok {
		if isUnsupported(syntaxErr) && !t.hasBadCount {
			return out, nil
		}
		return nil, errors.New(string(syntaxErr.Code))
	}
	size := instructions(tree)
	if size > maxInstructions {
		return nil, fmt.Errorf("%w: its repetitions expand to more than %d instructions", schema.ErrTooLarge, maxInstructions)
	}
	if !p.take(urlBytes+64*size+6000*strings.Count(strings.ToLower(text), `\p`)) || !p.budget.Spend(256*size) {
		return nil, p.budget.Err()
	}
	if out.program, err = syntax.Compile(tree.Simplify()); err != nil {
		return nil, err
	}
	out.isAnchored = out.program.StartCond()&syntax.EmptyBeginText != 0
	if parts := tree.Sub; tree.Op == syntax.OpConcat && parts[0].Op == syntax.OpBeginText && parts[1].Op == syntax.OpLiteral && parts[1].Flags&syntax.FoldCase == 0 {
		out.prefix = string(parts[1].Rune)
	}
	p.parts += len(out.program.Inst)
	p.maxInstructions = max(p.maxInstructions, len(out.program.Inst))
	return out, nil
}

// isUnsupported reports whether a pattern with this error may be valid for the engines of clients.
func isUnsupported(err *syntax.Error) bool {
	switch err.Code {
	case syntax.ErrInvalidEscape, syntax.ErrInvalidPerlOp, syntax.ErrInvalidRepeatSize:
		return true
	case syntax.ErrInvalidRepeatOp:
		return strings.HasSuffix(err.Expr, "+") // possessive, in Java and Python
	case syntax.ErrInvalidCharRange:
		return strings.HasPrefix(strings.ToLower(err.Expr), `\p`)
	}
	return false
}

// instructions estimates the size of the program for an expression.
func instructions(re *syntax.Regexp) int {
	size := 2
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	} else if len(re.Sub) == 0 {
		size = 1
	}
	for _, sub := range re.Sub {
		size += instructions(sub) + 1
	}
	if re.Op == syntax.OpRepeat {
		size = (size - 2) * max(re.Min, re.Max, 1)
	}
	return min(size, maxInstructions+1)
}

// The contents of character classes. Each ends with a range, so that a hyphen behind it is a hyphen.
const (
	spaces    = `\t\n\v\f\r \x{a0}\x{1680}\x{2028}\x{2029}\x{202f}\x{205f}\x{3000}\x{feff}\x{2000}-\x{200a}`
	nonSpaces = `\x00-\x08\x0e-\x1f!-\x9f\xa1-\x{167f}\x{1681}-\x{1fff}\x{200b}-\x{2027}\x{202a}-\x{202e}\x{2030}-\x{205e}` +
		`\x{2060}-\x{2fff}\x{3001}-\x{fefe}\x{ff00}-\x{10ffff}`
)

// translator turns the syntax of ECMA-262 into that of Go.
type translator struct {
	rest        string
	out         strings.Builder
	closings    []string // for the groups that are open
	isInClass   bool
	keepsDot    bool // the pattern has a flag for the meaning of the dot
	isLoose     bool
	hasBadCount bool
	// isForBacktracking keeps the parts that Go's syntax lacks.
	isForBacktracking bool
	hasForeignEscape  bool
}

var (
	lookaround    = regexp.MustCompile(`^\(\?<?[=!]`)
	namedGroup    = regexp.MustCompile(`^\(\?<[^>()]{1,100}>`)
	repeatCount   = regexp.MustCompile(`^\{(\d+)(?:,(\d*))?\}`)
	backreference = regexp.MustCompile(`^\\(?:[1-9]\d*|k<[^>]{1,100}>)`)
	codeUnit      = regexp.MustCompile(`^\\u(?:([dD][89abAB][[:xdigit:]]{2})\\u([dD][c-fC-F][[:xdigit:]]{2})|([[:xdigit:]]{4})|\{([[:xdigit:]]{1,6})\})`)
	controlLetter = regexp.MustCompile(`^\\c[a-zA-Z]`)
	propertyKey   = regexp.MustCompile(`^(\\[pP]\{)(?:Script|sc|General_Category|gc)=`)
)

// replace consumes bytes of the source, and writes text in their place.
func (t *translator) replace(bytes int, text string) {
	t.rest = t.rest[bytes:]
	t.out.WriteString(text)
}

func (t *translator) translate() string {
	for t.rest != "" {
		switch c := t.rest[0]; {
		case c == '\\' && len(t.rest) > 1:
			t.escape()
		case t.isInClass && c == '[':
			t.replace(1, `\[`)
		case t.isInClass:
			t.isInClass = c != ']'
			t.replace(1, t.rest[:1])
		case strings.HasPrefix(t.rest, "[]"):
			t.replace(2, `[^\s\S]`)
		case strings.HasPrefix(t.rest, "[^]"):
			t.replace(3, `(?s:.)`)
		case c == '.' && !t.keepsDot:
			t.replace(1, `[^\n\r\x{2028}\x{2029}]`)
		case t.isForBacktracking && (c == '(' || c == '{'):
			t.replace(1, t.rest[:1])
		case c == '(':
			t.openGroup()
		case c == ')' && len(t.closings) > 0:
			t.replace(1, t.closings[len(t.closings)-1])
			t.closings = t.closings[:len(t.closings)-1]
		case c == '{':
			t.count()
		default:
			t.isInClass = c == '['
			t.replace(1, t.rest[:1])
		}
	}
	return t.out.String()
}

func (t *translator) openGroup() {
	closing := ")"
	if m := lookaround.FindString(t.rest); m != "" {
		// Repeated zero times, it has no effect, and its syntax is still checked.
		t.replace(len(m), "(?:(?:")
		closing, t.isLoose = "){0})", true
	} else if m := namedGroup.FindString(t.rest); m != "" {
		t.replace(len(m), "(")
	} else {
		t.replace(1, "(")
	}
	t.closings = append(t.closings, closing)
}

func (t *translator) count() {
	m := repeatCount.FindStringSubmatch(t.rest)
	if m == nil {
		t.replace(1, "{")
		return
	}
	// Atoi returns 0 for a missing count, and the largest int for one out of range.
	least, _ := strconv.Atoi(m[1])
	most, _ := strconv.Atoi(m[2])
	isBad := m[2] != "" && most < least
	if t.hasBadCount = t.hasBadCount || isBad; isBad || max(least, most) <= maxRepeat {
		t.replace(len(m[0]), m[0])
		return
	}
	t.isLoose = true
	t.replace(len(m[0]), fmt.Sprintf("{%d,}", min(least, maxRepeat)))
}

func (t *translator) class(contents string) {
	if !t.isInClass {
		contents = "[" + contents + "]"
	}
	t.replace(2, contents)
}

func (t *translator) escape() {
	code := func(bytes int, r rune) { t.replace(bytes, fmt.Sprintf(`\x{%x}`, r)) }
	hex := func(digits string) rune {
		n, _ := strconv.ParseInt(digits, 16, 32) // codeUnit has checked them
		return rune(n)
	}
	if m := codeUnit.FindStringSubmatch(t.rest); m != nil && m[1] != "" {
		code(len(m[0]), utf16.DecodeRune(hex(m[1]), hex(m[2])))
	} else if m != nil {
		code(len(m[0]), hex(m[3]+m[4]))
	} else if m := backreference.FindString(t.rest); m != "" && !t.isInClass {
		t.backreference(m)
	} else if m := propertyKey.FindStringSubmatch(t.rest); m != nil {
		t.replace(len(m[0]), m[1])
	} else if controlLetter.MatchString(t.rest) {
		code(3, rune(t.rest[2]%32))
	} else if c := t.rest[1]; c == 's' {
		t.class(spaces)
	} else if c == 'S' {
		t.class(nonSpaces)
	} else if c == 'b' && t.isInClass {
		code(2, '\b')
	} else if c >= utf8.RuneSelf {
		t.replace(1, "")
	} else if c == 'b' && t.isForBacktracking {
		t.replace(2, wordBoundary)
	} else if c == 'B' && t.isForBacktracking && !t.isInClass {
		t.replace(2, "(?!"+wordBoundary+")")
	} else {
		t.hasForeignEscape = t.hasForeignEscape || unicode.IsLetter(rune(c)) && !strings.ContainsRune(commonEscapes, rune(c))
		t.replace(2, t.rest[:2])
	}
}

const (
	// commonEscapes has the letters that mean the same behind a backslash in both engines.
	commonEscapes = "dDwWtnrfvxpPAz"
	// wordBoundary is \b for ASCII. The library's own counts the letters of all scripts.
	wordBoundary = `(?:(?<=\w)(?!\w)|(?<!\w)(?=\w))`
)

func (t *translator) backreference(source string) {
	if !t.isForBacktracking {
		t.isLoose = true
		t.replace(len(source), `(?s:.*)`)
		return
	}
	// In ECMA-262, a reference to a group that has not taken part matches the empty string.
	group := strings.TrimSuffix(strings.TrimPrefix(source[1:], "k<"), ">")
	t.replace(len(source), "(?("+group+")"+source+"|)")
}

// matcher runs programs by following all their threads at once. Package regexp does the same, but
// its work cannot be counted or stopped, and is the size of the program for each character at worst.
type matcher struct {
	visitedIn      []uint64 // the round in which each instruction was last visited
	round          uint64   // one for each position in each string
	threads, stack []uint32
}

// matcherBytes is the memory of a matcher for each instruction.
const matcherBytes = 8 + 4 + 3*4

// reserve makes room for programs of a size.
func (m *matcher) reserve(size int) {
	if len(m.visitedIn) < size {
		*m = matcher{visitedIn: make([]uint64, size), threads: make([]uint32, 0, size), stack: make([]uint32, 0, 3*size)}
	}
}

func (m *matcher) match(p *pattern, s []byte, budget *judge.Budget) verdict {
	if p.program == nil {
		return maybe
	}
	m.reserve(len(p.program.Inst))
	if !m.run(p, s, budget) {
		return no
	}
	if p.isLoose {
		return maybe
	}
	return yes
}

func (m *matcher) run(p *pattern, s []byte, budget *judge.Budget) bool {
	program, stack := p.program.Inst, m.stack[:0]
	for previous := rune(-1); ; {
		next, size := rune(-1), 0
		if len(s) > 0 {
			next, size = utf8.DecodeRune(s)
		}
		if previous < 0 || !p.isAnchored {
			stack = append(stack, uint32(p.program.Start))
		}
		m.round++
		threads, steps := m.threads[:0], 1
		for ; len(stack) > 0; steps++ {
			pc := stack[len(stack)-1]
			if stack = stack[:len(stack)-1]; m.visitedIn[pc] == m.round {
				continue
			}
			m.visitedIn[pc] = m.round
			switch inst := &program[pc]; inst.Op {
			case syntax.InstMatch:
				return budget.Spend(steps)
			case syntax.InstAlt, syntax.InstAltMatch:
				stack = append(stack, inst.Out, inst.Arg)
			case syntax.InstCapture, syntax.InstNop:
				stack = append(stack, inst.Out)
			case syntax.InstEmptyWidth:
				if syntax.EmptyOp(inst.Arg)&^syntax.EmptyOpContext(previous, next) == 0 {
					stack = append(stack, inst.Out)
				}
			case syntax.InstFail:
			default:
				if inst.MatchRune(next) {
					threads = append(threads, inst.Out)
				}
			}
		}
		if !budget.Spend(steps) || next < 0 || p.isAnchored && len(threads) == 0 {
			return false
		}
		stack, previous, s = append(stack, threads...), next, s[size:]
	}
}
