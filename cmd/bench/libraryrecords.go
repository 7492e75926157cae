//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"sync"
	"time"
)

const libraryPartitions = 6

// libraryRecords has what the program of a library has reported.
type libraryRecords struct {
	mu          sync.Mutex
	acked, read sightings
	sent        int // the last number that all partitions were sent
}

// sightings has the records of each partition, in the order in which they were reported.
type sightings [libraryPartitions][]sighting

type sighting struct {
	number int
	at     time.Time
}

func (r *libraryRecords) follow(out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var kind string
		var partition, number int
		if _, err := fmt.Sscan(lines.Text(), &kind, &partition, &number); err != nil {
			continue // a line that the kill has cut off
		}
		r.mu.Lock()
		switch seen := (sighting{number, time.Now()}); kind {
		case "s":
			r.sent = number
		case "a":
			r.acked[partition] = append(r.acked[partition], seen)
		case "r":
			r.read[partition] = append(r.read[partition], seen)
		}
		r.mu.Unlock()
	}
}

// maxBacklog is how many records of a partition may be on their way. A JVM that has just started falls
// behind by seconds, and a client's request for the new leaders would wait behind these records.
const maxBacklog = 3

// flowsAfter reports whether each partition has been written and read after a time, and has no backlog.
func (r *libraryRecords) flowsAfter(t time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, list := range append(r.acked[:], r.read[:]...) {
		if len(list) == 0 || !list[len(list)-1].at.After(t) || list[len(list)-1].number < r.sent-maxBacklog {
			return false
		}
	}
	return true
}

// libraryFigures are those of some runs of one library.
type libraryFigures struct {
	producer, consumer []time.Duration // the longest pause of each run
	lost, doubled      int
}

// add adds a run whose outage began at a time.
func (f *libraryFigures) add(r *libraryRecords, outage time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f.producer, f.consumer = append(f.producer, r.acked.longestPause(outage)), append(f.consumer, r.read.longestPause(outage))
	for p, read := range r.read {
		isRead := map[int]bool{}
		for _, s := range read {
			isRead[s.number] = true
		}
		f.doubled += len(read) - len(isRead)
		// By default, a new group begins at the end. And the last records were still on their way.
		for _, s := range r.acked[p] {
			if !isRead[s.number] && s.number > read[0].number && s.number < read[len(read)-1].number {
				f.lost++
			}
		}
	}
}

// longestPause returns the longest time between two records of a partition that has ended after a time.
func (s *sightings) longestPause(after time.Time) (longest time.Duration) {
	for _, list := range s {
		for i := 1; i < len(list); i++ {
			if list[i].at.After(after) {
				longest = max(longest, list[i].at.Sub(list[i-1].at))
			}
		}
	}
	return longest
}
