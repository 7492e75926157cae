//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
)

// broker is what is measured: a running broker of kraftgo or Apache Kafka, or a cluster of several
// brokers, which is measured as if it were one broker.
type broker struct {
	name string // kraftgo or kafka
	addr string // HOST:PORT of each broker, with commas between them
	pids []int  // process id of each broker
	// authority is the file with the authority that clients must trust; empty: they do not use TLS.
	authority string
	stop      func() error

	topics int // number of topics created so far
	// prepared is true once the topic "kept" has been filled. All workloads that have a prepare
	// load read this topic.
	prepared bool
}

// suspend suspends the broker's processes with SIGSTOP, so that they use no CPU while the other
// broker is measured.
func (b *broker) suspend() error { return b.signal(syscall.SIGSTOP) }

// resume lets the processes continue after suspend. For a cluster it also waits for 10 s.
func (b *broker) resume() error {
	err := b.signal(syscall.SIGCONT)
	if len(b.pids) > 1 { // the brokers' sessions with the controller have timed out, and the cluster has to recover
		pause(10 * time.Second)
	}
	return err
}

func (b *broker) signal(s syscall.Signal) error {
	var errs []error
	for _, pid := range b.pids {
		errs = append(errs, syscall.Kill(pid, s))
	}
	return errors.Join(errs...)
}

// cpu returns the CPU seconds that all processes of the broker have used since they started.
func (b *broker) cpu() (sum float64, err error) {
	for _, pid := range b.pids {
		used, pidErr := cpuOf(pid)
		sum, err = sum+used, errors.Join(err, pidErr)
	}
	return sum, err
}

// compilerThread matches the stat file of a JVM's compiler. Linux cuts the name of a thread at 15 bytes.
var compilerThread = regexp.MustCompile(`\(C[12] CompilerThre\)`)

// compilerCPU returns the CPU seconds that the compilers of the broker's JVMs have used.
func (b *broker) compilerCPU() (sum float64) {
	for _, pid := range b.pids {
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid)) // it fails only for a bad pattern
		for _, file := range files {
			stat, _ := os.ReadFile(file) // a thread may have ended meanwhile
			if compilerThread.Match(stat) {
				used, _ := cpuInStat(stat)
				sum += used
			}
		}
	}
	return sum
}

// resident returns the memory of all processes of the broker in bytes, as proportional set size.
func (b *broker) resident() (int64, error) { return b.memory("Pss") }

// memory returns the sum of a field of smaps_rollup over all processes of the broker, in bytes.
func (b *broker) memory(field string) (sum int64, err error) {
	for _, pid := range b.pids {
		bytes, pidErr := memoryOf(pid, field)
		sum, err = sum+bytes, errors.Join(err, pidErr)
	}
	return sum, err
}

// pin pins all threads of the broker to one CPU. If cpu is below 0, they may run on all CPUs.
func (b *broker) pin(cpu int) error {
	list := strconv.Itoa(cpu)
	if cpu < 0 {
		list = "0-" + strconv.Itoa(runtime.NumCPU()-1)
	}
	for _, pid := range b.pids {
		if out, err := exec.Command("taskset", "-a", "-p", "-c", list, strconv.Itoa(pid)).CombinedOutput(); err != nil {
			return fmt.Errorf("pin %s: %w: %s", b.name, err, out)
		}
	}
	return nil
}

func (b *broker) deleteTopic(topic string) error {
	encryption, err := tlsOptions(b.authority)
	if err != nil {
		return err
	}
	c, err := kgo.NewClient(append(encryption, kgo.SeedBrokers(strings.Split(b.addr, ",")...))...)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = kadm.NewClient(c).DeleteTopic(context.Background(), topic)
	return err
}

// cpuTimes are times of all CPUs together since the machine started, in ticks.
type cpuTimes struct {
	all, idle float64 // idle includes waiting for I/O
	stolen    float64 // a process of this virtual machine could have run, but the host ran something else
}

func readCPUTimes() (t cpuTimes, err error) {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return t, err
	}
	line, _, _ := strings.Cut(string(b), "\n")
	for i, field := range strings.Fields(line)[1:] {
		v, err := strconv.ParseFloat(field, 64)
		if err != nil {
			return t, err
		}
		switch i { // proc_stat(5)
		case 3, 4:
			t.idle += v
		case 7:
			t.stolen = v
		}
		t.all += v
	}
	return t, nil
}

// othersShare measures for the time d. It returns which share of the time of all CPUs, from 0 to 1,
// was used by processes other than the broker's, or was taken by the host for something else.
func (b *broker) othersShare(d time.Duration) (float64, error) {
	before, err := readCPUTimes()
	used, usedErr := b.cpu()
	pause(d)
	after, afterErr := readCPUTimes()
	usedAfter, usedAfterErr := b.cpu()
	busy := after.all - before.all - (after.idle - before.idle) - (usedAfter-used)*ticksPerSecond
	return busy / (after.all - before.all), errors.Join(err, usedErr, afterErr, usedAfterErr)
}

// pinWords returns the words that stand before a command to pin it to a CPU. There are none if cpu
// is below 0.
func pinWords(cpu int) []string {
	if cpu < 0 {
		return nil
	}
	return []string{"taskset", "-c", strconv.Itoa(cpu)}
}

// nodeLimit is how long a node may take to start or stop. It allows for many thousand topics.
const nodeLimit = 10 * time.Minute

// startKraftgo starts a node of kraftgo with its data in dir, and waits until it is ready. The
// first of args is the command, such as init or start. The node is pinned to a CPU unless cpu is
// below 0.
func startKraftgo(binary, dir string, cpu int, args ...string) (*broker, error) {
	words := append(pinWords(cpu), binary)
	words = append(words, args...)
	words = append(words, "--data", dir, "--client", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--log-level", "warn")
	cmd := exec.Command(words[0], words[1:]...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	p, err := launch.Start(cmd)
	if err != nil {
		return nil, err
	}
	line, err := p.AwaitReady(nodeLimit)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, &stderr)
	}
	addr, _, _ := strings.Cut(launch.Fields(line)["client"], ",")
	return &broker{name: "kraftgo", addr: addr, pids: []int{cmd.Process.Pid}, stop: func() error { return endProcess(p, syscall.SIGTERM) }}, nil
}

// endProcess sends a signal, and waits until the process has ended.
func endProcess(p *launch.Process, s syscall.Signal) error {
	_ = p.Cmd.Process.Signal(s) // the benchmark may have killed it before
	return p.AwaitExit(nodeLimit)
}

// kafkaPort is the port of the first Kafka broker. It must be free, and was chosen for two reasons.
// It is below 32768, since the kernel uses the ports from 32768 on for outgoing connections. And it
// is not the default port of the script that starts Kafka, since a Kafka that the user has started
// with the script may be using that port.
const kafkaPort = 28192

// startEncryptedKafka starts a broker of Apache Kafka whose clients use TLS. The broker also has a
// plain listener, which the script uses to find out whether the broker has started.
func startEncryptedKafka(script, dir string, files keyFiles) (*broker, error) {
	plain, encrypted := fmt.Sprintf("PLAINTEXT://127.0.0.1:%d", kafkaPort), fmt.Sprintf("127.0.0.1:%d", kafkaPort+2)
	b, err := startKafka(script, dir, 1, -1, append(files.brokerSettings(),
		fmt.Sprintf("listeners=%s,SSL://%s,CONTROLLER://127.0.0.1:%d", plain, encrypted, kafkaPort+1),
		fmt.Sprintf("advertised.listeners=%s,SSL://%s", plain, encrypted),
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL")...)
	if err == nil {
		b.addr, b.authority = encrypted, files.authority
	}
	return b, err
}

// startKafka starts brokers of Apache Kafka. The parameter script is the path of cluster/tests/e2e/peer,
// the script with which the end-to-end tests start Kafka too. The parameter lines has lines that
// are added to the configuration of each broker.
func startKafka(script, dir string, brokers, cpu int, lines ...string) (*broker, error) {
	home, err := kafkaHome()
	if err != nil {
		return nil, err
	}
	conf := filepath.Join(dir, "extra.properties")
	if err := os.WriteFile(conf, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		return nil, err
	}
	words := append(pinWords(cpu), script, "start", strconv.Itoa(brokers))
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = append(os.Environ(), "PEER_HOME="+home, "PEER_CONF="+conf, "PEER_PORT="+strconv.Itoa(kafkaPort), "JAVA_TOOL_OPTIONS=-XX:ActiveProcessorCount="+strconv.Itoa(runtime.NumCPU()))
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("start Kafka: %w", err)
	}
	var pids []int
	for i := range brokers {
		pid, err := kafkaPID(home, i)
		if err != nil {
			return nil, err
		}
		pids = append(pids, pid)
	}
	return &broker{name: "kafka", addr: strings.TrimSpace(string(out)), pids: pids, stop: func() error {
		stop := exec.Command(script, "stop")
		stop.Env = append(os.Environ(), "PEER_HOME="+home)
		return stop.Run()
	}}, nil
}

// kafkaHome returns the directory in which the script keeps Kafka: the variable PEER_HOME of the
// environment, or else the cache that the tests with clients use.
func kafkaHome() (string, error) {
	if home := os.Getenv("PEER_HOME"); home != "" {
		return home, nil
	}
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "kraftgo-clients", "peer"), err
}

// kafkaPID returns the process id of a broker that the script has started. The parameter i counts
// the brokers from 0. The broker's id in Kafka is i + 1.
func kafkaPID(home string, i int) (int, error) {
	b, err := os.ReadFile(filepath.Join(home, "run", strconv.Itoa(i), "pid"))
	if err != nil {
		return 0, fmt.Errorf("find Kafka's process: %w", err)
	}
	return strconv.Atoi(strings.TrimSpace(string(b)))
}

const ticksPerSecond = 100 // in a second of CPU time: USER_HZ, which is fixed on Linux

// cpuOf returns the CPU seconds that a process has used, including the time that the kernel worked
// for it.
func cpuOf(pid int) (float64, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	return cpuInStat(stat)
}

// cpuInStat returns the CPU seconds in the stat file of a process or a thread.
func cpuInStat(stat []byte) (float64, error) {
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+2:]))
	user, err1 := strconv.ParseFloat(fields[11], 64)
	system, err2 := strconv.ParseFloat(fields[12], 64)
	return (user + system) / ticksPerSecond, errors.Join(err1, err2)
}

// memoryOf returns a field of smaps_rollup in bytes.
func memoryOf(pid int, field string) (int64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	if err != nil {
		return 0, err
	}
	m := regexp.MustCompile(`\n` + field + `:\s+(\d+) kB`).FindSubmatch(b)
	if m == nil {
		return 0, errors.New("no " + field + " in smaps_rollup")
	}
	kb, err := strconv.ParseInt(string(m[1]), 10, 64)
	return kb << 10, err
}

// measurement is the result of a load, with the CPU time that the broker used meanwhile.
type measurement struct {
	result
	BrokerCPU float64 `json:"broker_cpu_seconds"`
	Stolen    float64 `json:"stolen_percent"` // how much of the time of all CPUs the host took for something else
}

// latencyClientEnv is added to the environment of a client that measures latencies. It keeps the
// client from disturbing what it measures. GOMAXPROCS is 1, since a few records a millisecond need
// only one thread. GODEBUG keeps the monitor of the Go runtime from using CPU time that the brokers
// need (see reexec.go in servecmd). GOGC makes garbage collections rare. By default there would be
// four a second, and each would delay one or two records. With a thousand records a second, that
// would be enough to change the 99th percentile.
var latencyClientEnv = []string{"GOMAXPROCS=1", "GODEBUG=schedtrace=2147483647", "GOGC=1600"}

// run runs a load against the broker, in a process of its own. The first of args is the command:
// produce, consume or e2e. The process is pinned to a CPU unless cpu is below 0.
func (b *broker) run(cpu int, args ...string) (measurement, error) {
	self, err := os.Executable()
	if err != nil {
		return measurement{}, err
	}
	words := append(append(pinWords(cpu), self), args...)
	words = append(words, "-b", b.addr, "-tls", b.authority)
	machineBefore, err := readCPUTimes()
	if err != nil {
		return measurement{}, err
	}
	before, err := b.cpu()
	if err != nil {
		return measurement{}, err
	}
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stderr = os.Stderr
	if args[0] == "e2e" {
		cmd.Env = append(os.Environ(), latencyClientEnv...)
	}
	out, err := cmd.Output()
	if err != nil {
		return measurement{}, fmt.Errorf("%s against %s: %w", strings.Join(args, " "), b.name, err)
	}
	after, err := b.cpu()
	if err != nil {
		return measurement{}, err
	}
	machineAfter, err := readCPUTimes()
	if err != nil {
		return measurement{}, err
	}
	m := measurement{BrokerCPU: after - before, Stolen: 100 * (machineAfter.stolen - machineBefore.stolen) / (machineAfter.all - machineBefore.all)}
	return m, json.Unmarshal(out, &m.result)
}

// since returns the seconds since t.
func since(t time.Time) float64 { return time.Since(t).Seconds() }
