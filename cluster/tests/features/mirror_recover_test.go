package features

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/wire"
)

// saveMetadata copies the metadata of a site with one node. The returned function recovers the quorum
// from that copy, as from a node that has missed all later changes. The logs stay as they are.
func (s *mirrorSite) saveMetadata() (recoverQuorum func()) {
	node := s.nodes[0]
	dir, saved := filepath.Join(node.Dir(), "metadata"), s.TempDir()
	node.Stop()
	s.check(os.CopyFS(saved, os.DirFS(dir)))
	node.Start()
	return func() {
		node.Stop()
		s.check(os.RemoveAll(dir))
		s.check(os.CopyFS(dir, os.DirFS(saved)))
		r, err := datadir.OpenRecovery(node.Dir(), calls.Inquire)
		s.check(err)
		_, _, err = r.Run()
		s.check(err)
		s.check(r.Close())
		node.Start()
	}
}

func TestTopicIsWritableAfterARecoveryHasLostItsReversedMirror(t *testing.T) {
	wait.Long(t)
	first, second := newSites(t)
	first.create("t", 1)
	first.write("t", "a=1")
	recoverQuorum := first.saveMetadata()
	second.mirror(first, mirrors.Options{})
	second.cutOver()
	second.write("t", "b=2")
	first.mirror(second, mirrors.Options{Reverse: true})
	first.awaitEqual(second, "t")
	lost := first.describe("t").Partitions[0].LeaderEpoch

	recoverQuorum()
	first.awaitText("0:a=1 1:b=2 stable", func() string { return first.contents("t", false) })
	if offset, err := first.tryWrite("t", writer{}, "c=3"); err != nil || offset != 2 {
		t.Errorf("a record gets offset %d, %v; want 2", offset, err)
	}
	if epoch := first.describe("t").Partitions[0].LeaderEpoch; epoch <= lost || wire.LeaderEpoch(epoch).IsMirrored() {
		t.Errorf("the leader epoch is %d, want one for a writable partition above %d", epoch, lost)
	}
}
