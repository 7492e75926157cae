//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
)

// javaClients is the process of Loads.java, which has the format of its lines. It runs one load at a time.
type javaClients struct {
	process *launch.Process
	input   io.Writer
	classes string
}

// javaLoad is what the Java clients do. The records have 1 KiB.
type javaLoad struct {
	producers        int
	recordsPerSecond int // of all producers; 0: as many as they can
	acks             string
	isKeyed          bool
	values           valueKind
	consumedTopic    string // "": there is no consumer
}

func startJavaClients() (*javaClients, error) {
	home, err := installClients("java44")
	if err != nil {
		return nil, err
	}
	j, jars := &javaClients{}, filepath.Join(home, "java44/jars/*")
	if j.classes, err = os.MkdirTemp("", "loads-"); err != nil {
		return nil, err
	}
	cmd := exec.Command("java", "-Xms512m", "-Xmx512m", "-XX:+UseSerialGC", "-cp", j.classes+":"+jars, "Loads")
	cmd.Stderr = os.Stderr
	if err = run("javac", "-d", j.classes, "-cp", jars, clientSources+"/java/Loads.java"); err == nil {
		j.input, err = cmd.StdinPipe()
	}
	if err == nil {
		j.process, err = launch.Start(cmd)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(j.classes))
	}
	return j, nil
}

func (j *javaClients) close() error { return errors.Join(j.process.Kill(), os.RemoveAll(j.classes)) }

// valuesFile returns a file with the values of a load, one after the other. The first call writes it.
func (j *javaClients) valuesFile(kind valueKind) (string, error) {
	name := filepath.Join(j.classes, fmt.Sprint("values-", kind))
	if _, err := os.Stat(name); err == nil {
		return name, nil
	}
	source, all := newValueSource(kind), make([]byte, 0, distinctBytes)
	for len(all) < distinctBytes {
		all = append(all, source.next(1<<10)...)
	}
	return name, os.WriteFile(name, all, 0o600)
}

// runningJavaLoad implements [runningLoad].
type runningJavaLoad struct {
	clients *javaClients
	ended   chan error

	mu    sync.Mutex
	tally cloudTally
}

func (j *javaClients) start(seeds, topic string, l javaLoad) (*runningJavaLoad, error) {
	keys, consumed := "plain", "-"
	if l.isKeyed {
		keys = "keyed"
	}
	if l.consumedTopic != "" {
		consumed = l.consumedTopic
	}
	values, err := j.valuesFile(l.values)
	if err != nil {
		return nil, err
	}
	if _, err := fmt.Fprintln(j.input, seeds, topic, l.producers, l.recordsPerSecond, l.acks, keys, consumed, values); err != nil {
		return nil, fmt.Errorf("the Java clients have ended: %w", err)
	}
	r := &runningJavaLoad{clients: j, ended: make(chan error, 1)}
	go func() { r.ended <- r.follow() }()
	return r, nil
}

// follow reads the lines of the load until its end.
func (r *runningJavaLoad) follow() error {
	for {
		line, err := r.clients.process.Out.ReadString('\n')
		if err != nil {
			return fmt.Errorf("the Java clients have ended: %w", err)
		}
		if line == "stopped\n" {
			return nil
		}
		var numbers []int64
		for field := range strings.FieldsSeq(line) {
			if n, err := strconv.ParseInt(field, 10, 64); err == nil {
				numbers = append(numbers, n)
			}
		}
		if len(numbers) < 2 {
			return fmt.Errorf("the Java clients have printed %q, want totals", line)
		}
		r.mu.Lock()
		r.tally.producedBytes, r.tally.consumedBytes = numbers[0], numbers[1]
		for _, microseconds := range numbers[2:] {
			r.tally.latencies = append(r.tally.latencies, time.Duration(microseconds)*time.Microsecond)
		}
		r.mu.Unlock()
	}
}

func (r *runningJavaLoad) snapshot() cloudTally {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tally
}

func (r *runningJavaLoad) hasEnded() bool { return len(r.ended) > 0 }

func (r *runningJavaLoad) stop() error {
	_, err := fmt.Fprintln(r.clients.input)
	return errors.Join(<-r.ended, err)
}
