package cluster

import (
	"context"
	"io"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// This file exports what commands and other programs need of packages below this one.

// ReadProperties reads a settings file in the syntax of Java's Properties, as
// [config.ParseProperties] describes it. The parameter name is used in error messages.
func ReadProperties(r io.Reader, name string) (map[string]string, error) {
	return config.ReadProperties(r, name)
}

// Token has what a new node needs to join a cluster.
type Token = datadir.Token

// ReadSecret reads the file with the secret of the cluster. It removes white space around the
// secret.
func ReadSecret(name string) ([]byte, error) { return datadir.ReadSecret(name) }

// ReadToken makes a new token from what the data directory of a member has. ([ReadTokenFile] reads
// an existing token.) If the parameter seeds is empty, the seeds in the token are the gossip
// addresses of this member and of nodes that it knows.
func ReadToken(dir string, seeds []string) (Token, error) { return datadir.MakeToken(dir, seeds) }

// HoldsNode reports whether a directory holds a member of a cluster.
func HoldsNode(dir string) (bool, error) { return datadir.HoldsNode(dir) }

// ReadTokenFile reads a token from a file or a pipe.
func ReadTokenFile(name string) (Token, error) { return datadir.ReadTokenFile(name) }

// ParseToken is the inverse of [Token.String].
func ParseToken(s string) (Token, error) { return datadir.ParseToken(s) }

// Recovery re-creates the metadata quorum from the data directory of a stopped node. This is for a
// cluster that has lost a majority of its voters for ever. Nothing is changed before [Recovery.Run]
// is called.
type Recovery = datadir.Recovery

// RecoveryReport has what an operator needs to know to decide on a recovery.
type RecoveryReport = datadir.RecoveryReport

// RecoveryPeer is another node of the cluster.
type RecoveryPeer = datadir.RecoveryPeer

// PeerState is what is known of another node after it was called.
type PeerState = datadir.PeerState

// The states of another node.
const (
	PeerSilent    = datadir.PeerSilent    // it does not respond
	PeerAnswers   = datadir.PeerAnswers   // it responds, and is not known to be in touch with a quorum
	PeerHasQuorum = datadir.PeerHasQuorum // it responds, and is in touch with a quorum
)

var (
	// ErrQuorumLives is the error of a recovery that is not needed: the remaining voters have a
	// majority, or will have one when this node is started.
	ErrQuorumLives = datadir.ErrQuorumLives
	// ErrUnheard is the error of [Follow] if no node of the recovered cluster responds.
	ErrUnheard = datadir.ErrUnheard
)

// OpenRecovery opens the data directory of a stopped node, and reads the metadata that it has. The
// caller must close the Recovery.
func OpenRecovery(dir string) (*Recovery, error) { return datadir.OpenRecovery(dir, calls.Inquire) }

// Follow makes a stopped node take part in a recovered cluster. The node gives up its metadata, and
// keeps its partitions. Follow returns the path where the old metadata is kept, for [Undo].
//
// The parameter recovery is the name of the recovery, which 'kraftgo cluster recover' has printed.
// The parameter certain is true if the operator has no doubt about this name. Follow returns an
// error if it finds that the former quorum of the node still works. If no node of the recovered
// cluster responds, Follow returns an error too, unless certain is true.
func Follow(ctx context.Context, dir, recovery string, certain bool) (kept string, err error) {
	return datadir.Follow(ctx, dir, recovery, certain, calls.Inquire)
}

// Undo restores the metadata that a stopped node gave up by [Follow]. It returns an error if the
// node already has metadata of the recovery.
func Undo(dir string) error { return datadir.Undo(dir) }

// AdminProperties is the name of the file in the data directory with which the administrator of a
// secure cluster logs in, see [Config.Secure].
const AdminProperties = datadir.AdminPropertiesName
