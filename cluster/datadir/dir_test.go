package datadir

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// wantError fails the test unless err has all texts in it.
func wantError(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got error %v, want one with %q", err, text)
		}
	}
}

// newMember creates the directory of a stopped node, and returns its path. The node has broker id
// 1, and is the only voter of its cluster. Its metadata also has the records `more`.
func newMember(t *testing.T, more ...metadata.Record) string {
	t.Helper()
	path := t.TempDir()
	d, err := Open(path, Options{FoundsCluster: true, Broker: -1})
	if err != nil {
		t.Fatal(err)
	}
	d.ClusterExists = true
	d.Addresses["internal"], d.Addresses["gossip"] = "127.0.0.1:9093", "127.0.0.1:9094"
	if err := d.Write(); err != nil {
		t.Fatal(err)
	}
	state := metadata.NewState()
	if _, err := state.Apply(1, 1, metadata.Command{Term: 1, Records: append(control.CreateCluster(d.Cluster, d.Broker), more...)}); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(path, metadataName)); err != nil {
		t.Fatal(err)
	}
	if err := quorum.WriteRecovered(filepath.Join(path, metadataName), d.ID, "127.0.0.1:9093", state); err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

// reopen opens the directory as the next start of its node does. The directory is closed when the
// test ends.
func reopen(t *testing.T, path string) *Dir {
	t.Helper()
	d, err := Open(path, Options{Broker: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() }) // a test may have closed it
	return d
}

// A node keeps its identity. Only its generation and its nonce change at every start.
func TestADirectoryKeepsItsIdentity(t *testing.T) {
	path := newMember(t)
	first := reopen(t, path) // newMember has opened the directory before, with generation 1
	if err := first.Write(); err != nil {
		t.Fatal(err)
	}
	_, err := Open(path, Options{Broker: -1})
	wantError(t, err, "in use by another kraftgo process")
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	second := reopen(t, path)
	if first.Broker != 1 || second.ID != first.ID || second.Cluster != first.Cluster || second.Broker != first.Broker {
		t.Errorf("the next start has identity %+v, want that of the start before it: %+v", second.Identity, first.Identity)
	}
	if first.Generation != 2 || second.Generation != 3 || second.Nonce == first.Nonce {
		t.Errorf("generations %d and %d, nonces %d and %d; want generations 2 and 3, and different nonces", first.Generation, second.Generation, first.Nonce, second.Nonce)
	}
}

// A start that the controller has refused does not use up a generation, and its addresses are not
// kept. If it was the first start of a new node (the parameter of WithdrawStart is true), the node
// also gives up its broker id, so that it can request another one.
func TestARefusedStartIsWithdrawn(t *testing.T) {
	path := newMember(t)
	d := reopen(t, path)
	addresses := maps.Clone(d.Addresses)
	d.Addresses = map[string]string{"client.WRONG": "127.0.0.1:1"}
	if err := d.Write(); err != nil {
		t.Fatal(err)
	}
	if err := d.WithdrawStart(false); err != nil {
		t.Fatal(err)
	}
	if d.Generation != 2 {
		t.Errorf("WithdrawStart changed the generation of the running node to %d, want it to stay 2", d.Generation)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	d = reopen(t, path)
	if d.Generation != 2 || d.Broker != 1 {
		t.Errorf("the next start has generation %d and broker %d, want 2 and 1", d.Generation, d.Broker)
	}
	if !maps.Equal(d.Addresses, addresses) {
		t.Errorf("the next start has the addresses %v, want those before the refused one: %v", d.Addresses, addresses)
	}
	if err := d.WithdrawStart(true); err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if d = reopen(t, path); d.Broker != wire.NoBroker {
		t.Errorf("the new node is still broker %d, want no broker id", d.Broker)
	}
}

// The cluster and the id of the history that a new node got from its seeds are in its identity as
// soon as Open returns. ClusterExists is true by then too.
func TestANewNodeHasTheClusterAndHistoryOfItsSeeds(t *testing.T) {
	historyID, rack := "3-AAAAAAAAAAAAAAAAAAAAAA", "b"
	d, err := Open(t.TempDir(), Options{Join: "c", HistoryID: &historyID, Rack: &rack, Broker: 7})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if d.Cluster != "c" || d.HistoryID != historyID || d.Broker != 7 || *d.Rack != rack || !d.ClusterExists {
		t.Errorf("identity %+v, want cluster c, history %s, broker 7, rack b, and ClusterExists", d.Identity, historyID)
	}
}

// Prepare removes the files of an init that was cut short before its cluster existed. It keeps the
// files of a member, those of a running init, and all partitions.
func TestPrepareRemovesOnlyAnInterruptedInit(t *testing.T) {
	if holdsNode, err := Prepare(t.TempDir()); holdsNode || err != nil {
		t.Errorf("Prepare of an empty directory: %t, %v; want false", holdsNode, err)
	}
	if holdsNode, err := Prepare(newMember(t)); !holdsNode || err != nil {
		t.Errorf("Prepare of the directory of a member: %t, %v; want true", holdsNode, err)
	}
	path := t.TempDir()
	d, err := Open(path, Options{FoundsCluster: true, Broker: -1})
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Write(); err != nil {
		t.Fatal(err)
	}
	_, err = Prepare(path) // while the init still runs
	wantError(t, err, "is in use by another kraftgo process")
	if _, err := os.Stat(filepath.Join(path, identityName)); err != nil {
		t.Errorf("meta.json of a running init: %v, want that it is not removed", err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	partition := filepath.Join(path, logsName, "t-0")
	if err := os.MkdirAll(partition, 0o700); err != nil {
		t.Fatal(err)
	}
	_, err = Prepare(path)
	wantError(t, err, "has partitions (t-0)")
	if err := os.Remove(partition); err != nil {
		t.Fatal(err)
	}
	if holdsNode, err := Prepare(path); holdsNode || err != nil {
		t.Errorf("Prepare after an interrupted init: %t, %v; want false", holdsNode, err)
	}
	if _, err := Open(path, Options{FoundsCluster: true, Broker: -1}); err != nil {
		t.Errorf("Open for another init after an interrupted one returned %v, want success", err)
	}
}

// A token that is made from the directory of a member has the id and the secret of the cluster, and
// the gossip address of this member.
func TestATokenIsMadeFromTheDirectory(t *testing.T) {
	path := newMember(t)
	d := reopen(t, path)
	secret := []byte("0123456789abcdef")
	for range 2 { // the second time, the file exists already
		if err := d.KeepSecrets(Secrets{Known: [][]byte{secret}, Gossip: secret}, false); err != nil {
			t.Fatal(err)
		}
	}
	if info, err := os.Stat(filepath.Join(path, SecretName)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file of the secret: %v (%v), want mode 0600", info.Mode(), err)
	}
	token, err := MakeToken(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	got, err := ParseToken(token.String() + "\n")
	if err != nil || got.Cluster != d.Cluster || string(got.Secret) != string(secret) || len(got.Seeds) != 1 || got.Seeds[0] != "127.0.0.1:9094" {
		t.Errorf("token %+v (%v), want cluster %s, the secret, and seed 127.0.0.1:9094", got, err, d.Cluster)
	}
	_, err = ParseToken(token.String()[:30])
	wantError(t, err, "the token is corrupt")
}
