package metadata

// KeptPrefix begins the names in [ResourceCluster] of the settings, such as a retention, that the cluster keeps for
// brokers that are started without them.
const KeptPrefix = "kept."

// StrictCutOverKey is the key of [ResourceCluster] which says that a planned cut-over is refused while
// a default of the brokers deletes more than the source's.
const StrictCutOverKey = "mirror.cutover.strict"

// TwoInSyncKey is the key of [ResourceCluster] which says that a partition with three replicas or
// more needs two in sync, unless min.insync.replicas is set.
const TwoInSyncKey = "min.insync.two.of.three"

// TieredByDefaultKey is among the stored settings of a topic whose remote.storage.enable=true was added
// by the cluster. So it is deleted, backed up and restored with them. Clients neither see nor set it.
const TieredByDefaultKey = "kraftgo.tiered.by.default"

// OpenRegistryKey is the key of [ResourceCluster] which says that a node that listens on all addresses by
// default does so for the schema registry too. Only a new cluster gets it, so that no other opens a port.
const OpenRegistryKey = "registry.follows.listeners"
