//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// floodBench has the flags of 'bench flood'.
type floodBench struct {
	binary, logs              string
	loads                     []floodLoad
	settings                  []string
	memoryMiB, files, clients int
	duration, patience        time.Duration
	isSecure                  bool
}

// floodRows is how many rows the table of a run has.
const floodRows = 10

func (b *floodBench) parse(args []string) error {
	flags := flag.NewFlagSet("flood", flag.ContinueOnError)
	names := flags.String("loads", "producers", "what careless clients do, all at once: some of "+strings.Join(floodLoadNames(), ","))
	flags.StringVar(&b.binary, "kraftgo", "", "path of the kraftgo binary")
	flags.StringVar(&b.logs, "logs", "", "keep the logs of the nodes in this directory")
	flags.DurationVar(&b.duration, "for", 5*time.Minute, "how long the flood lasts")
	flags.DurationVar(&b.patience, "timeout", 30*time.Second, "how long a careless client waits for a login or a response, before it connects again")
	flags.IntVar(&b.memoryMiB, "memory", 256, "the MiB that each node finds on its machine; the run fails if a node takes more")
	flags.IntVar(&b.files, "files", 0, "how many files each node may open (default: as this process)")
	flags.IntVar(&b.clients, "clients", 0, "how many careless clients each address has (default: by the load)")
	flags.BoolVar(&b.isSecure, "secure", false, "use TLS, logins and ACLs, also if no load needs them")
	flags.Func("set", "a setting `KEY=VALUE` for the nodes; may be repeated", func(s string) error {
		b.settings = append(b.settings, "--set", s)
		return nil
	})
	if err := flags.Parse(args); err != nil {
		return err
	}
	if err := checkChoices(*names, floodLoadNames()...); err != nil {
		return err
	}
	for name := range strings.SplitSeq(*names, ",") {
		load := floodLoadNamed(name)
		b.loads = append(b.loads, load)
		b.isSecure = b.isSecure || load.needsLogin
	}
	switch {
	case b.binary == "":
		return errors.New("give -kraftgo PATH")
	case b.duration < floodRows*time.Second:
		return errors.New("-for must be at least 10s")
	case b.memoryMiB < 1 || b.patience <= 0 || b.clients < 0 || b.files < 0:
		return errors.New("-memory, -timeout, -clients and -files must be positive")
	}
	return nil
}

// floodCommand runs careless clients against three small nodes that it starts itself. It fails if
// the nodes or their well-behaved clients come to harm.
func floodCommand(args []string) error {
	if text := os.Getenv(floodHostVariable); text != "" {
		return runFloodHost(text)
	}
	c := &floodCluster{}
	if err := c.parse(args); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	defer c.close()
	if err := c.start(ctx); err != nil {
		return err
	}
	steady, err := startCalmClients(ctx, c, steadyTopic)
	if err != nil {
		return fmt.Errorf("before the flood: %w", err)
	}
	floodErr := c.flood(ctx)
	steadyErr := steady.finish(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	harm := errors.Join(floodErr, steadyErr, c.checkFencings(), c.memory.check("during the flood", c.memoryMiB))
	if err := c.restart(); err != nil {
		return errors.Join(harm, err)
	}
	return errors.Join(harm, steady.readAgain(ctx), c.memory.check("since the restart", c.memoryMiB))
}

// flood runs the loads and the clients that start late, and prints what happens meanwhile.
func (c *floodCluster) flood(ctx context.Context) error {
	during, cancel := context.WithTimeout(ctx, c.duration)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	begun := time.Now()
	tallies := make([]*floodTally, len(c.loads))
	for i, load := range c.loads {
		tallies[i] = &floodTally{}
		for host := range max(load.addresses, 1) {
			running.Go(func() { c.runHost(during, load, fmt.Sprintf("127.1.%d.%d", i+1, host+1), tallies[i]) })
		}
	}
	var findings []healthFinding
	running.Go(func() { findings = pollHealth(during, begun, c.duration/floodRows, c.binary, c.operatorFlags()...) })
	var late *calmClients
	var err error
	running.Go(func() {
		backoff.Sleep(during, c.duration*6/10)
		late, err = startCalmClients(during, c, lateTopic)
	})
	c.printRows(ctx, begun, tallies)
	running.Wait()
	for _, f := range findings {
		fmt.Printf("health at %.0f s: %s\n", f.after.Seconds(), strings.Trim(f.Kind+": "+f.Text+": "+f.Why, ": "))
	}
	if err == nil {
		err = late.finish(ctx)
	}
	for i, load := range c.loads {
		fmt.Printf("%s: %s\n", load.name, tallies[i])
		if done, _ := tallies[i].totals(); done == 0 {
			err = errors.Join(err, fmt.Errorf("the load %s has got nothing done, so the run proves nothing", load.name))
		}
	}
	return err
}

// printRows prints the memory of the nodes and the rates of the loads, until the flood is over.
func (c *floodCluster) printRows(ctx context.Context, begun time.Time, tallies []*floodTally) {
	fmt.Print("\n| until | most MiB of each node |")
	for _, load := range c.loads {
		fmt.Printf(" %s per second: done, failed |", load.name)
	}
	fmt.Printf("\n|---|---|%s\n", strings.Repeat("---|", len(c.loads)))
	interval := c.duration / floodRows
	before := make([]struct{ done, failed int }, len(tallies))
	for row := time.Duration(1); row <= floodRows && ctx.Err() == nil; row++ {
		backoff.Sleep(ctx, time.Until(begun.Add(row*interval)))
		fmt.Printf("| %.0f s | %v |", since(begun), c.memory.takeRecent())
		for i, t := range tallies {
			done, failed := t.totals()
			fmt.Printf(" %.0f, %.0f |", float64(done-before[i].done)/interval.Seconds(), float64(failed-before[i].failed)/interval.Seconds())
			before[i].done, before[i].failed = done, failed
		}
		fmt.Println()
	}
	fmt.Println()
}
