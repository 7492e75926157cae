package protection

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/mirror"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

// The secret of a cluster can be replaced by a new one while the cluster runs. To do this, the
// operator replaces the file with the secret on every node, in any order. Each node then takes the
// steps of [secrets.Step]. It calls the other brokers to find out when it may take the next step.

const (
	// secretInterval is the time between two reads of the file with the secret, and between two
	// steps of its replacement.
	secretInterval = 2 * time.Second
	// secretLogInterval is the time between two log lines which say that the replacement of the
	// secret waits for other nodes.
	secretLogInterval = time.Minute
	// secretsTimeout bounds the wait, before each step, until all other brokers have reported which
	// secrets they know.
	secretsTimeout = 60 * time.Second
)

// SecretReplacer takes this node through the replacement of the cluster's secret.
type SecretReplacer struct {
	Data     string // the path of the data directory
	File     string // the setting cluster.secret.file
	Log      *slog.Logger
	Context  context.Context // ends when the node begins to stop
	Dir      *datadir.Dir
	Metadata *feed.LocalCopy
	Gossip   *gossip.Gossip
	Secrets  *secrets.Ring
	Client   *calls.Client
	Listener *rpc.Listener

	Duties *background.TaskStatuses // may be nil
}

// ReplaceSecrets notices when the operator gives the cluster a new secret, and takes this node's
// steps to replace the old one. It returns when the node stops.
func (r *SecretReplacer) ReplaceSecrets() {
	tick := time.NewTicker(secretInterval)
	defer tick.Stop()
	var lastFault string // what readNewSecret has last returned; "": no error
	var waitLogged time.Time
	worker := r.Duties.Start(r.Context, background.Secret, "")
	for {
		worker.Expect(secretInterval)
		text := ""
		err := r.readNewSecret()
		r.reportReading(worker, err)
		if err != nil {
			text = err.Error()
		}
		if text != "" && text != lastFault {
			r.Log.Warn("could not check whether the cluster has a new secret; this node goes on with the secret that it has", "error", text)
		}
		lastFault = text
		if len(r.Secrets.All()) > 1 {
			if err := r.continueReplacement(); err != nil && time.Since(waitLogged) > secretLogInterval {
				r.Log.Info("the cluster has a new secret, and still accepts the former one", "reason", err)
				waitLogged = time.Now()
			}
		}
		select {
		case <-tick.C:
		case <-r.Context.Done():
			return
		}
	}
}

// reportReading reports the result of readNewSecret. An operator may remove the file after the
// start on purpose, and there is nothing to reload then.
func (r *SecretReplacer) reportReading(worker *background.Worker, err error) {
	if err != nil {
		if _, statErr := os.Stat(cmp.Or(r.File, filepath.Join(r.Data, datadir.SecretName))); errors.Is(statErr, os.ErrNotExist) {
			worker.Forget("")
			return
		}
	}
	worker.Report("", err)
}

// readNewSecret reads the file with the secret. If it has a new secret, the node accepts this one
// too from now on.
func (r *SecretReplacer) readNewSecret() error {
	name := r.File
	// The secret may have come from a pipe, which can be read only once.
	if info, err := os.Stat(name); name == "" || err == nil && !info.Mode().IsRegular() {
		name = filepath.Join(r.Data, datadir.SecretName)
	}
	secret, err := datadir.ReadSecret(name)
	ring := r.Secrets
	if err != nil || bytes.Equal(secret, ring.Newest()) {
		return err
	}
	known := append([][]byte{secret}, slices.DeleteFunc(ring.All(), func(k []byte) bool { return bytes.Equal(k, secret) })...)
	r.Log.Info("this node accepts the cluster's new secret", "file", name)
	return r.changeSecrets(datadir.Secrets{Known: known, Gossip: ring.ForGossip()}, func() { ring.Add(secret) })
}

// changeSecrets changes the ring of secrets. It first writes the changed secrets, which the caller
// passes in the first parameter, into the data directory. Then it calls the function change, which
// changes the ring. In the other order, a node that stops in between would start again without the
// change, although other nodes may rely on it already.
func (r *SecretReplacer) changeSecrets(secretsToKeep datadir.Secrets, change func()) error {
	if err := r.Dir.KeepSecrets(secretsToKeep, r.File != ""); err != nil {
		return err
	}
	change()
	return r.Gossip.UpdateSecrets()
}

// continueReplacement takes the next step to replace the old secret, if this node can take one now.
// If another broker does not respond, or does not have the new secret, it returns that as the
// reason for waiting.
func (r *SecretReplacer) continueReplacement() error {
	ring := r.Secrets
	own := ring.State()
	others, err := r.secretsOfOthers(own.Known[0])
	if err != nil {
		return err
	}
	newest := ring.Newest()
	switch own.Next(others) {
	case secrets.UseNewest:
		return r.changeSecrets(datadir.Secrets{Known: ring.All(), Gossip: newest}, func() { ring.UseForGossip(newest) })
	case secrets.KeepNewest:
		if name := mirror.NeedsFormerSecret(r.Metadata.Image(), ring); name != "" {
			return fmt.Errorf("the controller has not yet encrypted the login of mirror %s with the new secret", name)
		}
		err := r.changeSecrets(datadir.Secrets{Known: [][]byte{newest}, Gossip: newest}, ring.KeepNewest)
		if err == nil {
			r.Listener.CloseOutdated()
			r.Log.Info("all nodes use the cluster's new secret, and this one no longer accepts the former one")
		}
		return err
	}
	return nil // other nodes have not taken the step yet that this node has taken
}

// secretsOfOthers returns which secrets the other brokers of the cluster know. It returns an error
// if one of them does not respond, or does not have the newest secret. The caller passes the
// [secrets.ID] of that secret.
func (r *SecretReplacer) secretsOfOthers(newestID string) (states []secrets.State, err error) {
	ctx, cancel := context.WithTimeout(r.Context, secretsTimeout)
	defer cancel()
	r.Metadata.Image().Brokers(func(b *metadata.BrokerInfo) bool {
		if b.Broker == r.Dir.Broker {
			return true
		}
		s, callErr := r.Client.SecretsOf(ctx, b)
		switch {
		case callErr != nil:
			err = fmt.Errorf("broker %d is not reached: start it, or remove it from the cluster: %w", b.Broker, callErr)
		case len(s.Known) == 0 || s.Known[0] != newestID:
			err = fmt.Errorf("broker %d does not have the new secret: replace its secret file too", b.Broker)
		}
		states = append(states, s)
		return err == nil
	})
	return states, err
}
