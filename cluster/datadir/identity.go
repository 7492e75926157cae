package datadir

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// formatVersion is the version of the data directory's format that this program writes.
const formatVersion = 1

// The names of files and directories within a data directory.
const (
	identityName = "meta.json"
	metadataName = "metadata"
	logsName     = "logs"
	// SecretName is the name of the file that has the cluster's secret.
	SecretName       = "secret"
	knownSecretsName = "secrets.json" // all secrets of the cluster that the node accepts
)

// Identity is the content of meta.json.
type Identity struct {
	Format    int           `json:"format"`
	Cluster   string        `json:"cluster"`
	Broker    wire.BrokerID `json:"broker"`
	Directory string        `json:"directory"` // the UUID of the data directory, which never changes
	// Generation counts the starts of the node. (The generation of a metadata.HistoryID is another
	// one: it counts recoveries.) Other nodes refuse a node if its generation is lower than the one
	// that is registered for its broker id. Such a node runs from an old copy of the directory.
	Generation uint64 `json:"generation"`
	// ClusterExists is false from the first write of an init until the cluster exists, and true at
	// all other times. So it is also true in the directory of a node that did not found its
	// cluster, but joined it.
	ClusterExists bool    `json:"founded"`
	Rack          *string `json:"rack,omitempty"`
	// HistoryID is the text of the metadata.HistoryID that identifies the history of the node's
	// metadata; "" is the first history of a cluster.
	HistoryID string `json:"recovery,omitempty"`
	// SetAside says what the node does at a start with the replicas that the metadata does not
	// know. If it is true, the node sets them aside: it keeps them under another name. If it is
	// false, the node deletes them. SetAside is true from a recovery until the node has started
	// with the recovered metadata.
	SetAside bool `json:"setAside,omitempty"`
	// Level is a feature level that the cluster has at least; 0: not known. It spares a start the search for that.
	Level     int16             `json:"level,omitempty"`
	Addresses map[string]string `json:"addresses"`
}

// foundingSeparator stands between a given id and a random one in [Identity.Cluster]. An id may be
// given to several clusters, as when a founder has lost its volume. Their nodes must refuse each other.
const foundingSeparator = "."

// ClusterID returns the id of the cluster as the metadata has it, and as clients see it. Nodes know
// each other by the whole of [Identity.Cluster].
func (id *Identity) ClusterID() string {
	if at := strings.LastIndex(id.Cluster, foundingSeparator); at >= 0 {
		return id.Cluster[:at]
	}
	return id.Cluster
}

// readIdentity returns the content of meta.json as it is written, and nil if there is none.
func readIdentity(dir string) ([]byte, error) {
	raw, err := readFile(filepath.Join(dir, identityName))
	if err != nil {
		if errors.Is(err, os.ErrPermission) {
			err = fmt.Errorf("%w: this user may not read the directory, since another user (such as root) has run a command there. Give the directory back with 'chown -R USER %s'", err, dir)
		}
		return nil, fmt.Errorf("read the node's identity: %w", err)
	}
	return raw, nil
}

// CheckStart returns an error if dir is a file, or holds no node. No node can be started from such
// a dir. If makesNode is true, the start creates a new node in dir, so dir need not hold one.
// CheckStart changes nothing.
func CheckStart(dir string, makesNode bool) error {
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return fmt.Errorf("--data %s is a file; a node needs a directory", dir)
	}
	if makesNode {
		return nil
	}
	if raw, err := readFile(filepath.Join(dir, identityName)); raw == nil && err == nil {
		_, err := openIdentity(dir, false, "", -1) // its error says what to do
		return err
	}
	return nil
}

// openIdentity reads the identity of the node and increases its generation, or creates an identity
// for a new node. It writes nothing. The parameter joinedCluster is the id of the cluster that a
// new node joins; "": it joins none. The parameter broker is the requested broker id; below 0: any.
func openIdentity(dir string, foundsCluster bool, joinedCluster string, broker wire.BrokerID) (*Identity, error) {
	raw, err := readIdentity(dir)
	if err != nil {
		return nil, err
	}
	hasLog := quorum.Exists(filepath.Join(dir, metadataName))
	if raw == nil {
		switch {
		case hasLog:
			return nil, fmt.Errorf("data directory %s has a metadata log and no meta.json: it was corrupt. Restore meta.json, or move the directory away and run 'kraftgo init' or 'kraftgo join' again", dir)
		case joinedCluster == "" && !foundsCluster:
			return nil, fmt.Errorf("data directory %s holds no node: run 'kraftgo init --data %s' to create a cluster in it, or 'kraftgo join --data %s --seed HOST:PORT' to join one. "+
				"If a broker of a running cluster has lost this directory, do not create another: join with --broker-id ID --replace", dir, escape.Word(dir), escape.Word(dir))
		}
		if err := checkNoPartitions(filepath.Join(dir, logsName)); err != nil {
			return nil, err
		}
		if joinedCluster == "" && broker < 0 {
			broker = 1
		}
		return newIdentity(joinedCluster, broker)
	}
	id := &Identity{}
	if err := format.ParseJSON(raw, id); err != nil {
		return nil, fmt.Errorf("%s is corrupt (%w). Restore it, or move the directory away and run 'kraftgo init' or 'kraftgo join' again", filepath.Join(dir, identityName), err)
	}
	switch {
	case id.Format > formatVersion:
		return nil, fmt.Errorf("data directory %s has format %d, this kraftgo knows up to %d: start it with the newer kraftgo that wrote it", dir, id.Format, formatVersion)
	case !id.ClusterExists:
		secureFlag := ""
		if _, err := os.Stat(filepath.Join(dir, authorityName)); err == nil {
			secureFlag = " --secure"
		}
		return nil, fmt.Errorf("data directory %s is half-created: an init in it was cut short before the cluster existed. It holds no client data: remove it and run 'kraftgo init%s --data %s' again", dir, secureFlag, escape.Word(dir))
	case joinedCluster != "" && id.Broker >= 0:
		return nil, fmt.Errorf("data directory %s already holds broker %d of cluster %s; start it with 'kraftgo start --data %s', or join with a new directory", dir, id.Broker, id.Cluster, escape.Word(dir))
	case joinedCluster != "" && id.Cluster != joinedCluster:
		return nil, fmt.Errorf("data directory %s began to join cluster %s, and the seed is of cluster %s: give a seed of cluster %s, or join with a new directory", dir, id.Cluster, joinedCluster, id.Cluster)
	case foundsCluster:
		return nil, fmt.Errorf("data directory %s already holds broker %d of cluster %s; start it with 'kraftgo start --data %s'", dir, id.Broker, id.Cluster, escape.Word(dir))
	case !hasLog && id.Broker >= 0:
		return nil, fmt.Errorf("data directory %s has meta.json and no metadata log: the metadata is lost. Restore metadata/, or move the directory away and run 'kraftgo init' or 'kraftgo join' again", dir)
	case broker >= 0 && id.Broker >= 0 && broker != id.Broker:
		return nil, fmt.Errorf("data directory %s belongs to broker %d, and broker.id says %d; a directory keeps its broker id: remove the setting, or give another directory", dir, id.Broker, broker)
	}
	if _, err := wire.ParseUUID(id.Directory); err != nil {
		return nil, fmt.Errorf("%s is corrupt: directory: %w", filepath.Join(dir, identityName), err)
	}
	id.Generation++
	return id, nil
}

// checkNoPartitions returns an error if a log directory has partitions, so that no new node uses
// it. The new node would delete the partitions, since its metadata does not know them. They may be
// all that is left of a node whose other files are gone, for example if the log directory is on a
// disk of its own.
func checkNoPartitions(logs string) error {
	entries, err := os.ReadDir(logs)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("look for partitions of another node: %w", err)
	}
	for _, e := range entries {
		at := strings.LastIndexByte(e.Name(), '-')
		if _, err := strconv.ParseUint(e.Name()[at+1:], 10, 31); err != nil || at < 1 || !e.IsDir() {
			continue
		}
		return fmt.Errorf("%s has partitions (%s) of a node whose meta.json and metadata/ are gone: a new node would delete them. To go on with the old node, put meta.json and metadata/ back beside %s; "+
			"otherwise move away what is in %s, and run 'kraftgo init' or 'kraftgo join' again", logs, e.Name(), logs, logs)
	}
	return nil
}

// temporaryPrefix begins the ids of the clusters that 'kraftgo dev' founds, and of no others. A
// cluster id is a UUID in base64. The prefix replaces the first characters of the id, so the id is
// still a UUID in base64.
const temporaryPrefix = "dev-"

// IsTemporary reports whether a cluster with this id was founded by 'kraftgo dev'. Such a cluster
// ends when that command ends.
func IsTemporary(cluster string) bool { return strings.HasPrefix(cluster, temporaryPrefix) }

// newIdentity creates the identity of a new node. If cluster is "", it also creates the id of a new
// cluster.
func newIdentity(cluster string, broker wire.BrokerID) (*Identity, error) {
	var newCluster, directory wire.UUID
	for _, u := range []*wire.UUID{&newCluster, &directory} {
		if _, err := rand.Read(u[:]); err != nil {
			return nil, fmt.Errorf("draw an id: %w", err)
		}
		u[0] &= 0x7f                 // no leading '-', which would make the id look like an option
		if IsTemporary(u.String()) { // only 'kraftgo dev' may use the prefix
			u[0]++
		}
	}
	if cluster == "" {
		cluster = newCluster.String()
	}
	return &Identity{Format: formatVersion, Cluster: cluster, Broker: broker, Directory: directory.String(), Generation: 1, Addresses: map[string]string{}}, nil
}

// write writes the identity to meta.json, and makes it durable.
func (id *Identity) write(dir string) error {
	b, err := format.EncodeJSON(id)
	if err != nil {
		return fmt.Errorf("encode the node's identity: %w", err)
	}
	if err := vfs.WritePrivateFile(filepath.Join(dir, identityName), b); err != nil {
		return fmt.Errorf("write the node's identity: %w", err)
	}
	return nil
}

// HoldsNode reports whether a directory holds a member of a cluster. A node that has not finished
// its join is not a member yet. HoldsNode changes nothing.
func HoldsNode(dir string) (bool, error) {
	holdsNode, _, err := inspect(dir)
	return holdsNode, err
}

// Prepare reports whether a directory holds a member of a cluster. If an init was cut short before
// its cluster existed, Prepare removes the files of that init, which have no client data.
func Prepare(dir string) (holdsNode bool, err error) {
	if holdsNode, isRemainder, err := inspect(dir); err != nil || !isRemainder {
		return holdsNode, err
	}
	lock, err := lockDirectory(dir)
	if err != nil {
		return false, err // another process is founding its cluster in this directory
	}
	defer lock.Close()
	if holdsNode, isRemainder, err := inspect(dir); err != nil || !isRemainder {
		return holdsNode, err // meanwhile that process has founded its cluster, and ended
	}
	if err := checkNoPartitions(filepath.Join(dir, logsName)); err != nil {
		return false, err
	}
	// meta.json is removed last. As long as it is there, the next call of Prepare can finish the
	// removal.
	for _, part := range []string{metadataName, logsName, "offsets", "timers", identityName} {
		if err := os.RemoveAll(filepath.Join(dir, part)); err != nil {
			return false, fmt.Errorf("remove what an interrupted init has left: %w", err)
		}
	}
	return false, nil
}

// inspect reports whether a directory holds a member of a cluster, or only the remainder of an init
// that was cut short. Both results are false if it holds neither.
func inspect(dir string) (holdsNode, isRemainder bool, err error) {
	raw, err := readIdentity(dir)
	if err != nil || raw == nil {
		return false, false, err
	}
	id := &Identity{}
	if format.ParseJSON(raw, id) != nil || id.ClusterExists {
		// If meta.json is damaged, id.Broker is still 0. So the result is that the directory holds
		// a member, and the start of the node reports the damage. A node without a broker id (-1)
		// has not finished its join. It does not count as a member yet, and joins again.
		return id.Broker >= 0, false, nil
	}
	return false, true, nil
}
