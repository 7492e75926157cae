package health

import (
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// assessOmittedSettings adds a note for each setting that is in force although starts omit it.
func (h *Health) assessOmittedSettings(s *operate.Survey) {
	for _, p := range config.Protectives {
		name := p.Names[0]
		next := "start all nodes with the value that you want"
		if config.Lookup(config.Broker, name).Dynamic != config.ReadOnly {
			next += ", or set it for all brokers with 'kraftgo config set'"
		}
		note := func(list string, kind operate.ProblemKind, severity operate.Severity, why string) {
			ids := slices.DeleteFunc(slices.Sorted(maps.Keys(s.ProtectiveSettings)), func(id int32) bool {
				return !slices.Contains(strings.Split(s.ProtectiveSettings[id][list], ","), name)
			})
			if len(ids) > 0 {
				h.Notes = append(h.Notes, operate.Problem{Kind: kind, Severity: severity, Broker: operate.NoBroker, Next: next,
					Text: "these brokers were started without " + name + ", and keep an earlier value: " + operate.FormatIDs(ids),
					Why:  describeValues(p.Names, s.ProtectiveSettings[ids[0]]) + why})
			}
		}
		note(config.OmittedKeptByNode, operate.SettingKeptByNode, operate.Warning, " is only in their data directories, so a node with a new one would have the default")
		note(config.OmittedKeptByCluster, operate.SettingKeptByCluster, operate.Note, " is kept by the cluster, also for new nodes")
	}
}
