package failures

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// This version opens the secure clusters of all released versions, with everything that
// testdata/released/secure.go has stored there.
func TestReleasedSecureDirectoriesOpen(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	archives, err := filepath.Glob("../../../testdata/released/*/secure-*.tar.gz")
	if err != nil || len(archives) < 2 {
		t.Fatalf("found %d secure directories of released versions (%v), want two or more", len(archives), err)
	}
	for _, archive := range archives {
		forEachOpening(t, archive, func(t *testing.T, o opening) {
			dir := o.dir
			relocateSecondLogDirectory(t, dir)
			settings := map[string]string{
				"log.dirs": filepath.Join(dir, "second"), "offsets.retention.minutes": "100000000", "log.retention.ms": "-1",
				"delegation.token.secret.key": "released", "transaction.max.timeout.ms": fmt.Sprint(math.MaxInt32),
			}
			for start, settings := range []map[string]string{o.prepare(settings, "data"), settings} { // the second start opens the directory as this version has left it
				n, err := nodetest.StartNode(filepath.Join(dir, "data"), false, settings)
				if err != nil {
					t.Fatal(err)
				}
				t.Run(fmt.Sprint("start ", start+1), func(t *testing.T) {
					r := newReleasedSecure(t, filepath.Join(dir, "data"), n.Address().Client)
					r.checkLogins()
					r.checkLogDirectories(dir)
					r.checkCompacted()
					r.checkTransactions(start == 1)
				})
				nodetest.StopNode(t, n)
			}
		})
	}
}

// relocateSecondLogDirectory writes the present path of the second log directory into the node's
// list of its directories.
func relocateSecondLogDirectory(t *testing.T, dir string) {
	t.Helper()
	name := filepath.Join(dir, "data", "logs", "kraftgo.directories")
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var list struct{ Directories []struct{ Path string } }
	if err := json.Unmarshal(b, &list); err != nil || len(list.Directories) != 1 {
		t.Fatalf("%s has %s (%v), want one directory", name, b, err)
	}
	if err := os.WriteFile(name, []byte(strings.NewReplacer(list.Directories[0].Path, filepath.Join(dir, "second"), `"checksum"`, `"edited"`).Replace(string(b))), 0o600); err != nil {
		t.Fatal(err)
	}
}

// releasedSecure checks a node that runs from a secure directory of a released version.
type releasedSecure struct {
	t          *testing.T
	ctx        context.Context
	connection []kgo.Opt
	adminLogin kgo.Opt
	admin      *kadm.Client
}

// newReleasedSecure logs in with the password and the authority that the released version has
// written into admin.properties in the data directory dir.
func newReleasedSecure(t *testing.T, dir, address string) *releasedSecure {
	text, err := os.ReadFile(filepath.Join(dir, "admin.properties"))
	if err != nil {
		t.Fatal(err)
	}
	properties, err := config.ParseProperties(text)
	if err != nil {
		t.Fatal(err)
	}
	_, password, _ := strings.Cut(properties["sasl.jaas.config"], `password="`)
	password, _, _ = strings.Cut(password, `"`)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(properties["ssl.truststore.certificates"]))
	r := &releasedSecure{
		t: t, ctx: nodetest.Context(t), connection: []kgo.Opt{kgo.SeedBrokers(address), kgo.DialTLSConfig(&tls.Config{RootCAs: roots})},
		adminLogin: kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism()),
	}
	r.admin = kadm.NewClient(r.client(r.adminLogin))
	return r
}

func (r *releasedSecure) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, r.connection...)...)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(c.Close)
	return c
}

// checkLogins checks that alice logs in with her password and with her token, and that ACLs are
// enforced for her.
func (r *releasedSecure) checkLogins() {
	tokens, err := r.admin.DescribeDelegationTokens(r.ctx)
	if err != nil || len(tokens) != 1 || tokens[0].Owner.Name != "alice" || len(tokens[0].Renewers) != 1 || tokens[0].Renewers[0].Name != "bob" {
		r.t.Fatalf("delegation tokens: %+v (%v), want one of alice that bob may renew", tokens, err)
	}
	for _, login := range []scram.Auth{
		{User: "alice", Pass: "correct horse"},
		{User: tokens[0].TokenID, Pass: base64.StdEncoding.EncodeToString(tokens[0].HMAC), IsToken: true},
	} {
		topics, err := kadm.NewClient(r.client(kgo.SASL(login.AsSha512Mechanism()))).ListTopics(r.ctx)
		if names := fmt.Sprint(topics.Names()); err != nil || names != "[payments]" {
			r.t.Errorf("%s sees the topics %s (%v), want only payments", login.User, names, err)
		}
	}
}

func (r *releasedSecure) checkLogDirectories(dir string) {
	dirs, err := r.admin.DescribeBrokerLogDirs(r.ctx, 1, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, want := range []struct {
		dir, topic string
		partition  int32
	}{{"data/logs", "sessions", 0}, {"data/logs", "payments", 0}, {"second", "profiles", 0}, {"second", "payments", 1}} {
		if _, ok := dirs.Lookup(filepath.Join(dir, want.dir), want.topic, want.partition); !ok {
			r.t.Errorf("%s-%d is not in the log directory %s: %+v", want.topic, want.partition, want.dir, dirs)
		}
	}
}

// read returns the records of a partition up to the first one with the key last. It leaves out the
// key z, with which secure.go has closed segments.
func (r *releasedSecure) read(topic string, partition int32, level kgo.IsolationLevel, last string) (text string, lastTime time.Time) {
	r.t.Helper()
	c := r.client(r.adminLogin, kgo.FetchIsolationLevel(level), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	var got []string
	for {
		fetches := c.PollFetches(r.ctx)
		if err := fetches.Err(); err != nil {
			r.t.Fatalf("%s-%d after %q: %v; want a record with the key %s", topic, partition, got, err, last)
		}
		for _, record := range fetches.Records() {
			switch key := string(record.Key); {
			case key == "z":
			case record.Value == nil:
				got = append(got, key)
			default:
				got = append(got, key+"="+string(record.Value))
			}
			if string(record.Key) == last {
				return strings.Join(got, " "), record.Timestamp
			}
		}
	}
}

// wantCommitted checks what a read_committed consumer gets, up to the record with the key last. A
// key alone in want stands for a tombstone.
func (r *releasedSecure) wantCommitted(topic string, partition int32, last, want string) {
	r.t.Helper()
	if got, _ := r.read(topic, partition, kgo.ReadCommitted(), last); got != want {
		r.t.Errorf("%s-%d has %q, want %q", topic, partition, got, want)
	}
}

func (r *releasedSecure) checkCompacted() {
	r.wantCommitted("profiles", 0, "f", "a=committed b c=1 d=1 d f=2")
	r.wantCommitted("sessions", 0, "f", "a=committed c=1 d=1 d f=2")
}

// checkTransactions checks the transactions in payments. If commit is true, it then commits the one
// that is open. The longest timeout of a transaction is 24 days. In an older archive, the
// coordinator must abort the open transaction instead.
func (r *releasedSecure) checkTransactions(commit bool) {
	all, written := r.read("payments", 0, kgo.ReadUncommitted(), "5")
	if want := "1=committed 2=aborted 3=committed 4=open 5=plain"; all != want {
		r.t.Errorf("payments-0 has %q, want %q", all, want)
	}
	for p := range int32(2) {
		r.wantCommitted("payments", p, "3", "1=committed 3=committed")
	}
	r.wantLedgerOffset(3)
	switch left := time.Until(written.Add(math.MaxInt32 * time.Millisecond)); {
	case left < 0:
		for p := range int32(2) {
			r.wantCommitted("payments", p, "5", "1=committed 3=committed 5=plain")
		}
		r.wantLedgerOffset(3)
		return
	case left < 5*time.Minute:
		return // the transaction may time out during the checks
	}
	stable, err := r.admin.ListCommittedOffsets(r.ctx, "payments")
	if err != nil || stable["payments"][0].Offset != 6 || stable["payments"][1].Offset != 6 {
		r.t.Errorf("last stable offsets: %+v (%v), want 6, where the open transaction begins", stable, err)
	}
	described, err := r.admin.DescribeTransactions(r.ctx, "cashier")
	open := described["cashier"]
	if err != nil || open.State != "Ongoing" {
		r.t.Fatalf("the transaction of cashier is %+v (%v), want it Ongoing", open, err)
	}
	if !commit {
		return
	}
	end := &kmsg.EndTxnRequest{TransactionalID: "cashier", ProducerID: open.ProducerID, ProducerEpoch: open.ProducerEpoch, Commit: true}
	if response, err := end.RequestWith(r.ctx, r.client(r.adminLogin)); err != nil || response.ErrorCode != 0 {
		r.t.Fatalf("commit the open transaction: %+v, %v", response, err)
	}
	for p := range int32(2) {
		r.wantCommitted("payments", p, "5", "1=committed 3=committed 4=open 5=plain")
	}
	r.wantLedgerOffset(4)
}

// wantLedgerOffset waits until the group ledger has committed the offset want.
func (r *releasedSecure) wantLedgerOffset(want int64) {
	r.t.Helper()
	nodetest.AwaitNoProblem(r.t, "the group ledger has its offset", func() string {
		offsets, err := r.admin.FetchOffsets(r.ctx, "ledger")
		if o, _ := offsets.Lookup("payments", 0); o.At != want {
			return fmt.Sprintf("offset %d (%v), want %d", o.At, errors.Join(err, o.Err), want)
		}
		return ""
	})
}
