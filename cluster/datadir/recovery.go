package datadir

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// Recovery is a possible recovery from the directory of a stopped node. The directory is locked
// until Close. The metadata quorum can be re-created from it when a majority of the voters is lost
// for ever. Only [Recovery.Run] does that.
type Recovery struct {
	dir     *Dir
	inquire Inquire
	stored  *quorum.StoredMetadata // the metadata that the directory has
}

// ErrQuorumLives is the result of a recovery that is not needed. The remaining voters have a
// majority, or will have one when this node is started.
var ErrQuorumLives = errors.New("the quorum is not lost")

const (
	newMetadataName = "metadata.recovered" // the new metadata while it is being written
	// The old metadata gets this name, with the generation of the history that replaced it.
	oldMetadataName = "metadata.before-recovery-%d"
)

// openStopped locks the directory of a stopped node, and reads its identity. The parameter inquire
// may be nil if no other node is called.
func openStopped(path string, inquire Inquire) (*Recovery, error) {
	raw, err := readIdentity(path)
	if err != nil {
		return nil, err
	}
	if raw == nil {
		return nil, fmt.Errorf("data directory %s holds no node; give the directory of a remaining node of the cluster", path)
	}
	lock, err := lockDirectory(path)
	if err != nil {
		return nil, err
	}
	r := &Recovery{dir: &Dir{Path: path, lock: lock}, inquire: inquire}
	if err := r.decodeAndRestore(raw); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// decodeAndRestore decodes meta.json, whose content is the parameter identity. It also puts back
// the metadata that an interrupted recovery has moved away.
func (r *Recovery) decodeAndRestore(identity []byte) (err error) {
	d := r.dir
	if err := format.ParseJSON(identity, &d.Identity); err != nil {
		return fmt.Errorf("%s is corrupt: %w", filepath.Join(d.Path, identityName), err)
	}
	if d.ID, err = wire.ParseUUID(d.Directory); err != nil {
		return fmt.Errorf("%s is corrupt: directory: %w", filepath.Join(d.Path, identityName), err)
	}
	switch {
	case d.Format > formatVersion:
		return fmt.Errorf("data directory %s has format %d, this kraftgo knows up to %d: use the newer kraftgo that wrote it", d.Path, d.Format, formatVersion)
	case d.Broker < 0:
		return fmt.Errorf("data directory %s was never taken into cluster %s, and has no metadata of it; give the directory of another node", d.Path, d.Cluster)
	}
	if d.Nonce, err = drawNonce(); err != nil {
		return err
	}
	return r.restoreMovedMetadata()
}

// OpenRecovery locks the directory of a stopped node, and reads its metadata. The caller must close
// the Recovery.
func OpenRecovery(dir string, inquire Inquire) (*Recovery, error) {
	r, err := openStopped(dir, inquire)
	if err != nil {
		return nil, err
	}
	if r.stored, err = quorum.ReadStoredMetadata(filepath.Join(dir, metadataName)); err == nil {
		if have := r.stored.State.Image().ClusterID(); have != r.dir.ClusterID() {
			err = fmt.Errorf("data directory %s has no metadata of cluster %s: it is empty, or was lost. Give the directory of another node", dir, r.dir.Cluster)
			if kept := r.keptMetadataDir(); have == "" && kept != "" {
				err = fmt.Errorf("data directory %s was set to follow recovery %s, and has no metadata of it yet. Its old metadata is in %s: 'kraftgo cluster recover --data %s --undo' puts it back", dir, r.dir.HistoryID, kept, escape.Word(dir))
			}
		}
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Close unlocks the directory.
func (r *Recovery) Close() error { return r.dir.Close() }

// Run makes the node the only voter of a quorum that begins with the metadata of this directory. It
// returns the name of the recovery, which is the id of the new history, and the directory in which
// the old metadata is kept.
func (r *Recovery) Run() (recovery, kept string, err error) {
	before, err := metadata.ParseHistoryID(r.dir.HistoryID)
	if err != nil {
		return "", "", err
	}
	to := metadata.HistoryID{Generation: max(before.Generation, r.stored.State.Image().HistoryID().Generation) + 1}
	if _, err := rand.Read(to.ID[:]); err != nil {
		return "", "", fmt.Errorf("draw an id: %w", err)
	}
	r.stored.State.BeginHistory(to, r.stored.Term)
	address := r.dir.Addresses["internal"] // the node reports a new address when it starts
	kept, err = r.replaceMetadata(to, func(dir string) error {
		return quorum.WriteRecovered(dir, r.dir.ID, address, r.stored.State)
	})
	return to.String(), kept, err
}

// ErrUnheard is the result of [Follow] if no node of the recovery responded.
var ErrUnheard = errors.New("no node of this recovery is reached")

// Follow makes a stopped node take part in a cluster whose metadata was recovered from another
// node. The parameter recovery is the name of the recovery. The node gives up its metadata, and
// keeps its partitions. Follow returns the directory in which the old metadata is kept, for [Undo].
//
// Before that, Follow calls the other nodes that it knows. It returns an error in these two cases:
//
//   - a node responds that does not belong to the recovery, and is in touch with a quorum. Then the
//     quorum is not lost;
//   - no node responds that has metadata of the recovery, and the parameter certain is false. The
//     operator sets certain if there is no doubt about the name of the recovery.
func Follow(ctx context.Context, dir, recovery string, certain bool, inquire Inquire) (kept string, err error) {
	to, err := metadata.ParseHistoryID(recovery)
	if err == nil && to == (metadata.HistoryID{}) {
		err = errors.New("which recovery? 'kraftgo cluster recover' printed its name. A node that stops because it has the metadata from before the recovery also prints the name")
	}
	if err != nil {
		return "", err
	}
	r, err := openStopped(dir, inquire)
	if err != nil {
		return "", err
	}
	defer r.Close()
	ours, err := metadata.ParseHistoryID(r.dir.HistoryID)
	switch {
	case err != nil:
		return "", err
	case ours == to:
		return "", fmt.Errorf("data directory %s is of recovery %s already: start it with 'kraftgo start --data %s'", dir, to, escape.Word(dir))
	case ours.Generation > to.Generation:
		return "", fmt.Errorf("data directory %s is of recovery %s, which came after %s: the nodes of recovery %s have to follow %s", dir, ours, to, to, ours)
	}
	own, givenUp := r.ownMetadataDir()
	if err := r.findRecovery(ctx, own, givenUp, to, certain); err != nil {
		return "", err
	}
	// After an earlier call of Follow, the metadata of the node is empty, and the old metadata is
	// in the directory own. It is put back first, so that replaceMetadata keeps the old metadata
	// for Undo, and not the empty one.
	if givenUp {
		if err := r.putBack(own); err != nil {
			return "", err
		}
	}
	return r.replaceMetadata(to, quorum.WriteEmpty)
}

// ownMetadataDir returns the directory with the newest metadata that the node has. The result
// givenUp is true if the node has given this metadata up to follow a recovery, and has got no
// metadata of the recovery yet.
func (r *Recovery) ownMetadataDir() (dir string, givenUp bool) {
	present, kept := filepath.Join(r.dir.Path, metadataName), r.keptMetadataDir()
	if kept == "" {
		return present, false
	}
	if now, err := quorum.ReadStoredMetadata(present); err != nil || now.State.Image().ClusterID() != "" {
		return present, false
	}
	return kept, true
}

// findRecovery calls all nodes that this one knows, to find one of the recovery. It returns an
// error if this node must not follow the recovery. The parameters own and givenUp are the results of
// ownMetadataDir. The metadata in own has the addresses of the other nodes.
func (r *Recovery) findRecovery(ctx context.Context, own string, givenUp bool, to metadata.HistoryID, certain bool) (err error) {
	var report RecoveryReport
	// If the metadata of this node cannot be read, the node knows no others, and calls none. There
	// is one exception. After ErrUnknownRecord, the metadata is not damaged: a newer kraftgo wrote
	// it, and can read it. So it must not be given up.
	if r.stored, err = quorum.ReadStoredMetadata(own); errors.Is(err, metadata.ErrUnknownRecord) {
		return err
	} else if err == nil {
		if report, err = r.Report(ctx); err != nil && (report.isCopy || !errors.Is(err, ErrQuorumLives)) {
			return err
		}
	}
	isFound := false
	for _, p := range report.Others {
		switch {
		case p.found.HistoryID == to && p.found.HoldsHistory:
			isFound = true
		case p.State == PeerHasQuorum && p.found.HistoryID != to:
			next := fmt.Sprintf("Start this node as it is: kraftgo start --data %s", escape.Word(r.dir.Path))
			if givenUp {
				next = fmt.Sprintf("First take back the earlier --follow: kraftgo cluster recover --data %s --undo", escape.Word(r.dir.Path))
			} else if p.found.HistoryID.Generation > r.stored.State.Image().HistoryID().Generation {
				next = fmt.Sprintf("It belongs to recovery %s: to follow that one, name it", p.found.HistoryID)
			}
			return fmt.Errorf("%w: broker %d at %s is in touch with it, and does not belong to recovery %s. %s", ErrQuorumLives, p.Broker, p.Address, to, next)
		}
	}
	if isFound || certain {
		return nil
	}
	return fmt.Errorf("%w (%s), and nothing was done. Start a node of the recovery first, or add --yes if the name of the recovery is right and only its nodes cannot be reached from here", ErrUnheard, to)
}

// Undo puts back the metadata that a stopped node gave up by [Follow]. It returns an error if the
// node has fetched metadata of the recovery already.
func Undo(dir string) error {
	r, err := openStopped(dir, nil)
	if err != nil {
		return err
	}
	defer r.Close()
	kept, present := r.keptMetadataDir(), filepath.Join(dir, metadataName)
	now, err := quorum.ReadStoredMetadata(present)
	if err != nil {
		return err
	}
	switch have := now.State.Image(); {
	// An earlier command may have changed only one of the two, meta.json or the metadata, before it
	// was cut short. Then Undo makes meta.json match the metadata.
	case have.ClusterID() != "" && have.HistoryID().String() != r.dir.HistoryID:
		r.dir.HistoryID = have.HistoryID().String()
		return r.dir.Write()
	case kept == "":
		return fmt.Errorf("data directory %s has given up no metadata: there is nothing to undo", dir)
	case have.ClusterID() != "":
		return fmt.Errorf("data directory %s takes part in recovery %s already, and has metadata of it: this cannot be undone", dir, r.dir.HistoryID)
	}
	return r.putBack(kept)
}

// putBack replaces the node's metadata, which is empty, by the old metadata. The parameter kept is
// the directory that has the old metadata.
func (r *Recovery) putBack(kept string) error {
	present := filepath.Join(r.dir.Path, metadataName)
	before, err := quorum.ReadStoredMetadata(kept)
	if err != nil {
		return err
	}
	// If this is cut short before meta.json is written, the node does not start (see CheckHistory),
	// and Undo can be run again.
	r.dir.HistoryID = before.State.Image().HistoryID().String()
	if err := errors.Join(os.RemoveAll(present), os.Rename(kept, present), vfs.OS.SyncDir(r.dir.Path)); err != nil {
		return fmt.Errorf("put the metadata back: %w", err)
	}
	return r.dir.Write()
}

// keptMetadataDir returns the directory in which the old metadata is kept since the last recovery;
// "" if there is none.
func (r *Recovery) keptMetadataDir() string {
	ours, err := metadata.ParseHistoryID(r.dir.HistoryID)
	if err != nil || ours.Generation == 0 {
		return ""
	}
	kept := filepath.Join(r.dir.Path, fmt.Sprintf(oldMetadataName, ours.Generation))
	if _, err := os.Stat(kept); err != nil {
		return ""
	}
	return kept
}

// replaceMetadata replaces the metadata of the node. It calls the function write, which writes the
// new metadata into a directory. It returns the directory in which the old metadata is kept.
//
// replaceMetadata writes meta.json before it puts the new metadata in place. If it is cut short in
// between, the node does not start, since its metadata is of another history than meta.json says.
// The operator can then run the recovery again.
func (r *Recovery) replaceMetadata(to metadata.HistoryID, write func(dir string) error) (kept string, err error) {
	fresh, present := filepath.Join(r.dir.Path, newMetadataName), filepath.Join(r.dir.Path, metadataName)
	kept = filepath.Join(r.dir.Path, fmt.Sprintf(oldMetadataName, to.Generation))
	if err := os.RemoveAll(fresh); err != nil {
		return "", fmt.Errorf("remove what an earlier attempt left: %w", err)
	}
	if err := write(fresh); err != nil {
		return "", err
	}
	if err := freeName(kept); err != nil {
		return "", fmt.Errorf("rename the old metadata that an earlier recovery of generation %d has kept: %w", to.Generation, err)
	}
	r.dir.HistoryID, r.dir.SetAside = to.String(), true
	r.dir.Level = 0 // the recovered metadata may be from before a migration
	if err := r.dir.Write(); err != nil {
		return "", err
	}
	if err := errors.Join(os.Rename(present, kept), os.Rename(fresh, present), vfs.OS.SyncDir(r.dir.Path)); err != nil {
		return "", fmt.Errorf("put the recovered metadata in place: %w", err)
	}
	return kept, nil
}

// freeName renames the directory that has this name, if there is one, so that another directory can
// get the name. It appends the first free number to the old name: NAME.1, NAME.2 and so on.
func freeName(name string) error {
	for i := 1; ; i++ {
		switch err := os.Rename(name, fmt.Sprintf("%s.%d", name, i)); {
		case errors.Is(err, os.ErrExist):
		case errors.Is(err, os.ErrNotExist):
			return nil
		default:
			return err
		}
	}
}

// restoreMovedMetadata puts back the metadata that an interrupted recovery has moved away.
func (r *Recovery) restoreMovedMetadata() error {
	present := filepath.Join(r.dir.Path, metadataName)
	if _, err := os.Stat(present); err == nil || !errors.Is(err, os.ErrNotExist) {
		return err
	}
	ours, err := metadata.ParseHistoryID(r.dir.HistoryID)
	if err != nil {
		return err
	}
	kept := filepath.Join(r.dir.Path, fmt.Sprintf(oldMetadataName, ours.Generation))
	if _, err := os.Stat(kept); err != nil {
		return fmt.Errorf("data directory %s has no metadata: nothing can be recovered from it. Give the directory of another node", r.dir.Path)
	}
	return errors.Join(os.Rename(kept, present), vfs.OS.SyncDir(r.dir.Path))
}
