//go:build linux

package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/clouddisk"
)

const cloudMethod = `Each broker has an emulated network disk, which shares this machine with the brokers and the clients. A cell has the median of its runs, and their range.
Producers send prepared requests with acks=all, or are Java's with its defaults. Records are distinct JSON events of 1 KiB, unless a row says otherwise.
kraftgo syncs before it acknowledges. Kafka does not, and its dirty pages are limited.
The programs take turns. They warm up on unthrottled disks. Between runs the disks are synced, and their page cache is dropped.
The disks are in memory. When they have taken half of it, new brokers on new disks replace all.
The share of the disk counts produced and consumed bytes. Bytes per byte and I/Os per MB count writes. With three brokers they are means of the disks.
What a run has left dirty is written after it, and is in no other figure. Broker CPU is that of all brokers. It and the idle CPU are in % of a core.
`

// cloudBench has the flags and the results of 'bench clouddisk'.
type cloudBench struct {
	programs, fileSystems   []string
	rows                    []cloudRow
	speed                   clouddisk.Speed
	runs                    int
	length, leadIn          time.Duration
	kafkaWarmUp             time.Duration
	kafkaDirtyMiB, dirtyMiB int
	settings, kafkaSettings []string
	script                  string
	printsLogs              bool
	ballast                 *ballast
	java                    *javaClients // nil: no row needs them
	table                   cloudTable
}

// cloudDiskCommand measures how much of an emulated network disk each program gets.
func cloudDiskCommand(args []string) (err error) {
	var b cloudBench
	if err := b.parse(args); err != nil {
		return err
	}
	if err := b.check(); err != nil {
		return err
	}
	if b.ballast != nil {
		defer b.ballast.remove()
	}
	if slices.ContainsFunc(b.rows, func(r cloudRow) bool { return r.java != nil }) {
		if b.java, err = startJavaClients(); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, b.java.close()) }()
	}
	fmt.Print(cloudMethod)
	if err := printDiskSpeed(clouddisk.Config{Speed: b.speed, FileSystem: b.fileSystems[0]}); err != nil {
		return err
	}
	for _, fileSystem := range b.fileSystems {
		for _, brokers := range []int{1, 3} { // a failed part does not cost the figures of the others
			err = errors.Join(err, b.measureRows(fileSystem, brokers))
		}
	}
	if len(b.table) > 0 {
		fmt.Print("\n", b.table.markdown())
	}
	return err
}

func (b *cloudBench) parse(args []string) error {
	var names []string
	for _, row := range cloudRows {
		names = append(names, row.name)
	}
	appendTo := func(list *[]string) func(string) error {
		return func(setting string) error {
			*list = append(*list, setting)
			return nil
		}
	}
	flags := flag.NewFlagSet("clouddisk", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	programs := flags.String("programs", "kraftgo,kafka", programsUsage)
	rows := flags.String("rows", strings.Join(names, ","), "the loads, with commas between them")
	fileSystems := flags.String("fs", "xfs,ext4", "the file systems, with commas between them")
	flags.IntVar(&b.runs, "runs", 3, "how often each program runs each load")
	seconds := flags.Float64("seconds", 3, "how long a run is measured; with three brokers at least "+demotionTime.String()+", and with Java "+javaRunTime.String())
	flags.DurationVar(&b.leadIn, "lead-in", time.Second, "how long a load runs on the throttled disk before it is measured")
	flags.Float64Var(&b.speed.MBPerSecond, "mbps", clouddisk.GP3.MBPerSecond, "throughput of a disk in MB/s")
	flags.Float64Var(&b.speed.IOPS, "iops", clouddisk.GP3.IOPS, "I/Os per second of a disk")
	flags.DurationVar(&b.speed.Latency, "latency", clouddisk.GP3.Latency, "latency of a small I/O")
	flags.Func("set", "a setting `KEY=VALUE` of kraftgo; can be repeated", appendTo(&b.settings))
	flags.Func("kafka-set", "a setting `KEY=VALUE` of Kafka; can be repeated", appendTo(&b.kafkaSettings))
	flags.IntVar(&b.dirtyMiB, "dirty", 0, "limit of the dirty pages of each disk of kraftgo, in MiB; 0: that of the machine")
	flags.IntVar(&b.kafkaDirtyMiB, "kafka-dirty", 64, "the same for Kafka")
	flags.DurationVar(&b.kafkaWarmUp, "kafka-warm-up", 30*time.Second, "how long a new Kafka runs its first load before that is measured, per broker")
	flags.StringVar(&b.script, "peer", "cluster/tests/e2e/peer", "path of the script that fetches Apache Kafka")
	flags.BoolVar(&b.printsLogs, "logs", false, "print the warnings of the brokers, also if nothing has failed")
	fillsMemory := flags.Bool("ballast", false, "fill free memory with the pages of a file before each run, so that no broker pays for fresh memory")
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), cloudMethod, "\n")
		for _, row := range cloudRows {
			fmt.Fprintf(flags.Output(), "  %-12s %s\n", row.name, row.label)
		}
		fmt.Fprintln(flags.Output())
		flags.PrintDefaults()
	}
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("%q is no flag; put commas between the items of a list", flags.Arg(0))
	}
	if err := checkChoices(*rows, names...); err != nil {
		return fmt.Errorf("-rows: %w", err)
	}
	for name := range strings.SplitSeq(*rows, ",") {
		b.rows = append(b.rows, cloudRows[slices.Index(names, name)])
	}
	b.programs = splitPrograms(*programs, *binary)
	b.fileSystems = strings.Split(*fileSystems, ",")
	b.length = time.Duration(*seconds * float64(time.Second))
	if *fillsMemory {
		b.ballast = &ballast{}
	}
	return nil
}

const programsUsage = "which brokers to measure, with commas between them: kraftgo, kafka, or the path of another kraftgo"

// splitPrograms returns the items of -programs, with the path of the binary for the word kraftgo.
func splitPrograms(list, binary string) []string {
	programs := strings.Split(list, ",")
	for i, program := range programs {
		if program == "kraftgo" {
			programs[i] = binary
		}
	}
	return programs
}

// check refuses what would otherwise fail only minutes later.
func (b *cloudBench) check() error {
	if b.runs < 1 || b.length <= 0 {
		return errors.New("-runs and -seconds must be above 0")
	}
	for _, fileSystem := range b.fileSystems {
		if err := (clouddisk.Config{Speed: b.speed, FileSystem: fileSystem}).Check(); err != nil {
			return err
		}
	}
	for _, program := range b.programs {
		if program == "kafka" {
			if err := run(b.script, "get"); err != nil {
				return fmt.Errorf("fetch Kafka with the script of -peer: %w", err)
			}
		} else if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%w; give -kraftgo the path of the binary, and -programs kraftgo, kafka or other paths", err)
		}
	}
	return nil
}

// measureRows measures the rows that have that many brokers.
func (b *cloudBench) measureRows(fileSystem string, brokers int) (err error) {
	availableAtFirst, err := memory("MemAvailable")
	if err != nil {
		return err
	}
	clusters := map[string]*cloudCluster{} // by program
	removeAll := func(printsLogs bool) (err error) {
		for _, c := range clusters {
			err = errors.Join(err, c.remove(printsLogs))
		}
		clear(clusters)
		return err
	}
	defer func() { err = errors.Join(err, removeAll(b.printsLogs || err != nil)) }()
	programs := slices.Clone(b.programs)
	for _, row := range b.rows {
		for run := 0; run < b.runs && row.brokers == brokers; run++ {
			// Deleting topics would not free the memory, and would disturb the next run.
			available, err := memory("MemAvailable")
			if err == nil && available < availableAtFirst/2 {
				err = removeAll(b.printsLogs)
			}
			if err != nil {
				return err
			}
			for _, program := range programs {
				if clusters[program] == nil {
					clusters[program] = &cloudCluster{bench: b, broker: broker{name: program}}
					if err := clusters[program].start(fileSystem, brokers); err != nil {
						return fmt.Errorf("start %s on %s: %w", program, fileSystem, err)
					}
				}
				figures, err := clusters[program].measure(row)
				if err != nil {
					return fmt.Errorf("%s with %s on %s: %w", row.name, program, fileSystem, err)
				}
				fmt.Fprintln(os.Stderr, time.Now().Format(time.TimeOnly), fileSystem, row.name, program+":", figures)
				b.table.add(cloudKey{fileSystem, row.label, program}, figures)
			}
			slices.Reverse(programs)
		}
	}
	return nil
}
