package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Two workers of Connect read a file with a source connector that must deliver exactly once.
// Workers are killed and restarted meanwhile, and so are brokers. The committed records of the
// topic are the lines of the file, each once and in order.
func TestTransactionsOfConnect(t *testing.T) {
	tier.Second(t)
	path := filepath.Join(requireClient(t, "connect", "java"), "jars", "*")
	c := startTxnCluster(t)
	client := c.client()
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(t.Context(), 1, 3, nil, "file"); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	var workers []*supervised
	var addresses []string
	for i := range 2 {
		address := port.Reserve(t)
		file := writeFile(t, fmt.Sprintf("%s/worker%d.properties", dir, i+1), connectProperties(c.servers, address)+`
exactly.once.source.support=enabled
session.timeout.ms=10000
scheduled.rebalance.max.delay.ms=1000
`)
		addresses = append(addresses, address)
		workers = append(workers, supervise(t, fmt.Sprint("Connect worker ", i+1), func() *exec.Cmd {
			return javaProgram(path, "org.apache.kafka.connect.cli.ConnectDistributed", file)
		}))
	}
	from := writeFile(t, dir+"/from.txt", "")
	configureConnector(t, addresses[0], "from", fmt.Sprintf(`{"connector.class":"org.apache.kafka.connect.file.FileStreamSourceConnector","file":%q,"topic":"file",
		"exactly.once.support":"required","transaction.boundary":"poll"}`, from))

	// Each poll of the connector is a transaction, and Kafka may take half a second for it.
	// Meanwhile the file grows. If it grew by more than one batch in this time, the connector would
	// hold back some of the new lines. So the test writes slowly.
	var written atomic.Int64
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		file, err := os.OpenFile(from, os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Error(err)
			return
		}
		defer file.Close()
		for {
			for range 10 {
				if _, err := fmt.Fprintf(file, "line %d\n", written.Load()+1); err != nil {
					t.Error(err)
					return
				}
				written.Add(1)
			}
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	}()
	waitForLine := func(least int64) {
		t.Helper()
		eventually(t, fmt.Sprintf("line %d is committed", least), func() error {
			lines, err := c.committedLines()
			if err == nil && int64(len(lines)) < least {
				err = fmt.Errorf("%d lines are committed", len(lines))
			}
			return err
		})
	}
	waitForLine(1)
	c.disturb(func(n int) {
		s := []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM}[n/2%2]
		t.Logf("         signal %d to %s", s, workers[n%2].name)
		workers[n%2].signal(s)
		if n%3 == 2 {
			waitForLine(written.Load())
		}
	})
	close(stop)
	<-stopped
	waitForLine(written.Load())
	lines, err := c.committedLines()
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range lines {
		if want := fmt.Sprint("line ", i+1); line != want || int64(i) >= written.Load() {
			t.Fatalf("record %d of %d is %q; want %q, and %d records in all", i+1, len(lines), line, want, written.Load())
		}
	}
	t.Logf("%d lines were written", written.Load())
	for _, p := range workers {
		p.stop()
	}
	c.checkNothingOpen(admin)
}

// committedLines returns the committed records of the topic "file".
func (c *txnCluster) committedLines() ([]string, error) {
	stdout, stderr, err := c.command("consume", "file", "--until", "end", "--isolation", "read_committed")
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, stderr)
	}
	if stdout == "" {
		return nil, nil
	}
	return strings.Split(strings.TrimSuffix(stdout, "\n"), "\n"), nil
}
