package config

import (
	"slices"
	"strings"
)

// The last words of names that users give to times and to sizes.
var (
	timeWords = strings.Fields("ms millis milliseconds s sec secs second seconds mins minute minutes h hr hrs hour hours d day days week weeks time period")
	sizeWords = strings.Fields("byte bytes kb mb gb tb kib mib gib tib size")
)

// cutUnit splits a name before its last word. baseUnit is "ms" if that word stands for a time,
// "bytes" if it stands for a size, and otherwise "".
func cutUnit(name string) (stem, word, baseUnit string) {
	at := strings.LastIndexAny(name, "._-") + 1
	stem, word = name[:at], strings.ToLower(name[at:])
	switch {
	case slices.Contains(timeWords, word):
		baseUnit = "ms"
	case slices.Contains(sizeWords, word):
		baseUnit = "bytes"
	}
	return stem, word, baseUnit
}

// Nearest returns the name of the setting that is most similar to an unknown name, for an error
// message. It returns "" if no setting of the scope has a similar name. It never returns a size for
// a time, or a time for a size.
func Nearest(scope Scope, name string) string {
	stem, _, baseUnit := cutUnit(name)
	var names []string
	for _, k := range All(scope) {
		if _, _, other := cutUnit(k.Name); baseUnit == "" || other == "" || other == baseUnit {
			names = append(names, k.Name)
		}
	}
	forms := []string{name}
	if baseUnit != "" {
		forms = append(forms, stem+baseUnit)
	}
	for _, form := range forms {
		// Many settings of brokers are those of topics with "log." before them.
		for _, other := range []string{strings.TrimPrefix(form, "log."), "log." + form} {
			if slices.Contains(names, other) {
				return other
			}
		}
		if nearest := NearestOf(names, form, 2); nearest != "" {
			return nearest
		}
	}
	return NearestOf(names, name, len(name)/3+1)
}

// UnitClause returns the words that follow a result of [Nearest] whose unit is not that of the
// unknown name, or "". A user who turns retention.hours=24 into retention.ms=24 loses records.
func UnitClause(unknown, nearest string) string {
	_, given, givenBase := cutUnit(unknown)
	_, unit, base := cutUnit(nearest)
	switch {
	case givenBase == "" || given == unit || unit != base:
		return ""
	case unit == "ms":
		return ", which is in milliseconds"
	}
	return ", which is in bytes"
}
