//go:build linux || darwin

package tests

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// payer writes transactions to the topic payments.
type payer struct {
	t      *testing.T
	client *kgo.Client
}

func newPayer(t *testing.T, address, id string) payer {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic("payments"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return payer{t, client}
}

func (p payer) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p payer) write(value string) {
	p.must(p.client.ProduceSync(p.t.Context(), kgo.StringRecord(value)).FirstErr())
}

func (p payer) begin(value string) {
	p.must(p.client.BeginTransaction())
	p.write(value)
}

func (p payer) end(how kgo.TransactionEndTry) { p.must(p.client.EndTransaction(p.t.Context(), how)) }

// writeAroundALoss writes three rounds of records. It returns the packs of the second one, and a point with all.
func writeAroundALoss(t *testing.T, sh *commandtest.Shell, b commandtest.Backup, client string) (lost []string, point string) {
	for _, topic := range []string{"orders", "payments", "sound"} {
		sh.Must(t, "", "topic", "create", topic, "--partitions", "1", "-b", client)
	}
	sh.Must(t, "", "topic", "create", "prices", "--partitions", "1", "--config", "cleanup.policy=compact", "-b", client)
	packs := func() []string {
		awaitPoint(t, sh, "-b", client)
		names, _ := filepath.Glob(b.Dir + "/packs/*")
		return names
	}
	alice := newPayer(t, client, "alice")
	alice.begin("aborted")
	sh.Must(t, "1\n2\n", "produce", "orders", "-b", client)
	sh.Must(t, "1\n", "produce", "sound", "-b", client)
	before := packs()

	alice.end(kgo.TryAbort)
	alice.begin("lost")
	bob := newPayer(t, client, "bob")
	bob.begin("lost")
	bob.must(bob.client.ProduceSync(t.Context(), &kgo.Record{Topic: "prices", Key: []byte("tea")}).FirstErr())
	sh.Must(t, "3\n4\n", "produce", "orders", "-b", client)
	lost = slices.DeleteFunc(packs(), func(name string) bool { return slices.Contains(before, name) })

	bob.write("open, and forgotten by its coordinator")
	alice.write("paid")
	alice.end(kgo.TryCommit)
	alice.begin("open") // waits for the marker
	sh.Must(t, "5\n", "produce", "orders", "-b", client)
	sh.Must(t, "2\n", "produce", "sound", "-b", client)
	return lost, awaitPoint(t, sh, "-b", client)
}

func TestAPartialRestoreHasAllOtherRecords(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	original := sh.Start(t, b.Node("init", t.TempDir(), "--bucket", b.Dir)...)
	client := commandtest.ReadReady(t, original)["client"]
	lost, point := writeAroundALoss(t, sh, b, client)
	for _, name := range lost {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	expectTexts := func(what, got string, texts ...string) {
		t.Helper()
		for _, want := range texts {
			if !strings.Contains(got, want) {
				t.Errorf("%s has\n%s\nwant %q", what, got, want)
			}
		}
	}
	expectRecords := func(topic, want string) {
		t.Helper()
		wait.Until(t, "topic "+topic+" has exactly "+want, func() bool {
			return sh.Must(t, "", "consume", topic, "--from", "start", "--until", "end", "--isolation", "read_committed", "-b", client) == want
		})
	}
	out, advice, _ := sh.Run("", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key, "--point", point)
	intact := regexp.MustCompile(`(choose it with --point (\d+)).*--skip-damage`).FindStringSubmatch(advice)
	if intact == nil {
		t.Fatalf("verify advises %q, want an intact point before --skip-damage", advice)
	}
	sh.Must(t, "", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key, "--point", intact[2])
	expectTexts("verify", out, filepath.Base(lost[0]), filepath.Base(lost[len(lost)-1]), "orders lacks the offsets 2 to 3", "prices lacks the offsets 0 to 0; the topic is compacted")

	sh.Must(t, "", "topic", "restore", "sound", "--as", "untouched", "--point", point, "-b", client)
	expectRecords("untouched", "1\n2\n")
	sh.Fails(t, 2, "--skip-damage", "topic", "restore", "payments", "--as", "copy", "--point", point, "-b", client)
	_, notes, _ := sh.Run("", "topic", "restore", "payments", "--as", "copy", "--point", point, "--skip-damage", "-b", client)
	expectTexts("the restore of a topic", notes, "lacks the offsets 1 to 3", "from offset 0 on", "from offset 4 on")
	expectRecords("copy", "paid\n")
	original.Signal(t, syscall.SIGKILL)

	startFails(t, sh, intact[1], b.Node("init", t.TempDir(), "--restore", b.Dir, "--point", point)...)
	data := t.TempDir()
	restore := b.Node("init", data, "--restore", b.Dir, "--point", point, "--skip-damage", "--exclude-topics", "so*")
	startFails(t, sh, "cannot take over", append(slices.Clone(restore), "--take-over")...)
	client = commandtest.ReadReady(t, sh.Start(t, restore...))["client"]
	list, _ := os.ReadFile(filepath.Join(data, "restore-losses.json"))
	expectTexts("the list of losses", string(list), `"orders"`, `"compacted": true`, `"aborted"`, `"firstOffset": 4`)
	expectRecords("orders", "1\n2\n5\n")
	expectRecords("prices", "")
	expectRecords("sound", "")
	if got := sh.Must(t, "", "consume", "orders", "--from", "offset:4", "--until", "end", "-b", client); got != "5\n" {
		t.Errorf("offset 4 has %q, want the fifth record as before", got)
	}
	bob := newPayer(t, client, "bob")
	bob.begin("new")
	bob.end(kgo.TryCommit)
	expectRecords("payments", "paid\nnew\n")
}
