package e2e

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// accounts generates the input of the program Totals.java, which adds up the amounts of each
// account. It also has the totals that the program must compute.
type accounts struct {
	mu        sync.Mutex
	sequences map[string]int64 // sequence number of the last record, by account
	totals    map[string]int64 // by account, without the accounts that were removed
	records   int
}

// roundsAccount gets the amount 1 in each round, and is never removed. So its total is the number
// of rounds, and shows how far the program has read the input.
const roundsAccount = "rounds"

// nextRound returns the records of a round: mostly amounts, and a few removals of accounts.
func (a *accounts) nextRound(r *rand.Rand) (out []*kgo.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	add := func(account string, amount int64) {
		a.sequences[account]++
		a.totals[account] += amount
		out = append(out, kgo.KeyStringRecord(account, fmt.Sprintf("%d %d", a.sequences[account], amount)))
	}
	add(roundsAccount, 1)
	for range 40 {
		account := fmt.Sprint("account", r.IntN(500))
		if r.IntN(20) > 0 {
			add(account, r.Int64N(1000))
			continue
		}
		a.sequences[account]++
		delete(a.totals, account)
		out = append(out, kgo.KeyStringRecord(account, fmt.Sprintf("%d close", a.sequences[account])))
	}
	a.records += len(out)
	return out
}

// compare returns an error unless the program's store has exactly the totals of the accounts. The
// parameter text has a line "ACCOUNT SEQUENCE TOTAL" for each account of the store.
func (a *accounts) compare(text string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	different, example := 0, ""
	stored := map[string]string{}
	for line := range strings.Lines(text) {
		account, sequenceAndTotal, _ := strings.Cut(strings.TrimSpace(line), " ")
		stored[account] = sequenceAndTotal
		if _, ok := a.totals[account]; !ok {
			different, example = different+1, fmt.Sprintf("%s is stored as %q, want it removed", account, sequenceAndTotal)
		}
	}
	for account, total := range a.totals {
		if want := fmt.Sprintf("%d %d", a.sequences[account], total); stored[account] != want {
			different, example = different+1, fmt.Sprintf("%s is stored as %q, want %q", account, stored[account], want)
		}
	}
	if different > 0 {
		return fmt.Errorf("%d of %d accounts are wrong: %s", different, len(a.totals), example)
	}
	return nil
}

// restoredLine matches the lines in which Totals.java reports how many records it has read from a
// partition of the changelog.
var restoredLine = regexp.MustCompile(`(?m)^restored (\d+) (\d+)$`)

// Kafka Streams keeps totals in a store, whose changelog is compacted all the time. Meanwhile all
// brokers are restarted, one of them after kill -9. The store has the exact totals. When the
// store's files are lost, Streams restores the same totals from the changelog alone.
func TestStreamsOnCompactedTopics(t *testing.T) {
	tier.Second(t)
	f := startCompactionCluster(t)
	path, dir := compileJava(t, "connect", "Totals.java"), t.TempDir()
	// AlwaysRetryEOF: a node may be killed just after it has accepted a connection.
	client, err := kgo.NewClient(kgo.SeedBrokers(clientAddrs(f.nodes)...), kgo.DefaultProduceTopic("amounts"), kgo.AlwaysRetryEOF())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(t.Context(), 4, 3, nil, "amounts"); err != nil {
		t.Fatal(err)
	}
	address := port.Reserve(t)
	host, number, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	start := func() *javaProcess { return startJava(t, "Streams", path, "Totals", f.servers, dir, host, number) }
	program := start()

	written := accounts{sequences: map[string]int64{}, totals: map[string]int64{}}
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		random := rand.New(rand.NewPCG(1, 2))
		for {
			if err := client.ProduceSync(t.Context(), written.nextRound(random)...).FirstErr(); err != nil {
				t.Errorf("write: %v", err)
				return
			}
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	}()
	// waitForProgress waits until the store has a record that is written after the call.
	waitForProgress := func() {
		t.Helper()
		written.mu.Lock()
		now := written.totals[roundsAccount]
		written.mu.Unlock()
		eventually(t, "Streams adds new amounts", func() error {
			text, err := getText(address, "/")
			if err != nil {
				return err
			}
			_, rest, _ := strings.Cut("\n"+text, "\n"+roundsAccount+" ")
			var sequence, total int64
			if _, err := fmt.Sscan(rest, &sequence, &total); err != nil || total <= now {
				return fmt.Errorf("the store has %d rounds, want more than %d (%v)", total, now, err)
			}
			return nil
		})
	}
	waitForProgress()
	f.restartAll(waitForProgress)
	f.waitUntilCleaned()
	close(stop)
	<-stopped
	storeIsRight := func() error {
		text, err := getText(address, "/")
		if err != nil {
			return err
		}
		return written.compare(text)
	}
	eventually(t, "the store has the totals of all records", storeIsRight)
	program.check()
	program.end(syscall.SIGTERM)

	// Without the input, Streams can get the totals only from the changelog.
	ends, err := admin.ListEndOffsets(t.Context(), "amounts")
	if err != nil {
		t.Fatal(err)
	}
	if r, err := admin.DeleteRecords(t.Context(), ends.Offsets()); err != nil || r.Error() != nil {
		t.Fatal(err, r.Error())
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	program = start()
	eventually(t, "the restored store has the same totals", storeIsRight)
	program.check()
	restored := int64(0)
	for _, m := range restoredLine.FindAllStringSubmatch(program.output.String(), -1) {
		n, err := strconv.ParseInt(m[2], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		restored += n
	}
	changes := int64(0)
	ends, err = admin.ListEndOffsets(t.Context(), "totals-totals-changelog")
	ends.Each(func(o kadm.ListedOffset) { changes += o.Offset })
	t.Logf("%d records written, %d changes in the changelog, %d of them restored, %d accounts", written.records, changes, restored, len(written.totals))
	if err != nil || restored < int64(len(written.totals)) || restored >= changes {
		t.Errorf("Streams has restored %d records of %d (%v), want at least one for each of the %d accounts, and fewer than all", restored, changes, err, len(written.totals))
	}
}
