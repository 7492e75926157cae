package simnodes

import (
	"bytes"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
)

// bitsFlip is the name of the [simFamily] whose nodes have raft's files.
const bitsFlip = "bits of the metadata flip"

// flipMetadataBit kills a node, and flips a bit in one of the files in its data directory. These are the
// metadata and the identity, since the partitions are on a simulated disk. undo starts the node. If
// that refuses the file, it gets the intact one back. Any other effect breaks an invariant of the run.
func (s *simulation) flipMetadataBit(x *simNode) (undo func()) {
	x.kill()
	name, intact := s.drawFile(x.dir)
	s.writeWithFlippedBit(name, intact)
	// The simulated network has no names. Gossip would ask the machine's resolver, outside of the simulation.
	for slices.ContainsFunc(datadir.KnownPeers(x.dir), hasHostName) {
		s.writeWithFlippedBit(name, intact)
	}
	return func() {
		x.flipped = name
		if strings.Contains(name, "/snapshots/") {
			x.flipped = filepath.Dir(name)
		}
		x.start(asMember)
		x.flipped = ""
		s.pause(time.Second) // files are verified before a start waits for other nodes
		if x.wasRefused.Swap(false) {
			fmt.Fprintf(s, "--- node %d has refused the file\n", x.number)
			x.kill()
			s.writeFile(name, intact)
			x.start(asMember)
		}
	}
}

func (s *simulation) writeWithFlippedBit(name string, intact []byte) {
	flipped := bytes.Clone(intact)
	// raft.db is mostly zeros that nothing reads.
	at := s.random.IntN(len(flipped))
	for try := 0; try < 100 && flipped[at] == 0; try++ {
		at = s.random.IntN(len(flipped))
	}
	flipped[at] ^= 1 << s.random.IntN(8)
	fmt.Fprintf(s, "--- the intact %s gets %#x as byte %d\n", name, flipped[at], at)
	s.writeFile(name, flipped)
}

// hasHostName reports whether an address is HOST:PORT with a host that is no IP address.
func hasHostName(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && net.ParseIP(host) == nil
}

// drawFile returns a random file below dir that is not empty.
func (s *simulation) drawFile(dir string) (name string, content []byte) {
	var names []string
	err := filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if info, _ := os.Stat(name); err == nil && entry.Type().IsRegular() && info.Size() > 0 {
			names = append(names, name)
		}
		return err
	})
	if err == nil {
		name = names[s.random.IntN(len(names))]
		content, err = os.ReadFile(name)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return name, content
}

func (s *simulation) writeFile(name string, content []byte) {
	if err := os.WriteFile(name, content, 0o600); err != nil {
		s.t.Fatal(err)
	}
}
