package e2e

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// supervised is a program that a test kills and suspends. Whenever it ends, it is started again, as
// a container is.
type supervised struct {
	t       *testing.T
	name    string
	command func() *exec.Cmd
	output  *tail
	ended   chan struct{} // closed when the program has ended for good

	mu struct {
		sync.Mutex
		cmd      *exec.Cmd
		starts   int
		stopping bool
	}
}

// supervise starts a program, and ends it when the test ends.
func supervise(t *testing.T, name string, command func() *exec.Cmd) *supervised {
	t.Helper()
	p := &supervised{t: t, name: name, command: command, output: &tail{}, ended: make(chan struct{})}
	if err := p.start(); err != nil {
		t.Fatal(err)
	}
	go p.run()
	t.Cleanup(func() {
		if t.Failed() {
			p.signal(syscall.SIGQUIT) // programs in Java and Go write what their threads do
			<-time.After(500 * time.Millisecond)
		}
		p.stop()
		if t.Failed() {
			t.Logf("%s was started %d times, and wrote:\n%s", name, p.mu.starts, p.output)
		}
	})
	return p
}

func (p *supervised) start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.stopping {
		return errors.New("stop was called, so the program is not started again")
	}
	cmd := p.command()
	cmd.Stdout, cmd.Stderr = p.output, p.output
	cmd.SysProcAttr = platform.DieWithParent()
	if err := cmd.Start(); err != nil {
		return err
	}
	p.mu.cmd = cmd
	p.mu.starts++
	return nil
}

// run starts the program again whenever it has ended.
func (p *supervised) run() {
	defer close(p.ended)
	for { // until stop is called
		p.mu.Lock()
		cmd := p.mu.cmd
		p.mu.Unlock()
		_ = cmd.Wait()                       // tests kill the program
		<-time.After(200 * time.Millisecond) // a program that fails at once must not take all the CPU time
		if p.start() != nil {
			return
		}
	}
}

// signal sends a signal to the program, if it runs.
func (p *supervised) signal(s syscall.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.mu.cmd.Process.Signal(s) // it may have ended, and is not started again yet
}

// stop kills the program, and does not start it again.
func (p *supervised) stop() {
	p.mu.Lock()
	p.mu.stopping = true
	_ = p.mu.cmd.Process.Kill() // it may have ended
	p.mu.Unlock()
	<-p.ended
}

// disturbProgram kills or suspends one of the given programs. A program is suspended for so long
// that the cluster regards it as dead, and another program continues its work. disturbProgram
// returns before the suspended program is resumed.
//
// Tests call disturbProgram after each fault of a broker, and n is the number of this fault. After
// every second fault, disturbProgram does nothing, so that the programs also make progress.
func disturbProgram(programs []*supervised, n int) {
	if n%2 == 1 {
		return
	}
	n /= 2
	p := programs[n%len(programs)]
	if n/len(programs)%2 == 0 {
		p.t.Logf("         kill -9 of %s", p.name)
		p.signal(syscall.SIGKILL)
		return
	}
	p.t.Logf("         SIGSTOP of %s for 12 s", p.name)
	p.signal(syscall.SIGSTOP)
	time.AfterFunc(12*time.Second, func() { p.signal(syscall.SIGCONT) })
}

// kafkaToolCommand returns a function for supervise, which calls it for each start of the program.
// Each call returns a new command that runs one of Kafka's tools. The parameter args has the main
// class of the tool, and its arguments.
func kafkaToolCommand(t *testing.T, args ...string) func() *exec.Cmd {
	home := filepath.Join(clientsHome(t), "peer")
	words := append([]string{"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog4j2.configurationFile=" + filepath.Join(home, "log4j2.properties"), "-cp", filepath.Join(home, "tools", "*")}, args...)
	return func() *exec.Cmd { return exec.Command("java", words...) }
}

// copierVariable is an environment variable. If it is set, the test binary runs as a copier, and
// the value is the copier's transactional id. The arguments are the servers, the consumer group,
// and the topics to read and to write.
const copierVariable = "E2E_TXN_COPIER"

// copierTimeout is how long transactions and sessions of the copiers last without a sign of life.
const copierTimeout = 10 * time.Second

// runCopier copies records from one topic to the same partitions of another, with franz-go. Each
// transaction has up to 100 records and their offsets. Now and then it aborts one.
func runCopier(id string, args []string) error {
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(args[0], ",")...), kgo.ConsumerGroup(args[1]), kgo.ConsumeTopics(args[2]), kgo.DefaultProduceTopic(args[3]),
		kgo.TransactionalID(id), kgo.TransactionTimeout(copierTimeout), kgo.SessionTimeout(copierTimeout), kgo.HeartbeatInterval(time.Second),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, func() string { return time.Now().Format("15:04:05.000 ") })))
	if err != nil {
		return err
	}
	seed := uint64(envInt("CHAOS_SEED", chaos.DefaultSeed))
	random := rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(id)))))
	ctx := context.Background()
	for {
		fetches := session.PollRecords(ctx, 100)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("poll: %w", err)
		}
		if fetches.NumRecords() == 0 {
			continue
		}
		if err := session.Begin(); err != nil {
			return fmt.Errorf("begin: %w", err)
		}
		result := kgo.AbortingFirstErrPromise(session.Client())
		fetches.EachRecord(func(r *kgo.Record) {
			session.Produce(ctx, &kgo.Record{Partition: r.Partition, Key: r.Key, Value: r.Value}, result.Promise())
		})
		produceErr := result.Err()
		commit := produceErr == nil && random.IntN(10) > 0
		if committed, err := session.End(ctx, kgo.TransactionEndTry(commit)); err != nil {
			return fmt.Errorf("end: %w", err)
		} else if !committed && commit {
			fmt.Fprintln(os.Stderr, "a transaction was aborted, since the group has changed")
		}
		if produceErr != nil {
			fmt.Fprintln(os.Stderr, "produce:", produceErr)
		}
	}
}

// goCopier returns a function for supervise, as kafkaToolCommand does. The command runs the test
// binary as a copier with the transactional id `id`. The parameter args has the arguments that
// copierVariable describes.
func goCopier(t *testing.T, id string, args ...string) func() *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return func() *exec.Cmd {
		cmd := exec.Command(self, args...)
		cmd.Env = append(os.Environ(), copierVariable+"="+id)
		return cmd
	}
}
