package condition

// Row says what one condition means.
type Row struct {
	Condition Set
	Name      string // in metrics and in the manual
	Meaning   string // for the manual, in Markdown
	Verdicts  verdicts
}

type verdicts = [roleCount]Verdict

// Table has a row for each condition, from the mildest to the worst. It must not be changed at run time.
var Table = [...]Row{
	{Cordoned, "cordoned", "An operator has cordoned all its log directories, usually before it is removed.", verdicts{
		Leader: Yes, Controller: LastResort, Voter: No,
		NewReplicas: No, InSync: Yes, FollowerFetch: Yes,
		Balancer: Yes, Readiness: Yes, Health: LastResort,
	}},
	{DirectoryFull, "directory-full", "Some of its log directories are fuller than the rest. Only their replicas count as disk-full or disk-exhausted.", verdicts{
		Leader: Yes, Controller: Yes, Voter: Yes,
		NewReplicas: Yes, InSync: Yes, FollowerFetch: Yes,
		Balancer: LastResort, Readiness: Yes, Health: No,
	}},
	{Probation, "probation", "It was [slow](slow-nodes.md#when-a-demotion-ends) repeatedly, and has not yet kept up for long enough to lead.", verdicts{
		Leader: LastResort, Controller: LastResort, Voter: Yes,
		NewReplicas: Yes, InSync: Yes, FollowerFetch: Yes,
		Balancer: LastResort, Readiness: Yes, Health: LastResort,
	}},
	// The controller takes the restore points, and an S3 server refuses requests with a wrong time.
	{ClockSkew, "clock-skew", "Its [clock](clocks.md) is far from the time that most nodes agree on.", verdicts{
		Leader: LastResort, Controller: LastResort, Voter: Yes,
		NewReplicas: Yes, InSync: Yes, FollowerFetch: Yes,
		Balancer: No, Readiness: Yes, Health: No,
	}},
	// Leaders and the controller write the backup. A new or replaced node must still get its replicas.
	{NoBucket, "no-bucket", "It cannot use the bucket of the [backup](backup.md#a-node-without-the-bucket), while most brokers can.", verdicts{
		Leader: LastResort, Controller: LastResort, Voter: Yes,
		NewReplicas: Yes, InSync: Yes, FollowerFetch: Yes,
		Balancer: LastResort, Readiness: Yes, Health: No,
	}},
	{Slow, "slow", "It is far [slower](slow-nodes.md) than the other nodes.", verdicts{
		Leader: LastResort, Controller: LastResort, Voter: Yes,
		NewReplicas: Yes, InSync: LastResort, FollowerFetch: No,
		Balancer: No, Readiness: LastResort, Health: No,
	}},
	// An election writes to the disks of all voters, so a controller without free space stays.
	{DiskFull, "disk-full", "It has only its [reserve](full-disks.md) left, and takes no records of producers.", verdicts{
		Leader: LastResort, Controller: Yes, Voter: Yes,
		NewReplicas: LastResort, InSync: LastResort, FollowerFetch: No,
		Balancer: LastResort, Readiness: LastResort, Health: No,
	}},
	{DiskExhausted, "disk-exhausted", "It has used up its reserve, and takes no records of internal topics either.", verdicts{
		Leader: LastResort, Controller: Yes, Voter: Yes,
		NewReplicas: LastResort, InSync: LastResort, FollowerFetch: No,
		Balancer: LastResort, Readiness: LastResort, Health: No,
	}},
	// Its own calls arrive, so it can follow.
	{Unreachable, "unreachable", "Its heartbeats arrive, but calls to its internal address fail.", verdicts{
		Leader: LastResort, Controller: LastResort, Voter: No,
		NewReplicas: Yes, InSync: Yes, FollowerFetch: Yes,
		Balancer: No, Readiness: No, Health: No,
	}},
	{ShuttingDown, "shutting-down", "It has begun a graceful shutdown.", verdicts{
		Leader: LastResort, Controller: LastResort, Voter: No,
		NewReplicas: LastResort, InSync: LastResort, FollowerFetch: No,
		Balancer: No, Readiness: No, Health: No,
	}},
	{Fenced, "fenced", "It has no session with the controller.", verdicts{
		Leader: No, Controller: No, Voter: No,
		NewReplicas: LastResort, InSync: No, FollowerFetch: No,
		Balancer: No, Readiness: No, Health: No,
	}},
}
