package control

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// A leader deletes for all replicas, by its own settings. So a node that lacks a long retention, as
// a new one can, must not fall back to the default. The brokers report what they were started with,
// and the cluster keeps the safest value that at least half of them have. That value applies on
// each broker whose start omits the setting. One odd broker of three neither ends the protection,
// nor imposes its value on the others.

// startSettingsKey is the note about a broker that has its [StartSettings].
var startSettingsKey = annotation.StartSettings.Key

// StartSettings has a broker's values of [config.KeptByCluster], each under the first name of its
// property.
type StartSettings struct {
	Given map[string]string `json:"given,omitempty"` // on purpose, at this start
	Kept  map[string]string `json:"kept,omitempty"`  // by the data directory, from an earlier start
	// Safeguards is set once [metadata.GateSafeguards] is open.
	Safeguards *Safeguards `json:"safeguards,omitempty"`
}

// AtStart returns what this broker reports to the controller.
func (s Settings) AtStart() StartSettings {
	out := StartSettings{Given: map[string]string{}, Kept: map[string]string{}}
	for name, p := range config.KeptByCluster {
		switch {
		case s.isGiven(p):
			out.Given[name] = p.Value(s.Static)
		case s.isKeptByNode(p):
			out.Kept[name] = p.Value(s.Static)
		}
	}
	return out
}

func (s Settings) isKeptByNode(p *config.Protective) bool {
	return slices.ContainsFunc(p.Names, func(name string) bool { return slices.Contains(s.Kept, name) })
}

// isGiven reports whether this start decides a property on purpose. It does not if the node keeps
// the retention in one unit, and was given a shorter one in another unit as before.
func (s Settings) isGiven(p *config.Protective) bool {
	return !s.isKeptByNode(p) && slices.ContainsFunc(p.Names, func(name string) bool {
		_, ok := s.Static[name]
		return ok
	})
}

// keptValue returns the value that the cluster keeps for a setting. In place of one that cannot be
// read, it returns a value with which nothing is deleted.
func keptValue(m *metadata.Image, name string) (value string, ok bool) {
	if _, ok := m.Config(wholeCluster)[metadata.KeptPrefix+name]; !ok {
		return "", false
	}
	value, err := annotation.KeptSetting.ReadAt(m, annotation.Place{Key: metadata.KeptPrefix + name})
	if err != nil {
		return safestValues[name], true
	}
	return value, true
}

// safestValues has the value that deletes least, for each setting of [config.KeptByCluster].
var safestValues = map[string]string{
	"log.retention.ms":                  "-1",
	"log.cleanup.policy":                "",
	"log.cleaner.delete.retention.ms":   centuryMs,
	"log.cleaner.min.compaction.lag.ms": centuryMs,
	"offsets.retention.minutes":         centuryMinutes,
	"producer.id.expiration.ms":         highestInt,
	"transactional.id.expiration.ms":    highestInt,
	"delete.topic.enable":               "false",
	config.BucketWindow:                 centuryMs,
}

// A century still fits into a time.Duration.
const centuryMs, centuryMinutes, highestInt = "3153600000000", "52560000", "2147483647"

// clusterValue returns the value that the cluster keeps for a property, or else the default.
func clusterValue(m *metadata.Image, p *config.Protective) string {
	if value, ok := keptValue(m, p.Names[0]); ok {
		return value
	}
	return p.Value(nil)
}

// inherited returns the cluster's value of a setting, if that replaces the one of this start.
func (s Settings) inherited(m *metadata.Image, name string) (value string, ok bool) {
	p := config.KeptByCluster[name]
	if p == nil || s.isGiven(p) {
		return "", false
	}
	value, ok = keptValue(m, name)
	return value, ok && p.CompareSafety(value, p.Value(s.Static)) > 0
}

// startValue returns the value of a setting that this start was given, keeps or inherits.
func (s Settings) startValue(m *metadata.Image, name string) (value string, ok bool) {
	if value, ok = s.inherited(m, name); ok {
		return value, true
	}
	value, ok = s.Static[name]
	return value, ok
}

// NoteStartSettings plans the note of a broker's settings, and the values that the cluster keeps
// from then on. It plans nothing for a process that another one has replaced.
func NoteStartSettings(m *metadata.Image, id wire.BrokerID, epoch wire.BrokerEpoch, reported StartSettings) []metadata.Record {
	if b := m.Broker(id); b == nil || b.Epoch != epoch {
		return nil
	}
	if isUnreadable(m, id, startSettingsKey) {
		return nil
	}
	all := []StartSettings{reported}
	areAllKnown := annotation.KeptSetting.Unreadable(m) == nil
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		if b.Broker != id {
			s, err := startSettingsNotes.Read(m, brokerNotes(b.Broker).Name)
			areAllKnown = areAllKnown && err == nil
			all = append(all, s)
		}
		return true
	})

	var records []metadata.Record
	text, _ := json.Marshal(reported) // it has only texts
	switch {
	case len(reported.Given)+len(reported.Kept) == 0 && reported.Safeguards == nil:
		records = removeNote(m, id, startSettingsKey)
	case string(text) != m.Config(brokerNotes(id))[startSettingsKey]:
		records = append(records, &metadata.ConfigRecord{Resource: brokerNotes(id), Name: startSettingsKey, Value: new(string(text))})
	}
	if !areAllKnown {
		return records // a vote without some values could shorten the retention
	}
	for _, name := range slices.Sorted(maps.Keys(config.KeptByCluster)) {
		p := config.KeptByCluster[name]
		present := clusterValue(m, p)
		switch next := valueToKeep(p, present, all); next {
		case present:
		case p.Value(nil):
			records = append(records, &metadata.ConfigRecord{Resource: wholeCluster, Name: metadata.KeptPrefix + name})
		default:
			records = append(records, &metadata.ConfigRecord{Resource: wholeCluster, Name: metadata.KeptPrefix + name, Value: &next})
		}
	}
	return records
}

// valueToKeep returns the safest value that at least half of the brokers reach, or the default if
// that is as safe. A broker that omits the setting has the present value, so the value outlives all
// the nodes that were given it.
func valueToKeep(p *config.Protective, present string, brokers []StartSettings) string {
	if median := reachedByHalf(p, present, brokers); p.CompareSafety(median, p.Value(nil)) > 0 {
		return median
	}
	return p.Value(nil)
}

// SharedBucketWindow returns the longest window of the backup that at least half of the brokers have, in milliseconds.
// That may be below the default. It returns 0 while brokers do not report their settings.
func (s Settings) SharedBucketWindow(m *metadata.Image) int64 {
	var all []StartSettings
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		reported, _ := startSettingsNotes.Read(m, brokerNotes(b.Broker).Name) // after an error, the cluster's value counts
		all = append(all, reported)
		return true
	})
	if len(all) == 0 {
		return 0
	}
	p := config.KeptByCluster[config.BucketWindow]
	ms, err := strconv.ParseInt(reachedByHalf(p, clusterValue(m, p), all), 10, 64)
	if err != nil {
		return mustInt(clusterValue(m, p))
	}
	return ms
}

func reachedByHalf(p *config.Protective, present string, brokers []StartSettings) string {
	var values []string
	for _, s := range brokers {
		given, isGiven := s.Given[p.Names[0]]
		kept, isKept := s.Kept[p.Names[0]]
		switch {
		case isGiven:
			values = append(values, given)
		case isKept && p.CompareSafety(kept, present) > 0:
			values = append(values, kept)
		default:
			values = append(values, present)
		}
	}
	slices.SortFunc(values, p.CompareSafety)
	return values[len(values)/2]
}

// Omitted returns the names of the protective settings that this start omits, and that are in force
// all the same. A new node would get those in byCluster, and would lack those in byNode.
func (s Settings) Omitted(m *metadata.Image) (byCluster, byNode []string) {
	isSetForAll := func(name string) bool {
		_, ok := m.Config(allBrokers)[name]
		return ok
	}
	for i := range config.Protectives {
		p := &config.Protectives[i]
		name := p.Names[0]
		_, isInherited := s.inherited(m, name)
		founded, isFounded := Founded(m, name)
		switch {
		case slices.ContainsFunc(p.Names, isSetForAll): // that overrides the start
		case isInherited:
			byCluster = append(byCluster, name)
		case !s.isKeptByNode(p):
		case isFounded && !p.IsSafer(s.Static, map[string]string{name: founded}): // the default is as safe
		case p.CompareSafety(clusterValue(m, p), p.Value(s.Static)) >= 0:
			byCluster = append(byCluster, name)
		default:
			byNode = append(byNode, name)
		}
	}
	return byCluster, byNode
}
