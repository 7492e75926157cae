package inspect

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// threeLogs returns the directory of a stopped node with three replicas. A fourth one was deleted.
func threeLogs(t *testing.T) *vfs.Mem {
	t.Helper()
	n := newNode(t, storage.Options{})
	replicas := []disk.Replica{orders, {TopicID: wire.TopicID{4}, Topic: "old"}, {TopicID: wire.TopicID{5}, Topic: "bills", Partition: 7}, {TopicID: wire.TopicID{6}, Topic: "old"}}
	for _, r := range replicas {
		if r.TopicID == (wire.TopicID{6}) {
			if err := n.disk.Delete(replicas[1].Key()); err != nil {
				t.Fatal(err)
			}
		}
		if err := n.disk.Add(r); err != nil {
			t.Fatal(err)
		}
		n.log = n.disk.Log(r.Key())
		n.append(t, batch.Template{}, 1, storage.FromClient)
	}
	n.stop(t)
	return n.fs
}

func mustParseManifest(t *testing.T, fsys vfs.FS) format.Manifest {
	t.Helper()
	b, err := readWhole(fsys, "/d/"+format.ManifestFile)
	if err != nil {
		t.Fatal(err)
	}
	m, _, err := format.ParseManifest(b)
	if err != nil {
		t.Fatalf("%v in\n%s", err, b)
	}
	return m
}

// A manifest with a damaged byte, or without some of its lines, is made anew with the same content.
func TestRepairOfTheManifest(t *testing.T) {
	whole := threeLogs(t)
	want := mustParseManifest(t, whole)
	if len(want.Replicas) != 3 {
		t.Fatalf("the manifest has %d replicas; want 3", len(want.Replicas))
	}
	b, err := readWhole(whole, "/d/"+format.ManifestFile)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.SplitAfter(string(b), "\n")
	damaged := map[string]string{
		"a line is gone, and another one is corrupt": lines[0] + lines[1] + strings.ToUpper(lines[2]) + strings.Join(lines[4:], ""),
		"all lines but the first are corrupt":        lines[0] + strings.Repeat("\x00", len(b)-len(lines[0])),
	}
	random := rand.New(rand.NewPCG(3, 4))
	for i := range 8*len(lines[0]) + 40 {
		at, bit := i/8, i%8
		if at >= len(lines[0]) { // every bit of the first line, and some of the others
			at, bit = random.IntN(len(b)), random.IntN(8)
		}
		c := []byte(string(b))
		c[at] ^= 1 << bit
		damaged[fmt.Sprintf("bit %d of byte %d", bit, at)] = string(c)
	}
	for name, text := range damaged {
		t.Run(name, func(t *testing.T) {
			fsys := whole.Copy()
			if err := vfs.WriteFile(fsys, "/d/"+format.ManifestFile, []byte(text)); err != nil {
				t.Fatal(err)
			}
			// A flip that is not found, such as the case of a hexadecimal digit, must not change the meaning.
			if found, _ := checkPath(t, fsys, "/d"); len(damageIn(found)) > 0 {
				repairAll(t, fsys, false)
			}
			if got := mustParseManifest(t, fsys); got.UUID != want.UUID || !maps.Equal(got.Replicas, want.Replicas) {
				t.Errorf("after the repair, the manifest has\n%+v\nwant\n%+v", got, want)
			}
		})
	}
}

// If the directory got another uuid, the cluster would count all replicas in it as lost. So a
// manifest whose uuid is lost is not made anew. Instead, the plan refers the operator to 'Replace a
// node' in the manual.
func TestManifestWithoutUUIDIsNotReplaced(t *testing.T) {
	fsys := threeLogs(t)
	overwrite(t, fsys, "/d/"+format.ManifestFile, 0, make([]byte, 60)...)
	r := openTestRepair(t, fsys)
	defer r.Close()
	plans, _, err := r.Plan(nil, CheckOptions{})
	if err != nil || len(plans) != 1 || !strings.Contains(plans[0].Refusal, "'Replace a node'") {
		t.Fatalf("Plan returned %+v, %v; want one plan, which refers to 'Replace a node'", plans, err)
	}
	before := fsys.Copy()
	if err := r.Run(plans, false, func(Repaired) {}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{format.ManifestFile, format.SlotsFile} {
		a, aerr := readWhole(before, "/d/"+name)
		b, berr := readWhole(fsys, "/d/"+name)
		if aerr != nil || berr != nil || string(a) != string(b) {
			t.Errorf("%s has changed, %v, %v; want it as it was", name, aerr, berr)
		}
	}
}
