package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// century is a hundred years in milliseconds.
const century = "3153600000000"

// secureFlags returns the flags of a secure node whose second log directory is in dir.
func secureFlags(dir string) []string {
	flags := []string{"--secure"}
	for _, setting := range []string{
		"log.dirs=" + filepath.Join(dir, "second"), "transaction.state.log.num.partitions=2", fmt.Sprint("transaction.max.timeout.ms=", math.MaxInt32),
		"delegation.token.secret.key=released", "delegation.token.max.lifetime.ms=" + century, "delegation.token.expiry.time.ms=" + century,
		"log.cleaner.backoff.ms=100", "log.flush.offset.checkpoint.interval.ms=200", "log.retention.ms=-1",
	} {
		flags = append(flags, "--set", setting)
	}
	return flags
}

// secureNode fills a secure node. After the first error its methods do nothing.
type secureNode struct {
	ctx     context.Context
	address string
	tls     *tls.Config
	admin   kgo.Opt // the administrator's login
	clients []*kgo.Client
	err     error
}

// newSecureNode logs in with the administrator's properties in the data directory dir.
func newSecureNode(ctx context.Context, dir, client string) (*secureNode, error) {
	text, err := os.ReadFile(filepath.Join(dir, "admin.properties"))
	if err != nil {
		return nil, err
	}
	properties, err := config.ParseProperties(text)
	if err != nil {
		return nil, err
	}
	_, password, _ := strings.Cut(properties["sasl.jaas.config"], `password="`)
	password, _, _ = strings.Cut(password, `"`)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(properties["ssl.truststore.certificates"]))
	return &secureNode{ctx: ctx, address: client, tls: &tls.Config{RootCAs: roots}, admin: kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism())}, nil
}

// storeSecure stores what level 2 has added. The parameter dir has both log directories, and client
// is the address of the listener for clients.
func storeSecure(dir, client string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	n, err := newSecureNode(ctx, filepath.Join(dir, "data"), client)
	if err != nil {
		return err
	}
	defer func() {
		for _, c := range n.clients {
			c.Close()
		}
	}()
	for _, step := range []func(*kadm.Client){
		func(admin *kadm.Client) { n.createTopics(admin, dir) }, n.storeUser, n.storeCompacted, n.storeTransactions,
	} {
		if step(kadm.NewClient(n.client(n.admin))); n.err != nil {
			break
		}
	}
	return n.err
}

func (n *secureNode) check(errs ...error) {
	if n.err == nil {
		n.err = errors.Join(errs...)
	}
}

func (n *secureNode) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.address), kgo.DialTLSConfig(n.tls), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		panic(err) // the options are fixed
	}
	n.clients = append(n.clients, c)
	return c
}

// createTopics creates the topics. Profiles-0 and payments-1 are in the second log directory.
func (n *secureNode) createTopics(admin *kadm.Client, dir string) {
	for topic, retention := range map[string]string{"profiles": century, "sessions": "1"} {
		_, err := admin.CreateTopic(n.ctx, 1, 1, map[string]*string{
			"cleanup.policy": new("compact"), "delete.retention.ms": &retention, "segment.ms": new("100"), "min.cleanable.dirty.ratio": new("0"),
		}, topic)
		n.check(err)
	}
	_, err := admin.CreateTopic(n.ctx, 2, 1, map[string]*string{"retention.ms": new("-1")}, "payments")
	n.check(err)
	var moves kadm.AlterReplicaLogDirsReq
	moves.Add(filepath.Join(dir, "data", "logs"), kadm.TopicsSet{"sessions": {0: {}}, "payments": {0: {}}})
	moves.Add(filepath.Join(dir, "second"), kadm.TopicsSet{"profiles": {0: {}}, "payments": {1: {}}})
	moved, err := admin.AlterBrokerReplicaLogDirs(n.ctx, 1, moves)
	n.check(err)
	moved.Each(func(r kadm.AlterReplicaLogDirsResponse) { n.check(r.Err) })
}

// storeUser stores the user alice, who may read payments, and a delegation token of hers.
func (n *secureNode) storeUser(admin *kadm.Client) {
	users, err := admin.AlterUserSCRAMs(n.ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "correct horse"}})
	n.check(err, users.Error())
	acls, err := admin.CreateACLs(n.ctx, kadm.NewACLs().Topics("payments").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kmsg.ACLOperationRead).Allow("User:alice").AllowHosts("*"))
	n.check(err)
	for _, a := range acls {
		n.check(a.Err)
	}
	alice := kadm.NewClient(n.client(kgo.SASL(scram.Auth{User: "alice", Pass: "correct horse"}.AsSha512Mechanism())))
	_, err = alice.CreateDelegationToken(n.ctx, kadm.CreateDelegationToken{MaxLifetime: -1, Renewers: []kadm.Principal{{Type: "User", Name: "bob"}}})
	n.check(err)
}

// write produces records, each given as "key=value". A key alone stands for a tombstone.
func (n *secureNode) write(c *kgo.Client, topic string, partition int32, records ...string) {
	for _, text := range records {
		r := &kgo.Record{Topic: topic, Partition: partition}
		key, value, hasValue := strings.Cut(text, "=")
		if r.Key = []byte(key); hasValue {
			r.Value = []byte(value)
		}
		if n.err == nil {
			n.check(c.ProduceSync(n.ctx, r).FirstErr())
		}
	}
}

// storeCompacted writes the same records to profiles and sessions, and waits until both are
// cleaned. Profiles keeps its tombstone and markers, and sessions loses them. Then both get records
// that are not cleaned.
func (n *secureNode) storeCompacted(admin *kadm.Client) {
	plain, writer := n.client(n.admin), n.client(n.admin, kgo.TransactionalID("editor"))
	for topic, wantKept := range map[string]string{"profiles": "b c d", "sessions": "c d"} {
		n.write(plain, topic, 0, "a=0", "b=0", "c=0", "d=0")
		n.check(writer.BeginTransaction())
		n.write(writer, topic, 0, "a=committed", "c=committed")
		n.check(writer.EndTransaction(n.ctx, kgo.TryCommit), writer.BeginTransaction())
		n.write(writer, topic, 0, "c=aborted", "e=aborted")
		n.check(writer.EndTransaction(n.ctx, kgo.TryAbort))
		n.write(plain, topic, 0, "b", "c=1", "d=1")
		// Each write of the key z closes a segment, and so gives the cleaner work.
		for n.err == nil && n.keysOf(topic) != "a "+wantKept {
			time.Sleep(300 * time.Millisecond)
			n.write(plain, topic, 0, "z=0")
		}
		altered, err := admin.AlterTopicConfigs(n.ctx, []kadm.AlterConfig{{Name: "segment.ms", Value: new(century)}}, topic)
		n.check(err)
		for _, a := range altered {
			n.check(a.Err)
		}
		n.write(plain, topic, 0, "d", "f=2")
	}
}

// keysOf returns the keys of all records that a topic has before the first one with the key z, also
// of aborted records.
func (n *secureNode) keysOf(topic string) string {
	ctx, cancel := context.WithTimeout(n.ctx, time.Second)
	defer cancel()
	var keys []string
	for _, r := range n.client(n.admin, kgo.ConsumeTopics(topic), kgo.FetchMinBytes(1<<20), kgo.FetchMaxWait(100*time.Millisecond)).PollFetches(ctx).Records() {
		if string(r.Key) == "z" {
			return strings.Join(keys, " ")
		}
		keys = append(keys, string(r.Key))
	}
	return ""
}

// storeTransactions writes a committed, an aborted, a committed and an open transaction to both
// partitions of payments. Transaction number i also commits the offset i for the group ledger. A
// record without a transaction follows them.
func (n *secureNode) storeTransactions(admin *kadm.Client) {
	_, err := admin.FetchOffsets(n.ctx, "ledger") // creates __consumer_offsets
	if !errors.Is(err, kerr.GroupIDNotFound) {
		n.check(err)
	}
	topics, err := admin.ListTopics(n.ctx, "payments")
	n.check(err)
	c := n.client(n.admin, kgo.TransactionalID("cashier"), kgo.TransactionTimeout(math.MaxInt32*time.Millisecond))
	for i, end := range []string{"committed", "aborted", "committed", "open"} {
		n.check(c.BeginTransaction())
		for p := range int32(2) {
			n.write(c, "payments", p, fmt.Sprintf("%d=%s", i+1, end))
		}
		id, epoch, err := c.ProducerID(n.ctx)
		if n.check(err); n.err != nil {
			return
		}
		offset := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		offset.Offset = int64(i + 1)
		commit := kmsg.NewPtrTxnOffsetCommitRequest()
		commit.TransactionalID, commit.Group, commit.ProducerID, commit.ProducerEpoch = "cashier", "ledger", id, epoch
		commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "payments", TopicID: topics["payments"].ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{offset}}}
		response, err := commit.RequestWith(n.ctx, c)
		if n.check(err); n.err != nil {
			return
		}
		n.check(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
		if end != "open" {
			n.check(c.EndTransaction(n.ctx, kgo.TransactionEndTry(end == "committed")))
		}
	}
	for p := range int32(2) {
		n.write(n.client(n.admin), "payments", p, "5=plain")
	}
}
