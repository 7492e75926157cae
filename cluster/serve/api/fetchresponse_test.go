package api

import (
	"testing"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// The response to a fetch of very many partitions needs little more memory than its bytes. While
// the client reads the response, the results of the fetch are not kept in memory.
func TestLongFetchResponsesTakeLittleMemory(t *testing.T) {
	f := &fetch{results: make([]fetched, maxKeptResults+1)}
	reported := make([]int, len(f.results))
	for i := range f.results {
		reported[i] = i
		f.results[i].isDiverging = true // the longest kind of result
		f.targets = append(f.targets, &replica.SessionTarget{FetchTarget: replica.FetchTarget{Topic: "t", Partition: wire.Partition(i)}})
	}
	f.results[0].size = 1
	w := fetchWriter{fetch: f, version: 12, flexible: true}
	w.appendTopics(reported)
	if got, limit := len(w.b), f.maxEncodedBytes(reported); got > limit || limit > 2*got {
		t.Errorf("the response has %d bytes, and gets a buffer of %d; want enough, and at most twice as much", got, limit)
	}
	for _, p := range w.pieces {
		if p.File == &f.results[0].slice {
			t.Error("the response refers to the results, want a copy of the file range")
		}
	}
}
