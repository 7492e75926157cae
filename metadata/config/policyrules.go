package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Rule has the values that the topic policy allows for one topic setting.
type Rule struct {
	Key    *Key
	Text   string // as the operator has written it
	words  []string
	ranges []numberRange
}

type numberRange struct{ min, max float64 }

// ParseRules reads the value of [PolicyConfigs].
func ParseRules(text string) (rules []Rule, _ error) {
	for _, element := range SplitList(text) {
		rule, err := parseRule(element)
		if err != nil {
			return nil, fmt.Errorf("rule %.200q: %w", element, err)
		}
		if slices.ContainsFunc(rules, func(r Rule) bool { return r.Key == rule.Key }) {
			return nil, fmt.Errorf("%s has two rules: write one, with | between the allowed values", rule.Key.Name)
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

func parseRule(text string) (Rule, error) {
	name, allowed, hasValues := strings.Cut(text, "=")
	name = strings.TrimSpace(name)
	r := Rule{Key: Lookup(Topic, name), Text: text}
	switch {
	case !hasValues || strings.ContainsAny(name, "<>!"):
		return r, errors.New("want NAME=VALUE or NAME=MIN..MAX, with | between alternatives and commas between rules")
	case r.Key == nil && Nearest(Topic, name) != "":
		return r, fmt.Errorf("there is no such topic setting (did you mean %s?)", Nearest(Topic, name))
	case r.Key == nil:
		return r, errors.New("there is no such topic setting; 'kraftgo config reference' lists them")
	case r.Key.NamesReplicas():
		return r, errors.New("reassignments need this setting, so it can have no rule")
	}
	for choice := range strings.SplitSeq(allowed, "|") {
		if err := r.add(strings.TrimSpace(choice)); err != nil {
			return r, err
		}
	}
	return r, nil
}

func (r *Rule) isNumeric() bool { return slices.Contains([]Type{Int, Short, Long, Double}, r.Key.Type) }

// add allows a value or a range.
func (r *Rule) add(choice string) error {
	if choice == "" {
		return errors.New("a value is missing")
	}
	if !r.isNumeric() {
		r.words = append(r.words, r.Key.Canonical(choice))
		return r.Key.Check(choice)
	}
	from, to, isRange := strings.Cut(choice, "..")
	if !isRange {
		to = from
	}
	low, err := r.parseBound(from, math.Inf(-1))
	if err != nil {
		return err
	}
	high, err := r.parseBound(to, math.Inf(1))
	if err != nil {
		return err
	}
	if low > high {
		return errors.New("the lower bound must come first; a retention of -1 is the highest")
	}
	r.ranges = append(r.ranges, numberRange{low, high})
	return nil
}

func (r *Rule) parseBound(text string, ifOpen float64) (float64, error) {
	if strings.TrimSpace(text) == "" {
		return ifOpen, nil
	}
	text, err := WithoutUnit(r.Key.Name, text)
	if err != nil {
		return 0, err
	}
	if err := r.Key.Check(text); err != nil {
		return 0, fmt.Errorf("%w (a range is MIN..MAX)", err)
	}
	return r.number(text), nil
}

func (r *Rule) number(value string) float64 {
	n, _ := strconv.ParseFloat(strings.TrimSpace(value), 64) // Key.Check reports the error
	if n < 0 && strings.Contains(r.Key.Name, "retention.") {
		return math.Inf(1) // there is no limit
	}
	return n
}

// Allows reports whether the rule allows a value that [Key.Check] has accepted. A list needs at least one element,
// and each must be allowed.
func (r *Rule) Allows(value string) bool {
	if r.isNumeric() {
		n := r.number(value)
		return slices.ContainsFunc(r.ranges, func(in numberRange) bool { return in.min <= n && n <= in.max })
	}
	elements := SplitList(r.Key.Canonical(value))
	return len(elements) > 0 && !slices.ContainsFunc(elements, func(e string) bool { return !slices.Contains(r.words, e) })
}
