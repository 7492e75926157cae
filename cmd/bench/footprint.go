//go:build linux

package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"syscall"
	"time"
)

// footprintCommand prints the size of the binary, start-up times, and what an idle node uses.
func footprintCommand(args []string) error {
	flags := flag.NewFlagSet("footprint", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary, stripped and static")
	gigabytes := flags.Float64("gb", 2, "how many GB of records the node has, in 100 partitions, when it is killed")
	if err := flags.Parse(args); err != nil {
		return err
	}
	info, err := os.Stat(*binary)
	if err != nil {
		return fmt.Errorf("-kraftgo: %w", err)
	}
	fmt.Printf("binary: %.1f MB\n", float64(info.Size())/1e6)
	dir, err := os.MkdirTemp("", "footprint-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for i := range 5 {
		if err := measureNewNode(*binary, fmt.Sprintf("%s/empty%d", dir, i), "exec to first acknowledged record, empty directory"); err != nil {
			return err
		}
	}
	return measureKilledNode(*binary, dir+"/full", *gigabytes)
}

// measureNewNode prints how long a new node takes from its start until it acknowledges a record,
// and how much memory and CPU time it then uses when idle. The printed line begins with the text in
// the parameter label.
func measureNewNode(binary, dir, label string) error {
	start := time.Now()
	b, err := startKraftgo(binary, dir, -1, "init")
	if err != nil {
		return err
	}
	ready := since(start)
	_, err = b.run(-1, "produce", "-records", "1")
	acked := since(start)
	pause(3 * time.Second)
	pss, memErr := b.resident()
	used, cpuErr := b.cpu()
	pause(5 * time.Second)
	later, laterErr := b.cpu()
	fmt.Printf("%s: ready %.0f ms, first acknowledged record %.0f ms (client start included); idle memory %.1f MB, idle CPU %.2f %%\n", label, ready*1e3, acked*1e3, float64(pss)/1e6, (later-used)/5*100)
	return errors.Join(err, memErr, cpuErr, laterErr, b.stop())
}

// measureKilledNode fills a node with data, kills it and starts it again. It prints how long the
// node then takes until it acknowledges a record.
func measureKilledNode(binary, dir string, gigabytes float64) error {
	b, err := startKraftgo(binary, dir, -1, "init")
	if err != nil {
		return err
	}
	records := int(gigabytes * 1e9 / 1024)
	if _, err := b.run(-1, "produce", "-size", "1024", "-partitions", "100", "-records", strconv.Itoa(records)); err != nil {
		return err
	}
	if err := b.signal(syscall.SIGKILL); err != nil {
		return err
	}
	pause(200 * time.Millisecond)
	start := time.Now()
	restarted, err := startKraftgo(binary, dir, -1, "start")
	if err != nil {
		return err
	}
	ready := since(start)
	_, err = restarted.run(-1, "produce", "-records", "1")
	fmt.Printf("after kill -9 with %.1f GB in 100 partitions: ready %.0f ms, first acknowledged record %.0f ms\n", gigabytes, ready*1e3, since(start)*1e3)
	return errors.Join(err, restarted.stop())
}
