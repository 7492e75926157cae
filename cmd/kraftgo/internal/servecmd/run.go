//go:build linux || darwin

package servecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// RunCommand returns 'kraftgo run'.
func RunCommand() *cli.Command {
	return &cli.Command{
		Name:      "run",
		Usage:     "run a node in a container or service: the same command line creates a cluster, joins it, and restarts the node",
		UsageText: "kraftgo run --data DIR [--seed HOST:PORT...] [--expect N | --founder HOST] [flags]",
		Description: "Example:\n\n  kraftgo run --data /data --expect 1\n  kraftgo run --data /data --seed kraftgo:9094 --expect 3\n  kraftgo run --data /data --seed kraftgo-0.kraftgo:9094 --founder kraftgo-0\n\n" +
			"If the directory has a node, that node starts again. If it is empty, a new node joins the cluster of a seed. While no seed is in\na cluster, the node waits. It creates a cluster only with --expect N, once all N nodes are up, or with --founder HOST, on the\nmachine of that name. With --expect, the seeds must name all N nodes. A seed may be a DNS name with the addresses of several\nnodes, including this node. If DNS does not know the name yet, the node waits for it.\n\nWith --secret-file, a token or --secure the node listens on all addresses of the machine, and without them only on 127.0.0.1, unless you\ngive others. In a cluster from before release 0.7, the schema registry stays on 127.0.0.1 without --registry.",
		Flags: append(slices.Concat(NodeFlags(), tokenFlags(), restoreFlags()), &cli.StringFlag{Name: "data", Usage: "the data `DIR`ectory (data.dir)"},
			&cli.IntFlag{Name: "expect", Usage: "create a cluster of `N` nodes, once all of them are up"},
			replaceFlag(), migrateFlag(),
			&cli.StringFlag{Name: "idle-file", EnvVars: []string{"POD_IDLE_FILE"}, Usage: "for a repair: start the node only when `FILE` does not exist, and answer probes until then, at --admin or :9644"},
			&cli.BoolFlag{Name: "secure", Usage: "create a cluster with TLS, authentication, ACLs and a cluster secret, as 'kraftgo init --secure'; with seeds, all nodes need the same secrets ('kraftgo manual security#from-secrets-alone')"},
			&cli.StringFlag{Name: "founder", Usage: "create the cluster if this machine is `HOST`, for example the first pod of a StatefulSet"}),
		Action: runUnlessIdle,
	}
}

// readFoundingFlags returns the values of --expect and --founder, which say whether this node may
// create a cluster.
func readFoundingFlags(c *cli.Context) (b cluster.Beginning, err error) {
	b.Nodes = c.Int("expect")
	if c.IsSet("expect") && (b.Nodes < 1 || b.Nodes > 100) {
		return b, fmt.Errorf("--expect %d: want the number of nodes that the cluster begins with, from 1 to 100", b.Nodes)
	}
	founder := c.String("founder")
	if founder == "" {
		return b, nil
	}
	if c.IsSet("expect") {
		return b, errors.New("give either --expect or --founder")
	}
	host, err := os.Hostname()
	if err != nil {
		return b, fmt.Errorf("--founder: %w", err)
	}
	short := func(name string) string { first, _, _ := strings.Cut(strings.ToLower(name), "."); return first }
	b.Founder = short(host) == short(founder)
	return b, nil
}

// listenersOnAllAddresses has listener settings, each with the default port on all addresses of the
// machine. A node with a secret uses them, except for listeners whose address is in its own
// settings.
var listenersOnAllAddresses = map[string]string{"listeners": ":9092", "internal.listener": ":9093", "gossip.listener": ":9094", "admin.listener": ":9644"}

// chooseStart decides for 'kraftgo run' whether the node founds a cluster, joins one, or starts
// with the data in its directory. It may wait for other nodes.
func chooseStart(ctx context.Context, c *cli.Context, conf *cluster.Config) (startMode, error) {
	b, err := readFoundingFlags(c)
	// A node that is alone, and makes its own secrets, may start again in a directory of any kind.
	conf.RequireSecure = conf.RequireSecure || conf.Secure && (b.Nodes != 1 || len(conf.Seeds) > 0)
	// Pods that were added later must not found a second cluster while the first ones are down.
	if number, err := config.PodNumber(conf.Settings[config.PodName]); err == nil && number >= b.Nodes {
		b.Nodes = 0
	}
	// A cluster with a secret usually has nodes on several machines. So this node must listen on
	// addresses that other machines reach.
	if len(conf.Secret) > 0 || conf.Secure {
		conf.OpensRegistry = true
		for name, address := range listenersOnAllAddresses {
			if _, given := conf.Settings[name]; !given {
				conf.Settings[name] = address
			}
		}
	}
	if err != nil {
		return choosing, err
	}
	mode, err := settle(ctx, conf, b)
	if mode == founding && conf.Settings[config.PodName] != "" {
		err = checkBucketIsNew(ctx, conf.Settings)
	}
	return mode, err
}

// settle waits until it is clear how a node starts.
func settle(ctx context.Context, conf *cluster.Config, b cluster.Beginning) (startMode, error) {
	// Settle sets conf.Found if this node has to found the cluster, and conf.Join if it has to join
	// one. It sets neither if the directory has a node.
	err := conf.Settle(ctx, b)
	conf.Secure = conf.Secure && conf.Found // the directory of a node that starts again has all that --secure has made
	switch {
	case err != nil:
		return choosing, err
	case conf.Found:
		return founding, nil
	case conf.Join:
		return joining, nil
	}
	return starting, nil
}
