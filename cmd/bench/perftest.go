//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
)

// perfTestCommand runs Kafka's kafka-producer-perf-test with the defaults of the Java client.
func perfTestCommand(args []string) error {
	l := newLoad("perf-test")
	if err := l.Parse(args); err != nil {
		return err
	}
	if err := l.refuseFlags("Java's producer has its default settings", "acks", "compression", "batch", "linger", "tls"); err != nil {
		return err
	}
	client, err := l.client()
	if err != nil {
		return err
	}
	err = l.createTopic(context.Background(), client)
	client.Close()
	home, homeErr := kafkaHome()
	if err := errors.Join(err, homeErr); err != nil {
		return err
	}
	// The heap and the collector are those of Kafka's own script.
	cmd := exec.Command("java", "-Xmx512m", "-XX:+UseG1GC", "-Dlog4j2.configurationFile="+home+"/log4j2.properties", "-cp", home+"/tools/*",
		"org.apache.kafka.tools.ProducerPerformance", "--bootstrap-server", l.seed, "--topic", l.topic,
		"--num-records", strconv.Itoa(l.records), "--record-size", strconv.Itoa(l.size), "--throughput", "-1")
	cmd.Env, cmd.Stderr = append(os.Environ(), "LC_ALL=C"), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("run kafka-producer-perf-test, which 'cluster/tests/e2e/peer get' installs: %w", err)
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	summary := lines[len(lines)-1]
	var records int
	var rate float64
	if _, err := fmt.Sscanf(summary, "%d records sent, %f records/sec", &records, &rate); err != nil || records != l.records {
		return fmt.Errorf("kafka-producer-perf-test ended with %q, want %d records sent", summary, l.records)
	}
	used := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return printResult(result{Records: records, Bytes: int64(records) * int64(l.size), Seconds: float64(records) / rate, ClientCPU: used.Seconds()})
}
