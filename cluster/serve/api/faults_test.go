package api

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// A full disk fails the appends of all partitions, and producers retry them again and again. A log
// line for each failure would hide everything else. So a full disk is logged once a minute for all
// partitions together, with the number of failures. Damaged partitions are logged one by one.
func TestAFullDiskIsLoggedOnceAMinute(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(1000, 0)
	f := NewFaults(slog.New(slog.NewTextHandler(&out, nil)), func() time.Time { return now })
	partition := func(i int) wire.TopicPartition {
		return wire.TopicPartition{Topic: "t", Partition: wire.Partition(i)}
	}
	diskFull := fmt.Errorf("write: %w", syscall.ENOSPC)
	const retries, partitions = 100, 10
	for range retries {
		for i := range partitions {
			f.Record("append", partition(i), diskFull)
		}
	}
	if n := strings.Count(out.String(), "\n"); n != 1 {
		t.Errorf("%d lines about a full disk, want 1:\n%s", n, out.String())
	}
	out.Reset()
	now = now.Add(time.Minute)
	f.Record("append", partition(0), diskFull)
	if !strings.Contains(out.String(), "failures=1000") { // 999 since the first line, and this one
		t.Errorf("a minute later: logged %q; want a line with failures=1000", out.String())
	}
	out.Reset()
	f.Record("read", partition(1), errors.New("checksum mismatch"))
	f.Record("read", partition(2), errors.New("checksum mismatch"))
	if n := strings.Count(out.String(), "\n"); n != 2 {
		t.Errorf("%d lines about two corrupt partitions, want 2:\n%s", n, out.String())
	}
}

// While there are faults, every append takes a lock. A deleted partition has no append that clears
// its fault, so the fault is dropped when it is old.
func TestFaultsOfDeletedPartitionsAreDropped(t *testing.T) {
	now := time.Unix(1000, 0)
	f := NewFaults(slog.New(slog.DiscardHandler), func() time.Time { return now })
	f.Record("append", wire.TopicPartition{Topic: "deleted"}, errors.New("input/output error"))
	for range 2 * int(faultLifetime/time.Second) {
		f.Clear(wire.TopicPartition{Topic: "t"})
		now = now.Add(time.Second)
	}
	if f.hasFaults.Load() {
		t.Errorf("there still is a fault %s after the only failure, want none", 2*faultLifetime)
	}
}

func TestARefusalIsLoggedOnceAMinute(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(1000, 0)
	f := NewFaults(slog.New(slog.NewTextHandler(&out, nil)), func() time.Time { return now })
	for i := range 100 {
		f.logRefusal("no memory", "group", i)
		now = now.Add(time.Second)
	}
	if got := out.String(); strings.Count(got, "\n") != 2 || !strings.HasSuffix(got, "group=60 refusals=60\n") {
		t.Errorf("the log has %q, want the first refusal, and one for the next 60", got)
	}
}
