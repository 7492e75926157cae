//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
)

// node is one process of a kraftgo cluster.
type node struct {
	id             int32
	client, gossip string // addresses of the listeners, HOST:PORT
	dir, log       string // data directory, and the file for the standard error output
	cmd            *exec.Cmd
	child          *launch.Process

	admin    string        // address of the admin listener
	logLevel string        // "": warn
	onStart  func(pid int) // is called before the node is ready; may be nil
}

// start starts the node's process, and waits until it prints its ready line. The first of args is
// the command, such as init or join.
func (n *node) start(binary string, args ...string) error {
	n.cmd = exec.Command(binary, append(args, "--data", n.dir, "--admin", "127.0.0.1:0", "--log-level", cmp.Or(n.logLevel, "warn"))...)
	log, err := os.OpenFile(n.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	n.cmd.Stderr = log
	child, err := launch.Start(n.cmd)
	if err != nil {
		return err
	}
	n.child = child
	if n.onStart != nil {
		n.onStart(n.cmd.Process.Pid)
	}
	line, err := child.AwaitReady(nodeLimit)
	if err != nil {
		return fmt.Errorf("%w; see %s", err, n.log)
	}
	ready := launch.Fields(line)
	id, err := strconv.ParseInt(ready["broker"], 10, 32)
	n.id, n.client, n.gossip, n.admin = int32(id), ready["client"], ready["gossip"], ready["admin"]
	return err
}

// end sends a signal to the process, and waits until the process has ended.
func (n *node) end(s syscall.Signal) error { return endProcess(n.child, s) }

// numberedDirs returns the names of several directories. Each is the parameter dir, followed by a
// number from 1 to count.
func numberedDirs(dir string, count int) (out []string) {
	for i := range count {
		out = append(out, fmt.Sprintf("%s%d", dir, i+1))
	}
	return out
}

// startNodes starts a cluster with a node for each data directory. The names of the nodes' log
// files begin with logPrefix. The command of each node also gets extraArgs. If a node does not
// start, the others are stopped.
func startNodes(binary, logPrefix string, dirs []string, extraArgs ...string) ([]*node, error) {
	return startNodesWith(binary, logPrefix, dirs, func(int) []string { return extraArgs })
}

// startNodesWith is startNodes with other arguments for each node.
func startNodesWith(binary, logPrefix string, dirs []string, argsOf func(i int) []string) (nodes []*node, err error) {
	for i, dir := range dirs {
		n := &node{dir: dir, log: fmt.Sprintf("%s%d.log", logPrefix, i+1)}
		args := []string{"init"}
		if i > 0 {
			args = []string{"join", "--seed", nodes[0].gossip}
		}
		args = append(args, "--client", "127.0.0.1:0", "--internal", "127.0.0.1:0", "--gossip", "127.0.0.1:0")
		if err := n.start(binary, append(args, argsOf(i)...)...); err != nil {
			return nodes, errors.Join(err, stopNodes(nodes))
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

func stopNodes(nodes []*node) error {
	var errs []error
	for _, n := range nodes {
		errs = append(errs, n.end(syscall.SIGTERM))
	}
	return errors.Join(errs...)
}

// startKraftgoCluster starts a cluster of count nodes of kraftgo, and returns it as one broker. The
// names of the data directories begin with dir. The arguments args are added to the command of each
// node.
func startKraftgoCluster(binary, dir string, count int, args ...string) (*broker, error) {
	nodes, err := startNodes(binary, dir, numberedDirs(dir, count), args...)
	if err != nil {
		return nil, err
	}
	return brokerOf(nodes), nil
}

func brokerOf(nodes []*node) *broker {
	b := &broker{name: "kraftgo", stop: func() error { return stopNodes(nodes) }}
	var addresses []string
	for _, n := range nodes {
		b.pids = append(b.pids, n.cmd.Process.Pid)
		addresses = append(addresses, n.client)
	}
	b.addr = strings.Join(addresses, ",")
	return b
}

// startEncryptedKraftgo starts a node of kraftgo whose clients use TLS. The name of its data
// directory begins with dir.
func startEncryptedKraftgo(binary, dir string, files keyFiles) (*broker, error) {
	// startNodes gives the flag --client too, before these arguments. The last one on the command
	// line counts.
	args := []string{"--client", "SSL://127.0.0.1:0"}
	for _, setting := range append(files.brokerSettings(), manyConnections...) {
		args = append(args, "--set", setting)
	}
	b, err := startKraftgoCluster(binary, dir, 1, args...)
	if err == nil {
		b.authority = files.authority
	}
	return b, err
}
