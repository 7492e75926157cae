package config

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
)

var (
	timeUnits = map[string]int64{"ms": 1, "s": 1e3, "m": 6e4, "min": 6e4, "h": 36e5, "d": 864e5, "w": 7 * 864e5} // in milliseconds
	sizeUnits = map[string]int64{"b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12,
		"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
		"ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40} // as Kubernetes writes them
	// timeSuffixes are the endings of the names of settings that are times, with their units.
	timeSuffixes = map[string]string{".ms": "ms", ".seconds": "s", ".minutes": "m", ".hours": "h"}
	// sizeName matches the names of settings that are bytes, or bytes per second.
	sizeName = regexp.MustCompile(`\bbytes\b|\.buffer\.size$|\.(throttled|rebuild)\.rate$`)

	amountsWithUnits = regexp.MustCompile(`^(\d+(\.\d+)? *[a-zA-Z]+ *)+$`)
	amountWithUnit   = regexp.MustCompile(`([\d.]+) *([a-zA-Z]+)`)
)

// WithoutUnit returns the value of a setting as brokers take it. If the setting is a time or a size,
// and the value has a unit, as in 7d, 1h30m or 10GB, that is a number in the setting's own unit.
// Any other value stays as it is.
func WithoutUnit(name, value string) (string, error) {
	units, own, examples := map[string]int64(nil), "b", "500MB or 1GiB"
	if sizeName.MatchString(name) {
		units = sizeUnits
	}
	for suffix, unit := range timeSuffixes {
		if strings.HasSuffix(name, suffix) {
			units, own, examples = timeUnits, unit, "500ms, 30s, 5m, 12h, 7d or 2w"
		}
	}
	if units == nil || !amountsWithUnits.MatchString(strings.TrimSpace(value)) {
		return value, nil
	}
	sum := new(big.Rat)
	for _, part := range amountWithUnit.FindAllStringSubmatch(value, -1) {
		factor, isKnown := units[strings.ToLower(part[2])]
		if !isKnown || own != "b" && part[2] == "M" { // some write M for months
			return "", fmt.Errorf("%s=%s: %q is no unit of this setting; want a number, or such as %s", name, value, part[2], examples)
		}
		amount, _ := new(big.Rat).SetString(part[1]) // the expression has checked it
		sum.Add(sum, amount.Mul(amount, big.NewRat(factor, units[own])))
	}
	if !sum.IsInt() {
		return "", fmt.Errorf("%s=%s: want a whole number of the setting's own unit, which is %s", name, value, own)
	}
	return sum.Num().String(), nil
}

// BytesPerUnit returns the size of a unit in lower case, such as mib; 0: there is no such unit.
func BytesPerUnit(unit string) int64 { return sizeUnits[unit] }
