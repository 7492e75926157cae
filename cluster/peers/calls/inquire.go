package calls

import (
	"context"
	"encoding/json"
	"errors"
	"math"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// Identify returns the identity with which the node of a data directory opens connections. The
// caller sets HoldsHistory if the node has metadata of its history.
func Identify(d *datadir.Dir, broker wire.BrokerID) rpc.Identity {
	return rpc.Identity{Cluster: d.Cluster, Directory: d.ID, Broker: broker, Generation: int64(d.Generation), Nonce: d.Nonce, HistoryID: d.HistoryID}
}

// Inquire implements [datadir.Inquire]. It accepts the called node, whatever the history of its
// metadata is.
func Inquire(ctx context.Context, self *datadir.Dir, knownSecrets [][]byte, address string, directory wire.UUID) (f datadir.Finding) {
	// WaitMs is 0, so a member of the quorum responds at once, although it has no command after
	// this index.
	request, err := json.Marshal(metadataRequest{Index: math.MaxInt64, MaxBytes: 1})
	if err != nil {
		return f
	}
	c := rpc.NewClient(rpc.Options{
		Self: func() rpc.Identity { return Identify(self, self.Broker) }, Secrets: secrets.NewRing(knownSecrets...),
		Check: func(peer rpc.Identity) (err error) {
			f.HistoryID, err = metadata.ParseHistoryID(peer.HistoryID)
			f.Identified, f.HoldsHistory = err == nil, err == nil && peer.HoldsHistory
			return err
		},
	}, address, directory)
	defer c.Close()
	_, err = c.Call(ctx, callFetchMetadata, request)
	var theirs *rpc.Error
	switch {
	case err == nil:
		f.State = datadir.PeerHasQuorum
	case errors.Is(err, rpc.ErrSecret): // it is alive, and has another secret now
		f.State = datadir.PeerAnswers
	case errors.As(err, &theirs), errors.Is(err, rpc.ErrRefused):
		f.State = datadir.PeerAnswers
		if view, err := requestQuorumView(ctx, c); err == nil {
			f.Members = view.Members
		}
	}
	return f
}
