package control

import (
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// The retries of an ordered queue back off from the first to the second of these, in milliseconds.
const (
	orderedRetryDelay    = 1000
	orderedMaxRetryDelay = 60_000
)

// GroupSettings are the settings that are stored for a group.
type GroupSettings struct {
	own map[string]string
	// HasOrderedDefaults says that the group is an ordered queue, in a cluster whose feature level gives these
	// defaults of their own.
	HasOrderedDefaults bool
}

// GroupSettingsOf returns the settings of a group, which need not exist.
func GroupSettingsOf(m *metadata.Image, group string) GroupSettings {
	own := m.Config(metadata.Resource{Type: metadata.ResourceGroup, Name: group})
	return GroupSettings{own, config.IsOrderedQueue(own) && m.IsOpen(metadata.GateOrderedDefaults)}
}

// Text returns the value that is set, or the default of an ordered queue, or else "".
func (g GroupSettings) Text(name string) string {
	if value := strings.TrimSpace(g.own[name]); value != "" {
		return value
	}
	return g.orderedDefault(name)
}

// orderedDefault returns the default of an ordered queue, or "" if that is the one of all groups. The later records of
// a key build on the earlier ones. So a record must outlast an outage of its worker, and must have really happened.
func (g GroupSettings) orderedDefault(name string) string {
	switch {
	case !g.HasOrderedDefaults:
	case name == config.ShareIsolation:
		return config.ReadCommitted
	case name == config.ShareRetryDelay:
		if most, _ := strconv.Atoi(strings.TrimSpace(g.own[config.ShareMaxRetryDelay])); most > 0 { // 0 if it is not set
			return strconv.Itoa(min(orderedRetryDelay, most))
		}
		return strconv.Itoa(orderedRetryDelay)
	case name == config.ShareMaxRetryDelay && g.own[config.ShareRetryDelay] == "": // a delay that is set alone is constant
		return strconv.Itoa(orderedMaxRetryDelay)
	}
	return ""
}
