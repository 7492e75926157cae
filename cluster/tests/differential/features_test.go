package differential

import (
	"github.com/kraftgo/kraftgo/wire/message"
)

// The upgrade types of UpdateFeatures (KIP-778).
const (
	upgradeUnknown int8 = iota
	upgrade
	safeDowngrade
	unsafeDowngrade
)

type featureUpdate = message.UpdateFeaturesRequestFeatureUpdate

// updateCase returns a case that sends an UpdateFeatures request with the given updates. In the run
// with the lowest versions, the request is sent once, in version 0. In the run with the highest
// versions, it is sent four times: with ValidateOnly in versions 2 and 1, and then without
// ValidateOnly in versions 2 and 1.
func updateCase(name string, list ...featureUpdate) testcase {
	return testcase{"update-" + name, func(e *env) {
		m := &message.UpdateFeaturesRequest{TimeoutMs: 10_000, FeatureUpdates: list}
		if e.level == highest {
			m.ValidateOnly = true
			e.do(m)
			e.doVersion(m, 1)
			m.ValidateOnly = false
		}
		e.do(m)
		if e.level == highest {
			e.doVersion(m, 1)
		}
	}}
}

// updateTo returns an update that means the same in all versions of the request. It sets two fields
// for this: version 0 has AllowDowngrade, and later versions have UpgradeType instead (KIP-778).
func updateTo(feature string, level int16, kind int8) featureUpdate {
	return featureUpdate{Feature: feature, MaxVersionLevel: level, UpgradeType: kind, AllowDowngrade: kind > upgrade}
}

// metadataVersion is a feature for which Kafka 4.4 and kraftgo support the levels 7 to 33. New
// clusters have level 33.
const metadataVersion = "metadata.version"

var featureCases = caseGroup{"features", []testcase{
	updateCase("nothing"),
	updateCase("unknown", updateTo("no.such.version", 1, upgrade)),
	updateCase("unknown-delete", updateTo("no.such.version", 0, safeDowngrade)),
	updateCase("empty-name", updateTo("", 1, upgrade)),
	updateCase("negative", updateTo(metadataVersion, -1, upgrade)),
	updateCase("too-high", updateTo(metadataVersion, 999, upgrade)),
	updateCase("type-0", updateTo(metadataVersion, 20, upgradeUnknown)),
	updateCase("type-9", updateTo(metadataVersion, 20, 9)),
	updateCase("lower-as-upgrade", updateTo(metadataVersion, 20, upgrade)),
	updateCase("zero-as-upgrade", updateTo(metadataVersion, 0, upgrade)),
	updateCase("zero-as-downgrade", updateTo(metadataVersion, 0, safeDowngrade)),
	updateCase("below-the-lowest", updateTo(metadataVersion, 1, safeDowngrade)),
	updateCase("twice", updateTo(metadataVersion, 20, upgrade), updateTo(metadataVersion, 21, upgrade)),
	// Both updates are bad: the second one would need the type safeDowngrade, since 20 is lower
	// than 33.
	updateCase("one-good-one-bad", updateTo("no.such.version", 1, upgrade), updateTo(metadataVersion, 20, upgrade)),
	updateCase("lower", updateTo(metadataVersion, 20, safeDowngrade)),
	updateCase("lower-unsafe", updateTo(metadataVersion, 20, unsafeDowngrade)),
	updateCase("same", updateTo(metadataVersion, 33, upgrade)),
	updateCase("same-as-downgrade", updateTo(metadataVersion, 33, safeDowngrade)),
	updateCase("same-as-unsafe-downgrade", updateTo(metadataVersion, 33, unsafeDowngrade)),
}}
