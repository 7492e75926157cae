package e2e

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
)

// rotationCluster is a cluster of three nodes that was founded with --secure, and whose keys and
// passwords are replaced.
type rotationCluster struct {
	t                *testing.T
	nodes            []*process
	certificateFiles []string              // file with the key and the certificate of each node
	authorities      [2]*tlskeys.Authority // clients trust both
	admin            *kadm.Client
	adminFile        string // with it, commands log in as the administrator
}

// startRotationCluster starts the cluster. Its nodes have certificates of the first authority. The
// result alice has the connection settings of the user alice.
func startRotationCluster(t *testing.T) (r *rotationCluster, alice clientConfig) {
	t.Helper()
	r = &rotationCluster{t: t}
	keys := t.TempDir()
	trusted := ""
	for i := range r.authorities {
		var err error
		if r.authorities[i], err = tlskeys.NewAuthority(time.Hour); err != nil {
			t.Fatal(err)
		}
		trusted += string(r.authorities[i].CertificatePEM())
	}
	token := ""
	for i := range 3 {
		r.certificateFiles = append(r.certificateFiles, filepath.Join(keys, fmt.Sprintf("node%d.pem", i+1)))
		r.issue(i, r.authorities[0])
		p := &process{t: t, dir: filepath.Join(t.TempDir(), "n"), args: []string{"--set", "min.insync.replicas=2", "--set", "group.initial.rebalance.delay.ms=0", "--set", "ssl.keystore.type=PEM", "--set", "ssl.keystore.location=" + r.certificateFiles[i]}}
		if i == 0 {
			p.startNew("init", "--secure")
			token = writeToken(t, p)
		} else {
			p.startNew("join", "--token-file", token)
		}
		r.nodes = append(r.nodes, p)
	}
	admin, alice := addAlice(t, r.nodes, writeFile(t, filepath.Join(keys, nodeAuthorityFile), trusted))
	r.admin = newAdminClient(t, nil, kgoOptions(t, admin)...)
	r.adminFile = writeFile(t, filepath.Join(keys, "admin.properties"), javaOptions(t, admin))
	return r, alice
}

// run runs a kraftgo command as the administrator.
func (r *rotationCluster) run(args ...string) {
	r.t.Helper()
	if _, stderr, err := runCommand(r.t, time.Minute, "", binary(r.t), append(args, "--command-config", r.adminFile)...); err != nil {
		r.t.Fatalf("kraftgo %s: %v: %s", strings.Join(args, " "), err, stderr)
	}
}

// issue replaces the certificate of node i by a new one of the given authority. It returns the name
// in the new one.
func (r *rotationCluster) issue(i int, authority *tlskeys.Authority) (name string) {
	r.t.Helper()
	name = fmt.Sprintf("node %d %s", i+1, rand.Text())
	certificate, err := authority.IssueNode(name, []string{"127.0.0.1"}, time.Hour)
	if err != nil {
		r.t.Fatal(err)
	}
	writeFile(r.t, r.certificateFiles[i], string(certificate.PEM()))
	return name
}

// shownName returns the name in the certificate that a new connection to node i gets.
func (r *rotationCluster) shownName(i int) string {
	r.t.Helper()
	// This connection does not verify the certificate, since shownName only reads the name there.
	// The clients of startLoad verify the certificates of the nodes.
	c, err := tls.Dial("tcp", r.nodes[i].clientAddr, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		r.t.Fatal(err)
	}
	defer c.Close()
	return c.ConnectionState().PeerCertificates[0].Subject.CommonName
}

// replaceKeys replaces the certificates of all nodes and the secret of the cluster, and waits until
// the old ones are out of use.
func (r *rotationCluster) replaceKeys(authority *tlskeys.Authority) {
	r.t.Helper()
	const secretReplaced = "no longer accepts the former one"
	// For each node, names has the name in the new certificate, and doneBefore has the number of
	// times that secretReplaced was in the node's log before the secret was replaced.
	names, doneBefore := make([]string, len(r.nodes)), make([]int, len(r.nodes))
	secret := rand.Text() + rand.Text()
	for i, n := range r.nodes {
		doneBefore[i] = strings.Count(n.stderr.String(), secretReplaced)
		names[i] = r.issue(i, authority)
		writeFile(r.t, filepath.Join(n.dir, "secret"), secret+"\n")
	}
	for i, n := range r.nodes {
		wait.Until(r.t, fmt.Sprintf("node %d shows its new certificate", i+1), func() bool { return r.shownName(i) == names[i] })
		wait.Until(r.t, fmt.Sprintf("node %d accepts only the new secret", i+1), func() bool { return strings.Count(n.stderr.String(), secretReplaced) > doneBefore[i] })
	}
}

// load is a set of clients that log in with the same password. One writes records, one reads them
// in a group, and one keeps opening new connections. None of their requests may fail.
type load struct {
	t       *testing.T
	login   clientConfig
	writer  *acked.Writer
	reader  *kgo.Client
	stop    context.CancelFunc
	running sync.WaitGroup
	// newConnections is the number of connections that the method connect has opened. Only the
	// goroutine of connect uses this field, until running.Wait has returned.
	newConnections int

	mu     sync.Mutex
	read   map[string]bool // by partition and offset, as "0/17"
	failed []string
}

// startLoad creates a topic, and starts clients that use it. The parameter login has the connection
// settings of the clients. The topic and the group get the name login.name.
func (r *rotationCluster) startLoad(login clientConfig) *load {
	t := r.t
	t.Helper()
	const partitions = 6
	if _, err := r.admin.CreateTopic(t.Context(), partitions, 3, nil, login.name); err != nil {
		t.Fatal(err)
	}
	waitUntilInSync(t, r.admin, login.name)
	l := &load{t: t, login: login, read: map[string]bool{}}
	// The writer's own timeouts are too short for a machine that is busy with other tests.
	const patience = 10 * time.Second
	var err error
	l.writer, err = acked.Start(acked.Options{
		Topic: login.name, Partitions: partitions, Rate: 50, ValueSize: 100,
		ClientOptions: append(kgoOptions(t, login), kgo.WithHooks(l), kgo.RequestTimeoutOverhead(patience), kgo.ProduceRequestTimeout(patience), kgo.DialTimeout(patience)),
	})
	if err != nil {
		t.Fatal(err)
	}
	l.reader, err = kgo.NewClient(append(kgoOptions(t, login), kgo.WithHooks(l), kgo.ConsumerGroup(login.name), kgo.ConsumeTopics(login.name), kgo.DisableAutoCommit())...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	l.stop = stop
	options := kgoOptions(t, login)
	l.running.Go(func() { l.readGroup(ctx) })
	l.running.Go(func() { l.connect(ctx, options, r.nodes) })
	t.Cleanup(func() { // needed if the test has not called l.end
		l.closeReaders()
		_ = l.writer.Stop(t.Context()) // it has been stopped, or the test has failed
	})
	return l
}

// closeReaders ends all clients but the writer.
func (l *load) closeReaders() {
	l.stop()
	l.running.Wait()
	l.reader.Close()
}

// OnBrokerE2E implements [kgo.HookBrokerE2E]. It records requests that got no response.
func (l *load) OnBrokerE2E(m kgo.BrokerMetadata, key int16, r kgo.BrokerE2E) {
	l.note(fmt.Sprintf("request %d to broker %d", key, m.NodeID), r.Err())
}

// note records the error of a call, if there is one.
func (l *load) note(what string, err error) {
	if err == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = append(l.failed, time.Now().Format("15:04:05.000 ")+what+": "+err.Error())
}

// readGroup reads the topic in a group, and commits what was read.
func (l *load) readGroup(ctx context.Context) {
	for ctx.Err() == nil {
		fetches := l.reader.PollFetches(ctx)
		if ctx.Err() != nil {
			return
		}
		l.note("read", fetches.Err())
		l.mu.Lock()
		fetches.EachRecord(func(r *kgo.Record) { l.read[fmt.Sprint(r.Partition, "/", r.Offset)] = true })
		l.mu.Unlock()
		l.note("commit", l.reader.CommitUncommittedOffsets(ctx))
	}
}

// connect opens a connection to one node after the other, and makes a request on it.
func (l *load) connect(ctx context.Context, options []kgo.Opt, nodes []*process) {
	for ctx.Err() == nil {
		l.note("connect", ping(ctx, options, nodes[l.newConnections%len(nodes)]))
		l.newConnections++
	}
}

// ping logs in at a node on a new connection, and makes a request. It does not try again.
func ping(ctx context.Context, options []kgo.Opt, node *process) error {
	c, err := kgo.NewClient(append(slices.Clone(options), kgo.SeedBrokers(node.clientAddr), kgo.RequestRetries(0))...)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Ping(ctx)
}

// checkRequests fails the test if a request has failed.
func (l *load) checkRequests() {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.failed) > 0 {
		l.t.Fatalf("%s: %d requests have failed, want none: %s", l.login.name, len(l.failed), strings.Join(l.failed[:min(len(l.failed), 10)], "\n"))
	}
}

// end waits until the group has read all acknowledged records, and ends the clients. It checks that
// no request has failed, and that the topic has all acknowledged records.
func (l *load) end() {
	t := l.t
	t.Helper()
	l.checkRequests()
	waitForWrites(t, l.writer)
	if err := l.writer.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the group has read all acknowledged records", func() bool {
		missing := 0
		l.mu.Lock()
		defer l.mu.Unlock()
		l.writer.EachAcked(func(p int32, _, offset int64, _ time.Time) {
			if !l.read[fmt.Sprint(p, "/", offset)] {
				missing++
			}
		})
		return missing == 0
	})
	l.checkRequests()
	l.closeReaders()
	v, err := l.writer.Check(t.Context())
	t.Logf("%s: %s; %d new connections", l.login.name, v, l.newConnections)
	if err != nil || !v.OK() || v.Acked == 0 || v.Failed > 0 {
		t.Errorf("check the acknowledged records: %v, error %v; want some records, and none lost, moved, doubled, reordered, malformed or failed", v, err)
	}
}

// The certificates of all nodes, the secret of the cluster and the password of a user are replaced
// while clients write, read and open connections. No request fails. Afterwards, new connections get
// the new certificates, and the nodes accept neither the old secret nor the old password.
// ROTATION_RUNS is how often this happens. The first time, and then every second time, the new
// certificates come from another authority than the old ones.
func TestKeysAndPasswordsAreReplacedUnderLoad(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r, login := startRotationCluster(t)
	login.name = "run-0"
	l := r.startLoad(login)
	for run := range envInt("ROTATION_RUNS", 1) {
		r.replaceKeys(r.authorities[(run/2+1)%2])

		// The new password is for the other SCRAM mechanism. So both passwords are accepted while
		// clients with the new password replace those with the former one.
		former := login
		login.name, login.password = fmt.Sprintf("run-%d", run+1), rand.Text()
		if login.mechanism = mechanism256; former.mechanism == mechanism256 {
			login.mechanism = mechanism512
		}
		r.run("user", "passwd", login.user, "--mechanism", login.mechanism, "--keep-other", "--password-file", writeFile(t, filepath.Join(t.TempDir(), "password"), login.password))
		next := r.startLoad(login)
		l.end()
		l = next
		r.run("user", "remove", login.user, "--mechanism", former.mechanism)
		formerOptions := kgoOptions(t, former)
		for _, n := range r.nodes {
			wait.Until(t, fmt.Sprintf("broker %d refuses the former password", n.brokerID), func() bool { return errors.Is(ping(t.Context(), formerOptions, n), kerr.SaslAuthenticationFailed) })
		}
	}
	l.end()
}
