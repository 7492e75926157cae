package node

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// Config is cluster.Config, which describes the fields. That type is converted to this one, so the
// compiler keeps the two the same.
type Config struct {
	Data            string
	Found           bool
	Join            bool
	Temporary       bool
	Secure          bool
	RequireSecure   bool
	AdminPassword   string
	Authority       []byte
	ClusterID       string
	Users           []User
	OwnNames        []string
	OpensRegistry   bool
	Unattended      bool
	Readmit         bool
	Rejoin          bool
	ReplaceIfCopied bool
	Replace         bool
	Seeds           []string
	Secret          []byte
	Expect          string
	Settings        map[string]string
	Flags           string
	Build           buildinfo.Build
	Log             *slog.Logger
	LogLevel        *slog.LevelVar
}

// User is cluster.User.
type User struct{ Name, Password, Mechanism string }

// UnknownSettingError is cluster.UnknownSettingError.
type UnknownSettingError struct{ Name, Nearest string }

// Error names the setting, and the one that was probably meant.
func (e *UnknownSettingError) Error() string {
	if e.Nearest == "" {
		return fmt.Sprintf("unknown setting %q; 'kraftgo config reference' lists all", e.Name)
	}
	return fmt.Sprintf("unknown setting %q; did you mean %q%s? ('kraftgo config reference' lists all)", e.Name, e.Nearest, config.UnitClause(e.Name, e.Nearest))
}

// CheckSettings implements cluster.CheckSettings.
func CheckSettings(settings map[string]string) (notes []string, err error) {
	var errs []error
	ignored := map[string][]string{} // names of settings, by the reason why they have no effect
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		k := config.Lookup(config.Broker, name)
		if k == nil {
			if reason := config.IgnoredNameReason(name); reason != "" {
				ignored[reason] = append(ignored[reason], name)
				continue
			}
			errs = append(errs, &UnknownSettingError{name, config.Nearest(config.Broker, name)})
			continue
		}
		if err := k.CheckFileValue(settings[name]); err != nil {
			errs = append(errs, err)
			continue
		}
		if reason := k.WhyNoEffect(settings[name]); reason != "" {
			ignored[reason] = append(ignored[reason], name)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(ignored)) {
		notes = append(notes, strings.Join(ignored[reason], ", ")+": "+reason)
	}
	if id, ok := settings["node.id"]; ok {
		if b, both := settings["broker.id"]; both && b != id {
			errs = append(errs, fmt.Errorf("node.id=%s and broker.id=%s: both set the id of the broker, give only one", id, b))
		}
	}
	return notes, errors.Join(errs...)
}
