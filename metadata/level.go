package metadata

import (
	"fmt"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// VersionFeature is the name of kraftgo's own feature. Its finalised level is the level of the
// metadata: it says which records and fields may be written. During an upgrade, some brokers still
// run an older program, which would have to stop at a record that it does not know. So an operator
// raises the level only when all brokers run a program that knows the new level.
const VersionFeature = "kraftgo.version"

// MaxLevel is the highest level of [VersionFeature] that this program knows. The finalised level of
// a cluster may be lower: [Image.Level] returns it. All record types and fields that one release
// adds need the same level. So only the first addition after a release raises MaxLevel, by one.
const MaxLevel int16 = 8

// MinLevel is the level of the previous release, and the lowest one at which this program serves. The metadata of a lower
// level is read, and migrated before anything else happens.
const MinLevel int16 = 7

// NeedsMigration reports whether the metadata is of a level below [MinLevel].
func (m *Image) NeedsMigration() bool { return m.Level() > 0 && m.Level() < MinLevel }

// releases are the releases that introduced the levels, from level 1 on. The record that finalises
// a level contains the release that introduced it. So a program that is too old for the level can
// name this release in its error, as the one to install.
var releases = []string{"0.1", "0.2", "0.3", "0.4", "0.5", "0.6", "0.7", "0.8"}

// Release returns the release that introduced a level; "" for a level that this program does not
// know.
func Release(level int16) string {
	if level < 1 || int(level) > len(releases) {
		return ""
	}
	return releases[level-1]
}

// scopeOfResource has the resource types whose keys can be settings.
var scopeOfResource = map[ResourceType]config.Scope{
	ResourceTopic:         config.Topic,
	ResourceBroker:        config.Broker,
	ResourceCluster:       config.Broker,
	ResourceGroup:         config.Group,
	ResourceClientMetrics: config.ClientMetrics,
}

// SettingsScope returns the scope of the settings that a resource can have. ok is false if it has
// only annotations.
func (t ResourceType) SettingsScope() (scope config.Scope, ok bool) {
	scope, ok = scopeOfResource[t]
	return scope, ok
}

// LevelOf returns the lowest level at which a record may be written.
func LevelOf(r Record) int16 {
	if c, ok := r.(*ConfigRecord); ok {
		if scope, ok := c.Resource.Type.SettingsScope(); ok {
			return max(MinLevel, config.LevelOf(scope, c.Name))
		}
	}
	return MinLevel
}

// LevelTooLowError is the type of the error of a change that needs a higher level of
// [VersionFeature] than the finalised one.
type LevelTooLowError struct{ Needs, Finalized int16 }

// Error returns the two levels, the release that all brokers need, and the command that raises the
// finalised level.
func (e *LevelTooLowError) Error() string {
	return fmt.Sprintf("this needs level %d of the feature %s, and the cluster has finalised level %d: when all brokers run %s, run 'kraftgo cluster upgrade finalize'", e.Needs, VersionFeature, e.Finalized, programFrom(Release(e.Needs)))
}

// programFrom returns a text such as "kraftgo 0.2 or newer", for errors that say what to install.
// The release is "" if it is not known.
func programFrom(release string) string {
	if release == "" {
		return "a newer kraftgo"
	}
	return "kraftgo " + release + " or newer"
}

// CheckLevel returns a [*LevelTooLowError] if one of the records may not be written yet. The
// parameter m is the image to which the records will be applied, in their order. A record that
// raises the level does so for the records after it. While no level is finalised, the cluster is
// being founded, and every record may be written.
func CheckLevel(m *Image, records []Record) error {
	finalized := m.Level()
	for _, r := range records {
		if f, ok := r.(*Feature); ok && f.Name == VersionFeature {
			finalized = f.Level
		}
		if needs := LevelOf(r); finalized > 0 && needs > finalized {
			return &LevelTooLowError{needs, finalized}
		}
	}
	return nil
}

// checkLevelIsKnown returns an error if this program does not know the finalised level. The error
// names the release to install, which the caller has read together with the level.
func checkLevelIsKnown(level int16, release string) error {
	if level <= MaxLevel {
		return nil
	}
	return fmt.Errorf("%w: the cluster has finalised level %d of the feature %s, this kraftgo knows levels up to %d: install %s on this node", ErrUnknownRecord, level, VersionFeature, MaxLevel, programFrom(release))
}

// Level returns the finalised level of [VersionFeature]; 0 before the cluster was founded.
func (m *Image) Level() int16 { return m.features[VersionFeature] }

// featureRecord returns the record that finalises a feature at its present level.
func featureRecord(m *Image, name string) *Feature {
	r := &Feature{Name: name, Level: m.features[name]}
	if name == VersionFeature {
		r.Release = m.release
	}
	return r
}

// FeatureRange is the range of levels of a feature that a broker supports, both ends included.
// Level 0 means that the feature is off.
type FeatureRange struct {
	Name string `json:"Name"`
	Min  int16  `json:"Min"`
	Max  int16  `json:"Max"`
}

// Supports returns the levels of a feature that the broker supports. If the broker's registration
// does not list the feature, only level 0 is supported.
func (g *RegisterBroker) Supports(name string) FeatureRange {
	for _, f := range g.Features {
		if f.Name == name {
			return f
		}
	}
	return FeatureRange{Name: name}
}

func appendFeatures(b []byte, list []FeatureRange) []byte {
	b = wire.AppendArrayLength(b, len(list), true)
	for _, f := range list {
		b = wire.AppendInt16(wire.AppendInt16(wire.AppendString(b, f.Name, true), f.Min), f.Max)
	}
	return b
}

func readFeatures(r *wire.Reader) []FeatureRange {
	var out []FeatureRange
	for n := r.ArrayLength(true, false, 5); n > 0 && r.Err() == nil; n-- {
		out = append(out, FeatureRange{r.String(true), r.Int16(), r.Int16()})
	}
	return out
}
