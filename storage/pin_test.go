package storage

import (
	"bytes"
	"errors"
	"testing"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// A pin gives the batches that the log had, although they are deleted while it is read.
func TestAPinKeepsDeletedRecords(t *testing.T) {
	for seed := range uint64(50) {
		c := newCompactedLog(t, testFS(t), seed)
		for range 60 {
			c.append()
		}
		end := c.log.End()
		want, pin := readAll(t, c.log, 0, end, 1<<20), Source{c.log}.Pin(0, end)
		var got []byte
		var d logcopy.Description
		for at := wire.Offset(0); at < end; {
			if c.append(); c.random.IntN(3) == 0 {
				if _, err := c.log.SetLogStart(wire.Offset(c.random.Int64N(int64(c.log.End())))); err != nil {
					t.Fatal(err)
				}
			}
			part, err := pin.Append(nil, at, 1+c.random.IntN(600), end, &d)
			if err != nil || len(part) == 0 {
				t.Fatalf("seed %d: got %d bytes and the error %v at offset %d, want batches", seed, len(part), err, at)
			}
			for got = append(got, part...); len(part) > 0; part = part[batch.Header(part).Size():] {
				at = batch.Header(part).NextOffset()
			}
		}
		if !bytes.Equal(got, want) {
			t.Fatalf("seed %d: got %d bytes, want the %d that the log had", seed, len(got), len(want))
		}
		pin.Release()
		if _, err := pin.Append(nil, c.log.Start(), 100, end, &d); !errors.Is(err, ErrUnpinned) {
			t.Fatalf("got the error %v after the release, want %v", err, ErrUnpinned)
		}
	}
}

func TestNoCleaningPassesAPin(t *testing.T) {
	c := newCompactedLog(t, testFS(t), 1)
	var pin *Pin
	var end wire.Offset
	for i := range 120 {
		if c.append(); i == 40 {
			end = c.log.End()
			pin = Source{c.log}.Pin(0, end)
		}
	}
	c.checkpoint()
	for range 20 { // a cleaning with a small table of keys gets only a little further
		if err := c.clean(); err != nil || c.log.CleanedTo() == 0 || c.log.CleanedTo() > end {
			t.Fatalf("broken: the log is cleaned to %d (error %v), want up to the pin at %d", c.log.CleanedTo(), err, end)
		}
	}
	pin.Release()
	for i := 0; i < 100 && c.log.CleanedTo() <= end; i++ {
		if err := c.clean(); err != nil {
			t.Fatal(err)
		}
	}
	if c.log.CleanedTo() <= end {
		t.Errorf("after the release, the log is cleaned to %d, want past %d", c.log.CleanedTo(), end)
	}
}

func TestADetachedPinOutlivesItsLog(t *testing.T) {
	c := newCompactedLog(t, testFS(t), 1)
	for len(c.log.currentSegments()) <= 2*maxPinnedSegments {
		c.append()
	}
	end := c.log.End()
	want := readAll(t, c.log, 0, end, 1<<20)
	if _, ok := (Source{c.log}).Pin(0, end).Detach(3); ok {
		t.Error("three files keep the whole log")
	}
	pin := Source{c.log}.Pin(0, end)
	defer pin.Release()
	if files, ok := pin.Detach(100); !ok {
		t.Fatalf("%d files do not keep the log", files)
	}
	c.log.Abandon()
	var got []byte
	for at := wire.Offset(0); at < end; {
		part, err := pin.Append(nil, at, 1, end, new(logcopy.Description))
		if err != nil || len(part) == 0 {
			t.Fatalf("got %d bytes and the error %v at offset %d, want a batch", len(part), err, at)
		}
		got, at = append(got, part...), batch.Header(part).NextOffset()
	}
	if !bytes.Equal(got, want) {
		t.Errorf("got %d bytes, want the %d that the log had", len(got), len(want))
	}
}
