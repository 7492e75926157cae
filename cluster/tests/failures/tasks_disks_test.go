package failures

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

func withFaults(fault vfs.FaultFunc) hooks.Hooks {
	return hooks.Hooks{TuneDisk: func(o *disk.Options) { o.FS = vfs.Inject(o.FS, fault) }}
}

func TestAPartitionThatIsNotCompactedIsToldOnceUntilThatEnds(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, end := range map[string]func(*taskSite, *atomic.Bool){
		"the cause is gone":  func(_ *taskSite, isSound *atomic.Bool) { isSound.Store(true) },
		"the cleaner is off": func(s *taskSite, _ *atomic.Bool) { nodetest.SetDefaults(s.T, s.admin, "log.cleaner.threads=0") },
		"the topic is deleted": func(s *taskSite, _ *atomic.Bool) {
			_, err := s.admin.DeleteTopic(s.Context(), "bad")
			s.check(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var isSound atomic.Bool
			s := newDutySite(t, withFaults(func(op vfs.Op, name string) error {
				if !isSound.Load() && op == vfs.OpCreate && strings.Contains(name, "/bad-0/") && strings.HasSuffix(name, ".cleaned") {
					return syscall.EACCES
				}
				return nil
			}), map[string]string{"log.cleaner.backoff.ms": "50"})
			makeDirty := func(topic string) {
				s.fill(topic, "cleanup.policy", "compact", "segment.ms", "1")
				s.produce(topic, time.Now().Add(time.Second)) // begins a new segment
			}
			makeDirty("bad")
			s.awaitFailing(background.Compaction)
			makeDirty("good")
			s.awaitSuccess(background.Compaction)
			s.awaitProblem(operate.PartitionsUncleanable, "bad-0", "permission denied")
			end(s, &isSound)
			s.awaitWell()
		})
	}
}

func TestAFailedScrubIsRepeatedBeforeTheNextPass(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	var fails atomic.Bool
	s := newDutySite(t, withFaults(func(op vfs.Op, name string) error {
		if fails.Load() && op == vfs.OpOpen && strings.Contains(name, "/z-0/") && strings.HasSuffix(name, ".log") {
			return errors.New("no \x1b[31m<file>")
		}
		return nil
	}), map[string]string{"cluster.disk.scrub.ms": "200"})
	s.fill("a")
	s.fill("z")
	fails.Store(true)
	s.awaitProblem(operate.DutyFailing, background.Scrubbing.Work, "z-0", `\x1b[31m<file>`)
	s.awaitFailing(background.Scrubbing)
	s.awaitPage("/readyz", "")
	s.awaitPage("/healthz", "")
	nodetest.SetDefaults(t, s.admin, "cluster.disk.scrub.ms=604800000")
	fails.Store(false)
	s.awaitWell()
}

// awaitFullDisk waits until the health has two problems: a full disk, and a duty that fails for it.
func (s *taskSite) awaitFullDisk(kind background.Kind) {
	s.Helper()
	nodetest.AwaitNoProblem(s.T, "the health has the full disk and the duty", func() string {
		h, err := health.Get(s.Context(), s.Client)
		p := h.Problems
		if len(p) != 2 || p[0].Kind != operate.DiskFull || !strings.Contains(p[1].Text, kind.Work) || !strings.Contains(p[1].Why, "no space left") {
			return fmt.Sprint(h, err)
		}
		return ""
	})
}

func TestCheckpointsWithoutRoomAreAProblem(t *testing.T) {
	t.Parallel()
	var isFull atomic.Bool
	s := newDutySite(t, withFaults(func(op vfs.Op, name string) error {
		if isFull.Load() && op == vfs.OpCreate && strings.Contains(name, "recovery-point") {
			return syscall.ENOSPC
		}
		return nil
	}), map[string]string{"log.flush.offset.checkpoint.interval.ms": "50"})
	s.fill("t")
	isFull.Store(true)
	defer isFull.Store(false)
	s.kafka.Produce(t.Context(), &kgo.Record{Topic: "t"}, nil) // it waits if a checkpoint has failed already
	s.awaitFullDisk(background.Checkpoints)
	isFull.Store(false)
	s.awaitWell()
}

func TestRetentionThatHangsIsOverdue(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	hang, release := context.WithCancel(t.Context())
	defer release()
	s := newDutySite(t, withFaults(func(op vfs.Op, name string) error {
		if op == vfs.OpRemove && strings.HasSuffix(name, ".log.deleted") {
			<-hang.Done()
		}
		return nil
	}), map[string]string{"log.retention.check.interval.ms": "100"})
	s.board.SetLimits(background.Limits{Overdue: time.Second})
	s.fill("t", "retention.ms", "1", "file.delete.delay.ms", "100")
	s.awaitProblem(operate.DutyOverdue, "retention is overdue on broker 1", "/logs")
	release()
	s.awaitWell()
}

func TestAReplicaThatCannotBeOpenedIsAProblemUntilItOpens(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	var isFull atomic.Bool
	s := newDutySite(t, withFaults(func(op vfs.Op, name string) error {
		if isFull.Load() && op == vfs.OpWrite && strings.Contains(name, "manifest") {
			return syscall.ENOSPC
		}
		return nil
	}), nil)
	isFull.Store(true)
	defer isFull.Store(false)
	_, err := s.admin.CreateTopic(s.Context(), 1, 1, nil, "late")
	s.check(err)
	s.awaitFailing(background.Opening)
	s.awaitFullDisk(background.Opening)
	isFull.Store(false)
	s.awaitSuccess(background.Opening)
	s.awaitWell()
}
