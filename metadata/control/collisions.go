package control

import (
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// IgnoredCase is among the features of a broker whose file system ignores case. It is never finalized,
// so older programs store it and take no notice.
var IgnoredCase = metadata.FeatureRange{Name: "kraftgo.ignored.case", Max: 1}

// collisions finds topics whose names collide with that of a new topic.
type collisions struct {
	image    *metadata.Image
	caseless *metadata.BrokerInfo // a broker with IgnoredCase; nil: there is none
	byKey    map[string]string    // the names of topics, by their collisionKey
	byLower  map[string]string    // the same, by their lower-case form
	hasImage bool                 // the maps have the topics of the image, and not only those of this request
}

func newCollisions(m *metadata.Image) *collisions {
	c := &collisions{image: m, byKey: map[string]string{}, byLower: map[string]string{}}
	// Any broker counts, since replicas move.
	for b := range m.Brokers {
		if b.Supports(IgnoredCase.Name) == IgnoredCase {
			c.caseless = b
			break
		}
	}
	return c
}

// add notes that a topic has the name.
func (c *collisions) add(name string) {
	if key := collisionKey(name); mayCollide(name) && c.byKey[key] == "" {
		c.byKey[key] = name
	}
	if c.caseless != nil {
		c.byLower[strings.ToLower(name)] = name
	}
}

// check refuses a name that collides with that of a topic.
func (c *collisions) check(name string) *Refusal {
	if !mayCollide(name) && c.caseless == nil {
		return nil
	}
	if !c.hasImage {
		c.hasImage = true
		for t := range c.image.Topics {
			c.add(t.Name)
		}
	}
	if other := c.byKey[collisionKey(name)]; other != "" {
		return refuse(wire.ErrInvalidTopicException, "Topic '%s' collides with existing topic: %s", name, other)
	}
	if other := c.byLower[strings.ToLower(name)]; other != "" {
		return refuse(wire.ErrInvalidTopicException, "Topic '%s' collides with existing topic: %s. The file system of broker %d ignores case, so choose a name that differs in more than case.",
			name, other, c.caseless.Broker)
	}
	return nil
}
