//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const librariesMethod = `Three brokers. The libraries run at the same time, each with a topic of six partitions and three replicas. A producer writes
to each partition every 100 ms, and a consumer in a group reads them all. Each run has a new cluster, and the runs take brokers 1, 2 and 3 in turn,
so the controller and the coordinators are among them. The figure of a run is the longest pause of any partition, so it is at least 0.1 s.
The outage begins when the brokers keep up with all libraries.
`

// libraryBench has the flags of 'bench libraries'.
type libraryBench struct {
	failover
	outage    outage
	libraries []string
	programs  map[string][]string // by library
	settings  map[string]string   // by family
}

// librariesCommand measures the pauses of real client libraries when a broker is killed or falls silent.
func librariesCommand(args []string) (err error) {
	b := libraryBench{outage: outage{signal: syscall.SIGKILL}, programs: map[string][]string{}, settings: map[string]string{}}
	flags := flag.NewFlagSet("libraries", flag.ContinueOnError)
	flags.StringVar(&b.binary, "kraftgo", "", "path of the kraftgo binary; empty: Kafka alone")
	flags.StringVar(&b.script, "peer", "cluster/tests/e2e/peer", "path of the script that runs Apache Kafka; empty: kraftgo alone")
	flags.StringVar(&b.dir, "keep", "", "an empty directory in which the data and the logs stay")
	flags.IntVar(&b.runs, "runs", 5, "how many outages to measure")
	list := flags.String("libraries", "java44,librdkafka,franz-go", "the libraries; older ones are java28, java39 and librdkafka23")
	isSilent := flags.Bool("silent", false, "suspend the broker, and do not kill it")
	isQuick := flags.Bool("quick", false, "give the libraries the manual's settings for a quick failover")
	flags.Func("set", "give a library a setting, as in java:linger.ms=0; may be repeated", func(text string) error {
		family, setting, _ := strings.Cut(text, ":")
		if quickSettings[family] == "" {
			return errors.New("want java, librdkafka or franz-go before the colon")
		}
		b.settings[family] += " " + setting
		return nil
	})
	if err := flags.Parse(args); err != nil {
		return err
	}
	if b.runs < 1 {
		return errors.New("-runs: want at least 1")
	}
	if *isSilent {
		b.outage.signal = syscall.SIGSTOP
	}
	for family, settings := range quickSettings {
		if *isQuick {
			b.settings[family] = settings + b.settings[family]
		}
	}
	if b.dir == "" {
		if b.dir, err = os.MkdirTemp("", "libraries-"); err != nil {
			return err
		}
		defer os.RemoveAll(b.dir)
	}
	b.libraries = strings.Split(*list, ",")
	return b.printTable()
}

func (b *libraryBench) printTable() (err error) {
	for _, library := range b.libraries {
		if b.programs[library], err = prepareLibrary(library, "Pauses", b.dir); err != nil {
			return err
		}
	}
	fmt.Print(librariesMethod, "\n| brokers | library | producer, s | consumer, s | lost | doubled | settings |\n|---|---|---|---|---|---|---|\n")
	for _, side := range []struct{ name, path string }{{"kraftgo", b.binary}, {"kafka", b.script}} {
		if side.path == "" {
			continue
		}
		figures := make([]libraryFigures, len(b.libraries))
		for i := range b.runs {
			if err := b.measure(side.name, i, figures); err != nil {
				return fmt.Errorf("%s, run %d: %w", side.name, i+1, err)
			}
		}
		for i, f := range figures {
			library := b.libraries[i]
			fmt.Printf("| %s | %s | %s | %s | %d | %d | %s |\n", side.name, library, inSeconds(f.producer), inSeconds(f.consumer), f.lost, f.doubled, b.settings[familyOf(library)])
		}
	}
	return nil
}

func inSeconds(times []time.Duration) string {
	var texts []string
	for _, d := range times {
		texts = append(texts, fmt.Sprintf("%.2f", d.Seconds()))
	}
	return strings.Join(texts, ", ")
}

// measure adds one run to the figures of each library.
func (b *libraryBench) measure(name string, run int, figures []libraryFigures) (err error) {
	prefix := filepath.Join(b.dir, fmt.Sprintf("%s-%d-", name, run+1))
	cluster, causeOutage, err := b.start(prefix, name, b.outage)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.stop()) }()
	var records []*libraryRecords
	for _, library := range b.libraries {
		r, stop, startErr := b.startOn(cluster, library, prefix+library+".log")
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, stop()) }()
		records = append(records, r)
	}
	// franz-go asks for metadata at most every 5 s, so its start has to be longer ago.
	if err := b.awaitFlow(records, 0, 8*time.Second); err != nil {
		return err
	}
	began := time.Now()
	undo, err := causeOutage(int32(run%3 + 1))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, undo()) }()
	// A consumer may pause a second time, when it misses its coordinator at its next heartbeat or commit.
	if err := b.awaitFlow(records, time.Second, 6*time.Second); err != nil {
		return err
	}
	for i, r := range records {
		figures[i].add(r, began)
	}
	return nil
}

// startOn creates the topic of a library, and starts its program.
func (b *libraryBench) startOn(cluster *broker, library, logName string) (*libraryRecords, func() error, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(cluster.addr, ",")...))
	if err != nil {
		return nil, nil, err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(context.Background(), libraryPartitions, 3, map[string]*string{"min.insync.replicas": new("2")}, library); err != nil {
		return nil, nil, err
	}
	log, err := os.Create(logName)
	if err != nil {
		return nil, nil, err
	}
	defer log.Close()
	arguments := []string{library, strconv.Itoa(libraryPartitions), "bootstrap.servers=" + cluster.addr}
	return startLibrary(slices.Concat(b.programs[library], arguments, strings.Fields(b.settings[familyOf(library)])), log)
}

// awaitFlow lets each of some times pass, and after each waits until all partitions are written and read.
func (b *libraryBench) awaitFlow(records []*libraryRecords, times ...time.Duration) error {
	const limit = 6 * time.Minute // longer than the libraries keep their metadata
	for _, d := range times {
		from := time.Now().Add(d)
		for i, r := range records {
			for ; !r.flowsAfter(from); pause(50 * time.Millisecond) {
				if time.Since(from) > limit {
					return fmt.Errorf("%s has not written and read all partitions for %s; -keep keeps its log", b.libraries[i], limit)
				}
			}
		}
	}
	return nil
}
