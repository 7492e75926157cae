// Make writes data directories with a released version of kraftgo. A test checks that the present
// version can open them. README.md says how to run it.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/clouddisk"
)

func main() {
	binary := flag.String("binary", "", "the released kraftgo")
	out := flag.String("out", "", "the folder for the archives")
	kind := flag.String("kind", "", "secure, sites, bucket, faults, transfer or ordered: write KIND-clean.tar.gz and KIND-killed.tar.gz, as KIND.go describes")
	flag.Parse()
	if err := makeAll(*binary, *out, *kind); err != nil {
		fmt.Fprintln(os.Stderr, "make:", err)
		os.Exit(1)
	}
}

// makeAll writes two archives into the folder out: clean.tar.gz has the data directory of a node
// that was stopped, and killed.tar.gz that of a node that was killed. With a kind, the nodes are
// those that the file of this name describes, and the names begin with the kind.
func makeAll(binary, out, kind string) error {
	if binary == "" || out == "" {
		return errors.New("-binary and -out are needed: the path of the released kraftgo, and the folder for the archives")
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	for name, stopSignal := range map[string]syscall.Signal{"clean": syscall.SIGTERM, "killed": syscall.SIGKILL} {
		dir, err := os.MkdirTemp("", "kraftgo-released-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		var folders []string
		switch kind {
		case "":
			folders = []string{"data"}
			err = run(binary, filepath.Join(dir, "data"), []string{"--set", "cluster.acls=stored"}, store, stopSignal)
		case "secure":
			folders = []string{"data", "second"}
			err = run(binary, filepath.Join(dir, "data"), secureFlags(dir), func(client string) error { return storeSecure(dir, client) }, stopSignal)
		case "sites":
			folders = []string{"source", "first", "second"}
			err = storeSites(binary, dir, (*sites).storeBothClusters, stopSignal)
		case "bucket":
			folders = []string{"data", "bucket", "key"}
			err = storeSites(binary, dir, (*sites).storeWithBucket, stopSignal)
		case "ordered":
			folders = []string{"data", "bucket", "key"}
			err = storeSites(binary, dir, (*sites).storeWithOrderedQueue, stopSignal)
		case "faults":
			folders = []string{"first", "second", "small/third", "bucket", "key"}
			defer syscall.Unmount(filepath.Join(dir, "small"), 0)
			err = storeSites(binary, dir, (*sites).storeWithFaults, stopSignal)
		case "transfer":
			if stopSignal == syscall.SIGTERM {
				continue // a node that shuts down ends its transfers
			}
			disk, diskErr := clouddisk.New(clouddisk.Config{Speed: clouddisk.GP3, FileSystem: "ext4"})
			if diskErr != nil {
				return diskErr
			}
			defer disk.Close()
			dir = disk.Dir
			folders = []string{"first", "second"}
			err = errors.Join(disk.Throttle(), storeSites(binary, dir, (*sites).storeWithTransfer, stopSignal))
		default:
			return fmt.Errorf("-kind is %q, want secure, sites, bucket, faults, transfer or ordered", kind)
		}
		if kind != "" {
			name = kind + "-" + name
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		tar := exec.Command("tar", append([]string{"--sparse", "-czf", filepath.Join(out, name+".tar.gz"), "-C", dir}, folders...)...)
		if b, err := tar.CombinedOutput(); err != nil {
			return fmt.Errorf("tar: %w: %s", err, b)
		}
	}
	return nil
}

// run starts a node with a new cluster in dir, and calls fill with the address of its listener for
// clients. The parameter stopSignal is the signal with which run then ends the node.
func run(binary, dir string, flags []string, fill func(client string) error, stopSignal syscall.Signal) error {
	n, err := start(binary, "init", dir, "127.0.0.1", flags...)
	if err != nil {
		return err
	}
	return errors.Join(fill(n.client), n.end(stopSignal))
}

// node is a process of the released program.
type node struct {
	process        *exec.Cmd
	client, gossip string
}

// start runs a command that starts a node from dir, on free ports of a host, and waits until the
// node is ready.
func start(binary, command, dir, host string, flags ...string) (*node, error) {
	free := host + ":0"
	words := []string{command, "--data", dir, "--client", free, "--internal", free, "--gossip", free, "--admin", free,
		"--set", "offsets.topic.num.partitions=4", "--set", "offsets.retention.minutes=100000000"}
	n := &node{process: exec.Command(binary, append(words, flags...)...)}
	n.process.Stderr = os.Stderr
	lines, err := n.process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := n.process.Start(); err != nil {
		return nil, err
	}
	ready, err := bufio.NewReader(lines).ReadString('\n')
	if err != nil {
		return nil, errors.Join(fmt.Errorf("no ready line: %w", err), n.end(syscall.SIGKILL))
	}
	field := func(name string) string {
		_, rest, _ := strings.Cut(ready, " "+name+"=")
		value, _, _ := strings.Cut(rest, " ")
		return strings.TrimSpace(value)
	}
	n.client, n.gossip = field("client"), field("gossip")
	return n, nil
}

// end ends the node with a signal, unless it has ended.
func (n *node) end(stopSignal syscall.Signal) error {
	if n.process.ProcessState != nil {
		return nil
	}
	if err := n.process.Process.Signal(stopSignal); err != nil {
		return err
	}
	// After SIGKILL, Wait always returns an error, which has no meaning here.
	if err := n.process.Wait(); stopSignal == syscall.SIGTERM {
		return err
	}
	return nil
}

// store stores topics and records on a node. Then it calls storeRest, which stores everything else.
// The parameter client is the address of the node's listener for clients.
func store(client string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(client), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	if err != nil {
		return err
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	for name, t := range map[string]struct {
		partitions int32
		settings   map[string]*string
	}{
		"orders":   {3, map[string]*string{"retention.ms": kadm.StringPtr("-1"), "max.message.bytes": kadm.StringPtr("2000000")}},
		"events":   {1, map[string]*string{"retention.ms": kadm.StringPtr("-1"), "segment.bytes": kadm.StringPtr("1048576"), "compression.type": kadm.StringPtr("uncompressed")}},
		"accounts": {2, map[string]*string{"retention.ms": kadm.StringPtr("-1"), "cleanup.policy": kadm.StringPtr("compact")}},
	} {
		if r, err := admin.CreateTopic(ctx, t.partitions, 1, t.settings, name); err != nil || r.Err != nil {
			return errors.Join(err, r.Err)
		}
	}
	for p := range int32(3) {
		for i := range 100 {
			r := &kgo.Record{
				Topic: "orders", Partition: p, Key: fmt.Appendf(nil, "key %d", i), Value: fmt.Appendf(nil, "order %d of partition %d", i, p),
				Headers: []kgo.RecordHeader{{Key: "number", Value: fmt.Append(nil, i)}}, Timestamp: time.UnixMilli(1_750_000_000_000 + int64(i)),
			}
			if err := c.ProduceSync(ctx, r).FirstErr(); err != nil {
				return err
			}
		}
	}
	for i := range 3000 { // this makes three segments; the first 1,000 records are deleted below
		c.Produce(ctx, &kgo.Record{Topic: "events", Value: fmt.Appendf(nil, "event %d %s", i, strings.Repeat("x", 1000))}, nil)
	}
	if err := c.Flush(ctx); err != nil {
		return err
	}
	upTo := kadm.Offsets{}
	upTo.AddOffset("events", 0, 1000, -1)
	if r, err := admin.DeleteRecords(ctx, upTo); err != nil || r.Error() != nil {
		return errors.Join(err, r.Error())
	}
	for i := range 10 {
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: "accounts", Partition: int32(i % 2), Key: fmt.Append(nil, i), Value: fmt.Append(nil, i*i)}).FirstErr(); err != nil {
			return err
		}
	}
	return storeRest(ctx, c, admin)
}

// storeRest stores committed offsets of a group, the passwords of a user, a quota, an ACL, and a
// setting of all brokers.
func storeRest(ctx context.Context, c *kgo.Client, admin *kadm.Client) error {
	commit := kadm.Offsets{}
	for p := range int32(3) {
		commit.Add(kadm.Offset{Topic: "orders", Partition: p, At: 10 * int64(p+1), LeaderEpoch: -1, Metadata: "noted"})
	}
	if err := admin.CommitAllOffsets(ctx, "billing", commit); err != nil {
		return err
	}
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		users, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: m, Iterations: 8192, Password: "correct horse"}})
		if err = errors.Join(err, users.Error()); err != nil {
			return err
		}
	}
	alice := "alice"
	quotas, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &alice}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1 << 20}},
	}})
	if err != nil || quotas[0].Err != nil {
		return fmt.Errorf("set a quota: error %v, response %v", err, quotas)
	}
	acls, err := admin.CreateACLs(ctx, kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kmsg.ACLOperationRead).Allow("User:alice").AllowHosts("*"))
	if err != nil || acls[0].Err != nil {
		return fmt.Errorf("create an ACL: error %v, response %v", err, acls)
	}
	settings, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.bytes", Value: kadm.StringPtr("123456789")}})
	if err != nil || settings[0].Err != nil {
		return fmt.Errorf("change a setting: error %v, response %v", err, settings)
	}
	return nil
}
