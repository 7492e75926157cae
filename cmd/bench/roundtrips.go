//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
)

// This file has the part of 'bench headline' with three brokers. They reach each other through a
// distantLink, since no real cluster is without a delay. Clients reach them directly.

// roundTrips are those within a zone or between near ones, between far zones, and between regions.
// The shortest is first, since its many requests warm a JVM soonest.
var roundTrips = []time.Duration{time.Millisecond, 4 * time.Millisecond, 40 * time.Millisecond}

func (h *headline) threeBrokers() (err error) {
	link := new(distantLink)
	defer link.close()
	peer, err := h.startDistantKafka(link)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, peer.stop()) }()
	start := func(s side) (*broker, error) { return h.startDistantKraftgo(s, link) }
	for i, roundTrip := range roundTrips {
		link.roundTrip.Store(int64(roundTrip))
		for _, l := range h.replicatedLoads(roundTrip) {
			// The loads are the same with each round trip, and a longer one has too few requests to warm anything.
			if i == 0 {
				if err := h.warmKafka(l, peer); err != nil {
					return fmt.Errorf("warm up with %s: %w", l.name, err)
				}
			}
			if err := h.measureLoad(l, peer, start); err != nil {
				return fmt.Errorf("%s: %w", l.name, err)
			}
		}
	}
	return nil
}

// replicatedLoads returns the loads on topics with three replicas.
func (h *headline) replicatedLoads(roundTrip time.Duration) []headlineLoad {
	const minInSync = "min.insync.replicas=2"
	replicated := func(name string, load ...string) workload {
		return workload{
			name: fmt.Sprintf("three brokers %s apart, %s", roundTrip, name), load: append(load, "-replicas", "3"), isCrowd: load[0] == "writers",
			kraftgoSettings: minInSync, kafkaSettings: minInSync,
		}
	}
	writers := []string{"writers", "-size", "200", "-partitions", "12", "-seconds", fmt.Sprint(max(4*h.scale, 2))}
	cpu := figure{"brokers' CPU, us a record", func(m measurement) float64 { return m.LoadCPU / float64(m.Records) * 1e6 }}
	return []headlineLoad{
		{workload: replicated("12 writers of single records", append(writers, "-clients", "12")...), rows: []figure{p50Figure, p99Figure, cpu}},
		{workload: replicated("500 records/s at an even rate", append(writers, "-clients", "100", "-interval", "200ms")...), rows: []figure{p50Figure, p99Figure, cpu}},
		{workload: replicated("1 KiB in full batches", "produce", "-size", "1024", "-records", h.count(min(400_000, int(4*time.Second/roundTrip)*1000))), rows: []figure{thousands("records")}},
	}
}

func (h *headline) startDistantKafka(link *distantLink) (*broker, error) {
	var relays []string
	for i := range 3 {
		relay, err := link.relayTo(fmt.Sprint("127.0.0.1:", kafkaPort+10*i+2))
		if err != nil {
			return nil, err
		}
		relays = append(relays, relay)
	}
	defer os.Unsetenv("PEER_RELAYS")
	os.Setenv("PEER_RELAYS", strings.Join(relays, " "))
	return startKafka(h.script, h.dir, len(relays), -1)
}

func (h *headline) startDistantKraftgo(s side, link *distantLink) (*broker, error) {
	addresses, err := freeAddresses(3)
	if err != nil {
		return nil, err
	}
	var args [][]string
	for _, internal := range addresses {
		relay, err := link.relayTo(internal)
		if err != nil {
			return nil, err
		}
		args = append(args, []string{"--internal", internal, "--set", "internal.advertised.listener=" + relay})
	}
	return h.startKraftgoWith(s, args)
}
