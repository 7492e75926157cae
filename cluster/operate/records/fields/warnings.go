package fields

import (
	"fmt"
	"regexp"
)

// quantity matches the words that a user probably means as a time or an amount: -1h, now-1h, 10MB, 20.12.2026.
var quantity = regexp.MustCompile(`(?i)^([+-]?\d|(now|today|yesterday)\b)`)

// Warnings returns a text for each condition that compares texts, although it does not look so.
func (f Filter) Warnings() (warnings []string) {
	for _, c := range f {
		isOrder := c.operator == less || c.operator == atMost || c.operator == greater || c.operator == atLeast
		isText := !c.isNumber && !c.isTime
		if isOrder && isText && !c.isQuoted && quantity.Match(c.operand) {
			warnings = append(warnings, fmt.Sprintf("The condition %s compares texts, since %s is neither a number nor a date. "+
				"Write a time as 2026-12-20T10:00Z, a number without a unit, or a text in double quotes.", c, c.operand))
		}
	}
	return warnings
}
