//go:build linux

package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// measureLoads starts one broker of Kafka with some settings, and measures loads beside it.
func (h *headline) measureLoads(kafkaSettings []string, loads []headlineLoad) (err error) {
	peer, err := startKafka(h.script, h.dir, 1, -1, kafkaSettings...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, peer.stop()) }()
	for _, l := range loads {
		if err := h.warmKafka(l, peer); err != nil {
			return fmt.Errorf("warm up with %s: %w", l.name, err)
		}
		if err := h.measureLoad(l, peer, func(s side) (*broker, error) { return h.startKraftgo(s, 1) }); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
	}
	return nil
}

// maxCompilerShare is the part of a warm Kafka's CPU time that its compilers may take. Its speed does
// not show whether it is warm: that stays level for long while the compilers compete with the load.
const maxCompilerShare = 0.05

// warmKafka repeats a load until the JVMs have compiled what it needs.
func (h *headline) warmKafka(l headlineLoad, peer *broker) error {
	for {
		before := peer.compilerCPU()
		m, err := h.runLoad(l, kafka, peer)
		if err != nil {
			return err
		}
		share := (peer.compilerCPU() - before) / m.BrokerCPU
		fmt.Fprintf(os.Stderr, "%s warm-up of Kafka: %s: %s %s, while its compilers took %.0f %% of its CPU time\n",
			time.Now().Format(time.TimeOnly), l.name, rounded(l.rows[0].value(m)), l.rows[0].unit, 100*share)
		if share <= maxCompilerShare {
			return nil
		}
	}
}

// measureLoad starts kraftgo, and lets all sides run a load in turn.
func (h *headline) measureLoad(l headlineLoad, peer *broker, start func(side) (*broker, error)) (err error) {
	brokers := map[side]*broker{}
	if l.tuning != "" {
		brokers[tunedKafka] = peer
	}
	if l.isBrokerTuned { // the other sides have run the load already
		return h.takeTurns(l, brokers)
	}
	brokers[kafka] = peer
	for _, s := range append(h.kraftgoSides(), unsynced) {
		if brokers[s], err = start(s); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, brokers[s].stop()) }()
		if _, err := h.runLoad(l, s, brokers[s]); err != nil {
			return err
		}
	}
	return h.takeTurns(l, brokers)
}

func (h *headline) takeTurns(l headlineLoad, brokers map[side]*broker) error {
	order := slices.Sorted(maps.Keys(brokers))
	for range h.pairs {
		for _, s := range order {
			m, err := h.runUndisturbed(l, s, brokers[s])
			if err != nil {
				return err
			}
			h.stolen = append(h.stolen, m.Stolen)
			for _, f := range l.rows {
				h.note(l.name+": "+f.unit, l.tuning, s, f.value(m))
			}
		}
		slices.Reverse(order) // so that a drift of the machine favours no side
		if l.measureDisk != nil {
			alone, err := l.measureDisk(h.dir)
			if err != nil {
				return fmt.Errorf("measure the disk alone: %w", err)
			}
			h.note("the same writes and syncs, without a broker or a client", "", ours, alone["rec/s"]/1e3)
		}
	}
	return nil
}

// A run counts as disturbed if the host of a virtual machine took more than maxStolenPercent of the
// CPU time. The rule is the same for all sides, and does not look at the result.
const maxStolenPercent, maxAttempts = 10, 3

// runUndisturbed repeats a disturbed run. The last attempt counts in any case.
func (h *headline) runUndisturbed(l headlineLoad, s side, b *broker) (measurement, error) {
	for attempt := 1; ; attempt++ {
		m, err := h.runLoad(l, s, b)
		if err != nil || m.Stolen <= maxStolenPercent || attempt == maxAttempts {
			return m, err
		}
		h.repeated[s]++
	}
}

// runLoad runs a load once, after the disk has finished the work of the run before.
func (h *headline) runLoad(l headlineLoad, s side, b *broker) (measurement, error) {
	if s == tunedKafka && !l.isBrokerTuned {
		l.kafkaSettings += "," + l.tuning
	}
	unix.Sync()
	if l.load[0] == "produce" { // fresh memory matters most at these rates, and a fill disturbs latencies
		if err := h.ballast.fill(); err != nil {
			return measurement{}, err
		}
	}
	c := comparison{dir: h.dir}
	m, topic, err := c.run(l.workload, b)
	if err == nil && b.name == "kafka" && l.prepare == nil {
		err = b.deleteTopic(topic)
		pause(time.Second) // Kafka removes the files after its response
	}
	return m, err
}
