package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// overheadCommand compares the CPU that kraftgo needs for a record with that of a bareLoop. Both run
// on one CPU, the client on another, and neither syncs.
func overheadCommand(args []string) (err error) {
	flags := flag.NewFlagSet("overhead", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	pairs := flags.Int("pairs", 5, "pairs of runs for each size of records")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *pairs < 1 {
		return fmt.Errorf("-pairs %d: want at least 1", *pairs)
	}
	dir, err := os.MkdirTemp("", "overhead-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	ours, err := startKraftgo(*binary, dir+"/data", 0, "init")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ours.stop()) }()
	bare, err := startBareLoop(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bare.stop()) }()
	filler := &ballast{}
	defer filler.remove()
	fmt.Print("| record | kraftgo, us: min / median / max | bare loop | ratio |\n|---|---|---|---|\n")
	for _, size := range []int{100, 1024} {
		var costs [2][]float64
		var ratios []float64
		for pair := range *pairs {
			for _, i := range []int{pair % 2, 1 - pair%2} {
				if err := filler.fill(); err != nil {
					return err
				}
				cost, err := []*broker{ours, bare}[i].microsecondsPerRecord(size)
				if err != nil {
					return err
				}
				costs[i] = append(costs[i], cost)
			}
			ratios = append(ratios, costs[0][pair]/costs[1][pair])
		}
		fmt.Printf("| %d B | %s | %s | %s |\n", size, formatSpread(costs[0]), formatSpread(costs[1]), formatSpread(ratios))
	}
	return nil
}

// microsecondsPerRecord writes 500 MB to a new topic, and deletes the topic.
func (b *broker) microsecondsPerRecord(size int) (float64, error) {
	b.topics++
	topic := fmt.Sprint("t", b.topics)
	m, err := b.run(1, "produce", "-topic", topic, "-size", strconv.Itoa(size), "-records", strconv.Itoa(500_000_000/size), "-config", replicated+",file.delete.delay.ms=0")
	if err == nil {
		err = b.deleteTopic(topic)
	}
	pause(time.Second) // the files are removed, which no run is to pay for
	return m.BrokerCPU * 1e6 / float64(m.Records), err
}

func startBareLoop(dir string) (*broker, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	words := append(pinWords(0), self, "bare-loop", dir)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	stop := func() error { return errors.Join(cmd.Process.Kill(), ignoreExit(cmd.Wait())) }
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		return nil, errors.Join(fmt.Errorf("the bare loop is not ready: %w", err), stop())
	}
	return &broker{name: "bare loop", addr: strings.TrimSpace(strings.TrimPrefix(line, "client=")), pids: []int{cmd.Process.Pid}, stop: stop}, nil
}
