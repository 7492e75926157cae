package metadata

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/bits"

	"github.com/kraftgo/kraftgo/wire"
)

// Hash is the hash of a state. For this, a state is seen as a set of entries: each broker, topic,
// partition, setting, remembered request and so on is one entry. The hash of the state is the sum,
// modulo 2^128, of the hashes of its entries. After a command, only the hashes of the changed
// entries must be computed. The sum does not depend on the order of the entries. So equal states
// have equal hashes, even if different commands led to them.
//
// The hash finds accidental differences. It does not protect against an attacker, who could
// construct different entries with the same sum.
type Hash struct{ high, low uint64 }

func (h Hash) plus(o Hash) Hash {
	low, carry := bits.Add64(h.low, o.low, 0)
	high, _ := bits.Add64(h.high, o.high, carry)
	return Hash{high, low}
}

func (h Hash) minus(o Hash) Hash {
	low, borrow := bits.Sub64(h.low, o.low, 0)
	high, _ := bits.Sub64(h.high, o.high, borrow)
	return Hash{high, low}
}

// IsZero reports whether h is the zero value. Where the hash of a state is expected, the zero value
// means that this hash is not known. A state could have the hash zero by chance, but this is so
// unlikely that the case is ignored.
func (h Hash) IsZero() bool { return h == Hash{} }

// Low returns the low 52 bits, which a float64 holds exactly. They are enough to see in a graph
// that two hashes differ.
func (h Hash) Low() uint64 { return h.low & (1<<52 - 1) }

// AppendHash appends the 16 bytes of a hash.
func AppendHash(b []byte, h Hash) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, h.high), h.low)
}

// ReadHash is the inverse of AppendHash.
func ReadHash(r *wire.Reader) Hash { return Hash{uint64(r.Int64()), uint64(r.Int64())} }

// String returns 32 hexadecimal digits.
func (h Hash) String() string { return hex.EncodeToString(AppendHash(nil, h)) }

// MarshalText encodes the hash as its String, for JSON.
func (h Hash) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (h *Hash) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != 16 {
		return fmt.Errorf("metadata hash %q: want 32 hexadecimal digits", text)
	}
	r := wire.NewReader(b)
	*h = ReadHash(&r)
	return nil
}

// These are the kinds of entries. The bytes of an entry that are hashed begin with its kind. So
// entries of different kinds have different hashes, even if their other bytes are equal.
const (
	kindRecord        = 'r'
	kindBroker        = 'b'
	kindRequest       = 'q'
	kindPending       = 'p'
	kindPendingRecord = 'n'
	kindHistory       = 'g'
)

// hasher computes hashes of entries, and reuses one buffer for all of them.
type hasher struct{ b []byte }

// sum returns the hash of the bytes in x.b.
func (x *hasher) sum() Hash {
	s := sha256.Sum256(x.b)
	return Hash{binary.BigEndian.Uint64(s[:]), binary.BigEndian.Uint64(s[8:])}
}

func (x *hasher) record(r Record) Hash {
	x.b = AppendRecord(append(x.b[:0], kindRecord), r)
	return x.sum()
}

func (x *hasher) broker(i *BrokerInfo) Hash {
	x.b = appendBroker(append(x.b[:0], kindBroker), i)
	return x.sum()
}

func (x *hasher) request(r request) Hash {
	x.b = append(wire.AppendUUID(append(x.b[:0], kindRequest), r.id), r.reply...)
	return x.sum()
}

// Hash returns the hash of the state from which the image was taken.
func (m *Image) Hash() Hash { return m.hash }

// affectedHash returns the sum of the hashes of all entries in m that the record r can change. The
// caller calls affectedHash before it applies r, and subtracts the result from the state's hash.
// After it has applied r, it calls affectedHash again, and adds the result.
func (x *hasher) affectedHash(m *Image, r Record) Hash {
	switch r := r.(type) {
	case *Cluster:
		return x.record(&Cluster{ID: m.clusterID})
	case *RegisterBroker:
		// A registration may also raise the next broker id.
		return x.brokerOf(m, r.Broker).plus(x.record(&BrokerIDs{Next: m.nextBrokerID}))
	case *BrokerState:
		return x.brokerOf(m, r.Broker)
	case *UnregisterBroker:
		return x.brokerOf(m, r.Broker)
	case *RemovedBrokerDirectory:
		if d := m.RemovedBrokerDirectory(r.Directory); d != nil {
			return x.record(d)
		}
		return Hash{}
	case *TopicRecord:
		t := m.TopicByID(r.ID)
		if t == nil {
			return Hash{}
		}
		return x.record(t.record())
	case *TargetReplicas:
		t := m.TopicByID(r.Topic)
		if t == nil {
			return Hash{}
		}
		return x.record(t.record())
	case *PartitionRecord:
		return x.partitionOf(m, r.Topic, r.Partition)
	case *PartitionChange:
		return x.partitionOf(m, r.Topic, r.Partition)
	case *RemoveTopic:
		return x.topicOf(m, r.Topic)
	case *ConfigRecord:
		value, ok := m.Config(r.Resource)[r.Name]
		if !ok {
			return Hash{}
		}
		return x.record(&ConfigRecord{Resource: r.Resource, Name: r.Name, Value: &value})
	case *ProducerIDs:
		return x.record(producerIDs(m))
	case *BrokerIDs:
		return x.record(&BrokerIDs{Next: m.nextBrokerID})
	case *Feature:
		if _, ok := m.features[r.Name]; !ok {
			return Hash{}
		}
		return x.record(featureRecord(m, r.Name))
	}
	if h, ok := x.affectedAccessHash(m, r); ok {
		return h
	}
	panic(fmt.Sprintf("metadata: no hash for record %T", r))
}

// brokerOf returns the hash of a broker in m. If there is no such broker, it returns the zero Hash,
// which changes no sum.
func (x *hasher) brokerOf(m *Image, id wire.BrokerID) Hash {
	if b := m.Broker(id); b != nil {
		return x.broker(b)
	}
	return Hash{}
}

// partitionOf returns the hash of a partition in m. If there is no such partition, it returns the
// zero Hash, which changes no sum.
func (x *hasher) partitionOf(m *Image, topic wire.TopicID, p wire.Partition) Hash {
	t := m.TopicByID(topic)
	if t == nil || p < 0 || int(p) >= len(t.Partitions) {
		return Hash{}
	}
	return x.record(partitionRecord(t, int(p)))
}

// topicOf returns the sum of the hashes of a topic, its partitions and its settings, which are all
// deleted with the topic.
func (x *hasher) topicOf(m *Image, id wire.TopicID) Hash {
	t := m.TopicByID(id)
	if t == nil {
		return Hash{}
	}
	h := x.record(t.record())
	for i := range t.Partitions {
		h = h.plus(x.record(partitionRecord(t, i)))
	}
	resource := Resource{ResourceTopic, t.Name}
	for name, value := range m.Config(resource) { // the order does not matter, since the hashes are added
		h = h.plus(x.record(&ConfigRecord{Resource: resource, Name: name, Value: &value}))
	}
	return h
}

// computeHash returns the hash of the state in the snapshot. It computes the hashes of all entries
// anew.
func (p *Snapshot) computeHash() Hash {
	var x hasher
	var h Hash
	h = h.plus(x.pending(&p.pending)).plus(x.history(p.image.historyID))
	for _, r := range p.requests {
		h = h.plus(x.request(r))
	}
	btreeOf(p.image.brokers).Ascend(func(i *BrokerInfo) bool { h = h.plus(x.broker(i)); return true })
	for _, r := range p.image.Records() {
		h = h.plus(x.record(r))
	}
	return h
}
