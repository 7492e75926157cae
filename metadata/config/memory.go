package config

// memoryKeys are the settings of package cluster/bounds.
var memoryKeys = []Key{
	{Name: "cluster.memory.percent", Scope: Broker, Type: Int, Default: "0", Min: 0, Max: 80, Dynamic: ClusterWide,
		Level: 5, Origin: Kraftgo, Doc: "The shared memory limit for producers, transactional ids, groups, partitions and ACLs together, in percent of a node's memory. Above the limit, clients that create many new ones are refused. 0 refuses nothing, but warns as if the value were 50. A new cluster is created with 50."},
	memoryKey("producers", "producers in partitions", sharesMemory),
	memoryKey("transactions", "transactional ids", sharesMemory),
	memoryKey("groups", "groups", sharesMemory),
	memoryKey("partitions", "topics and partitions", sharesMemory),
	memoryKey("access", "ACLs, users, tokens, quotas and settings", sharesMemory),
	memoryKey("members", "members of groups", "1/16 of the node's memory"),
	memoryKey("metrics", "the metrics of topics and of groups without members", sharesMemory+", but at least 1/16 of the node's memory"),
	memoryKey("queues", "the look-ahead of ordered queues, and the batches that members of share groups split", "1/16 of the node's memory").fromLevel(7),
}

const sharesMemory = "the unused part of the shared limit cluster.memory.percent"

func memoryKey(kind, what, byDefault string) Key {
	return Key{Name: "cluster.memory." + kind + ".bytes", Scope: Broker, Type: Long, Default: "0", Min: 0, Max: 1 << 50, Dynamic: ClusterWide,
		Level: 5, Origin: Kraftgo, Doc: "A node's memory limit, in bytes, for " + what + ". 0 means " + byDefault + "."}
}

func (k Key) fromLevel(level int16) Key {
	k.Level = level
	return k
}
