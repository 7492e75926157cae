package tiering

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage"
)

// topicRules is what the settings of a topic say about its tier. Negative limits are none.
type topicRules struct {
	moves bool // local files may go
	drops bool // tiering was switched off, with the order to delete the tier

	local      storage.LocalRetention
	wholeMs    int64
	wholeBytes int64
}

func rulesOf(s control.Settings, m *metadata.Image, topic string) *topicRules {
	is := func(name string) bool { return s.TopicText(m, topic, name) == "true" }
	policies, isOn := config.SplitList(s.TopicText(m, topic, "cleanup.policy")), control.IsTiered(m, topic)
	r := &topicRules{
		moves: isOn && !is(config.RemoteCopyDisable),
		// No request can set the last two on a topic that is tiered.
		drops:   !isOn && (is(config.RemoteDeleteOnDisable) || slices.Contains(policies, "compact") || !is(config.BackupEnable)),
		wholeMs: s.TopicInt(m, topic, "retention.ms"), wholeBytes: s.TopicInt(m, topic, "retention.bytes"),
	}
	ms, bytes := s.TopicInt(m, topic, config.LocalRetentionMs), s.TopicInt(m, topic, config.LocalRetentionBytes)
	if ms == -2 {
		ms = r.wholeMs
	}
	if bytes == -2 {
		bytes = r.wholeBytes
	}
	if r.local = (storage.LocalRetention{Age: -time.Millisecond, Bytes: bytes}); ms >= 0 {
		r.local.Age = config.Milliseconds(ms)
	}
	if !slices.Contains(policies, "delete") || s.IsPausedByRestore(m) {
		r.wholeMs, r.wholeBytes = -1, -1
	}
	return r
}
