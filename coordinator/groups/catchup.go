package groups

import (
	"context"
	"errors"
	"time"
)

// The coordinator before this one may have had newer metadata. So an offset in the log whose topic
// this broker's metadata lacks, or has with another id, may be of a topic that is new. The shard
// takes the topic for deleted only when groupShard.metadataCoversLog is set.

// errMetadataMayLag means that the shard does not know yet whether an offset is of a deleted topic.
var errMetadataMayLag = errors.New("the metadata may be older than an offset")

// catchUpTimeout bounds one attempt to catch up with the controller.
const catchUpTimeout = 10 * time.Second

// startCatchUp makes this broker catch up with the controller's metadata, and then repeats the
// clean-up of the offsets of deleted topics. After a failure, that clean-up calls it again.
func (s *groupShard) startCatchUp() {
	if s.catchUpRunning {
		return
	}
	s.catchUpRunning = true
	s.c.running.Go(func() {
		ctx, cancel := context.WithTimeout(s.c.closing, catchUpTimeout)
		defer cancel()
		err := s.c.opts.CatchUp(ctx)
		s.Post(func() {
			s.catchUpRunning, s.nextTopicCleanup = false, s.now().Now
			if err == nil {
				s.metadataCoversLog = true
			} else {
				s.c.opts.Log.Debug("could not catch up with the controller's metadata", "partition", s.Partition(), "error", err)
				s.nextTopicCleanup += time.Second
			}
			s.WakeAt(s.nextTopicCleanup)
		})
	})
}
