package jsonschema

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// A step is about one instruction of a pattern. A validation may take some for each byte of the
// record, and some for each part of the schema, since a small record may meet many alternatives.
const (
	stepsPerByte   = 128
	stepsPerPart   = 64
	minSchemaSteps = 8 << 10
	maxSchemaSteps = 1 << 20
	visitSteps     = 4 // a node, a property or an item

	// maxLevels limits the nodes that are being checked inside each other.
	maxLevels = 2000
	// levelBytes is the stack for one of them, with room for the doubling of stacks.
	levelBytes = 4 << 10
	// maxPooledBytes limits each buffer of a validator that is not in use.
	maxPooledBytes = 64 << 10
)

// verdict says whether a value matches. It is maybe if that depends on a pattern that cannot be
// matched exactly. min is the conjunction of verdicts, and max the disjunction.
type verdict int8

const (
	no verdict = iota
	maybe
	yes
)

func (v verdict) negated() verdict { return yes - v }

// ValidationBytes implements [schema.Schema].
func (s *parsed) ValidationBytes(size int) int {
	levels := maxLevels
	if !s.hasDynamic {
		levels = min(levels, s.inPlaceDepth*(min(size/2, schema.MaxDepth)+1))
	}
	// A buffer that doubles takes four times its final need in all. A digest has 16 bytes, and a
	// value at least two.
	bytes := 96<<10 + levelBytes*levels + 512*min(size/2, schema.MaxDepth) + jsontext.ParseBytes(size) + 4*size + 8*size +
		matcherBytes*s.maxInstructions
	if s.hasBacktracking {
		bytes += backtrackingBytes
	}
	if s.hasUnevaluated {
		// A node has up to two sets of marks, with a bit for each property or item.
		depth := s.inPlaceDepth
		if s.hasDynamic {
			depth = maxLevels
		}
		bytes += 4 * 2 * depth * (size/16 + 1)
	}
	return bytes
}

var validators = sync.Pool{New: func() any { return new(validator) }}

// Validate implements [schema.Schema]. It allocates nothing for a valid record of a usual size.
func (s *parsed) Validate(_ []int, data []byte) error { return s.Scrutinize(nil, nil, data) }

// Scrutinize implements [schema.Schema].
func (s *parsed) Scrutinize(how *schema.Scrutiny, _ []int, data []byte) error {
	v := validators.Get().(*validator)
	defer v.release()
	v.scrutiny = how
	if err := v.document.Parse(data); err != nil {
		return err
	}
	steps := min(minSchemaSteps+stepsPerPart*int64(s.parts), maxSchemaSteps) + stepsPerByte*int64(len(data))
	v.budget, v.tracksScope = judge.NewBudget(context.Background(), "validating the record", steps, maxLevels), s.hasDynamic
	v.matcher.reserve(s.maxInstructions)
	root := v.document.Root()
	if fault := v.findRepeatedKey(root); fault != nil {
		return fault.In("$")
	}
	result := v.check(s.root, root, visit{isReported: true})
	if err := v.budget.Err(); err != nil {
		return err
	}
	if result == no {
		return v.fault.In("$")
	}
	if result == maybe && how != nil {
		return fmt.Errorf("%w: the %s %q", schema.ErrUnchecked, v.guessedKeyword, jsontext.Shorten(v.guessedValue))
	}
	return nil
}

type validator struct {
	budget   judge.Budget
	document jsontext.Document
	matcher  matcher
	buffer   []byte
	digests  []digest
	// marks is a stack of bit sets, which say which properties or items of a value were evaluated.
	marks []uint64
	// guesses counts the verdicts maybe from patterns and dynamic references.
	guesses int
	// These name the last pattern or format with the verdict maybe.
	guessedKeyword, guessedValue string
	scrutiny                     *schema.Scrutiny // or nil
	// scope has the resources that were entered, if tracksScope is set. Without it, the verdict of a
	// dynamic reference is maybe.
	scope       []*resource
	tracksScope bool
	fault       *judge.Fault // the reason of the last verdict no of a reported visit
}

func (v *validator) release() {
	v.document.Release(maxPooledBytes)
	clear(v.scope[:cap(v.scope)])
	v.fault, v.scrutiny, v.guessedValue = nil, nil, ""
	if max(cap(v.buffer), 16*cap(v.digests), 8*cap(v.marks), matcherBytes*len(v.matcher.visitedIn)) <= maxPooledBytes {
		validators.Put(v)
	}
}

// visit says what the caller of a check wants beside the verdict.
type visit struct {
	isReported bool // the verdict no comes with a fault
	// The set of evaluated properties or items is marks[marksStart:marksEnd]. If marksEnd is 0,
	// there is none.
	marksStart, marksEnd int32
}

// inner returns the visit for a property or item.
func (at visit) inner() visit { return visit{isReported: at.isReported} }

func (v *validator) refuse(at visit, reason func() string) verdict {
	if at.isReported {
		v.fault = judge.Faultf("%s", reason())
	}
	return no
}

// pushMarks returns at with a new empty set of marks for x.
func (v *validator) pushMarks(at visit, x jsontext.Value) visit {
	count := x.Len()
	start, end := len(v.marks), len(v.marks)+count/64+1
	if v.budget.Spend(count / 4); end > cap(v.marks) {
		v.marks = append(make([]uint64, 0, max(end, 2*cap(v.marks))), v.marks...)
	}
	v.marks = v.marks[:end]
	clear(v.marks[start:])
	return visit{at.isReported, int32(start), int32(end)}
}

// popMarks removes the last set, and adds it to that of outer if the value has matched.
func (v *validator) popMarks(last, outer visit, result verdict) {
	if outer.marksEnd > 0 && result != no {
		for i, word := range v.marks[last.marksStart:] {
			v.marks[int(outer.marksStart)+i] |= word
		}
	}
	v.marks = v.marks[:last.marksStart]
}

func (v *validator) mark(at visit, i int) {
	if at.marksEnd > 0 {
		v.marks[int(at.marksStart)+i/64] |= 1 << (i % 64)
	}
}

// wasEvaluated marks a property or item, and reports whether it had the mark before.
func (v *validator) wasEvaluated(at visit, i int) bool {
	was := v.marks[int(at.marksStart)+i/64]&(1<<(i%64)) != 0
	v.mark(at, i)
	return was
}

func (v *validator) match(p *pattern, s []byte) verdict {
	result := v.matcher.match(p, s, &v.budget)
	if result == maybe && v.scrutiny != nil {
		result = p.backtrack(s, &v.scrutiny.TimeLeft)
	}
	if result == maybe {
		return v.guess("pattern", p.source)
	}
	return result
}

// guess notes a keyword that could not be checked.
func (v *validator) guess(keyword, value string) verdict {
	v.budget.Spend(1)
	v.guesses++
	v.guessedKeyword, v.guessedValue = keyword, value
	return maybe
}

// typeOf reads all of a number.
func typeOf(x jsontext.Value) typeSet {
	kind := x.Kind()
	if kind != jsontext.Number {
		return [...]typeSet{jsontext.Null: typeNull, jsontext.Boolean: typeBoolean, jsontext.String: typeString, jsontext.Array: typeArray, jsontext.Object: typeObject}[kind]
	}
	if d := jsontext.ParseDecimal(x.Raw()); d.IsInteger() {
		return typeInteger
	}
	return typeFraction
}

func (v *validator) check(n *node, x jsontext.Value, at visit) verdict {
	if !v.budget.Enter(visitSteps) {
		return v.refuse(at, func() string { return "not checked" })
	}
	isNewResource := v.tracksScope && (len(v.scope) == 0 || v.scope[len(v.scope)-1] != n.resource)
	if isNewResource {
		v.scope = append(v.scope, n.resource)
	}
	var result verdict
	if kind := x.Kind(); n.unevaluatedItems != nil && kind == jsontext.Array || n.unevaluatedProperties != nil && kind == jsontext.Object {
		result = v.checkWithUnevaluated(n, x, at)
	} else {
		result = v.checkKeywords(n, x, at)
	}
	if isNewResource {
		v.scope = v.scope[:len(v.scope)-1]
	}
	v.budget.Leave()
	return result
}

func (v *validator) checkKeywords(n *node, x jsontext.Value, at visit) verdict {
	result := v.checkValue(n, x, at)
	if result != no && x.Kind() == jsontext.Array {
		result = v.checkArray(n, x, at)
	} else if result != no && x.Kind() == jsontext.Object {
		result = v.checkObject(n, x, at)
	}
	for i := 0; i < len(n.allOf) && result != no; i++ {
		result = min(result, v.check(n.allOf[i], x, at))
	}
	if result != no && n.dynamic != nil {
		result = min(result, v.checkDynamic(n.dynamic, x, at))
	}
	if result != no && n.anyOf != nil {
		result = min(result, v.checkAlternatives(n.anyOf, false, x, at))
	}
	if result != no && n.oneOf != nil {
		result = min(result, v.checkAlternatives(n.oneOf, true, x, at))
	}
	if result != no && n.condition != nil {
		result = min(result, v.checkCondition(n, x, at))
	}
	if result != no && n.not != nil {
		if result = min(result, v.check(n.not, x, visit{}).negated()); result == no {
			return v.refuse(at, func() string { return `the value matches the schema under "not"` })
		}
	}
	return result
}

// checkValue checks the keywords that need no subschema and no loop over the parts of x.
func (v *validator) checkValue(n *node, x jsontext.Value, at visit) verdict {
	if x.Kind() == jsontext.Number {
		v.budget.Spend(len(x.Raw()))
	}
	t := typeOf(x)
	if n.excluded == typeAny {
		return v.refuse(at, func() string { return "the schema allows no value here" })
	}
	if n.excluded&t != 0 {
		return v.refuse(at, func() string {
			return fmt.Sprintf("the value is %s, and must be of type %s", describe(x), typeAny&^n.excluded)
		})
	}
	if n.values != nil && !n.values.has(v.digest(x)) {
		return v.refuse(at, func() string { return `the value is not among those of "enum" or "const"` })
	}
	switch t {
	case typeInteger, typeFraction:
		return v.checkNumber(n, x, at)
	case typeString:
		return min(v.checkString(n, x, at), v.checkFormat(n, x, at))
	}
	return yes
}

// describe names the type of a value. Errors reach logs, so they do not quote the values of a record.
func describe(x jsontext.Value) string {
	if typeOf(x) == typeFraction {
		return "a number with a fraction"
	}
	return x.Kind().String()
}

func (v *validator) digest(x jsontext.Value) digest {
	if !v.budget.Spend(visitSteps + 3*visitSteps*(x.Tokens()-1) + len(x.Raw())/4) {
		return digest{}
	}
	return digestValue(x, &v.buffer)
}

// keyword returns the keyword of a bound with its value.
func (b *number) keyword(direction int) string {
	names := [2]string{"minimum", "exclusiveMinimum"}
	if direction == upper {
		names = [2]string{"maximum", "exclusiveMaximum"}
	}
	if b.isExclusive {
		return names[1] + ": " + b.text
	}
	return names[0] + ": " + b.text
}

func (v *validator) checkNumber(n *node, x jsontext.Value, at visit) verdict {
	if n.minimum == nil && n.maximum == nil && n.multipleOf == nil {
		return yes
	}
	value := number{Decimal: jsontext.ParseDecimal(x.Raw())}
	if !isWithin(&value, n.minimum, lower) {
		return v.refuse(at, func() string { return "the number is too small for " + n.minimum.keyword(lower) })
	}
	if !isWithin(&value, n.maximum, upper) {
		return v.refuse(at, func() string { return "the number is too large for " + n.maximum.keyword(upper) })
	}
	if n.multipleOf != nil && v.budget.Spend(32) && !value.IsMultipleOf(&n.multipleOf.Decimal) {
		return v.refuse(at, func() string { return "the number is not a multiple of " + n.multipleOf.text })
	}
	return yes
}

func (v *validator) checkCount(s span, count int, what string, at visit) verdict {
	if s.has(count) {
		return yes
	}
	return v.refuse(at, func() string {
		if int64(count) < s.min {
			return fmt.Sprintf("the number of %s is %d, and must be at least %d", what, count, s.min)
		}
		return fmt.Sprintf("the number of %s is %d, and must be at most %d", what, count, s.max)
	})
}

// text returns the characters of a string, which are valid until the next use of the buffer.
func (v *validator) text(x jsontext.Value) []byte {
	v.budget.Spend(1 + len(x.Raw())/2)
	return x.Bytes(&v.buffer)
}

func (v *validator) checkString(n *node, x jsontext.Value, at visit) verdict {
	if n.length == (span{}) && n.pattern == nil {
		return yes
	}
	text := v.text(x)
	if n.length != (span{}) {
		characters := 0
		for _, c := range text {
			if utf8.RuneStart(c) {
				characters++
			}
		}
		if v.checkCount(n.length, characters, "characters", at) == no {
			return no
		}
	}
	if n.pattern == nil {
		return yes
	}
	if result := v.match(n.pattern, text); result != no {
		return result
	}
	return v.refuse(at, func() string {
		return fmt.Sprintf("the string does not match the pattern %q", jsontext.Shorten(n.pattern.source))
	})
}

// item returns the schema for the item at an index, or nil.
func (n *node) item(index int) *node {
	if index < len(n.prefixItems) {
		return n.prefixItems[index]
	}
	return n.items
}

func (v *validator) checkItem(n *node, index int, item jsontext.Value, at visit) verdict {
	result := v.check(n, item, at.inner())
	if result == no && at.isReported {
		v.fault.InItem(index)
	}
	return result
}

func (v *validator) checkArray(n *node, x jsontext.Value, at visit) verdict {
	if n.items == nil && n.prefixItems == nil && n.contains == nil && !n.uniqueItems && n.itemCount == (span{}) {
		return yes
	}
	result, count := yes, 0
	var matches [yes + 1]int // of contains, by verdict
	for i, item := range x.Items() {
		if itemSchema := n.item(i); itemSchema != nil {
			if result = min(result, v.checkItem(itemSchema, i, item, at)); result == no {
				return no
			}
			v.mark(at, i)
		}
		if n.contains != nil {
			match := v.check(n.contains, item, visit{})
			if matches[match]++; match != no && n.containsMarks {
				v.mark(at, i)
			}
		}
		count++
	}
	if v.budget.Spend(count); v.checkCount(n.itemCount, count, "items", at) == no {
		return no
	}
	least, most := matches[yes], matches[yes]+matches[maybe]
	if !n.containsCount.has(least) || !n.containsCount.has(most) {
		if int64(most) < n.containsCount.min || !n.containsCount.reaches(least) {
			return v.checkCount(n.containsCount, least, `items that match "contains"`, at)
		}
		result = maybe
	}
	if n.uniqueItems && count > 1 && v.budget.Spend(4*visitSteps*count) {
		v.reserveDigests(x)
		for _, item := range x.Items() {
			v.digests = append(v.digests, v.digest(item))
		}
		if v.hasRepeatedDigest() {
			return v.refuse(at, func() string { return "two items are equal, and they must be unique" })
		}
	}
	return result
}

// reserveDigests empties the list, and makes room for the parts of any value in the document of x.
func (v *validator) reserveDigests(x jsontext.Value) {
	if v.digests = v.digests[:0]; cap(v.digests) < x.Len() {
		v.digests = make([]digest, 0, x.Document().Root().Tokens())
	}
}

func (v *validator) hasRepeatedDigest() bool {
	slices.SortFunc(v.digests, compareDigests)
	return len(slices.Compact(v.digests)) < len(v.digests)
}

// findRepeatedKey returns a fault if an object in x has a key twice.
func (v *validator) findRepeatedKey(x jsontext.Value) *judge.Fault {
	for i, item := range x.Items() {
		if item.Kind() >= jsontext.Array {
			if fault := v.findRepeatedKey(item); fault != nil {
				return fault.InItem(i)
			}
		}
	}
	for key, value := range x.Pairs() {
		if value.Kind() >= jsontext.Array {
			if fault := v.findRepeatedKey(value); fault != nil {
				return fault.InField(v.name(key))
			}
		}
	}
	if x.Kind() == jsontext.Object && v.hasRepeatedKey(x) {
		return judge.Faultf("the object has the same key twice")
	}
	return nil
}

// hasRepeatedKey compares a few keys without escapes directly, and others by their digests.
func (v *validator) hasRepeatedKey(x jsontext.Value) bool {
	keys, isPlain := make([][]byte, 0, 16), true
	for key := range x.Pairs() {
		if isPlain = len(keys) < cap(keys) && !key.HasEscapes(); !isPlain {
			break
		}
		raw := key.Raw()
		for _, earlier := range keys {
			if bytes.Equal(earlier, raw) {
				return true
			}
		}
		keys = append(keys, raw)
	}
	if isPlain {
		return false
	}
	v.reserveDigests(x)
	for key := range x.Pairs() {
		v.digests = append(v.digests, digestValue(key, &v.buffer))
	}
	return v.hasRepeatedDigest()
}

// name returns the start of a key, for a fault.
func (v *validator) name(key jsontext.Value) string {
	text := key.Bytes(&v.buffer)
	quoted := jsontext.AppendString(nil, jsontext.Shorten(string(text[:min(len(text), 128)])))
	return string(quoted[1 : len(quoted)-1])
}

func (v *validator) checkMember(n *node, key, value jsontext.Value, at visit) verdict {
	var result verdict
	if n.excluded == typeAny {
		result = v.refuse(at, func() string { return "the schema does not allow this property" })
	} else {
		result = v.check(n, value, at.inner())
	}
	if result == no && at.isReported {
		v.fault.InField(v.name(key))
	}
	return result
}

func (v *validator) checkObject(n *node, x jsontext.Value, at visit) verdict {
	if n.properties == nil && n.patternProperties == nil && n.additionalProperties == nil && n.propertyNames == nil && n.propertyCount == (span{}) {
		return yes
	}
	result, count, required := yes, 0, 0
	for key, value := range x.Pairs() {
		isDeclared := no
		if i, ok := n.propertyIndexes[string(v.text(key))]; ok {
			p := &n.properties[i]
			if p.isRequired {
				required++
			}
			if p.node != nil {
				isDeclared, result = yes, min(result, v.checkMember(p.node, key, value, at))
			}
			if p.dependent != nil && result != no {
				result = min(result, v.check(p.dependent, x, at))
			}
		}
		if result != no && (isDeclared == no || n.patternProperties != nil || n.propertyNames != nil) {
			result = min(result, v.checkByName(n, key, value, &isDeclared, at))
		}
		if result == no {
			return no
		}
		if isDeclared != no || n.additionalProperties != nil {
			v.mark(at, count)
		}
		count++
	}
	if required < n.requiredCount {
		return v.refuse(at, func() string {
			return fmt.Sprintf("the required property %q is missing", jsontext.Shorten(v.missingProperty(n, x)))
		})
	}
	return min(result, v.checkCount(n.propertyCount, count, "properties", at))
}

func (v *validator) missingProperty(n *node, x jsontext.Value) string {
	// The properties are looked at in batches, so that the memory does not depend on the schema.
	const batch = 4096
	for start := 0; ; start += batch {
		var isPresent [batch]bool
		for key := range x.Pairs() {
			if i, ok := n.propertyIndexes[string(key.Bytes(&v.buffer))]; ok && i >= start && i < start+batch {
				isPresent[i-start] = true
			}
		}
		for i, p := range n.properties[start:min(start+batch, len(n.properties))] {
			if p.isRequired && !isPresent[i] {
				return p.name
			}
		}
	}
}

// checkIf checks a member against a schema that applies, or perhaps applies.
func (v *validator) checkIf(applies verdict, n *node, key, value jsontext.Value, at visit) verdict {
	switch applies {
	case no:
		return yes
	case maybe:
		return max(maybe, v.check(n, value, visit{}))
	}
	return v.checkMember(n, key, value, at)
}

// checkByName checks a member against propertyNames, patternProperties and additionalProperties. It
// raises isDeclared if a pattern matches.
func (v *validator) checkByName(n *node, key, value jsontext.Value, isDeclared *verdict, at visit) verdict {
	result := yes
	if n.propertyNames != nil {
		if result = v.check(n.propertyNames, key, at.inner()); result == no && at.isReported {
			v.fault.In(" (its name)").InField(v.name(key))
		}
	}
	for i := 0; i < len(n.patternProperties) && result != no; i++ {
		p := n.patternProperties[i]
		if !v.budget.Spend(visitSteps) {
			return v.refuse(at, func() string { return "not checked" })
		}
		matches := v.match(p.pattern, v.text(key))
		*isDeclared, result = max(*isDeclared, matches), min(result, v.checkIf(matches, p.node, key, value, at))
	}
	if n.additionalProperties != nil && result != no {
		result = min(result, v.checkIf(isDeclared.negated(), n.additionalProperties, key, value, at))
	}
	return result
}

func (v *validator) checkWithUnevaluated(n *node, x jsontext.Value, outer visit) verdict {
	at, guesses := v.pushMarks(outer, x), v.guesses
	result := v.checkKeywords(n, x, at)
	if v.guesses > guesses {
		result = min(result, maybe) // some of the marks may be wrong
	}
	for i, item := range x.Items() {
		if result != no && !v.wasEvaluated(at, i) {
			result = min(result, v.checkItem(n.unevaluatedItems, i, item, at))
		}
	}
	i := 0
	for key, value := range x.Pairs() {
		if result != no && !v.wasEvaluated(at, i) {
			result = min(result, v.checkMember(n.unevaluatedProperties, key, value, at))
		}
		i++
	}
	v.popMarks(at, outer, result)
	return result
}

// try checks a schema that x need not match. Its marks count only if x does.
func (v *validator) try(n *node, x jsontext.Value, outer visit) verdict {
	if outer.marksEnd == 0 || v.budget.Err() != nil {
		return v.check(n, x, visit{})
	}
	at := v.pushMarks(visit{}, x)
	result := v.check(n, x, at)
	v.popMarks(at, outer, result)
	return result
}

func (v *validator) checkAlternatives(alternatives []*node, isOneOf bool, x jsontext.Value, at visit) verdict {
	// Often only one alternative is for this type of value. Then its fault says the most.
	v.budget.Spend(len(alternatives) / 2)
	t := typeOf(x)
	isForType := func(n *node) bool { return n.excluded&t == 0 }
	if i := slices.IndexFunc(alternatives, isForType); i >= 0 && !slices.ContainsFunc(alternatives[i+1:], isForType) {
		return v.check(alternatives[i], x, at)
	}
	var matches [yes + 1]int
	for _, n := range alternatives {
		if matches[v.try(n, x, at)]++; matches[yes] > 0 && !isOneOf && at.marksEnd == 0 || v.budget.Err() != nil {
			break
		}
	}
	switch {
	case isOneOf && matches[yes] > 1:
		return v.refuse(at, func() string {
			return fmt.Sprintf(`the value matches %d alternatives of "oneOf", and must match one`, matches[yes])
		})
	case matches[yes] > 0 && (!isOneOf || matches[maybe] == 0):
		return yes
	case matches[maybe] > 0:
		return maybe
	}
	return v.refuse(at, func() string {
		return fmt.Sprintf("the value is %s that matches none of the alternatives", describe(x))
	})
}

func (v *validator) checkCondition(n *node, x jsontext.Value, at visit) verdict {
	then, orElse := orAlways(n.then), orAlways(n.orElse)
	switch v.try(n.condition, x, at) {
	case yes:
		return v.check(then, x, at)
	case no:
		return v.check(orElse, x, at)
	}
	first, second := v.try(then, x, at), v.try(orElse, x, at)
	if first != second {
		return maybe
	}
	if first == no {
		return v.refuse(at, func() string { return `the value matches neither "then" nor "else"` })
	}
	return first
}

func orAlways(n *node) *node {
	if n == nil {
		return always
	}
	return n
}

func (v *validator) checkDynamic(d *dynamicReference, x jsontext.Value, at visit) verdict {
	if !v.tracksScope {
		// The target may evaluate anything.
		for i := at.marksStart; i < at.marksEnd; i++ {
			v.marks[i] = ^uint64(0)
		}
		v.guesses++
		return maybe
	}
	for _, r := range v.scope {
		if target := d.targets[r]; v.budget.Spend(1) && target != nil {
			return v.check(target, x, at)
		}
	}
	return v.check(d.fallback, x, at)
}
