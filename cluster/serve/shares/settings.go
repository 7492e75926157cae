package shares

import (
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
)

// groupSettings are the settings that are in force for a group.
type groupSettings struct {
	share.Config
	index           wire.Index // of the metadata
	offsetReset     string
	deadLetterTopic string
	copiesRecords   bool
	letterAuthor    control.LetterAuthor
}

func (s *Service) settingsOf(group string) *groupSettings {
	image := s.opts.Image()
	ofBroker, own := s.opts.Settings(image), image.Config(metadata.Resource{Type: metadata.ResourceGroup, Name: group})
	text := func(name string) string { return strings.TrimSpace(own[name]) }
	number := func(name string, otherwise int64) int64 {
		if value := text(name); value != "" {
			otherwise, _ = strconv.ParseInt(value, 10, 64) // the controller has checked it
		}
		return otherwise
	}
	c := &groupSettings{
		Config: share.Config{
			LockDuration:   number("share.record.lock.duration.ms", ofBroker.LockDuration.Milliseconds()),
			MaxDeliveries:  int16(number("share.delivery.count.limit", ofBroker.MaxDeliveries)),
			MaxLocks:       number("share.partition.max.record.locks", ofBroker.MaxLocks),
			MaxRanges:      ofBroker.MaxRanges,
			MayRenew:       !strings.EqualFold(text("share.renew.acknowledge.enable"), "false"),
			RetryDelay:     number("kraftgo.share.retry.delay.ms", 0),
			MaxRetryDelay:  number("kraftgo.share.retry.max.delay.ms", 0),
			ReadsCommitted: strings.EqualFold(text("share.isolation.level"), "read_committed"),
			IsOrdered:      strings.EqualFold(text(config.ShareOrdering), config.OrderByKey),
		},
		index:           image.Index(),
		offsetReset:     text("share.auto.offset.reset"),
		deadLetterTopic: text(config.DeadLetterTopic),
		copiesRecords:   strings.EqualFold(text(config.DeadLettersCopy), "true"),
		letterAuthor:    control.LetterAuthorOf(image, group),
	}
	if c.IsOrdered {
		c.LookAhead = s.lookAheadNow()
	}
	c.HasDeadLetters = c.deadLetterTopic != "" && image.Features()[control.ShareVersion] >= control.ShareVersionOfDeadLetters
	return c
}

// withholds reports whether a group's letters must lack the content of a topic, although it copies records.
func (s *Service) withholds(c *groupSettings, topic string) bool {
	return c.deadLetterTopic != "" && c.copiesRecords && !s.opts.MayCopy(c.letterAuthor, topic)
}

// These stand for a timestamp in ListOffsets, and in StartAt of a state.
const (
	latest   = -1
	earliest = -2
)

// startAt returns the timestamp at which the group begins in a partition.
func (c *groupSettings) startAt(now time.Time) int64 {
	if back, ok := config.ResetDuration(c.offsetReset); ok {
		return max(now.UnixMilli()-back.Milliseconds(), 0)
	}
	if c.offsetReset == "earliest" {
		return earliest
	}
	return latest
}
