//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// trafficKinds are the chains of iptables that count the bytes between zones.
var trafficKinds = []string{"producers", "nodes", "consumers"}

// countTraffic makes the router count the bytes between the hosts of one kind, by zone, and the brokers of other zones.
func (c *zoneCluster) countTraffic(kind string, hosts []*machine) error {
	rules := []string{"-N " + kind, "-A " + kind + " -j ACCEPT"} // which ends the search, so no packet counts twice
	for i, host := range hosts {
		for j, broker := range c.machines {
			if i != j {
				const rule = "-A FORWARD -s %s -d %s -j %s"
				rules = append(rules, fmt.Sprintf(rule, host.host(), broker.host(), kind), fmt.Sprintf(rule, broker.host(), host.host(), kind))
			}
		}
	}
	for _, rule := range rules {
		if err := run(strings.Fields("iptables " + rule)...); err != nil {
			return err
		}
	}
	return nil
}

// zoneSample has the counters of a row at one time.
type zoneSample struct {
	at        time.Time
	latencies []time.Duration    // of the records that were acknowledged since the last sample
	counters  map[string]float64 // trafficKinds, "read", "cpu", and the sums of the brokers' metrics
	machine   cpuTimes
}

func (c *zoneCluster) sample(l *zoneLoad) (s zoneSample, err error) {
	s = zoneSample{at: time.Now(), latencies: l.takeLatencies(), counters: map[string]float64{"read": float64(l.readBytes.Load())}}
	for _, kind := range trafficKinds {
		out, err := exec.Command("iptables", "-nvxL", kind, "1").Output()
		if err != nil {
			return s, err
		}
		var packets, bytes float64
		if _, err := fmt.Sscan(string(out), &packets, &bytes); err != nil {
			return s, fmt.Errorf("iptables has printed %q: %w", out, err)
		}
		s.counters[kind] = bytes
	}
	for _, m := range c.machines {
		used, err := cpuOf(m.process.Process.Pid)
		if err == nil && c.Program == "kraftgo" {
			err = m.addMetrics(s.counters)
		}
		if err != nil {
			return s, err
		}
		s.counters["cpu"] += used
	}
	s.machine, err = readCPUTimes()
	return s, err
}

// addMetrics adds the metrics of the machine's node to sums.
func (m *machine) addMetrics(sums map[string]float64) error {
	client := http.Client{Transport: &http.Transport{}, Timeout: time.Minute} // without the environment's proxy
	response, err := client.Get("http://" + m.address(zoneAdminPort) + "/metrics")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		var name string
		var value float64
		if _, err := fmt.Sscan(lines.Text(), &name, &value); err == nil {
			sums[name] += value
		}
	}
	return lines.Err()
}

func (c *zoneCluster) printTraffic(before, after zoneSample) error {
	if len(after.latencies) == 0 {
		return errors.New("no record was acknowledged; -logs keeps the logs")
	}
	var r result
	r.setPercentiles(after.latencies)
	seconds := after.at.Sub(before.at).Seconds()
	produced := float64(len(after.latencies) * pacedValueBytes)
	cell := func(format, name string, since zoneSample, divisor float64) string {
		value, ok := after.counters[name]
		if !ok {
			return "-"
		}
		return fmt.Sprintf(format, (value-since.counters[name])/divisor)
	}
	perByte := func(name string) string { return cell("%.3f", name, before, produced) }
	perSecond := func(name string) string { return cell("%.2f", name, before, seconds) }
	total := func(name string) string { return cell("%.0f", name, zoneSample{}, 1) }
	idle := float64(runtime.NumCPU()) * (after.machine.idle - before.machine.idle) / (after.machine.all - before.machine.all)
	demoted, err := c.describeSettingAside(nil)

	fmt.Printf("| %s | %.1f | %s | %s ", c.Condition, produced/seconds/1e6, perByte("read"), perByte("producers"))
	fmt.Printf("| %s (%s) ", perByte("nodes"), perByte("kraftgo_cross_rack_replication_bytes_total"))
	fmt.Printf("| %s (%s) ", perByte("consumers"), perByte("kraftgo_cross_rack_consumer_bytes_total"))
	fmt.Printf("| %.1f | %.1f | %s | %.2f ", r.P50, r.P99, perSecond("cpu"), idle)
	fmt.Printf("| %s | %s ", perSecond("kraftgo_replication_bucket_objects_total"), total("kraftgo_replication_bucket_failures_total"))
	fmt.Printf("| %s | %s | %s |\n", total("kafka_server_replicamanager_isrshrinks_total"), demoted, c.clientSettings)
	return err
}
