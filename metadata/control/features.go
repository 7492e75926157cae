package control

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// metadataVersion is Kafka's feature for the format of its metadata. kraftgo has a format of its
// own, and uses the level only to show clients and tools to which Kafka version this kraftgo
// corresponds.
const metadataVersion = "metadata.version"

// TransactionVersion is Kafka's feature for the protocol of transactions. With level 2, clients use
// a new producer epoch for each transaction (KIP-890).
const TransactionVersion = "transaction.version"

const highestTransactionVersion = 2

// GroupVersion is Kafka's feature for the protocol of groups. With level 1, consumers can use that of
// KIP-848.
const GroupVersion = "group.version"

// ShareVersion is Kafka's feature for share groups (KIP-932). With [ShareVersionOfDeadLetters] they
// write dead letters.
const (
	ShareVersion              = "share.version"
	ShareVersionOfDeadLetters = 2
)

// StreamsVersion is Kafka's feature for streams groups (KIP-1071).
const StreamsVersion = "streams.version"

// supportedRanges has the features that this program supports, sorted by name.
var supportedRanges = []metadata.FeatureRange{
	{Name: GroupVersion, Min: 0, Max: 1},
	{Name: metadata.VersionFeature, Min: metadata.MinLevel, Max: metadata.MaxLevel},
	{Name: metadataVersion, Min: 7, Max: 33},
	{Name: ShareVersion, Min: 0, Max: ShareVersionOfDeadLetters},
	{Name: StreamsVersion, Min: 0, Max: 1},
	{Name: TransactionVersion, Min: 0, Max: highestTransactionVersion},
}

// SupportedFeatures returns the features that this program supports, sorted by name.
func SupportedFeatures() []metadata.FeatureRange { return slices.Clone(supportedRanges) }

// supportedRange returns the levels of a feature that this program supports. Of an unknown one, that is only 0.
func supportedRange(name string) metadata.FeatureRange {
	return (&metadata.RegisterBroker{Features: supportedRanges}).Supports(name)
}

// newFeatures returns the records that finalise the features of a new cluster, each at the highest
// level that this program supports.
func newFeatures() []metadata.Record {
	var out []metadata.Record
	for _, f := range supportedRanges {
		out = append(out, featureRecord(f.Name, f.Max))
	}
	return out
}

func featureRecord(name string, level int16) *metadata.Feature {
	f := &metadata.Feature{Name: name, Level: level}
	if name == metadata.VersionFeature {
		f.Release = metadata.Release(level)
	}
	return f
}

// UpgradeType says in which direction an update may change a feature's level (KIP-778).
type UpgradeType int8

// The types.
const (
	Upgrade         UpgradeType = 1
	SafeDowngrade   UpgradeType = 2
	UnsafeDowngrade UpgradeType = 3
)

// FeatureUpdate is a request for another level of a feature.
type FeatureUpdate struct {
	Name  string
	Level int16
	Type  UpgradeType
}

// UpdateFeatures plans the new levels of the features in a request. If one of the updates is
// refused, none takes effect. Only transaction.version, group.version, share.version and streams.version can be lowered.
// If a feature is updated twice in a request, the last update counts. The parameter self is the id of the broker
// that is the controller.
func UpdateFeatures(m *metadata.Image, self wire.BrokerID, updates []FeatureUpdate) ([]metadata.Record, *Refusal) {
	last := map[string]int{}
	for i, u := range updates {
		last[u.Name] = i
	}
	var records []metadata.Record
	for i, u := range updates {
		if last[u.Name] != i {
			continue
		}
		why := u.refusalReason(m, self)
		if why != "" {
			return nil, refuse(wire.ErrInvalidUpdateVersion, "The update failed for all features since the following feature had an error: %s", why)
		}
		if u.Level == m.Features()[u.Name] {
			continue
		}
		records = append(records, featureRecord(u.Name, u.Level))
	}
	if metadata.GateAdoptedDefaults.OpensBetween(m.Level(), m.With(records...).Level()) {
		records = append(records, adoptDefaults(m)...)
	}
	return records, nil
}

// refusalReason returns why an update is refused, or "" if it is not.
func (u FeatureUpdate) refusalReason(m *metadata.Image, self wire.BrokerID) string {
	invalid := func(format string, args ...any) string {
		return fmt.Sprintf("Invalid update version %d for feature %s. ", u.Level, u.Name) + fmt.Sprintf(format, args...)
	}
	if u.Type < Upgrade || u.Type > UnsafeDowngrade {
		return invalid("The controller does not support the given upgrade type.")
	}
	if u.Level < 0 {
		return invalid("A feature version cannot be less than 0.")
	}
	ownRange := supportedRange(u.Name)
	if ownRange.Max == 0 && u.Level == 0 {
		return invalid("Feature %s not found.", u.Name)
	}
	if why := unsupportedReason(ownRange, u.Level, fmt.Sprintf("Local controller %d", self)); why != "" {
		return invalid("%s", why)
	}
	why := ""
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		why = unsupportedReason(b.Supports(u.Name), u.Level, fmt.Sprintf("Broker %d", b.Broker))
		return why == ""
	})
	if why != "" {
		return invalid("%s", why)
	}
	present := m.Features()[u.Name]
	switch {
	case u.Level < present && u.Type == Upgrade:
		return invalid("Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.")
	case u.Level > present && u.Type != Upgrade:
		return invalid("Can't downgrade to a newer version.")
	case u.Name == TransactionVersion, u.Name == GroupVersion, u.Name == ShareVersion, u.Name == StreamsVersion:
		return ""
	case u.Level < present && u.Type == UnsafeDowngrade:
		return fmt.Sprintf("Unsupported %s downgrade from %d to %d. Unsafe metadata downgrade is not supported in this version.", u.Name, present, u.Level)
	case u.Level < present:
		return fmt.Sprintf("Unsupported %s downgrade from %d to %d. Refusing to perform the requested downgrade because it might delete metadata information.", u.Name, present, u.Level)
	}
	return ""
}

// unsupportedReason returns why a node does not support a level of a feature, or "" if it does. The
// text begins with the parameter node, such as "Broker 2".
func unsupportedReason(f metadata.FeatureRange, level int16, node string) string {
	switch {
	case level >= f.Min && level <= f.Max:
		return ""
	case f.Max == 0:
		return node + " does not support this feature."
	case f.Min == f.Max:
		return fmt.Sprintf("%s only supports versions %d", node, f.Min)
	}
	return fmt.Sprintf("%s only supports versions %d-%d", node, f.Min, f.Max)
}

// checkFeatures refuses a broker whose program does not support the finalised level of a feature.
func checkFeatures(m *metadata.Image, r *metadata.RegisterBroker) *Refusal {
	names := make([]string, 0, len(m.Features()))
	for name := range m.Features() {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		level, brokerRange := m.Features()[name], r.Supports(name)
		if level < brokerRange.Min || level > brokerRange.Max {
			return refuse(wire.ErrUnsupportedVersion, "Unable to register because the broker does not support finalized version %d of %s. The broker wants a version between %d and %d, inclusive.%s",
				level, name, brokerRange.Min, brokerRange.Max, installHint(name, level, brokerRange))
		}
	}
	return nil
}

// installHint returns a sentence that names the release to install on a broker that does not
// support a level. It returns "" if the broker is not too old, or if the release is not known.
func installHint(name string, level int16, brokerRange metadata.FeatureRange) string {
	release := metadata.Release(level)
	if name != metadata.VersionFeature || level < brokerRange.Max || release == "" {
		return ""
	}
	return " Install kraftgo " + release + " or newer on it."
}
