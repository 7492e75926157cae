package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/logqueue"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/host/ports"
	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// Beginning says how a new cluster begins: whether a node with an empty directory may found it,
// alone or together with others. It is for nodes that no operator starts, for example in
// containers.
type Beginning struct {
	// Nodes is the number of nodes that create the cluster together. Each of them waits for all
	// others. If Nodes is 0 and Founder is false, another node founds the cluster.
	Nodes   int
	Founder bool // this node founds the cluster, unless a seed is in one already
}

// Settle decides whether a node founds a cluster, joins one, or starts again. It sets the fields
// Found, Join, Seeds and Unattended of c accordingly. This is for a node that is started with the same
// arguments each time.
//
// If the data directory is that of an existing node, Settle changes nothing, and this node is
// started again. If the directory is empty, the new node joins the cluster of a seed, or founds a
// cluster if b allows it. Settle waits for seeds that do not respond, until ctx ends. But if
// b.Founder is true, it looks for a cluster only for a few seconds (foundingDelay). If it finds
// none in this time, the node founds one. Without seeds, it first listens whether a cluster calls
// this node's address, and returns an error if one does.
func (c *Config) Settle(ctx context.Context, b Beginning) error {
	c.Unattended = true
	hasNode, err := datadir.Prepare(c.Data)
	if err != nil || hasNode {
		return err
	}
	if err := c.checkSharedSecrets(b); err != nil {
		return err
	}
	log, _, endLog := logqueue.Protect(ctx, cmp.Or(c.Log, slog.New(slog.DiscardHandler)))
	defer endLog()
	o := gossip.AssemblyOptions{Seeds: c.Seeds, Nodes: b.Nodes, Secret: c.Secret, Log: log}
	switch {
	case b.Founder && b.Nodes > 0:
		return errors.New("either this node creates the cluster alone, or several nodes found it together: choose one")
	case b.Founder:
		o.Nodes, o.FoundingDelay = 1, foundingDelay
	case len(c.Seeds) == 0 && b.Nodes != 1:
		return fmt.Errorf("data directory %s holds no node, and there is no seed to join: give --seed HOST:PORT, the gossip address of any node; or --expect 1, to create a cluster of this node alone", c.Data)
	}
	if len(c.Seeds) == 0 {
		if err := c.checkNotExpected(ctx); err != nil {
			return err
		}
		c.Found = true
		return nil
	}
	if b.Nodes > 1 {
		address := c.Settings["gossip.listener"]
		if address == "" {
			address = config.Lookup(config.Broker, "gossip.listener").Default
		}
		if o.Listen, err = ports.Listen(address); err != nil {
			return fmt.Errorf("listen on gossip address %s: %w", address, err)
		}
	}
	member, err := gossip.Assemble(ctx, o)
	if err != nil {
		return err
	}
	if c.Found = member == ""; !c.Found {
		c.Join, c.Seeds = true, append([]string{member}, c.Seeds...)
	}
	return nil
}

// checkSharedSecrets returns an error if a new node of a secure cluster lacks something that all its
// nodes must have in common. A node without seeds is alone, and makes what it lacks.
func (c *Config) checkSharedSecrets(b Beginning) error {
	if !c.RequireSecure || len(c.Seeds) == 0 {
		return nil
	}
	var missing []string
	if len(c.Secret) == 0 {
		missing = append(missing, "the cluster's secret (cluster.secret.file)")
	}
	if c.AdminPassword == "" && (b.Nodes > 0 || b.Founder) {
		missing = append(missing, "the administrator's password (cluster.admin.password.file)")
	}
	if c.Authority == nil && c.Settings["ssl.keystore.location"] == "" && c.Settings["ssl.keystore.key"] == "" {
		missing = append(missing, "a CA (cluster.authority.certificate.file and cluster.authority.key.file) or a certificate (ssl.keystore.location)")
	}
	if missing == nil {
		return nil
	}
	return fmt.Errorf("nodes that begin a secure cluster together all need the same secrets, and this one lacks %s. Give these settings to every node. "+
		"Or let one node create the cluster, with --expect 1 and no seed. Other nodes join it with a token, without --secure", strings.Join(missing, ", and "))
}

// foundingDelay is how long a founder looks for an existing cluster before it founds one. A founder
// that has lost its directory starts with an empty one, as at its first start. But its cluster
// exists already, and it must join that cluster instead of founding a second one.
const foundingDelay = 5 * time.Second

// callerWait is how long a founder without seeds listens for a cluster. A controller calls a fenced
// broker every second, and a broker without a controller calls the voters more often.
const callerWait = 2500 * time.Millisecond

// checkNotExpected returns an error if nodes call the internal address of this one. It has then lost
// its directory, and a second cluster at its address would take the records of the first one's
// clients.
func (c *Config) checkNotExpected(ctx context.Context) error {
	address := cmp.Or(c.Settings["internal.listener"], config.Lookup(config.Broker, "internal.listener").Default)
	if strings.HasSuffix(address, ":0") {
		return nil
	}
	l, err := ports.Listen(address)
	if err != nil {
		return nil // the start takes another port, or says what is wrong
	}
	window, cancel := context.WithTimeout(ctx, callerWait)
	defer cancel()
	caller := rpc.AwaitCaller(window, l)
	if caller == nil {
		return ctx.Err()
	}
	host, _, _ := net.SplitHostPort(caller.String())
	return fmt.Errorf("data directory %s is empty, but a node on %s calls this address, as if a broker of its cluster were here: no second cluster is created. "+
		"If a disk is not mounted, mount it. If the directory is lost, take that broker's place: instead of --expect and --secure, give --token-file FILE --broker-id ID --replace. "+
		"To create a new cluster, stop the nodes of the old one first", c.Data, host)
}
