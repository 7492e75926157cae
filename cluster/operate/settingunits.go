package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// This file keeps a limit in the wrong unit from deleting records.

// ParseSettingChange returns the change to a value as a user has written it, with or without a unit.
func ParseSettingChange(name, text string) (SettingChange, error) {
	value, err := config.WithoutUnit(name, text)
	return SettingChange{Name: name, Value: &value, HasUnit: value != text}, err
}

// Text returns the value of a change for [ParseSettingChange]. It has a unit only where that confirms the value.
func (s SettingChange) Text() string {
	if s.HasUnit && s.doubt() != "" {
		return s.withOwnUnit()
	}
	return *s.Value
}

func (s SettingChange) withOwnUnit() string {
	if strings.HasSuffix(s.Name, ".bytes") {
		return strings.TrimSpace(*s.Value) + "B"
	}
	return strings.TrimSpace(*s.Value) + "ms"
}

// doubt returns why the value of a change is probably in another unit, or "".
func (s SettingChange) doubt() string {
	k := cmp.Or(config.Lookup(config.Topic, s.Name), config.Lookup(config.Broker, s.Name))
	if k == nil || s.Value == nil {
		return ""
	}
	return doubtUnit(k, *s.Value)
}

// CheckUnits refuses a value without a unit that is probably meant in a larger one, if it lets the brokers
// delete more records than now. A topic without a name stands for a new one.
func (c *Client) CheckUnits(ctx context.Context, r Resource, changes ...SettingChange) error {
	isDoubtful := func(s SettingChange) bool { return !s.HasUnit && s.doubt() != "" }
	if !slices.ContainsFunc(changes, isDoubtful) {
		return nil
	}
	var refusals []error
	for _, loss := range c.findLosses(ctx, r, changes) {
		if isDoubtful(loss.SettingChange) {
			refusals = append(refusals, Refuse("%s. It is refused, since it can delete records. If you mean it, write %s", loss.doubt(), loss.withOwnUnit()))
		}
	}
	return errors.Join(refusals...)
}

// doubtUnit returns a warning if a limit is so low that it was probably meant in a larger unit, or "".
func doubtUnit(k *config.Key, value string) string {
	const secondsPerDay, millisPerMinute = 86_400, 60_000
	n, err := strconv.ParseInt(k.Canonical(value), 10, 64)
	name := lossSettingOf(k)
	switch {
	case err != nil || n < 0 || name == "":
	case strings.HasPrefix(name, "local."): // the bucket keeps these records
	case n == 0 && strings.HasPrefix(name, "retention."):
		return k.Name + "=0 lets the brokers delete all records; -1 stands for no limit"
	case n == 0:
	case name == "retention.bytes" && n < 1e6:
		return fmt.Sprintf("%s=%d is only %s for each partition; a size may have a unit, as in %[2]dMB", k.Name, n, plural.Count(n, "byte"))
	case name == "retention.bytes":
	case n < millisPerMinute:
		return fmt.Sprintf("%s=%d is only %s, after which records can be deleted; a time may have a unit, as in 7d", k.Name, n, plural.Count(n, "millisecond"))
	case n%secondsPerDay == 0 && n%millisPerMinute != 0: // round in seconds, and not in milliseconds
		return fmt.Sprintf("%s=%d is in milliseconds, and so only %s; for so many seconds write %dd", k.Name, n, config.Milliseconds(n), n/secondsPerDay)
	}
	return ""
}
