package features

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
)

// A recovery of the metadata loses a partition. One that is added later has its number, and other records.
func TestStateOfALostPartitionIsForgotten(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	s.join("m")
	metadata, saved := filepath.Join(s.node.Dir(), "metadata"), filepath.Join(t.TempDir(), "saved")
	s.node.Stop()
	s.check(os.CopyFS(saved, os.DirFS(metadata)))
	s.node.Start()
	_, err := s.admin.UpdatePartitions(s.ctx, 2, "t")
	s.check(err)
	s.check(s.newClient().ProduceSync(s.ctx, &kgo.Record{Topic: "t", Partition: 1}).FirstErr())
	s.join("m")

	s.node.Stop()
	s.check(os.RemoveAll(metadata))
	s.check(os.Rename(saved, metadata))
	r, err := datadir.OpenRecovery(s.node.Dir(), calls.Inquire)
	s.check(err)
	_, _, err = r.Run()
	s.check(err)
	s.check(r.Close())
	s.node.Start()
	s.client = s.newClient()
	s.admin = kadm.NewClient(s.client)
	s.await("1 partition", func() string {
		described, err := groups.Describe(s.ctx, operate.NewClient(s.client), groups.Group{Group: "g", Type: groups.ShareGroup})
		return fmt.Sprint(len(described.Offsets), " partition ", err)
	})
}
