package failures

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// recoverQuorum recovers the quorum from the data directory of a stopped node, and returns the name
// of the recovery. Before that, it calls check with the report of what the directory has.
func recoverQuorum(t *testing.T, dir string, check func(datadir.RecoveryReport)) string {
	t.Helper()
	r, err := datadir.OpenRecovery(dir, calls.Inquire)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	report, err := r.Report(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	check(report)
	name, kept, err := r.Run()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(kept); err != nil {
		t.Fatal(err)
	}
	return name
}

// wantRecoveryError checks that a recovery from a data directory is refused. The error must have
// all texts in it, and meta.json must not change.
func wantRecoveryError(t *testing.T, dir string, texts ...string) {
	t.Helper()
	before, _ := os.ReadFile(filepath.Join(dir, "meta.json"))
	r, err := datadir.OpenRecovery(dir, calls.Inquire)
	if err == nil {
		_, err = r.Report(t.Context())
		if closeErr := r.Close(); closeErr != nil {
			t.Error(closeErr)
		}
	}
	nodetest.WantError(t, err, texts...)
	if after, _ := os.ReadFile(filepath.Join(dir, "meta.json")); string(after) != string(before) {
		t.Errorf("after the refusal, meta.json is %s, want %s as before", after, before)
	}
}

// Two of three voters are lost. After a recovery, the third node continues alone, with every
// acknowledged record. If the lost nodes start again, one by one or at the same time, they are
// refused and stop. Once they are set to follow the recovery, they join the cluster again with
// their partitions.
func TestAClusterThatLostItsQuorumIsRecovered(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	for _, n := range nodes {
		wait.Until(t, "there are three voters", func() bool { return len(nodetest.Voters(t, n)) == 3 })
	}
	nodetest.CreateReplicated(t, nodes[0], "t", 6, nil)
	nodetest.ProduceNumbered(t, nodetest.Client(t, nodes[1]), "t", 0, 600)
	remaining := nodes[2]
	// While the other two run, the quorum is not lost.
	remaining.Stop()
	wantRecoveryError(t, remaining.Dir(), datadir.ErrQuorumLives.Error(), "in touch with it", "kraftgo start --data")
	nodetest.Resume(t, remaining)
	for _, n := range nodes {
		n.Stop()
	}
	recovery := recoverQuorum(t, remaining.Dir(), func(r datadir.RecoveryReport) {
		if r.Broker != 3 || !r.Voter || len(r.Others) != 2 || !r.Others[0].Voter || r.Others[1].State != datadir.PeerSilent || r.Topics < 1 || r.Index == 0 || r.Damage != nil || time.Since(r.Written) > time.Hour {
			t.Errorf("the report is %+v; want broker 3, a voter, with metadata of the last hour, and two other nodes that do not respond", r)
		}
	})
	nodetest.Resume(t, remaining)
	if got := nodetest.Voters(t, remaining); !slices.Equal(got, []int32{3}) {
		t.Fatalf("the voters are %v, want only 3", got)
	}
	nodetest.CreateTopic(t, remaining, "made-alone", 2, nil)
	if p := nodetest.Partitions(t, nodetest.Client(t, remaining), "t"); slices.ContainsFunc(p, func(p nodetest.Partition) bool { return p.Leader >= 0 }) {
		t.Fatalf("partitions %+v have leaders; want none before the other replicas are back", p)
	}

	refusal := "recovery " + recovery
	nodetest.WantError(t, nodes[0].Resume(), "recovered when its quorum was lost", refusal, "kraftgo cluster recover --data DIR --follow "+recovery)
	var both sync.WaitGroup
	for _, n := range nodes[:2] {
		both.Go(func() {
			err := n.Resume()
			if err == nil {
				select {
				case err = <-n.Failed():
				case <-time.After(30 * time.Second):
					err = errors.New("the node still runs after 30 s, want it to stop")
				}
			}
			nodetest.WantError(t, err, refusal)
		})
	}
	both.Wait()
	for _, n := range nodes[:2] {
		n.Stop()
		if _, err := datadir.Follow(t.Context(), n.Dir(), recovery, false, calls.Inquire); err != nil {
			t.Fatal(err)
		}
		_, err := datadir.Follow(t.Context(), n.Dir(), recovery, false, calls.Inquire)
		nodetest.WantError(t, err, "is of recovery "+recovery+" already", "kraftgo start --data")
		nodetest.Resume(t, n)
	}
	for _, n := range nodes {
		wait.Until(t, "there are three voters again", func() bool { return len(nodetest.Voters(t, n)) == 3 })
		wait.Until(t, "all replicas are in sync", func() bool {
			return !slices.ContainsFunc(nodetest.Partitions(t, nodetest.Client(t, n), "t"), func(p nodetest.Partition) bool { return p.Leader < 0 || len(p.ISR) != 3 })
		})
		nodetest.ConsumeFromStart(t, nodetest.Client(t, n, kgo.ConsumeTopics("t")), 600)
	}
	for _, p := range nodetest.Partitions(t, nodetest.Client(t, remaining), "t") {
		if p.LeaderEpoch <= 1<<16 { // a recovery raises all leader epochs by 1<<16
			t.Errorf("partition %d has leader epoch %d, which the lost history may have used", p.Partition, p.LeaderEpoch)
		}
	}
}

// All three voters of a cluster are lost. The quorum is recovered from a node that never voted, and
// was down when the last topic was created. The cluster continues with the metadata of that node.
// Replicas of a topic that is not in this metadata are kept under another name.
func TestANodeThatNeverVotedIsRecovered(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	for _, n := range nodes {
		wait.Until(t, "there are three voters", func() bool { return len(nodetest.Voters(t, n)) == 3 })
	}
	remaining := nodes[0].Join(nil)
	other := nodes[0].Join(nil)
	if _, err := kadm.NewClient(nodetest.Client(t, remaining)).CreateTopic(nodetest.Context(t), 4, 5, nil, "t"); err != nil {
		t.Fatal(err)
	}
	nodetest.ProduceNumbered(t, nodetest.Client(t, remaining), "t", 0, 400)
	remaining.Stop()
	if _, err := kadm.NewClient(nodetest.Client(t, other)).CreateTopic(nodetest.Context(t), 4, 4, nil, "late"); err != nil {
		t.Fatal(err)
	}
	nodetest.ProduceNumbered(t, nodetest.Client(t, other), "late", 0, 100)
	nodetest.ProduceNumbered(t, nodetest.Client(t, other), "t", 400, 400)
	for _, n := range append(nodes, other) {
		n.Stop()
	}
	recovery := recoverQuorum(t, remaining.Dir(), func(r datadir.RecoveryReport) {
		if r.Broker != 4 || r.Voter || len(r.Others) != 4 || r.Partitions < 4 {
			t.Errorf("the report is %+v; want broker 4, no voter, and 4 other nodes", r)
		}
	})
	nodetest.Resume(t, remaining)
	nodetest.WantError(t, other.Resume(), "--follow "+recovery)
	if _, err := datadir.Follow(t.Context(), other.Dir(), recovery, false, calls.Inquire); err != nil {
		t.Fatal(err)
	}
	nodetest.Resume(t, other)
	nodetest.UnregisterBrokers(t, remaining, 1, 2, 3)
	c := nodetest.Client(t, other)
	wait.Until(t, "the two brokers that are left lead all partitions", func() bool {
		return !slices.ContainsFunc(nodetest.Partitions(t, c, "t"), func(p nodetest.Partition) bool { return p.Leader < 4 })
	})
	nodetest.ConsumeFromStart(t, nodetest.Client(t, remaining, kgo.ConsumeTopics("t")), 800) // also those that were written while this broker was down
	if p := nodetest.Partitions(t, c, "late"); len(p) != 0 {
		t.Fatalf("the cluster has the partitions %+v, want none of a topic that is not in the recovered metadata", p)
	}
	aside, err := filepath.Glob(filepath.Join(other.Dir(), "logs", "late-*-aside", "*.log"))
	if err != nil || len(aside) != 4 {
		t.Fatalf("found the logs %q (%v), want those of 4 replicas under another name", aside, err)
	}
	newcomer := remaining.Join(nil)
	wait.Until(t, "there are three voters", func() bool { return len(nodetest.Voters(t, newcomer)) == 3 })
	remaining.Restart()
	nodetest.ProduceNumbered(t, nodetest.Client(t, newcomer), "t", 800, 100)
	if stillAside, err := filepath.Glob(filepath.Join(other.Dir(), "logs", "late-*-aside")); err != nil || len(stillAside) != 4 {
		t.Fatalf("after another start, found the directories %q (%v), want the same 4", stillAside, err)
	}
}

// A node that never voted gets the list of voters from a voter, also while the quorum has no
// leader. A recovery needs the list, since it must be refused if a majority of the voters is up.
func TestARecoveryGetsTheVotersFromAVoter(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	for _, n := range nodes {
		wait.Until(t, "there are three voters", func() bool { return len(nodetest.Voters(t, n)) == 3 })
	}
	neverVoted := nodes[0].Join(nil)
	neverVoted.Stop()
	for _, n := range nodes[:2] {
		n.Stop()
	}
	r, err := datadir.OpenRecovery(neverVoted.Dir(), calls.Inquire)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var report datadir.RecoveryReport
	wait.Until(t, "the recovery is possible, since the last voter has no leader any more", func() bool {
		report, err = r.Report(t.Context())
		return err == nil
	})
	if report.Voter || len(report.Others) != 3 || slices.ContainsFunc(report.Others, func(p datadir.RecoveryPeer) bool { return !p.Voter }) || report.Others[2].State != datadir.PeerAnswers {
		t.Errorf("the report is %+v; want three other voters, of which the last one responds", report)
	}
}

// A recovery that is not possible, or not needed, is refused with an error that names the next
// step. The data directory does not change.
func TestWrongRecoveriesAreRefused(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	t.Run("a copy of the directory of a node that runs", func(t *testing.T) {
		a := kraftgotest.Start(t, nil)
		a.Join(nil)
		dir := nodetest.CopyDirectory(t, a.Dir())
		r, err := datadir.OpenRecovery(dir, calls.Inquire)
		if err != nil {
			t.Fatal(err)
		}
		_, err = r.Report(t.Context())
		nodetest.WantError(t, errors.Join(err, r.Close()), "data directory "+dir+" is a copy: broker 1 runs from the directory that it was copied from", "Remove the copy")
		_, err = datadir.Follow(t.Context(), dir, "1-AAAAAAAAAAAAAAAAAAAAAA", true, calls.Inquire)
		nodetest.WantError(t, err, "Remove the copy")
	})
	a := kraftgotest.Start(t, nil)
	b := a.Join(nil)
	dir := a.Dir()
	wantRecoveryError(t, dir, "in use by another kraftgo process")
	_, err := datadir.Follow(t.Context(), dir, "1-AAAAAAAAAAAAAAAAAAAAAA", true, calls.Inquire)
	nodetest.WantError(t, err, "in use by another kraftgo process")
	b.Stop()
	wantRecoveryError(t, b.Dir(), datadir.ErrQuorumLives.Error(), "broker 1 at", "in touch with it", "kraftgo start --data")
	a.Stop()
	wantRecoveryError(t, dir, datadir.ErrQuorumLives.Error(), "its only voter", "kraftgo start --data "+dir)
	wantRecoveryError(t, t.TempDir(), "holds no node")
	wantRecoveryError(t, filepath.Join(t.TempDir(), "none"), "holds no node")
	for _, c := range []struct {
		change    func(dir string)
		wantTexts []string
	}{
		{func(d string) { nodetest.EditMetaJSON(t, d, func(m map[string]any) { m["broker"] = float64(-1) }) }, []string{"was never taken into cluster"}},
		{func(d string) { nodetest.EditMetaJSON(t, d, func(m map[string]any) { m["format"] = 9 }) }, []string{"newer kraftgo"}},
		{func(d string) { nodetest.EditMetaJSON(t, d, func(m map[string]any) { m["directory"] = "x" }) }, []string{"is corrupt"}},
		{func(d string) {
			nodetest.EditMetaJSON(t, d, func(m map[string]any) { m["cluster"] = "AAAAAAAAAAAAAAAAAAAAAA" })
		}, []string{"no metadata of cluster AAAAAAAAAAAAAAAAAAAAAA"}},
		{func(d string) {
			if err := os.RemoveAll(filepath.Join(d, "metadata")); err != nil {
				t.Fatal(err)
			}
		}, []string{"nothing can be recovered from it"}},
	} {
		d := nodetest.CopyDirectory(t, dir)
		c.change(d)
		wantRecoveryError(t, d, c.wantTexts...)
	}
	for recovery, says := range map[string]string{"": "which recovery?", "abc": "want a number", "1-short": "recovery"} {
		_, err := datadir.Follow(t.Context(), nodetest.CopyDirectory(t, dir), recovery, true, calls.Inquire)
		nodetest.WantError(t, err, says)
	}

	// If a recovery was interrupted, the node does not start. The recovery can be run again.
	d := nodetest.CopyDirectory(t, b.Dir())
	name := recoverQuorum(t, d, func(datadir.RecoveryReport) {})
	if !strings.HasPrefix(name, "1-") {
		t.Errorf("the first recovery is named %q, want generation 1", name)
	}
	// Make the directory look as if a second recovery had been interrupted after it had written
	// meta.json.
	nodetest.EditMetaJSON(t, d, func(m map[string]any) { m["recovery"] = "2-AAAAAAAAAAAAAAAAAAAAAA" })
	nodetest.WantStartError(t, cluster.Config{Data: d}, "was cut short", "--data "+d)
	// Now make it look as if the second recovery had also moved the old metadata away. Follow puts
	// this metadata back, before it refuses to follow the older recovery.
	if err := os.Rename(filepath.Join(d, "metadata"), filepath.Join(d, "metadata.before-recovery-2")); err != nil {
		t.Fatal(err)
	}
	_, err = datadir.Follow(t.Context(), d, "1-AAAAAAAAAAAAAAAAAAAAAA", true, calls.Inquire)
	nodetest.WantError(t, err, "came after 1-AAAAAAAAAAAAAAAAAAAAAA")
	// With the name of the first recovery in meta.json, the node can start again.
	nodetest.EditMetaJSON(t, d, func(m map[string]any) { m["recovery"] = name })
	wantRecoveryError(t, d, datadir.ErrQuorumLives.Error(), "its only voter")
	n, err := cluster.Start(nodetest.Context(t), cluster.Config{Data: d, Settings: nodetest.LoopbackSettings()})
	if err != nil {
		t.Fatal(err)
	}
	nodetest.StopNode(t, n)

	// Two recoveries from the same metadata have different names, and their nodes form two
	// clusters.
	other := nodetest.CopyDirectory(t, b.Dir())
	second := recoverQuorum(t, other, func(datadir.RecoveryReport) {})
	for _, x := range []string{d, other} {
		n, err := cluster.Start(nodetest.Context(t), cluster.Config{Data: x, Settings: nodetest.LoopbackSettings()})
		if err != nil {
			t.Fatal(err)
		}
		defer nodetest.StopNode(t, n)
	}
	if second == name {
		t.Error("two recoveries have the same name, want different ones")
	}
}

// An operator may set a node to follow a recovery, and mistype its name. This is refused while the
// quorum is up, and while no node of that recovery responds. The operator can override the second
// refusal. The node then waits for a node of that recovery, makes no other node stop, and can get
// its old metadata back.
func TestAMistypedRecoveryStopsNoNode(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const invented = "7-AAAAAAAAAAAAAAAAAAAAAA"
	nodes := nodetest.StartThree(t)
	for _, n := range nodes {
		wait.Until(t, "there are three voters", func() bool { return len(nodetest.Voters(t, n)) == 3 })
	}
	misledNode := nodes[2]
	misledNode.Stop()
	// With certain=true (the option --yes), the operator has no doubt about the name. That does not
	// override this refusal.
	for _, certain := range []bool{false, true} {
		_, err := datadir.Follow(t.Context(), misledNode.Dir(), invented, certain, calls.Inquire)
		nodetest.WantError(t, err, datadir.ErrQuorumLives.Error(), "in touch with it", "kraftgo start --data")
	}
	nodetest.WantError(t, datadir.Undo(misledNode.Dir()), "nothing to undo")
	for _, n := range nodes[:2] {
		n.Stop()
	}
	_, err := datadir.Follow(t.Context(), misledNode.Dir(), invented, false, calls.Inquire)
	nodetest.WantError(t, err, datadir.ErrUnheard.Error(), "--yes")
	kept, err := datadir.Follow(t.Context(), misledNode.Dir(), invented, true, calls.Inquire)
	if err != nil {
		t.Fatal(err)
	}
	wantRecoveryError(t, misledNode.Dir(), kept, "--undo")
	var both sync.WaitGroup
	for _, n := range nodes[:2] {
		both.Go(func() { nodetest.Resume(t, n) })
	}
	both.Wait()
	log := &nodetest.LogBuffer{}
	ctx, cancel := context.WithCancel(t.Context())
	started := make(chan error, 1)
	go func() {
		n, err := cluster.Start(ctx, cluster.Config{Data: misledNode.Dir(), Log: slog.New(slog.NewTextHandler(log, nil))})
		if n != nil {
			err = errors.Join(errors.New("the node started"), n.Stop(context.Background()))
		}
		started <- err
	}()
	wait.Until(t, "the started node has logged that it refused another node", func() bool { return strings.Contains(log.String(), "node refused") })
	if !strings.Contains(log.String(), "--undo") {
		t.Errorf("the log is %s, want that it names the option --undo", log)
	}
	cancel()
	if err := <-started; err == nil || strings.Contains(err.Error(), "the node started") {
		t.Fatal(err)
	}
	for _, n := range nodes[:2] {
		select {
		case err := <-n.Failed():
			t.Fatal(err)
		default:
		}
	}
	if err := datadir.Undo(misledNode.Dir()); err != nil {
		t.Fatal(err)
	}
	nodetest.Resume(t, misledNode)
	wait.Until(t, "the node votes again", func() bool { return len(nodetest.Voters(t, misledNode)) == 3 })
	nodetest.WantError(t, datadir.Undo(nodes[0].Dir()), "in use")
}

// A node that is set to follow a recovery keeps its old metadata under another name. The node may
// be set to follow further recoveries before it has got metadata of the first one. It still has its
// old metadata then. A recovery does not overwrite what earlier ones have kept.
func TestOldMetadataIsNeverRemoved(t *testing.T) {
	t.Parallel()
	a := kraftgotest.Start(t, nil)
	b := a.Join(nil)
	nodetest.CreateTopic(t, b, "t", 1, nil)
	a.Stop()
	b.Stop()
	dir := b.Dir()
	for _, invented := range []string{"1-AAAAAAAAAAAAAAAAAAAAAA", "1-BAAAAAAAAAAAAAAAAAAAAA", "2-AAAAAAAAAAAAAAAAAAAAAA"} {
		if _, err := datadir.Follow(t.Context(), dir, invented, true, calls.Inquire); err != nil {
			t.Fatal(err)
		}
	}
	if err := datadir.Undo(dir); err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"metadata.before-recovery-1", "metadata.before-recovery-1.1"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name, "kept"), []byte{byte(i)}, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// The recovery moves the old metadata to metadata.before-recovery-1. So it first renames the
	// directory that has this name, with the first free number at the end.
	recoverQuorum(t, dir, func(r datadir.RecoveryReport) {
		if r.Topics != 1 || r.Recovery != "" {
			t.Errorf("the report is %+v; want one topic, and no earlier recovery", r)
		}
	})
	for i, name := range []string{"metadata.before-recovery-1.2", "metadata.before-recovery-1.1"} {
		if kept, err := os.ReadFile(filepath.Join(dir, name, "kept")); err != nil || !slices.Equal(kept, []byte{byte(i)}) {
			t.Errorf("%s has content %v (%v), want %d", name, kept, err, i)
		}
	}
}

// A recovery begins a new history of the metadata. A new node that joins the recovered cluster
// takes this history from the seed that it was given. A node with the old history is refused.
func TestANewcomerJoinsTheRecoveredCluster(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := kraftgotest.Start(t, nil)
	b := a.Join(nil)
	a.Stop()
	b.Stop()
	recovery := recoverQuorum(t, b.Dir(), func(datadir.RecoveryReport) {})
	nodetest.Resume(t, b)
	c := b.Join(nil)
	if got := c.Node().Address(); got.Broker != 3 {
		t.Fatalf("the new node is %+v, want broker 3", got)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	_, err := cluster.Start(ctx, cluster.Config{Data: a.Dir()})
	nodetest.WantError(t, err, "--follow "+recovery)
}
