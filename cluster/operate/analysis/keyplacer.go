package analysis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// hashPreference decides between hashes that fit a few keys equally well. The common ones come first.
var hashPreference = []string{records.DefaultPartitioner, "crc32", "fnv1a", "kafkajs-legacy", "platformatic"}

// dominantShare is the share of keys from which a hash is the topic's, although other keys contradict it.
const dominantShare = 0.9

// KeyPlacer lets a writer follow the hash of the keys that a topic has. It samples the topic at the first
// key. Partition may be called concurrently, and the other methods by one goroutine.
type KeyPlacer struct {
	Ctx    context.Context // of the sampling
	Client *kgo.Client
	Topic  string
	// Preferred is the hash for a topic whose keys do not contradict it; "": murmur2.
	Preferred string
	// Note gets a sentence if the hash is not the preferred one, or is uncertain. It may be nil.
	Note func(string)

	once        sync.Once
	sample      *keySample
	hash        string
	partitioner records.Partitioner
	fitting     []string // see fittingHashes
	hasFitting  bool
}

// Hash returns the name of the hash that the placer follows.
func (p *KeyPlacer) Hash() string {
	p.once.Do(func() {
		p.sample = sampleNewest(p.Ctx, p.Client, p.Topic)
		if len(p.sample.evidence()) < enoughKeys {
			p.sample.readOldest(p.Ctx)
		}
		var note string
		p.hash, note = p.choose()
		p.partitioner, _ = records.ParsePartitioner(p.hash) // the name is known
		if note != "" && p.Note != nil {
			p.Note(note)
		}
	})
	return p.hash
}

func (p *KeyPlacer) choose() (hash, note string) {
	preferred := cmp.Or(p.Preferred, records.DefaultPartitioner)
	keys := p.sample.evidence()
	if len(keys) == 0 && p.sample.err != nil && !p.sample.isForbidden() {
		return preferred, fmt.Sprintf("keys are hashed with %s, since those in %s could not be read: %v", preferred, p.Topic, p.sample.err)
	}
	if fits(preferred, keys, p.sample.partitions) {
		return preferred, ""
	}
	placement := p.sample.placement()
	candidates := slices.DeleteFunc(slices.Clone(hashPreference), func(name string) bool {
		return !slices.Contains(placement.Partitioners, name) && placement.Explained[name] < dominantShare
	})
	if len(candidates) == 0 {
		return preferred, fmt.Sprintf("keys are hashed with %s, since those in %s fit no known hash", preferred, p.Topic)
	}
	hash = slices.MaxFunc(candidates, func(a, b string) int { return cmp.Compare(placement.Explained[a], placement.Explained[b]) })
	if hash == preferred {
		return hash, ""
	}
	return hash, fmt.Sprintf("keys are hashed with %s, like those in %s", hash, p.Topic)
}

// Partition is a [records.Partitioner].
func (p *KeyPlacer) Partition(key []byte, partitions int) (int32, bool) {
	if key == nil {
		return records.AnyPartition, false
	}
	p.Hash()
	return p.partitioner(key, partitions)
}

// Check must be called before a record is written whose partition the placer is to choose. It refuses a
// tombstone that might miss the partition of its key. A nil placer refuses nothing.
func (p *KeyPlacer) Check(r *kgo.Record) error {
	if p == nil || r.Key == nil || r.Partition != records.AnyPartition {
		return nil
	}
	p.Hash() // here, and not under a lock of the client library
	if r.Value != nil {
		return nil
	}
	if doubt := p.doubtPartition(r.Key); doubt != "" {
		return fmt.Errorf("a tombstone might miss the partition of its key, and delete nothing: %s. 'kraftgo topic analyze %s' shows where the keys are. "+
			"Then give the hash with --partitioner, or name the record's partition", doubt, escape.Argument(p.Topic))
	}
	return nil
}

// doubtPartition returns why a key may be in another partition than the placer chooses, or "".
func (p *KeyPlacer) doubtPartition(key []byte) string {
	fitting, s := p.fittingHashes(), p.sample
	differs := func(name string) bool {
		return records.Partitioners[name](key, s.partitions) != records.Partitioners[p.hash](key, s.partitions)
	}
	switch {
	case s.isForbidden(), len(s.keys) == 0 && s.err == nil:
		return ""
	case len(s.keys) == 0:
		return fmt.Sprintf("the keys in %s could not be read (%v)", p.Topic, s.err)
	case !slices.Contains(fitting, p.hash):
		return fmt.Sprintf("no known hash explains the partitions of the keys in %s, as after partitions were added", p.Topic)
	case !s.isWhole && slices.ContainsFunc(fitting, differs):
		return fmt.Sprintf("the few keys that were read from %s fit %s alike", p.Topic, strings.Join(fitting, " and "))
	}
	return ""
}

// fittingHashes returns the hashes that explain both the oldest and the newest keys.
func (p *KeyPlacer) fittingHashes() []string {
	p.Hash()
	if !p.hasFitting {
		p.hasFitting = true
		p.sample.readOldest(p.Ctx)
		keys := p.sample.evidence()
		p.fitting = slices.DeleteFunc(slices.Clone(hashPreference), func(name string) bool { return !fits(name, keys, p.sample.partitions) })
	}
	return p.fitting
}

// Evidence returns how many distinct keys of the topic confirm the hash. It is 0 if one contradicts it.
func (p *KeyPlacer) Evidence() (keys int, isConclusive bool) {
	if fitting := p.fittingHashes(); slices.Contains(fitting, p.hash) {
		keys = len(p.sample.evidence())
	}
	return keys, keys >= enoughKeys
}

// fits reports whether a hash puts each key into the partition that has it.
func fits(hash string, keys []occurrence, partitions int) bool {
	return !slices.ContainsFunc(keys, func(o occurrence) bool { return records.Partitioners[hash](o.key, partitions) != o.partition })
}

// DoubtSearch returns why a search for a key must read more than the partition that a hash gives it, or "".
// With isDecoded, the search compares decoded keys, whose text is not what producers have hashed.
func DoubtSearch(ctx context.Context, client *kgo.Client, topic, hash string, isDecoded bool) string {
	s := sampleNewest(ctx, client, topic)
	s.readOldest(ctx)
	switch {
	case !fits(hash, s.keys, s.partitions):
		return fmt.Sprintf("%s has keys in other partitions than %s chooses", topic, hash)
	case isDecoded && s.hasSchemas:
		return "the keys have a schema, and producers hash their bytes instead of their text"
	case len(s.keys) == 0 && s.err != nil:
		return fmt.Sprintf("the hash could not be checked (%v)", s.err)
	}
	return ""
}
