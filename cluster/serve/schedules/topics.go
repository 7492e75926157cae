package schedules

import (
	"fmt"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/broker/placement"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// Topic is a schedule topic with its target, as one image of the metadata has them. It never changes.
type Topic struct {
	TargetName string
	// TargetSettings has the rules for new timers. It is nil if the target does not exist.
	TargetSettings *replica.Settings

	target              *metadata.Topic // or nil
	delayMs, maxDelayMs int64
	isDraining          bool
	// isPaused says that it delivers nothing on purpose, and obstacle why it cannot deliver.
	isPaused bool
	obstacle error
}

// topicCache has the schedule topics of an image. Each is looked up on its first use.
type topicCache struct {
	image *metadata.Image
	byID  map[wire.TopicID]func() *Topic
	// scheduleOf has the name of a schedule topic for each target.
	scheduleOf map[string]string
}

func (s *Service) cache() *topicCache {
	image := s.opts.Image()
	if c := s.topics.Load(); c != nil && c.image == image {
		return c
	}
	c := &topicCache{image: image, byID: map[wire.TopicID]func() *Topic{}, scheduleOf: map[string]string{}}
	for _, t := range control.Schedules(image) {
		c.byID[t.ID] = sync.OnceValue(func() *Topic { return lookUpTopic(s.opts.Settings, image, t) })
		target := control.TargetOf(image, t.Name)
		if c.scheduleOf[target] == "" || control.ScheduleStateOf(image, t.Name) == config.ScheduleActive {
			c.scheduleOf[target] = t.Name
		}
	}
	s.topics.Store(c)
	return c
}

// TopicOf returns the schedule topic of a replica, or nil if that was deleted.
func (s *Service) TopicOf(p *replica.Partition) *Topic {
	c := s.cache()
	if lookUp := c.byID[p.ID.Topic]; lookUp != nil {
		return lookUp()
	}
	return nil
}

func lookUpTopic(settings control.Settings, m *metadata.Image, schedule *metadata.Topic) *Topic {
	name := schedule.Name
	state := control.ScheduleStateOf(m, name)
	t := &Topic{
		TargetName: control.TargetOf(m, name),
		delayMs:    settings.TopicInt(m, name, config.ScheduleDelay),
		maxDelayMs: settings.TopicInt(m, name, config.ScheduleMaxDelay),
		isDraining: state == config.ScheduleDraining,
		// The source of a mirror delivers, and a restored cluster may run beside its original.
		isPaused: state == config.SchedulePaused || control.MirrorOf(m, name) != "" || settings.IsPausedByRestore(m),
	}
	if t.target = m.Topic(t.TargetName); t.target == nil {
		t.obstacle = fmt.Errorf("the target %s does not exist; create it with the partitions of the schedule topic", t.TargetName)
		return t
	}
	t.TargetSettings = new(placement.TopicSettings(settings, m, t.TargetName).Request)
	switch {
	case t.TargetSettings.Mirror != "":
		t.obstacle = fmt.Errorf("the target %s is a read-only copy that mirror %s keeps; cut it over", t.TargetName, t.TargetSettings.Mirror)
	case len(t.target.Partitions) < len(schedule.Partitions):
		t.obstacle = fmt.Errorf("the target %s has fewer partitions than the schedule topic; add the others", t.TargetName)
	}
	return t
}
