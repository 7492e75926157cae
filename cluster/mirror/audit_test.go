package mirror_test

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/mirror"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestAuditFindsEachKeyOnceInSeveralPasses(t *testing.T) {
	source, target := newSites(t)
	source.create("t", 1, "cleanup.policy=compact", "segment.ms=50", "delete.retention.ms=50")
	const count = 4 * mirror.MaxAuditKeys // of the keys that stay, and of those that are deleted
	var records, tombstones []string
	for i := range count {
		records, tombstones = append(records, fmt.Sprint("kept", i, "=1"), fmt.Sprint("gone", i, "=1")), append(tombstones, fmt.Sprint("gone", i))
	}
	source.write("t", records...)
	target.mirror(source, operate.MirrorOptions{})
	target.awaitEqual(source, "t")
	target.pause()
	source.write("t", tombstones...)
	source.awaitRemoval("t", "gone")
	target.resume()
	target.awaitText(fmt.Sprintf("copied: %d keys that are deleted there have a value here, the first at offset 1}", count), target.status)
}

func TestTombstoneIsMissedWhileTheSourceBecomesCompacted(t *testing.T) {
	source, target := newSites(t)
	source.create("t", 1, "segment.ms=50", "delete.retention.ms=50")
	source.write("t", "gone=1")
	target.mirror(source, operate.MirrorOptions{})
	target.awaitEqual(source, "t")
	target.pause()
	source.set("t", "cleanup.policy", "compact,delete")
	source.write("t", "gone")
	source.awaitRemoval("t", "gone")
	target.resume()
	target.awaitText("filler=1", func() string { return target.contents("t", false) })
	target.check(target.AlterMirror(target.ctx, mirrorName, operate.MirrorOptions{Servers: source.servers(), FollowDeletes: true}, nil))
	target.wantRefusal("has removed tombstones")
}
