package storage

import (
	"errors"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// Retention, or the deletion of the topic, may take away segments that are being cleaned. Clean
// must then return nil or ErrClosed. Any other error could exclude the log from cleaning for good.
func TestSegmentsAreDeletedWhileTheyAreCleaned(t *testing.T) {
	for name, tc := range map[string]struct {
		remove func(*Log)
		want   error
	}{
		"retention": {func(l *Log) { l.SetLogStart(l.activeLocked().Base) }, nil},
		"deletion":  {func(l *Log) { l.Abandon() }, ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			var removeSegments func()
			fs := vfs.Inject(testFS(t), func(op vfs.Op, name string) error {
				if f := removeSegments; f != nil && op == vfs.OpCreate && strings.HasSuffix(name, segment.CleanedSuffix) {
					removeSegments = nil
					f()
				}
				return nil
			})
			c := newCompactedLog(t, fs, 1)
			for len(c.log.currentSegments()) < 6 {
				c.append()
			}
			c.checkpoint()
			removeSegments = func() { tc.remove(c.log) }
			if _, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(1<<20, clean.Seed{})}); !errors.Is(err, tc.want) || removeSegments != nil {
				t.Errorf("Clean returned %v, want %v; segments were removed during the cleaning: %v, want true", err, tc.want, removeSegments == nil)
			}
		})
	}
}

// After an unclean election, a follower may cut a segment while it is being cleaned. The read then
// fails, and Clean must give up without an error.
func TestASegmentIsCutWhileItIsCleaned(t *testing.T) {
	var last *logSegment // of those that are cleaned; nil: it is not to be cut
	var c *compactedLog
	c = newCompactedLog(t, vfs.Inject(testFS(t), func(op vfs.Op, name string) error {
		if s := last; s != nil && op == vfs.OpRead && name == s.LogName {
			last = nil
			c.truncate(s.End() - 5)
		}
		return nil
	}), 1)
	for len(c.log.currentSegments()) < 4 {
		c.append()
	}
	c.checkpoint()
	last = c.log.currentSegments()[2]
	if _, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(1<<20, clean.Seed{})}); err != nil || last != nil {
		t.Errorf("Clean returned %v, want no error; the segment was cut during the cleaning: %v, want true", err, last == nil)
	}
	c.check("after the cleaning")
}

// When cleanup.policy is changed to delete during a cleaning, no further record is removed.
func TestACleaningEndsWhenCompactionIsSwitchedOff(t *testing.T) {
	c := newCompactedLog(t, testFS(t), 1)
	for len(c.log.currentSegments()) < 4 {
		c.append()
	}
	c.checkpoint()
	_, err := c.log.Clean(Cleaning{Limit: c.log.End(), Keys: clean.NewOffsetMap(1<<20, clean.Seed{}), Pace: func(_, written int) error {
		if written == 0 {
			return nil
		}
		return c.log.SetOptions(Options{SegmentBytes: compactedOptions.SegmentBytes})
	}})
	if records := c.check("after the cleaning"); err != nil || records != len(c.written) {
		t.Errorf("Clean returned %v, and left %d records; want no error, and all %d", err, records, len(c.written))
	}
}
