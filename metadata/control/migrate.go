package control

import (
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// migrationSteps has what the finalizing of each level up to [metadata.MinLevel] has changed in the metadata, in the order of the levels.
var migrationSteps = []struct {
	level int16
	plan  func(*metadata.Image) []metadata.Record
}{
	{2, enable(TransactionVersion)},
	{3, enable(GroupVersion)},
	{3, enable(ShareVersion)},
	{3, moveProtection},
	{3, keepConsoleOff},
	{4, enable(StreamsVersion)},
	{4, forgetCopiedTiering},
	{5, applySharedMinimum},
}

// Migrate plans that a cluster of an older release reaches [metadata.MinLevel]. Unlike [UpdateFeatures], it does not
// ask what the brokers support, since all of them have last registered with that release.
func Migrate(m *metadata.Image) []metadata.Record {
	if !m.NeedsMigration() {
		return nil
	}
	records := []metadata.Record{featureRecord(metadata.VersionFeature, metadata.MinLevel)}
	for _, step := range migrationSteps {
		if m.Level() < step.level {
			records = append(records, step.plan(m.With(records...))...)
		}
	}
	return records
}

// enable returns the plan that gives one of Kafka's features its highest level.
func enable(feature string) func(*metadata.Image) []metadata.Record {
	return func(*metadata.Image) []metadata.Record {
		return []metadata.Record{featureRecord(feature, supportedRange(feature).Max)}
	}
}

// moveProtection plans the move of the protection from the defaults of all brokers to the cluster.
func moveProtection(m *metadata.Image) (records []metadata.Record) {
	for _, name := range protectionSettings {
		if value, ok := m.Config(allBrokers)[name]; ok {
			records = append(records, &metadata.ConfigRecord{Resource: wholeCluster, Name: name, Value: &value}, &metadata.ConfigRecord{Resource: allBrokers, Name: name})
		}
	}
	return records
}

// keepConsoleOff plans that a cluster which has never had a console does not get one. Its operators have decided who
// reaches the admin listeners when these served no records.
func keepConsoleOff(*metadata.Image) []metadata.Record {
	return []metadata.Record{&metadata.ConfigRecord{Resource: wholeCluster, Name: ConsoleSetting, Value: new("false")}}
}

// forgetCopiedTiering removes the settings for tiered storage that mirrors have copied while they had no effect.
func forgetCopiedTiering(m *metadata.Image) (records []metadata.Record) {
	// These are the settings that release 0.3 copied, so a new one does not belong here.
	copied := []string{
		config.RemoteStorageEnable, config.LocalRetentionMs, config.LocalRetentionBytes, config.RemoteCopyDisable,
		config.RemoteDeleteOnDisable, "remote.copy.lag.ms", "remote.copy.lag.bytes",
	}
	for _, topic := range m.ConfigResources(metadata.ResourceMirroredTopic) {
		for _, name := range copied {
			if _, ok := m.Config(topicResource(topic))[name]; ok && MirrorNote(m, topic) != nil {
				records = append(records, &metadata.ConfigRecord{Resource: topicResource(topic), Name: name})
			}
		}
	}
	return records
}

// applySharedMinimum plans that a partition which is being moved, and needs fewer replicas in sync now, ends its ELR.
//
// No partition gets a loss epoch, although an older release has left none after an unclean election. A stop shrinks
// every ISR, so all partitions would look alike, and a stale disk could then make the others cut acknowledged records.
// Without one, a replica with records that were given up keeps them until an operator chooses.
func applySharedMinimum(m *metadata.Image) []metadata.Record {
	return newElectionRules(m).planChanges(func(_ *metadata.Topic, _ wire.Partition, p *metadata.PartitionInfo) (target, bool) {
		return unchanged(p), p.Reassigning()
	})
}
