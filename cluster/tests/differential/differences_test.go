package differential

// nodeSettings has the settings of the kraftgo nodes.
var nodeSettings = map[string]string{"cluster.acls": "stored"}

// difference has cases in which kraftgo responds otherwise than Kafka, and the reason.
type difference struct {
	reason string
	cases  []string // patterns that match GROUP/CASE/LEVEL
}

// differences has all accepted differences from Kafka, except for those in wordingDifferences.
var differences = []difference{
	{
		"Kafka fails with an uncaught exception (UNKNOWN_SERVER_ERROR, or no response); kraftgo refuses the request, or serves the valid part of it",
		[]string{
			"configs/alter-op-4/*", "configs/alter-op-negative/*", "configs/replace-resource-twice/*", "fetch/isolation-2/*",
			"fetch/isolation-negative/*", "fetch/max-bytes-negative/*", "fetch/partition-max-negative/*", "metadata/metadata-by-nothing/*",
			"metadata/partitions-empty-name/*", "offsets/isolation-3/highest", "produce/codec-5/*", "produce/codec-7/*",
			"acls/create-operation-0/*", "acls/create-operation-any/*", "acls/create-pattern-0/*", "acls/create-pattern-any/*", "acls/create-pattern-match/*",
			"acls/create-permission-0/*", "acls/create-permission-any/*", "acls/create-type-0/*", "acls/create-type-any/*", "acls/filter-operation-0/*",
			"acls/filter-pattern-0/*", "acls/filter-permission-0/*", "acls/filter-type-0/*", "scram/alter-no-password/*", "consumers/fetch-unknown-member/*",
			"produce/codec-says-gzip-is-plain/*", "produce/codec-says-zstd-is-plain/highest", "produce/null-records/*",
		},
	},
	{
		"kraftgo accepts the settings of topics that an earlier Kafka had, and names them as not honored; Kafka 4 refuses them",
		[]string{"topics/config-message-format/*"},
	},
	{
		"kraftgo can change settings such as num.partitions while brokers run, so they are not read-only",
		[]string{"configs/describe-broker-some/*"},
	},
	{
		"a static member may join again with its own member id, as it does after it was fenced or a response was lost; Kafka refuses it until its session has ended",
		[]string{"consumers/static-join-again/*"},
	},
	{
		"any response may be lost: an assignment is sent until the member has reported it, and the previous epoch is accepted without a report. Kafka sends it once, and fences such a member",
		[]string{
			"consumers/beat-previous-epoch-null/*", "consumers/beat-previous-epoch-subset/*", "consumers/different-topics/*", "consumers/join-without-id/*",
			"consumers/revoke-everything/*", "consumers/revoke-not-reported/*", "consumers/revoke-then-other-leaves/*", "consumers/static-away-while-revoking/*",
		},
	},
	{
		"a group that becomes classic again always rebalances; Kafka does not if a static member has only replaced its predecessor",
		[]string{"consumers/downgrade-by-static/*"},
	},
	{
		"kraftgo's settings and synonyms differ from Kafka's: kraftgo has the settings durability and balance, which Kafka does not have, and Kafka sets min.insync.replicas for the cluster by itself (KIP-966), which kraftgo does not do",
		[]string{
			"configs/describe-broker-default/*", "configs/describe-no-keys/*", "configs/describe-topic/*", "topics/configs/highest",
		},
	},
	{
		"groups have three settings that Kafka does not have: two for the delay before a retry, and one that limits a warm-up",
		[]string{"configs/describe-group/*"},
	},
	{
		"the response says why a batch was refused; Kafka returns only the error code",
		[]string{
			"produce/base-offset-7/highest", "produce/control-batch/highest", "produce/count-0/highest", "produce/count-negative/highest",
			"produce/count-too-large/highest", "produce/count-too-small/highest", "produce/empty-batch/highest",
			"produce/last-delta-negative/highest", "produce/last-delta-too-large/highest", "sequence/sequence-negative/highest",
		},
	},
	{
		"kraftgo refuses three kinds of batches that no client sends, and that Kafka accepts: batches with further bytes after them, which Kafka ignores; batches with the timestamp type LogAppendTime; and batches with a producer epoch below 0, although Kafka then cannot fence the producer",
		[]string{
			"produce/bytes-after-batch/*", "produce/log-append-time-from-client/*", "sequence/epoch-negative/*",
		},
	},
	{
		"if a request has a partition twice, kraftgo appends both batches and responds for both; Kafka appends only the last one, and has no response for the other",
		[]string{"produce/partition-twice/*"},
	},
	{
		"if a request names a group or a topic twice, kraftgo responds for it once, and Kafka twice. If kraftgo did the same, a request of a few MiB could name something large a million times, and the response would have it a million times",
		[]string{"commits/fetch-same-group-twice/*", "configs/describe-twice/*"},
	},
	{
		"a producer repeats a batch after five later ones: kraftgo finds the batch in the log, and acknowledges it; Kafka knows only the last five batches, and its clients retry until the delivery timeout",
		[]string{"sequence/duplicate-older-than-five/*"},
	},
	{
		"a batch with a sequence above 0, of a producer that the partition does not know, is refused once with an error after which clients retry; Kafka appends it, and then refuses the earlier batch that it may have overtaken",
		[]string{"sequence/first-not-0/*", "sequence/unknown-producer/*"},
	},
	{
		"with durability=fsync the high watermark rises after the sync, so a record with acks=0 is visible a moment later",
		[]string{"produce/acks-0/*"},
	},
	{
		"if the request has a topic, but none of its partitions, the response still has the topic; Kafka leaves it out",
		[]string{"produce/no-partitions/*", "commits/delete-no-partitions/*"},
	},
	{
		"the response to an election for all partitions has only topics with an election; Kafka adds the name of every topic",
		[]string{"elections/elect-all/*"},
	},
	{
		"without an error, the message is null; Kafka returns an empty one here",
		[]string{"elections/reassign-nothing/*"},
	},
	{
		"kraftgo serves old versions that Kafka has removed, such as Produce 2",
		[]string{"cluster/raw-produce-2/*"},
	},
	{
		"kraftgo responds to an unknown version of ApiVersions with UNSUPPORTED_VERSION (KIP-511), whatever its header looks like; Kafka closes the connection if it cannot parse the header",
		[]string{"cluster/raw-versions-99/*"},
	},
	{
		"a response has only complete batches; Kafka fills it up to the limit with a part of the next batch, which clients ignore",
		[]string{"fetch/partition-max-100/*"},
	},
	{
		"a deleted topic in a fetch session has the error UNKNOWN_TOPIC_ID, as without a session; Kafka still knows its name, and returns another error. Clients refresh their metadata after both errors",
		[]string{"fetch/session-topic-deleted/*"},
	},
	{
		"names that collide in metrics are also refused within one request; Kafka compares them only with existing topics",
		[]string{"topics/collides-in-request/*"},
	},
	{
		"kraftgo refuses broker settings that it does not know; Kafka stores any name, since plugins may use it",
		[]string{"configs/alter-broker-unknown-key/*"},
	},
	{
		"the request changes a setting of broker 99, which does not exist. In kraftgo, every broker can change the settings of all brokers, so the error is that there is no broker 99; Kafka's error is that the request must go to broker 99",
		[]string{"configs/alter-broker-other/*"},
	},
	{
		"the next request already sees a change; Kafka's broker may apply it a moment later. Kafka also sets min.insync.replicas by itself (KIP-966)",
		[]string{"configs/alter-broker-default/*", "configs/alter-broker-own/*", "configs/alter-delete-with-value/*", "configs/alter-set/*"},
	},
	{
		"if a Metadata request creates a topic, the response already has this topic; Kafka responds with UNKNOWN_TOPIC_OR_PARTITION, and creates the topic afterwards",
		[]string{"metadata/metadata-create/*", "metadata/metadata-missing/lowest"},
	},
	{
		"if a static member joins again with another subscription, the group rebalances; Kafka keeps the old assignment",
		[]string{"groups/static-join-replaces-other-protocols/*"},
	},
	{
		"if a static leader joins again with a version below 9, the response has the members of the group; in Kafka it has none. Both ignore the assignment that this leader sends",
		[]string{"groups/static-join-replaces-v5/*"},
	},
	{
		"the response to FindCoordinator waits until the topic __transaction_state exists; Kafka responds with COORDINATOR_NOT_AVAILABLE, and creates it afterwards",
		[]string{"groups/find-transaction/highest"},
	},
	{
		"only a registered broker can become a voter, so kraftgo refuses others; Kafka waits for the new voter",
		[]string{"voters/add-unknown/*"},
	},
	{
		"every node has a directory id; Kafka's voters have none if they come from a configuration file",
		[]string{"cluster/quorum/highest"},
	},
}

// wordingDifferences has the cases in which kraftgo's responses differ from Kafka's only in their
// error messages.
var wordingDifferences = []string{
	"quotas/alter-user-and-ip/*", "voters/add-no-listeners/*",
	"cordon/all-and-one/*", "cordon/unknown-directory/*", "consumers/set-out-of-range/*",
	"cluster/quorum-nothing/highest", "cluster/quorum-unknown-partition/highest", "cluster/quorum-unknown-topic/highest",
	"configs/alter-append-bad/*",
	"configs/alter-broker-read-only/*", "configs/alter-broker-text/*", "configs/alter-type-0/*", "configs/alter-type-1/*",
	"configs/alter-type-3/*", "configs/alter-type-99/*", "configs/describe-type-0/*",
	"configs/describe-type-1/*", "configs/describe-type-3/*", "configs/describe-type-99/*", "configs/describe-unknown-topic/*",
	"configs/replace-broker-read-only/*", "configs/replace-type-0/*", "configs/replace-type-3/*",
	"groups/find-type-3/highest", "groups/find-type-negative/highest", "produce/corrupt-crc/highest",
	"produce/corrupt-value/highest", "produce/cut-batch/highest", "produce/cut-header/highest", "produce/empty-records/highest",
	"produce/length-negative/highest", "produce/length-small/highest", "produce/magic-0/highest", "produce/magic-1/highest",
	"produce/one-good-one-bad/highest", "produce/too-large-default/highest", "produce/too-large/highest",
	"produce/two-batches/highest", "sequence/two-batches/highest", "topics/config-bad-list/*", "topics/config-gzip-level-10/*",
	"topics/config-ratio-2/*", "topics/config-remote/*", "topics/grow-bad-name/*", "topics/grow-far-too-many/*",
	"topics/grow-unknown/*", "topics/replicas-0/*", "topics/replicas-2/*", "topics/replicas-32767/*", "topics/replicas-minus-2/*",
}
