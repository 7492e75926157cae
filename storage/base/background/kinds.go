package background

// Kind is a duty.
type Kind struct {
	Name string `json:"name"` // a label of metrics, which stays
	Work string `json:"work"` // for messages
	Next string `json:"next"` // what an operator does if it keeps failing
}

const (
	checkDisk   = "check the free space, the permissions and the errors of that disk"
	checkBucket = "check that the broker may read, write, list and delete in the bucket; 'kraftgo bucket status' shows more"
	checkLog    = "look for errors in the broker's log"
)

// The duties. The troubleshooting page of the manual lists them.
var (
	Retention   = Kind{"retention", "retention", checkDisk}
	Reserve     = Kind{"reserve", "the allocation of the disk's reserve", checkDisk}
	Checkpoints = Kind{"checkpoints", "the writing of checkpoints", checkDisk}
	Compaction  = Kind{"compaction", "compaction", checkDisk}
	Scrubbing   = Kind{"scrubbing", "the search for corrupt records", checkDisk}
	Opening     = Kind{"opening", "the opening of replicas", checkDisk}
	DiskMoves   = Kind{"disk-moves", "the moving of replicas between log directories", checkDisk}

	Balancing    = Kind{"balancing", "balancing", checkLog}
	Rebuilding   = Kind{"rebuilding", "the re-creation of lost replicas", checkLog}
	Elections    = Kind{"elections", "the election of preferred leaders", checkLog}
	Transfers    = Kind{"leader-transfers", "the transfer of partition leadership", "check the disks and the network of both brokers; 'kraftgo topic elect' repeats an election"}
	TokenExpiry  = Kind{"token-expiry", "the removal of expired delegation tokens", checkLog}
	OffsetExpiry = Kind{"offset-expiry", "the removal of expired offsets", checkLog}
	OffsetStore  = Kind{"offset-store", "the updating of a follower's offset store", checkLog}
	Lag          = Kind{"lag", "the measuring of consumer lag", checkLog}

	Points  = Kind{"points", "the taking of backup points", checkBucket}
	Samples = Kind{"samples", "the reading of backup samples", checkBucket}
	Sweeps  = Kind{"sweeps", "the deletion of old backup objects", checkBucket}
	Tiering = Kind{"tiering", "tiering", checkBucket}

	BucketReplication = Kind{"bucket-replication", "replication through the bucket", "records cross racks directly meanwhile; check cluster.replication.bucket.url, and that the broker may read, write, list and delete there"}

	Mirrors     = Kind{"mirrors", "mirroring", "'kraftgo mirror status' shows the mirrors"}
	Timers      = Kind{"timers", "scheduled delivery", "'kraftgo topic describe' shows the timers of a schedule topic; see 'kraftgo manual scheduling'"}
	DeadLetters = Kind{"dead-letters", "the writing of dead letters", "the broker's log names the group and the cause"}

	TLSKeys     = Kind{"tls-keys", "the reloading of TLS keys", "correct the files before you restart the broker"}
	IssuerKeys  = Kind{"issuer-keys", "the reloading of the token issuer's keys", "check sasl.oauthbearer.jwks.endpoint.url, and that the broker reaches it"}
	Keytab      = Kind{"keytab", "the reloading of the Kerberos keytab", "correct the file before you restart the broker"}
	Secret      = Kind{"secret", "the reloading of the cluster's secret", "correct the file before you restart the broker"}
	Certificate = Kind{"certificate", "the renewal of the node's certificate", checkLog}
)
