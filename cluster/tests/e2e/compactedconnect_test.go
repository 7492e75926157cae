package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// connectWorker is a worker of a Connect cluster, with the address of its REST API.
type connectWorker struct {
	*javaProcess
	address string
	start   func() *javaProcess
}

// startConnectWorkers starts n workers that form a Connect cluster. Its topics for configurations,
// offsets and states have small segments, and are compacted all the time.
func (f *compactionCluster) startConnectWorkers(n int) (workers []*connectWorker) {
	f.t.Helper()
	path, dir := filepath.Join(requireClient(f.t, "connect", "java"), "jars", "*"), f.t.TempDir()
	properties := `
bootstrap.servers=` + f.servers + `
group.id=connect
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
offset.storage.partitions=5
offset.flush.interval.ms=200
scheduled.rebalance.max.delay.ms=1000
`
	for _, s := range []string{"offset", "config", "status"} {
		for _, setting := range []string{"topic=connect-" + s, "replication.factor=3", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=1000"} {
			properties += s + ".storage." + setting + "\n"
		}
	}
	for i := range n {
		w := &connectWorker{address: port.Reserve(f.t)}
		file := writeFile(f.t, fmt.Sprintf("%s/worker%d.properties", dir, i+1), properties+"listeners=http://"+w.address+"\n")
		w.start = func() *javaProcess {
			return startJava(f.t, fmt.Sprint("Connect worker ", i+1), path, "org.apache.kafka.connect.cli.ConnectDistributed", file)
		}
		w.javaProcess = w.start()
		workers = append(workers, w)
	}
	return workers
}

// restart starts a worker that has ended.
func (w *connectWorker) restart() { w.javaProcess = w.start() }

// waitUntilRunning waits until the connector and its task run.
func (w *connectWorker) waitUntilRunning(name string) {
	w.t.Helper()
	eventually(w.t, "the connector "+name+" runs", func() error {
		text, err := getText(w.address, "/connectors/"+name+"/status")
		if err == nil && strings.Count(text, `"state":"RUNNING"`) != 2 {
			err = fmt.Errorf("the connector's status is %s", text)
		}
		return err
	})
}

// config returns the configuration of a connector.
func (w *connectWorker) config(name string) map[string]string {
	w.t.Helper()
	config := map[string]string{}
	eventually(w.t, "the worker returns the configuration of "+name, func() error {
		text, err := getText(w.address, "/connectors/"+name+"/config")
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(text), &config)
	})
	return config
}

// waitForOffset waits until a connector with one partition has committed a higher offset than the
// given one, and returns the new offset. The parameter field is the name of the offset: "position"
// in a file, or "kafka_offset".
func (w *connectWorker) waitForOffset(name, field string, above int64) (offset int64) {
	w.t.Helper()
	eventually(w.t, "the connector "+name+" has committed a higher offset", func() error {
		text, err := getText(w.address, "/connectors/"+name+"/offsets")
		if err != nil {
			return err
		}
		var response struct {
			Offsets []struct{ Offset map[string]int64 }
		}
		if err := json.Unmarshal([]byte(text), &response); err != nil {
			return err
		}
		if len(response.Offsets) != 1 || response.Offsets[0].Offset[field] <= above {
			return fmt.Errorf("the offsets are %s, want one that is higher than %d", text, above)
		}
		offset = response.Offsets[0].Offset[field]
		return nil
	})
	return offset
}

// Two workers of Connect copy a file through a topic, and keep their configurations, offsets and
// states in topics that are compacted all the time. First, all brokers are restarted, one of them
// after kill -9. Next, one worker is restarted after kill -9. At the end, both workers are
// restarted at once. The connectors come back with the last configuration, go on where they were,
// and lose no line.
func TestConnectOnCompactedTopics(t *testing.T) {
	tier.Second(t)
	f := startCompactionCluster(t)
	workers := f.startConnectWorkers(2)
	first, second := workers[0], workers[1]
	if _, err := newAdminClient(t, f.nodes).CreateTopic(t.Context(), 1, 3, nil, "file"); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	from, to := writeFile(t, dir+"/from.txt", ""), dir+"/to.txt"
	// configure changes the configuration of the source each time, so that the cleaner has old ones
	// to remove.
	changes := 0
	configure := func() {
		changes++
		configureConnector(t, second.address, "from", fmt.Sprintf(`{"connector.class":"org.apache.kafka.connect.file.FileStreamSourceConnector","file":%q,"topic":"file","batch.size":"%d"}`, from, 1000+changes))
	}
	configure()
	configureConnector(t, first.address, "to", fmt.Sprintf(`{"connector.class":"org.apache.kafka.connect.file.FileStreamSinkConnector","file":%q,"topics":"file"}`, to))

	var lines atomic.Int64 // number of lines in the file that Connect reads
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		file, err := os.OpenFile(from, os.O_APPEND|os.O_WRONLY, 0)
		for err == nil {
			for range 10 {
				if _, err = fmt.Fprintf(file, "line %d\n", lines.Load()+1); err != nil {
					break
				}
				lines.Add(1)
			}
			select {
			case <-stop:
				if err := file.Close(); err != nil {
					t.Error(err)
				}
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
		t.Errorf("write: %v", err)
	}()
	// waitForProgress waits until a line is copied that is written after the call.
	waitForProgress := func() {
		t.Helper()
		now := lines.Load()
		eventually(t, "Connect copies new lines", func() error {
			last, err := lastLine(to)
			if err == nil && last <= now {
				err = fmt.Errorf("the last copied line is line %d, want one after line %d", last, now)
			}
			return err
		})
	}
	waitForProgress()
	position, offset := first.waitForOffset("from", "position", 0), first.waitForOffset("to", "kafka_offset", 0)
	f.restartAll(func() {
		configure()
		waitForProgress()
	})
	f.waitUntilCleaned()
	first.check()
	second.check()

	first.end(syscall.SIGKILL)
	waitForProgress() // the second worker must take over the connectors of the killed one for this
	first.restart()
	first.waitUntilRunning("from")
	first.waitUntilRunning("to")
	position, offset = first.waitForOffset("from", "position", position), first.waitForOffset("to", "kafka_offset", offset)
	configs := map[string]map[string]string{"from": first.config("from"), "to": first.config("to")}
	first.end(syscall.SIGTERM)
	second.end(syscall.SIGTERM)
	first.restart()
	second.restart()
	for name, want := range configs {
		first.waitUntilRunning(name)
		if got := first.config(name); !maps.Equal(got, want) {
			t.Errorf("after a restart of both workers, the connector %s has the configuration %v, want %v", name, got, want)
		}
	}
	if got, want := configs["from"]["batch.size"], fmt.Sprint(1000+changes); got != want {
		t.Errorf("the connector \"from\" has batch.size %s, want the last one, %s", got, want)
	}
	position, offset = first.waitForOffset("from", "position", position), first.waitForOffset("to", "kafka_offset", offset)
	waitForProgress()
	close(stop)
	<-stopped
	eventually(t, "Connect has copied all lines", func() error { return findMissingLine(from, to) })
	copied, err := os.ReadFile(to)
	if err != nil {
		t.Fatal(err)
	}
	// The offset after line 1 was committed before the first restart. So a connector copies line 1
	// again only if it has lost its offset.
	if n := strings.Count("\n"+string(copied), "\nline 1\n"); n != 1 {
		t.Errorf("line 1 was copied %d times, want once: a connector has lost its offset", n)
	}
	t.Logf("%d lines written, %d copied, %d configurations; last committed: position %d, offset %d", lines.Load(), strings.Count(string(copied), "\n"), changes, position, offset)
}

// lastLine returns the number of the last line in the file that Connect writes.
func lastLine(name string) (n int64, err error) {
	file, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	if _, err := file.Seek(max(0, size-100), io.SeekStart); err != nil {
		return 0, err
	}
	end, err := io.ReadAll(file)
	if err != nil {
		return 0, err
	}
	complete := strings.Split(string(end), "\n")
	if len(complete) < 2 {
		return 0, fmt.Errorf("%s has no complete line yet", name)
	}
	_, err = fmt.Sscanf(complete[len(complete)-2], "line %d", &n)
	return n, err
}
