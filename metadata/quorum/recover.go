package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// The functions in this file read and write the metadata directories of stopped nodes. With them,
// an operator can re-create a quorum of which a majority is lost for good.

// StoredMetadata is the metadata in the directory of a stopped node.
type StoredMetadata struct {
	// State is the state after the last command in the directory, even if it is not known whether
	// this command was committed. The reason is that the lost majority may have had the command
	// too. In this case the command was acknowledged, and must not be dropped.
	State   *metadata.State
	Term    wire.Term // the highest term in the directory
	Members []Member  // of the quorum, by the last configuration in the directory; nil: this node was never a member
	Written time.Time // the newest modification time of a file with metadata
	Damage  error     // says what could not be read and is missing in State; nil: nothing is missing
}

// errGap is the error of a directory that has earlier and later commands, but not those in between.
var errGap = errors.New("commands are missing")

// ReadStoredMetadata reads the directory of a stopped node, which may be a voter or not. It
// combines the commands that the node fetched, raft's snapshots and raft's log. It changes nothing
// in the directory, which may have the only good copy. If a newer kraftgo wrote the metadata,
// ReadStoredMetadata returns [metadata.ErrUnknownRecord].
func ReadStoredMetadata(dir string) (*StoredMetadata, error) {
	r := &StoredMetadata{}
	for _, name := range []string{logFileName, "feed.log", "feed.snapshot"} {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.Size() > 0 && info.ModTime().After(r.Written) {
			r.Written = info.ModTime()
		}
	}
	local := feed.NewLocalCopy(feed.Options{KeepEntries: 1})
	defer local.Close()
	var err error
	if r.Damage, err = feed.ReadStore(dir, local); err != nil {
		return nil, err
	}
	snapshotIndex, err := r.readSnapshots(dir, local)
	if err != nil {
		return nil, err
	}
	if err := r.readLog(dir, local, snapshotIndex); err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if _, err := local.Snapshot().WriteTo(&b); err != nil {
		return nil, err
	}
	r.State, err = metadata.ReadSnapshot(&b)
	r.Term = max(r.Term, local.Image().Term())
	return r, err
}

// readSnapshots restores the newest of raft's snapshots that is not damaged, and returns its index;
// 0 if there is none. It adds the errors of damaged snapshots to r.Damage.
func (r *StoredMetadata) readSnapshots(dir string, into *feed.LocalCopy) (wire.Index, error) {
	// If there are no snapshots, stop here: opening the store would create the missing folder, but
	// nothing in dir may be changed.
	if _, err := os.Stat(filepath.Join(dir, snapshotsFolder)); errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	store, err := openSnapshotFiles(dir, hclog.NewNullLogger())
	if err != nil {
		return 0, err
	}
	list, err := store.stored()
	if err != nil {
		return 0, fmt.Errorf("list metadata snapshots in %s: %w", dir, err)
	}
	for _, s := range list {
		meta, content, err := store.Open(s.id)
		if err == nil {
			err = errors.Join(into.Restore(content), content.Close())
		}
		if into.FatalError() != nil { // a newer kraftgo wrote the snapshot
			return 0, fmt.Errorf("metadata snapshot %s in %s: %w", s.id, dir, into.FatalError())
		}
		if err != nil {
			r.Damage = errors.Join(r.Damage, fmt.Errorf("snapshot %s: %w", s.id, err))
			continue
		}
		r.Term = max(r.Term, wire.Term(meta.Term))
		return wire.Index(meta.Index), r.setMembers(meta.Configuration)
	}
	return 0, nil
}

func (r *StoredMetadata) setMembers(c raft.Configuration) error {
	r.Members = nil
	for _, server := range c.Servers {
		id, address, err := splitMember(server.Address)
		if err != nil {
			return err
		}
		r.Members = append(r.Members, Member{ID: id, Address: address, Votes: server.Suffrage == raft.Voter})
	}
	return nil
}

// readLog applies the entries of raft's log after the snapshot with the given index. It does not
// use earlier entries: when raft gets a snapshot from a leader, it keeps its old entries, and there
// can be a gap between these and the entries after the snapshot. It stops at the first damaged entry
// that the state lacks, and adds that to r.Damage.
func (r *StoredMetadata) readLog(dir string, into *feed.LocalCopy, snapshot wire.Index) error {
	next := uint64(max(snapshot, into.Image().Index())) + 1 // the first entry that the state lacks
	var applyErr error
	scan, err := scanLog(filepath.Join(dir, logFileName), func(l *raft.Log) {
		if l.Index <= uint64(snapshot) || l.Index > next || applyErr != nil {
			return
		}
		next = max(next, l.Index+1)
		if err := r.apply(into, l); err != nil {
			applyErr = fmt.Errorf("metadata log in %s at %d: %w", dir, l.Index, err)
		}
	})
	if err != nil {
		return fmt.Errorf("read metadata log in %s: %w", dir, err)
	}
	r.Term = max(r.Term, wire.Term(scan.term))
	switch {
	case applyErr != nil:
		return applyErr
	case scan.fileDamage != nil:
		r.Damage = errors.Join(r.Damage, fmt.Errorf("%s may lack changes from index %d on: %w", logFileName, next, scan.fileDamage))
	case scan.last < next && scan.lastDamaged > uint64(snapshot): // only the fetched commands have that entry, and raft cannot use them
		r.Damage = errors.Join(r.Damage, fmt.Errorf("no change is lost, but %s is corrupt: %w", logFileName, scan.entryDamage))
	case scan.last < next: // the state has all entries
	case scan.lastDamaged >= next:
		r.Damage = errors.Join(r.Damage, fmt.Errorf("the changes at the indexes %d to %d of %s are lost: %w", next, scan.last, logFileName, scan.entryDamage))
	default:
		return fmt.Errorf("the metadata in %s is corrupt: %w, between the indexes %d and %d. To re-create the quorum, use the directory of another node", dir, errGap, next-1, scan.tailStart)
	}
	return nil
}

// apply applies an entry of raft's log, committed or not.
func (r *StoredMetadata) apply(into *feed.LocalCopy, l *raft.Log) error {
	r.Term = max(r.Term, wire.Term(l.Term))
	// If the state already has a command of a later term, this entry was never committed: the
	// leader of the later term did not have it.
	if m := into.Image(); wire.Index(l.Index) > m.Index() && wire.Term(l.Term) < m.Term() {
		return nil
	}
	switch l.Type {
	case raft.LogCommand:
		if err := into.Apply(feed.Entry{Index: wire.Index(l.Index), Term: wire.Term(l.Term), Data: l.Data}); err != nil && into.FatalError() != nil {
			return err
		}
	case raft.LogConfiguration:
		return r.setMembers(raft.DecodeConfiguration(l.Data))
	}
	return nil
}

// WriteRecovered creates the metadata directory dir, which must not exist. When a node opens it,
// this node is the only voter of a new quorum, which begins with the given state.
func WriteRecovered(dir string, id wire.UUID, address string, state *metadata.State) error {
	m := state.Image()
	return writeDirectory(dir, uint64(m.Term()), func() error {
		store, err := openSnapshotFiles(dir, hclog.NewNullLogger())
		if err != nil {
			return err
		}
		member := memberAddress(id, address)
		_, transport := raft.NewInmemTransport(member) // only to encode the address in the snapshot
		defer transport.Close()
		sole := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(id.String()), Address: member}}}
		sink, err := store.Create(raft.SnapshotVersionMax, uint64(m.Index()), uint64(m.Term()), sole, uint64(m.Index()), transport)
		if err != nil {
			return err
		}
		return fsmSnapshot{state.Snapshot()}.Persist(sink)
	})
}

// WriteEmpty creates the directory dir as a metadata directory without metadata. The directory must
// not exist yet. A node that opens it fetches all metadata from other brokers.
func WriteEmpty(dir string) error { return writeDirectory(dir, 0, func() error { return nil }) }

// writeDirectory creates a metadata directory with an empty log and the given term. Then it calls
// writeRest, which writes the other files. At the end, writeDirectory syncs the directory.
func writeDirectory(dir string, term uint64, writeRest func() error) (err error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return fmt.Errorf("make a metadata directory: %w", err)
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("write metadata in %s: %w", dir, err)
		}
	}()
	store, err := openLogFile(dir)
	if err != nil {
		return err
	}
	if term > 0 {
		err = store.SetUint64([]byte(currentTermKey), term)
	}
	if err := errors.Join(err, store.Close()); err != nil {
		return err
	}
	if err := writeRest(); err != nil {
		return err
	}
	return vfs.OS.SyncDir(dir)
}
