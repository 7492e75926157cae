package failures

import (
	"path"
	"slices"
)

// fileKind is a kind of file in a node's directories.
type fileKind struct {
	pattern string // for the end of its path
	// notFlipped says why TestEveryKindOfFileSurvivesAFlippedBit leaves it out; "": it flips bits in it.
	notFlipped string
	// needsScrub is set for files that are sent to clients unread. The scrubber must report their damage.
	needsScrub bool
}

const (
	isMarker     = "only its existence counts"
	isNeverRead  = "no node reads it"
	isOfFollower = "a sole voter has none: TestSimulatedMetadata flips it"
)

// fileKinds has every kind of file that a node may leave. A new one needs a checksum, or a way to be checked.
var fileKinds = []fileKind{
	{pattern: "data/meta.json"},
	{pattern: "laststart.json"},
	{pattern: "secrets.json"},
	{pattern: "secret"},
	{pattern: "authority.pem"},
	{pattern: "node.pem"},
	{pattern: "peers.json", notFlipped: isOfFollower},
	{pattern: "admin.properties", notFlipped: isNeverRead},
	{pattern: "kraftgo.lock", notFlipped: isMarker},

	{pattern: "metadata/raft.db"},
	{pattern: "snapshots/*/meta.json"},
	{pattern: "snapshots/*/meta.crc"},
	{pattern: "snapshots/*/state.bin"},
	{pattern: "metadata/feed.log", notFlipped: isOfFollower},
	{pattern: "metadata/feed.snapshot", notFlipped: isOfFollower},

	{pattern: "offsets/*.sst"},
	{pattern: "offsets/*.log"},
	{pattern: "offsets/MANIFEST-*"},
	{pattern: "offsets/OPTIONS-*"},
	{pattern: "offsets/LOCK", notFlipped: isMarker},
	{pattern: "offsets/marker.*", notFlipped: isMarker},

	{pattern: "kraftgo.manifest"},
	{pattern: "kraftgo.offsets"},
	{pattern: "kraftgo.directories"},
	{pattern: "kraftgo.wal.*"},
	{pattern: "kraftgo.boot"},
	{pattern: "kraftgo.scrub"},
	{pattern: "recovery-point-offset-checkpoint"},
	{pattern: "log-start-offset-checkpoint"},
	{pattern: "kraftgo.clean", notFlipped: isMarker},
	{pattern: ".kraftgo-reserve*", notFlipped: isMarker},
	{pattern: ".kraftgo-probe", notFlipped: isNeverRead},

	{pattern: "*.log", needsScrub: true},
	{pattern: "*.index"},
	{pattern: "*.timeindex"},
	{pattern: "*.txnindex"},
	{pattern: "*.txncrc"},
	{pattern: "*.snapshot"},
	{pattern: "leader-epoch-checkpoint"},
	{pattern: "partition.metadata"},
	{pattern: "cleaned-offset"},
	{pattern: "removed-offset"},
	{pattern: "tier"},
	{pattern: "tier.copy"},
	{pattern: "*.deleted", notFlipped: isNeverRead},
	{pattern: "*.tmp", notFlipped: isNeverRead},
	{pattern: "*.cleaned", notFlipped: isNeverRead},
}

// kindOf returns the index of the first kind that matches a path, or -1.
func kindOf(name string) int {
	return slices.IndexFunc(fileKinds, func(kind fileKind) bool {
		for tail, dir := path.Base(name), path.Dir(name); dir != "/"; tail, dir = path.Base(dir)+"/"+tail, path.Dir(dir) {
			if matches, _ := path.Match(kind.pattern, tail); matches { // the patterns are valid
				return true
			}
		}
		return false
	})
}
