package declare

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// wholeNumber matches 1000, 1_000, 1000.0, and 1e+03, which is how Helm writes large numbers. It
// does not match 1.000, which is a thousand in some countries.
var wholeNumber = regexp.MustCompile(`^[-+]?\d+((_\d+)*|\.0|(\.\d+)?[eE]\+?\d{1,2})$`)

func parseWhole(text string) (_ int64, ok bool) {
	text = strings.TrimSpace(text)
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, true
	}
	if !wholeNumber.MatchString(text) {
		return 0, false
	}
	n, ok := new(big.Rat).SetString(strings.ReplaceAll(text, "_", ""))
	if !ok || !n.IsInt() || !n.Num().IsInt64() {
		return 0, false
	}
	return n.Num().Int64(), true
}

func parseBool(text string) (value, ok bool) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "yes", "on":
		return true, true
	case "false", "no", "off":
		return false, true
	}
	return false, false
}

// canonicalValue returns one form for all ways to write the value of a setting, so that values of
// files and brokers can be compared. It checks only the type. Names and ranges differ between
// clusters, so the brokers check those.
func canonicalValue(scope config.Scope, name, value string) (string, error) {
	key := config.Lookup(scope, name)
	if key == nil {
		return value, nil
	}
	want := "a whole number"
	switch key.Type {
	case config.Int, config.Short, config.Long:
		number, err := config.WithoutUnit(name, value)
		if err != nil {
			return value, err
		}
		if n, ok := parseWhole(number); ok {
			return strconv.FormatInt(n, 10), nil
		}
	case config.Double:
		if n, err := strconv.ParseFloat(strings.TrimSpace(value), 64); err == nil && !math.IsNaN(n) && !math.IsInf(n, 0) {
			return syntax.FormatCount(n), nil
		}
		want = "a number, such as 0.5"
	case config.Boolean:
		if isOn, ok := parseBool(value); ok {
			return strconv.FormatBool(isOn), nil
		}
		want = "true or false"
	case config.List:
		list := config.SplitList(value)
		if name == cleanupPolicy { // its order means nothing
			slices.Sort(list)
			list = slices.Compact(list)
		}
		return strings.Join(list, ","), nil
	default:
		return strings.TrimSpace(value), nil
	}
	return value, fmt.Errorf("%s: %q: want %s", name, value, want)
}

// quotaKey returns the key that a kind of quota has in files.
func quotaKey(k syntax.QuotaKind) string { return strings.Replace(k.Flag, "-changes", "Changes", 1) }

// parseQuota reads a rate. Rates of bytes have the units of settings, which are converted exactly.
func parseQuota(k syntax.QuotaKind, text string) (float64, error) {
	if !strings.HasSuffix(k.Key, "_byte_rate") {
		return k.Parse(text)
	}
	number, err := config.WithoutUnit("bytes", text)
	if err == nil && wholeNumber.MatchString(number) {
		// A broker stores a float64, so its largest rate is above that of an int64.
		if n, err := strconv.ParseFloat(strings.ReplaceAll(number, "_", ""), 64); err == nil && n > 0 && n == math.Trunc(n) {
			return n, nil
		}
	}
	return 0, fmt.Errorf("%q: want a whole number of bytes a second, such as 500000 or 10MB", text)
}

// formatQuota returns a text from which parseQuota gets the same value.
func formatQuota(k syntax.QuotaKind, value float64) string {
	if parsed, err := parseQuota(k, k.Format(value)); err == nil && parsed == value {
		return k.Format(value)
	}
	return syntax.FormatCount(value)
}
