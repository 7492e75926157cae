package differential

// streamsDifferences has the accepted differences of TestStreamsGroups, except for those in
// streamsWordingDifferences.
var streamsDifferences = []difference{
	{
		"Kafka fails with an uncaught exception (UNKNOWN_SERVER_ERROR); kraftgo says what is wrong, or takes a repeated changelog or setting once",
		[]string{
			"streamsmembers/tags-twice/*", "streamstopologies/changelog-twice/*", "streamstopologies/copartitioned-bad-index/*", "streamstopologies/creation-setting-twice/*",
			"streamstopologies/negative-epoch/*", "streamstopologies/repartition-negative-count/*", "streamstopologies/subtopology-twice/*",
		},
	},
	{
		"a member with an endpoint learns from a status that a source topic is missing; Kafka responds with UNKNOWN_SERVER_ERROR, which ends the application",
		[]string{"streamsmembers/endpoints-missing-source/*"},
	},
	{
		"a group without running members takes another topology, and keeps its offsets; Kafka refuses it until the group is deleted",
		[]string{"streamstopologies/changed-when-empty/*", "streamstopologies/changed-when-empty-higher-epoch/*"},
	},
	{
		"if a member reports its progress, it warms a stateful task up before it gets it; Kafka moves the task at once",
		[]string{"streamsmembers/offsets-before-move/*"},
	},
	{
		"members report their progress every second, so that a warm-up ends soon after it has caught up; Kafka asks for it every minute",
		[]string{"streamsmembers/join-limits/*"},
	},
	{
		"the first assignment of a topology without state is not delayed unless streams.initial.rebalance.delay.ms is set; Kafka waits 3 s",
		[]string{"streamsmembers/join-default-delay/*"},
	},
	{
		"a member with tasks does not get the status ASSIGNMENT_DELAYED, with which the Java client stops processing; Kafka sends it to all members",
		[]string{"streamsmembers/assignment-interval/*"},
	},
	{
		"any response may be lost: an assignment is sent until the member has reported it. Kafka sends it once",
		[]string{
			"streamsmembers/beat-before-report/*", "streamsmembers/lost-new-tasks/*", "streamsmembers/lost-revocation/*", "streamsmembers/revoke-everything/*",
			"streamsmembers/revoke-not-reported/*",
		},
	},
	{
		"the previous epoch is accepted without a report, or with a standby that has become active since, because the response with the new epoch may be lost; Kafka fences such a member",
		[]string{"streamsmembers/beat-previous-epoch-null/*", "streamsmembers/beat-previous-epoch-more/*"},
	},
	{
		"a member gets back the tasks that it has just given up in the response to its report; Kafka needs another heartbeat",
		[]string{"streamsmembers/revoke-then-other-leaves/*"},
	},
	{
		"the description of a member includes the tasks that it must still give up, which shows who holds up a rebalance; in Kafka's, no member has these tasks",
		[]string{"streamsmembers/second-member/*"},
	},
	{
		"the endpoint of a member that has left is removed from the table at once; Kafka's members keep it until the tasks of another endpoint change",
		[]string{"streamsmembers/endpoints-after-idle-leaves/*"},
	},
	{
		"members with the same endpoint have one entry in the table; Kafka sends one for each, and Streams before 4.4 keeps only the last",
		[]string{"streamsmembers/endpoints-shared/*"},
	},
	{
		"a member with an older topology learns no names of the group's topics, since its rights on them were not checked; Kafka names them",
		[]string{"streamsmembers/all-statuses/*"},
	},
	{
		"only a member can shut the application down; Kafka refuses the leave of an unknown member, but follows its request for a shutdown",
		[]string{"streamsmembers/shutdown-by-stranger/*"},
	},
	{
		"a static member may join again with its own member id, as it does after it was fenced or a response was lost; Kafka refuses it, which ends the application",
		[]string{"streamsmembers/static-join-again/*"},
	},
	{
		"if a request names a group twice, kraftgo responds for it once, and Kafka twice",
		[]string{"streamsadmin/describe-twice/*"},
	},
	{
		"ListGroups finds a group by the state NotReady, which it shows; Kafka finds it only by not_ready",
		[]string{"streamsadmin/list-not-ready/*"},
	},
	{
		"unless a heartbeat interval is set, the broker chooses one that fits the session timeout; Kafka refuses a timeout that is not above its default interval",
		[]string{"streamsadmin/set-session-below-interval/*"},
	},
}

// streamsWordingDifferences has the cases that differ only in error messages and in the details of
// statuses.
var streamsWordingDifferences = []string{
	"streamsmembers/join-order-of-checks/*",
	"streamstopologies/changed/*", "streamstopologies/changed-higher-epoch/*", "streamstopologies/changed-setting/*", "streamstopologies/sources-in-other-order/*",
	"streamstopologies/creation-bad-value/*", "streamstopologies/creation-too-many-replicas/*", "streamstopologies/creation-unknown-setting/*",
	"streamstopologies/internal-of-kafka/*",
	"streamsadmin/from-classic/*", "streamsadmin/set-assignor/*", "streamsadmin/set-out-of-range/*", "streamsadmin/set-tags/*", "streamsadmin/set-warmup/*",
}
