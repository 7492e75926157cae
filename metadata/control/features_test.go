package control

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// A level of kraftgo.version cannot be finalised if a registered broker does not support it,
// whether this broker is live or not. The refusal names the broker. When all brokers support the
// level, it is finalised, with the release that introduced it. The level of kraftgo.version cannot
// be lowered again, but that of transaction.version can.
func TestALevelNeedsTheSupportOfAllBrokers(t *testing.T) {
	original := supportedRanges
	defer func() { supportedRanges = original }()
	supportedRanges = []metadata.FeatureRange{{Name: metadata.VersionFeature, Min: 1, Max: 2}}
	// atLevel1 returns the metadata of a cluster at level 1 with one broker for each parameter. The
	// parameter is the highest level that the broker supports.
	atLevel1 := func(maxLevels ...int16) *metadata.Image {
		records := []metadata.Record{&metadata.Feature{Name: metadata.VersionFeature, Level: 1}}
		for i, level := range maxLevels {
			records = append(records, &metadata.RegisterBroker{Broker: wire.BrokerID(i + 1), Features: []metadata.FeatureRange{{Name: metadata.VersionFeature, Min: 1, Max: level}}})
		}
		return imageOf(t, records...)
	}
	const self = 1 // the controller's broker id
	raise := []FeatureUpdate{{Name: metadata.VersionFeature, Level: 2, Type: Upgrade}}
	records, refusal := UpdateFeatures(atLevel1(2, 1), self, raise)
	if records != nil || refusal == nil || refusal.Code != wire.ErrInvalidUpdateVersion || !strings.Contains(refusal.Message, "Broker 2 only supports versions 1") {
		t.Fatalf("level 2, which broker 2 does not support: got records %s, refusal %v; want a refusal that names broker 2", recordsText(records), refusal)
	}
	records, refusal = UpdateFeatures(atLevel1(2, 2), self, raise)
	if refusal != nil || len(records) != 1 || *records[0].(*metadata.Feature) != (metadata.Feature{Name: metadata.VersionFeature, Level: 2, Release: metadata.Release(2)}) {
		t.Fatalf("level 2, which all brokers support: got records %s, refusal %v; want a record with level 2 and its release", recordsText(records), refusal)
	}
	atLevel2 := imageOf(t, append(records, featureRecord(TransactionVersion, highestTransactionVersion))...)
	for _, level := range []int16{1, 0} {
		supportedRanges = original
		if _, refusal := UpdateFeatures(atLevel2, self, []FeatureUpdate{{Name: TransactionVersion, Level: level, Type: SafeDowngrade}}); refusal != nil {
			t.Errorf("lower %s to %d: refused with %v; want it to be accepted", TransactionVersion, level, refusal)
		}
	}
	for _, u := range []FeatureUpdate{{Name: metadata.VersionFeature, Level: 1, Type: SafeDowngrade}, {Name: metadata.VersionFeature, Level: 1, Type: UnsafeDowngrade}, {Name: metadata.VersionFeature, Level: 1, Type: Upgrade}} {
		if records, refusal := UpdateFeatures(atLevel2, self, []FeatureUpdate{u}); refusal == nil || records != nil {
			t.Errorf("downgrade %+v: got records %s; want a refusal", u, recordsText(records))
		}
	}
}

// A broker that does not support the finalised level cannot register. If its program is too old,
// the refusal names the release to install. A newer broker can register as long as it still
// supports the finalised level.
func TestBrokersOfOtherVersionsRegisterIfTheyCan(t *testing.T) {
	m := imageOf(t, &metadata.Feature{Name: metadata.VersionFeature, Level: 1, Release: "0.1"})
	for _, c := range []struct {
		minLevel, maxLevel int16 // the levels that the broker supports
		wantText           string
	}{
		{minLevel: 1, maxLevel: 1},
		{minLevel: 1, maxLevel: 9},
		{minLevel: 0, maxLevel: 0, wantText: "Install kraftgo 0.1 or newer"},
		{minLevel: 2, maxLevel: 3, wantText: "wants a version between 2 and 3"},
	} {
		r := metadata.RegisterBroker{Broker: -1, Directory: wire.UUID{1}, Features: []metadata.FeatureRange{{Name: metadata.VersionFeature, Min: c.minLevel, Max: c.maxLevel}}}
		records, _, refusal := Register(m, r, Damage{})
		if (refusal == nil) != (c.wantText == "") || refusal != nil && (records != nil || refusal.Code != wire.ErrUnsupportedVersion || !strings.Contains(refusal.Message, c.wantText)) {
			t.Errorf("register a broker that supports levels %d to %d: got records %s, refusal %v; want UNSUPPORTED_VERSION with the text %q (\"\": no refusal)", c.minLevel, c.maxLevel, recordsText(records), refusal, c.wantText)
		}
	}
}
