//go:build linux

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestRecordsWithABacklogDoNotCountAsFlowing(t *testing.T) {
	var r libraryRecords
	for p := range libraryPartitions {
		r.follow(strings.NewReader(fmt.Sprintf("s 0 1\na %d 1\nr %d 1\n", p, p)))
	}
	if !r.flowsAfter(time.Time{}) {
		t.Error("all records were read, and do not count as flowing")
	}
	r.follow(strings.NewReader("s 0 150\n"))
	if r.flowsAfter(time.Time{}) {
		t.Error("149 records of each partition wait, and count as flowing")
	}
}
