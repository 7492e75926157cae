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

// LevelOfClientIdentities is the lowest level at which every broker tells the controller which
// client has sent a request that the broker forwards. At lower levels, ACLs and quotas are not
// enforced.
const LevelOfClientIdentities int16 = 2

// LevelOfEncryption is the lowest level at which every node can encrypt its connections with other
// nodes. At this level and above, a node that has the cluster's secret refuses unencrypted
// connections from other nodes.
const LevelOfEncryption int16 = 2

// LevelOfCompaction is the lowest level at which compacted logs are cleaned.
const LevelOfCompaction int16 = 2

// LevelOfRepairs is the lowest level at which every broker can send records to a broker that
// repairs its own log.
const LevelOfRepairs int16 = 2

// LevelOfDirectories is the lowest level at which a broker places replicas in other log directories
// than its first one. An older program does not look for replicas there.
const LevelOfDirectories int16 = 2

// LevelOfTransactions is the lowest level at which clients may begin transactions. Older leaders
// refuse the records of transactions. Older brokers treat the offsets in a transaction as
// committed, although the transaction may still be aborted.
const LevelOfTransactions int16 = 2

// LevelOfMeasurements is the lowest level at which every broker answers the calls that other
// brokers make to measure the network.
const LevelOfMeasurements int16 = 2

// LevelOfLag is the lowest level at which every broker can report to other brokers how far the
// groups are behind in the partitions that it leads.
const LevelOfLag int16 = 2

// LevelOfLogDescriptions is the lowest level at which every copy of a log comes with a description
// of how far the log is compacted, and at which the replicas of a partition decide together when
// tombstones and markers are removed.
const LevelOfLogDescriptions int16 = 3

// LevelOfFoundedSettings is the lowest level at which [ResourceCluster] can have settings.
const LevelOfFoundedSettings int16 = 3

// LevelOfKeptSettings is the lowest level at which the cluster keeps a retention and the like for
// brokers that are started without it.
const LevelOfKeptSettings int16 = 5

// KeptPrefix begins the names of those settings in [ResourceCluster].
const KeptPrefix = "kept."

// LevelOfRunningSettings is the lowest level at which every broker applies a change of the settings
// that release 0.2 reads only at its start.
const LevelOfRunningSettings int16 = 3

// LevelOfConsumerGroups is the lowest level at which every broker can coordinate the groups of
// KIP-848, and at which groups can have settings.
const LevelOfConsumerGroups int16 = 3

// LevelOfBalancer is the lowest level at which every broker reports its load to the controller, and at
// which the balancer can have settings and notes.
const LevelOfBalancer int16 = 3

// LevelOfLeases is the lowest level at which every broker can end its session early, so that the
// controller may fence a silent one early.
const LevelOfLeases int16 = 3

// LevelOfControllerLease is the lowest level at which every controller limits the lease of its own broker by
// the answers of the voters, so that the next controller may fence that broker early.
const LevelOfControllerLease int16 = 4

// LevelOfSharedPort is the lowest level at which every broker accepts the connections of clients that
// another one passes on, and every controller completes the hosts of [BrokerHost].
const LevelOfSharedPort int16 = 4

// LevelOfConsole is the lowest level at which every broker accepts the connections that a node's console
// opens for a browser.
const LevelOfConsole int16 = 3

// LevelOfConsoleRelay is the lowest level at which a console relays a browser's requests to the node that
// has its session.
const LevelOfConsoleRelay int16 = 5

// LevelOfMirrors is the lowest level at which every broker can keep partitions as copies of those of
// another cluster.
const LevelOfMirrors int16 = 3

// LevelOfMirrorNotes is the lowest level at which mirrors store the stops of partitions and the epochs of
// their sources, mark the offsets that they have copied, and can exclude topics.
const LevelOfMirrorNotes int16 = 4

// LevelOfSourceDefaults is the lowest level at which mirrors store which settings of their topics were
// defaults of the source, and at which every controller knows [StrictCutOverKey].
const LevelOfSourceDefaults int16 = 6

// StrictCutOverKey is the key of [ResourceCluster] which says that a planned cut-over is refused while
// a default of the brokers deletes more than the source's.
const StrictCutOverKey = "mirror.cutover.strict"

// LevelOfBrokerNotes is the lowest level at which the controller notes which brokers cannot be called,
// and which are the successors of others. Every broker then calls another one at the controller's request.
const LevelOfBrokerNotes int16 = 4

// LevelOfAgreedTime is the lowest level at which every broker reports its clock with its heartbeats, and
// at which the controller sets brokers aside.
const LevelOfAgreedTime int16 = 5

// LevelOfReserves is the lowest level at which log directories have the files of a reserve, and a
// node with a full disk goes on.
const LevelOfReserves int16 = 5

// LevelOfVitals is the lowest level at which every broker reports how fast it is and why it stops, and
// leaves slow brokers out of ISRs.
const LevelOfVitals int16 = 5

// LevelOfAbandonedReplicas is the lowest level at which a replica can be both in Adding and in Removing. An
// earlier controller would wait until such a replica is in sync.
const LevelOfAbandonedReplicas int16 = 4

// LevelOfSharedMinimum is the lowest level at which every broker leaves the replicas that are being
// added out of the minimum of in-sync replicas, and knows [TwoInSyncKey].
const LevelOfSharedMinimum int16 = 5

// LevelOfLossEpochs is the lowest level at which partitions have a [PartitionInfo.LossEpoch], brokers
// report what they know to be committed, and followers ask the controller before a doubtful cut.
const LevelOfLossEpochs int16 = 5

// LevelOfLeaderTransfers is the lowest level at which a planned change of a partition's leader begins
// with a [LeaderTransfer].
const LevelOfLeaderTransfers int16 = 6

// TwoInSyncKey is the key of [ResourceCluster] which says that a partition with three replicas or
// more needs two in sync, unless min.insync.replicas is set.
const TwoInSyncKey = "min.insync.two.of.three"

// LevelOfShareGroups is the level from which there are share groups. Earlier programs would not load their
// records, and do not know the calls between their leaders and coordinators.
const LevelOfShareGroups int16 = 3

// LevelOfLetterBatches is the lowest level at which the state of a share group names the batch of dead
// letters that is being written.
const LevelOfLetterBatches int16 = 4

// LevelOfGroupNotes is the lowest level at which the controller notes which client has changed a group's
// settings for dead letters, and at which every broker limits the content of letters by that client's rights.
const LevelOfGroupNotes int16 = 4

// LevelOfBackups is the lowest level at which every broker takes part in the points of a backup.
const LevelOfBackups int16 = 4

// LevelOfKeptTiers is the lowest level at which a disk marks its tiers, a leader that may lack
// records takes them from the bucket, and the controller asks the brokers about their buckets.
const LevelOfKeptTiers int16 = 5

// LevelOfKeyMarkers is the lowest level at which a new key of the backup gets an object of its own,
// and is not added to the descriptor.
const LevelOfKeyMarkers int16 = 7

// LevelOfBucketAccess is the lowest level at which brokers report whether they can use the bucket of the
// backup, and at which every controller demotes one that cannot.
const LevelOfBucketAccess int16 = 7

// LevelOfFencedLosses is the lowest level at which every coordinator, on request, aborts the
// transactions of partitions that have taken their records from the bucket.
const LevelOfFencedLosses int16 = 6

// LevelOfSchemas is the lowest level at which every broker can lead the schema registry, and validates records.
const LevelOfSchemas int16 = 4

// LevelOfSchemaForms is the lowest level at which the schema registry stores the second version of
// printed forms and hashes.
const LevelOfSchemaForms int16 = 5

// LevelOfPartialRestores is the lowest level at which every broker can restore a topic past damage,
// and a point has the names of the settings that a restore does not bring back.
const LevelOfPartialRestores int16 = 5

// LevelOfBackupChecks is the lowest level at which the controller notes the results of the backup's checks and sweeps.
const LevelOfBackupChecks int16 = 5

// LevelOfUserGroups is the lowest level at which every broker applies ACLs to the groups of a client for which
// another broker has forwarded a request.
const LevelOfUserGroups int16 = 4

// LevelOfWideRanges is the lowest level at which every broker takes the nearest value for a setting beyond its own range.
const LevelOfWideRanges int16 = 5

// LevelOfUnknownGroups is the lowest level at which every broker tells a client with unknown groups from one with none.
const LevelOfUnknownGroups int16 = 5

// LevelOfThoroughValidation is the lowest level at which every broker knows the validation strict and the
// meta-schemas of JSON Schema, and checks required enums and patterns that need backtracking.
const LevelOfThoroughValidation int16 = 5

// LevelOfStreamsGroups is the level from which there are streams groups (KIP-1071), and settings for them.
const LevelOfStreamsGroups int16 = 4

// LevelOfFullDirectories is the lowest level at which brokers report which of their replicas are in
// full log directories, and at which every leader knows the notes about that.
const LevelOfFullDirectories int16 = 6

// LevelOfRecalls is the lowest level at which every leader takes slow replicas back into its ISRs before
// another member shuts down.
const LevelOfRecalls int16 = 6

// LevelOfProbations is the lowest level at which a slow broker rejoins the ISRs before it leads again, and
// at which its note says for how long it has kept up.
const LevelOfProbations int16 = 7

// LevelOfLineage is the lowest level at which the metadata has its lineage, and log directories
// store a [Position] in it.
const LevelOfLineage int16 = 6

// LevelOfComparedStarts is the lowest level at which brokers report whether the start of a replica comes from a trim.
const LevelOfComparedStarts int16 = 6

// LevelOfOverlappingWrites is the lowest level at which a write-ahead log has several writes in flight.
const LevelOfOverlappingWrites int16 = 6

// LevelOfDefaultTiering is the lowest level at which a topic can have [TieredByDefaultKey].
const LevelOfDefaultTiering int16 = 6

// TieredByDefaultKey is among the stored settings of a topic whose remote.storage.enable=true was added
// by the cluster. So it is deleted, backed up and restored with them. Clients neither see nor set it.
const TieredByDefaultKey = "kraftgo.tiered.by.default"

// LevelOfChecksums is the lowest level at which checkpoint files and indexes of aborted transactions have
// checksums, and voters replace the metadata entries that lack one.
const LevelOfChecksums int16 = 7

// LevelOfTopicPolicies is the lowest level at which every controller enforces the settings cluster.topic.policy.*.
const LevelOfTopicPolicies int16 = 6

// LevelOfLiveProducers is the lowest level at which a follower, and a row of the backup, get the ids
// of the producers that a leader's log still knows.
const LevelOfLiveProducers int16 = 7

// LevelOfOpenRegistry is the lowest level at which a cluster can have [OpenRegistryKey].
const LevelOfOpenRegistry int16 = 7

// OpenRegistryKey is the key of [ResourceCluster] which says that a node that listens on all addresses by
// default does so for the schema registry too. Only a new cluster gets it, so that no other opens a port.
const OpenRegistryKey = "registry.follows.listeners"

// LevelOfAdoptedDefaults is the level with which an upgraded cluster gets those defaults of a new one that need no decision.
const LevelOfAdoptedDefaults int16 = 8

// LevelOfOrderedDefaults is the lowest level at which an ordered queue has defaults of its own, and stores which
// records it has taken back without a failure.
const LevelOfOrderedDefaults int16 = 8

// LevelOfShareLosses is the lowest level at which the state of a share group says when it has last lost a record.
const LevelOfShareLosses int16 = 8

// LevelOfQueueSkips is the lowest level at which an operator can skip or retry a record of a share group.
const LevelOfQueueSkips int16 = 8

// LevelOfSummons is the lowest level at which a broker asks the others for the waiting members of a share group.
const LevelOfSummons int16 = 8

// LevelOfLaggingCopies is the lowest level at which missing records are copied from a replica that is not in sync.
const LevelOfLaggingCopies int16 = 8

// LevelOfSafeguards is the lowest level at which brokers report their safeguards, for the comparison with new nodes.
const LevelOfSafeguards int16 = 8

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
