package disks

import (
	"fmt"
	"testing"
	"time"
)

func TestWhenADiskWillBeFull(t *testing.T) {
	before := &usage{spare: 100_000}
	for name, c := range map[string]struct {
		took               time.Duration
		spare, topic, want int64
	}{
		"a topic grows":            {time.Minute, 75_000, 25_000, 180},
		"too early to tell":        {time.Second, 75_000, 25_000, 0},
		"another program, briefly": {time.Minute, 75_000, 0, 0},
		"another program":          {10 * time.Minute, 75_000, 0, 1800},
		"retention keeps up":       {10 * time.Minute, 100_001, 5, 0},
		"not within a day":         {10 * time.Minute, 99_900, 100, 0},
	} {
		now := &usage{before.at.Add(c.took), c.spare, map[string]int64{"t": c.topic}}
		if got := secondsLeft(before, now); got != c.want {
			t.Errorf("%s: %d s, want %d", name, got, c.want)
		}
	}
}

func TestTopicsThatGrowComeBeforeLargeOnes(t *testing.T) {
	before := &usage{topics: map[string]int64{"large": 9e9, "small": 1}}
	now := &usage{topics: map[string]int64{"large": 9e9, "small": 1, "commits": 100, "new": 5e6}}
	if got, want := fmt.Sprint(topTopics(before, now)), "[{new 5000000 5000000} {large 9000000000 0} {commits 100 100}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
