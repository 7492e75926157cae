package datadir

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/wire"
)

// Dir is a data directory that this process has locked. Close unlocks it.
//
// A Dir has no mutex. Connections read its cluster, generation and history at any time, so these
// must not change after the node has opened connections.
type Dir struct {
	Path string
	ID   wire.UUID // the parsed Identity.Directory
	// Nonce is a random number, drawn at every start. So two processes that run from copies of one
	// directory have different nonces.
	Nonce uint64
	Identity

	lock            io.Closer
	addressesBefore map[string]string // Identity.Addresses, as the last start left them
}

// Options says which node [Open] expects in a directory, or creates there.
type Options struct {
	FoundsCluster bool // a new cluster is founded in the directory
	Temporary     bool // the new cluster ends with this process, and gets an id that says so
	// Cluster is the id that a new cluster gets, and that any other must have; "": any.
	Cluster string
	// Join is the id of the cluster that a new node joins; "" if the node does not join.
	Join string
	// HistoryID identifies the present history of the metadata in that cluster. It is the text of a
	// metadata.HistoryID, and comes from a member that the seeds have named. It is nil if they have
	// named none.
	HistoryID *string
	Broker    wire.BrokerID // the requested broker id; below 0: any
	Rack      *string       // nil: the rack of the last start
}

// Open locks the directory and reads its identity, or creates one for a new node. Open does not
// write the identity: [Dir.Write] does.
func Open(path string, o Options) (*Dir, error) {
	if err := os.MkdirAll(filepath.Join(path, metadataName), 0o700); err != nil {
		return nil, fmt.Errorf("make the data directory: %w", err)
	}
	lock, err := lockDirectory(path)
	if err != nil {
		return nil, err
	}
	d := &Dir{Path: path, lock: lock}
	if err := d.open(o); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *Dir) open(o Options) error {
	id, err := openIdentity(d.Path, o.FoundsCluster, o.Join, o.Broker)
	if err != nil {
		return err
	}
	d.Identity, d.addressesBefore = *id, maps.Clone(id.Addresses)
	if o.Cluster != "" && o.FoundsCluster {
		d.Cluster = o.Cluster + foundingSeparator + d.Cluster
	} else if o.Cluster != "" && o.Cluster != d.ClusterID() {
		return fmt.Errorf("the node in %s is to be in cluster %s, but its directory or its seeds are of cluster %s: give that id (CLUSTER_ID), or the directory and the seeds of the cluster that is meant", d.Path, o.Cluster, d.ClusterID())
	}
	if o.FoundsCluster && o.Temporary {
		d.Cluster = temporaryPrefix + d.Cluster[len(temporaryPrefix):]
	}
	if o.Join != "" {
		// The node joins a cluster that exists, and has no broker id there yet.
		d.ClusterExists = true
		if o.HistoryID != nil {
			d.HistoryID = *o.HistoryID
		}
	}
	if d.Broker < 0 {
		d.Broker = o.Broker
	}
	if o.Rack != nil {
		d.Rack = o.Rack // a later start may omit the rack
	}
	if d.ID, err = wire.ParseUUID(d.Directory); err != nil {
		return err
	}
	d.Nonce, err = drawNonce()
	return err
}

// Close unlocks the directory.
func (d *Dir) Close() error { return d.lock.Close() }

// Write writes the identity to meta.json, and makes it durable.
func (d *Dir) Write() error { return d.Identity.write(d.Path) }

// StoredMetadata returns the newest metadata in the directory, committed or not. It changes no file.
func (d *Dir) StoredMetadata() (*metadata.Image, error) {
	stored, err := quorum.ReadStoredMetadata(filepath.Join(d.Path, metadataName))
	if err != nil {
		return nil, err
	}
	return stored.State.Image(), nil
}

// WithdrawStart puts the generation in meta.json back to what it was before this start, after the
// controller has refused the registration. Otherwise repeated starts of a copy of the directory
// would give the copy a higher generation than the original, and the original would be refused. The
// parameter isNew is true if the node joins the cluster with this start. Such a node also gives up
// its broker id, so that it can request another one.
func (d *Dir) WithdrawStart(isNew bool) error {
	// Connections read d.Identity until the process stops, so only a copy is changed.
	previous := d.Identity
	previous.Generation--
	previous.Addresses = d.addressesBefore
	if isNew {
		previous.Broker = wire.NoBroker
	}
	return previous.write(d.Path)
}

// lockDirectory locks the directory for this process, until the result is closed.
func lockDirectory(dir string) (io.Closer, error) {
	f, err := os.OpenFile(filepath.Join(dir, "kraftgo.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock the data directory: %w", err)
	}
	lock, err := platform.Lock(f, unix.LOCK_EX)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, fmt.Errorf("data directory %s is in use by another kraftgo process; stop that one first, or give another directory", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("lock the data directory %s: %w", dir, err)
	}
	return lock, nil
}

func drawNonce() (uint64, error) {
	var b [8]byte
	if _, err := rand.Read(b[:]); err != nil {
		return 0, fmt.Errorf("draw a nonce: %w", err)
	}
	return binary.BigEndian.Uint64(b[:]), nil
}
