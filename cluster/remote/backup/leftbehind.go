package backup

import (
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// isOfPlace reports whether a setting says where a node is or how it was founded, which a restore decides anew.
func isOfPlace(name string) bool {
	prefixes := []string{"cluster.bucket.", "cluster.restore.", "cluster.pod.", "cluster.secret", "cluster.admin.", "cluster.authority."}
	return strings.HasSuffix(name, ".listener") || strings.HasSuffix(name, "listeners") ||
		slices.Contains([]string{"data.dir", "broker.id", "node.id", "cluster.seeds"}, name) ||
		slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// nodeSettingNames returns the names of the settings that the portable records lack: those of this node's start, and those of
// single brokers. Their values may be secrets.
func nodeSettingNames(s control.Settings, m *metadata.Image) []string {
	names := slices.Collect(maps.Keys(s.Static))
	for _, broker := range m.ConfigResources(metadata.ResourceBroker) {
		if broker != "" {
			names = slices.AppendSeq(names, maps.Keys(m.Config(metadata.Resource{Type: metadata.ResourceBroker, Name: broker})))
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), isOfPlace)
}

// settingsLeftBehind returns the names of the original's settings that neither the point nor a start gives.
func settingsLeftBehind(c *Content, given map[string]string) []string {
	isLeft := map[string]bool{}
	for _, name := range slices.AppendSeq(slices.Clone(c.NodeSettings), maps.Keys(c.Protection.Settings)) {
		if _, isGiven := given[name]; !isGiven {
			isLeft[name] = true
		}
	}
	for _, r := range c.Records {
		if r, ok := r.(*metadata.ConfigRecord); ok && r.Resource.Type == metadata.ResourceBroker {
			delete(isLeft, r.Name)
		}
	}
	if c.Protection.IsSecure { // so is the restored cluster, whose metadata has this setting
		delete(isLeft, control.ACLsSetting)
	}
	return slices.Sorted(maps.Keys(isLeft))
}
