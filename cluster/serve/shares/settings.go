package shares

import (
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
)

const deliveryLimitSetting = "share.delivery.count.limit"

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
	ofBroker, own := s.opts.Settings(image), control.GroupSettingsOf(image, group)
	text := own.Text
	number := func(name string, otherwise int64) int64 {
		if value := text(name); value != "" {
			otherwise, _ = strconv.ParseInt(value, 10, 64) // the controller has checked it
		}
		return otherwise
	}
	c := &groupSettings{
		Config: share.Config{
			LockDuration:   number("share.record.lock.duration.ms", ofBroker.LockDuration.Milliseconds()),
			MaxDeliveries:  int16(number(deliveryLimitSetting, ofBroker.MaxDeliveries)),
			MaxLocks:       number("share.partition.max.record.locks", ofBroker.MaxLocks),
			MaxRanges:      ofBroker.MaxRanges,
			MayRenew:       !strings.EqualFold(text("share.renew.acknowledge.enable"), "false"),
			RetryDelay:     number(config.ShareRetryDelay, 0),
			MaxRetryDelay:  number(config.ShareMaxRetryDelay, 0),
			ReadsCommitted: strings.EqualFold(text(config.ShareIsolation), config.ReadCommitted),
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
	c.SparesFirstReturn = own.HasOrderedDefaults
	c.RetriesForever = own.HasOrderedDefaults && !c.HasDeadLetters && text(deliveryLimitSetting) == "" && !ofBroker.IsMaxDeliveriesSet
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

// readableEnd returns the end of what the group may read of a replica with a high watermark.
func (c *groupSettings) readableEnd(p *replica.Partition, highWatermark wire.Offset) wire.Offset {
	if c.ReadsCommitted {
		return p.Log().LastStableOffset(highWatermark)
	}
	return highWatermark
}
