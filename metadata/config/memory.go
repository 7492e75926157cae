package config

// memoryKeys are the settings of package cluster/bounds.
var memoryKeys = []Key{
	{Name: "cluster.memory.percent", Scope: Broker, Type: Int, Default: "0", Min: 0, Max: 80, Dynamic: ClusterWide,
		Level: 5, Origin: Kraftgo, Doc: "The part of a node's memory for producers, transactional ids, groups, partitions and ACLs together. Above it, clients that make many new ones are refused. 0 only warns, as if it were 50. A new cluster is founded with 50."},
	memoryKey("producers", "producers in partitions", sharesMemory),
	memoryKey("transactions", "transactional ids", sharesMemory),
	memoryKey("groups", "groups", sharesMemory),
	memoryKey("partitions", "topics and partitions", sharesMemory),
	memoryKey("access", "ACLs, users, tokens, quotas and settings", sharesMemory),
	memoryKey("members", "members of groups", "a sixteenth of its memory"),
	memoryKey("metrics", "the metrics of topics and of groups without members", sharesMemory+", but at least a sixteenth of its memory"),
	memoryKey("queues", "the look-ahead of ordered queues, and the batches that members of share groups split", "a sixteenth of its memory").fromLevel(7),
}

const sharesMemory = "what is free of cluster.memory.percent"

func memoryKey(kind, what, byDefault string) Key {
	return Key{Name: "cluster.memory." + kind + ".bytes", Scope: Broker, Type: Long, Default: "0", Min: 0, Max: 1 << 50, Dynamic: ClusterWide,
		Level: 5, Origin: Kraftgo, Doc: "A node's memory for " + what + ". 0 means " + byDefault + "."}
}

func (k Key) fromLevel(level int16) Key {
	k.Level = level
	return k
}
