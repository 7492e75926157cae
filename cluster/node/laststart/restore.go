package laststart

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/node/protection"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// CheckRestore returns an error if this node is less protected than the original of a backup, and not on purpose.
// isSecure says that it has the authority or the certificate of a secure cluster.
func (l *Settings) CheckRestore(original datadir.LastStart, endpoints []sockets.Endpoint, isSecure bool) error {
	if original.IsSecure && !isSecure {
		return errors.New("the backup is of a cluster that was created with --secure: give --secure to the restore too. It makes a new CA, and a new password for the administrator")
	}
	var errs []error
	lacking := lackingSettings(original, l.given)
	for _, own := range l.listeners(endpoints) {
		its, err := compareListener(original, own)
		lacking = append(lacking, its...)
		errs = append(errs, err)
	}
	if lacking != nil {
		slices.Sort(lacking)
		var flags []string
		for _, setting := range slices.Compact(lacking) {
			flags = append(flags, "--set "+escape.Word(setting))
		}
		errs = append(errs, fmt.Errorf("the original had settings that protect records or restrict clients, and this node lacks them. Give these, or other values on purpose: %s", strings.Join(flags, " ")))
	}
	return errors.Join(errs...)
}

// lackingSettings returns the protective settings of a whole node that are not given, as NAME=VALUE.
func lackingSettings(original datadir.LastStart, given map[string]string) (lacking []string) {
	isGiven := func(name string) bool {
		_, ok := given[name]
		return ok
	}
	for name, value := range original.Settings {
		i := slices.IndexFunc(config.Protectives, func(p config.Protective) bool { return slices.Contains(p.Names, name) })
		switch {
		case isGiven(name):
		case name == control.ACLsSetting && original.IsSecure: // the metadata has it
		case strings.HasPrefix(name, protection.ListenerPrefix): // see compareListener
		case i >= 0 && !config.Protectives[i].IsSafer(original.Settings, given):
		case i >= 0 && slices.ContainsFunc(config.Protectives[i].Names, isGiven):
		default:
			lacking = append(lacking, name+"="+value)
		}
	}
	return lacking
}
