//go:build linux

package main

import (
	"encoding/json"
	"testing"
)

func TestEventsAreDistinctJSONOfTheirSize(t *testing.T) {
	source, seen := newValueSource(jsonEvents), map[string]bool{}
	for size := 768; size <= 2048; size++ {
		value := source.next(size)
		var event struct {
			ID string `json:"event_id"`
		}
		if err := json.Unmarshal(value, &event); err != nil || len(value) != size || seen[event.ID] {
			t.Fatalf("got %q (%v), want an event of %d bytes with a new id", value, err, size)
		}
		seen[event.ID] = true
	}
}
