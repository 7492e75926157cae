//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file has the parts of 'bench headline' in which each side has the machine to itself.

const idlePartitions = 1000

func (h *headline) idle() error {
	for _, s := range append(h.kraftgoSides(), kafka, tunedKafka) {
		b, err := h.startIdle(s)
		if err == nil {
			err = errors.Join(h.noteIdle(s, b), b.stop())
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	return nil
}

func (h *headline) startIdle(s side) (*broker, error) {
	if h.binaries[s] != "" {
		return h.startKraftgo(s, 3)
	}
	if s == tunedKafka {
		defer os.Setenv("PEER_HEAP", os.Getenv("PEER_HEAP"))
		os.Setenv("PEER_HEAP", h.smallHeap)
	}
	return startKafka(h.script, h.dir, 3, -1)
}

func (h *headline) noteIdle(s side, b *broker) error {
	share, _, err := measureIdle(b, idlePartitions, 3, h.scaled(45*time.Second), h.scaled(15*time.Second))
	anonymous, anonymousErr := b.memory("Anonymous")
	resident, residentErr := b.memory("Rss")
	if err := errors.Join(err, anonymousErr, residentErr, checkIdlePartitions(b, idlePartitions)); err != nil {
		return err
	}
	const label = "three idle brokers with 1,000 partitions: "
	setting := "-Xmx" + h.smallHeap
	h.note(label+"anonymous memory, MB", setting, s, float64(anonymous)/1e6)
	h.note(label+"resident size, MB", setting, s, float64(resident)/1e6)
	h.note(label+"CPU, % of a core", setting, s, 100*share)
	return nil
}

// checkIdlePartitions returns an error unless all partitions are served, and have all replicas in
// sync. A broker whose heap is too small would otherwise look frugal.
func checkIdlePartitions(b *broker, partitions int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(b.addr, ",")...))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	admin := kadm.NewClient(client)
	ends, endsErr := admin.ListEndOffsets(ctx, "idle")
	topics, err := admin.ListTopics(ctx, "idle")
	inSync := 0
	for _, p := range topics["idle"].Partitions {
		inSync += len(p.ISR)
	}
	if err == nil && inSync != 3*partitions {
		err = fmt.Errorf("%d of %d replicas are in sync", inSync, 3*partitions)
	}
	return errors.Join(err, endsErr, ends.Error())
}

// shortSession is twice the interval of the heartbeats of Kafka's brokers. The default is 9 s.
const shortSession = "broker.session.timeout.ms=4000"

func (h *headline) failover() (err error) {
	b := libraryBench{outage: outage{signal: syscall.SIGKILL}, libraries: []string{"java44", "librdkafka", "franz-go"}, programs: map[string][]string{}}
	b.script = h.script
	for _, library := range b.libraries {
		if b.programs[library], err = prepareLibrary(library, "Pauses", h.dir); err != nil {
			return err
		}
	}
	for _, s := range append(h.kraftgoSides(), kafka, tunedKafka) {
		if err := h.noteFailovers(s, b); err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	return nil
}

func (h *headline) noteFailovers(s side, b libraryBench) (err error) {
	if b.dir, err = os.MkdirTemp(h.dir, ""); err != nil {
		return err
	}
	name := "kraftgo"
	if b.binary = h.binaries[s]; b.binary == "" {
		name = "kafka"
	}
	if s == tunedKafka {
		b.kafkaSettings = []string{shortSession}
	}
	for run := range h.runs {
		figures := make([]libraryFigures, len(b.libraries))
		if err := b.measure(name, run, figures); err != nil {
			return err
		}
		for i, f := range figures {
			if f.lost > 0 {
				return fmt.Errorf("%s has not read %d acknowledged records", b.libraries[i], f.lost)
			}
			label := "kill -9 of a broker, " + familyOf(b.libraries[i]) + ": pause of a "
			h.note(label+"producer, s", shortSession, s, f.producer[0].Seconds())
			h.note(label+"group, s", shortSession, s, f.consumer[0].Seconds())
		}
	}
	return nil
}
