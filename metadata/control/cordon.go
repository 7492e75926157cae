package control

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// Cordoned reports whether a broker gets no new replicas (KIP-1066). This is so if all log
// directories of the broker are listed in cordoned.log.dirs, or if the list has an asterisk. A
// value of this setting that was set while the broker runs takes precedence over the value in the
// broker's configuration file. A cordoned broker keeps its replicas and its leaderships.
func Cordoned(m *metadata.Image, b *metadata.BrokerInfo) bool {
	if len(b.LogPaths) == 0 {
		return CordonedDirectory(m, b, "")
	}
	return !slices.ContainsFunc(b.LogPaths, func(path string) bool { return !CordonedDirectory(m, b, path) })
}

// CordonedDirectory reports whether one log directory of a broker gets no new replicas.
func CordonedDirectory(m *metadata.Image, b *metadata.BrokerInfo, path string) bool {
	value := b.Cordoned
	if v, ok := m.Config(ownResource(b.Broker))[config.CordonedLogDirs]; ok {
		value = v
	}
	list := config.SplitList(value)
	return slices.Contains(list, "*") || slices.Contains(list, path)
}

// CheckCordonedLogDirs returns what is wrong with a value of cordoned.log.dirs, or "" if it is
// valid. The parameter paths has the log directories of the broker.
func CheckCordonedLogDirs(value string, paths []string) string {
	list := strings.Split(value, ",")
	for i := range list {
		list[i] = strings.TrimSpace(list[i])
	}
	sorted := slices.Sorted(slices.Values(list))
	if len(slices.Compact(sorted)) < len(list) {
		return "Configuration '" + config.CordonedLogDirs + "' values must not be duplicated."
	}
	list = config.SplitList(value)
	if slices.Contains(list, "*") {
		if len(list) > 1 {
			return "When " + config.CordonedLogDirs + " is set to *, it must not contain other values"
		}
		return ""
	}
	missing := slices.DeleteFunc(list, func(path string) bool { return slices.Contains(paths, path) })
	if len(missing) > 0 {
		return "All entries in " + config.CordonedLogDirs + " must be present in log.dirs or log.dir. Missing entries : " + strings.Join(missing, ", ")
	}
	return ""
}

// checkCordonedSetting refuses an invalid value of cordoned.log.dirs. The parameter broker is the
// id of the broker for which it is set, as text.
func checkCordonedSetting(m *metadata.Image, broker, value string) *Refusal {
	id, err := strconv.ParseInt(broker, 10, 32)
	b := m.Broker(wire.BrokerID(id))
	if err != nil || b == nil {
		return refuse(wire.ErrInvalidRequest, "No broker with id %s is registered.", broker)
	}
	if why := CheckCordonedLogDirs(value, b.LogPaths); why != "" {
		return refuse(wire.ErrInvalidRequest, "%s", why)
	}
	return nil
}
