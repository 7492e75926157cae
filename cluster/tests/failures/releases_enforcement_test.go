package failures

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// Brokers of the first release relay a client's request to the controller without the client's
// principal. The controller cannot check the permissions of such a client. So ACLs are enforced
// only from level 2 of the feature kraftgo.version on, when no broker runs the first release any
// more. They are enforced as soon as that level is finalised, without a restart.
func TestACLsAreEnforcedFromLevel2On(t *testing.T) {
	archives, err := filepath.Glob("../../../testdata/released/c8718d7/*.tar.gz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("found %d archives with a data directory of a released version (%v), want one or more", len(archives), err)
	}
	dir := t.TempDir()
	unpack(t, archives[0], dir)
	n, err := nodetest.StartNode(filepath.Join(dir, "data"), false, map[string]string{"cluster.acls": "enforced", "super.users": "User:admin"})
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.StopNode(t, n)
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Address().Client))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	admin, ctx := kadm.NewClient(c), nodetest.Context(t)
	create := func(topic string) error {
		r, err := admin.CreateTopic(ctx, 1, 1, nil, topic)
		return errors.Join(err, r.Err)
	}
	if err := create("before"); err != nil {
		t.Fatalf("create a topic at level 1: %v, want no error", err)
	}
	raised, err := admin.UpdateFeatures(ctx, false, kadm.FeatureUpdate{Feature: "kraftgo.version", MaxVersionLevel: 2, UpgradeType: 1})
	if err != nil {
		t.Fatalf("raise the level: %v, %+v; want no error", err, raised)
	}
	if err := create("after"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("create a topic at level 2: %v, want TOPIC_AUTHORIZATION_FAILED", err)
	}
}
