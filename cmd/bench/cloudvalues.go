//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// valueKind says what the values of a load's records are. That matters to kraftgo, which may
// compress its write-ahead log.
type valueKind int

const (
	jsonEvents valueKind = iota
	randomBytes
	// zeroBytes take none of an emulated disk's memory. They are for loads that are not measured.
	zeroBytes
)

// distinctBytes is how many bytes of values a load sends before it repeats them. That is far more
// than a broker compresses at once.
const distinctBytes = 32 << 20

// valueSource returns the same values in each run.
type valueSource struct {
	kind   valueKind
	bytes  *rand.ChaCha8
	random *rand.Rand
	clock  time.Time // of the last event
}

func newValueSource(kind valueKind) *valueSource {
	bytes := rand.NewChaCha8([32]byte{})
	return &valueSource{kind: kind, bytes: bytes, random: rand.New(bytes), clock: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
}

// next returns a value of exactly that size, which must be at least 768 bytes.
func (s *valueSource) next(size int) []byte {
	value := make([]byte, size)
	switch s.kind {
	case jsonEvents:
		s.fillEvent(value)
	case randomBytes:
		_, _ = s.bytes.Read(value) // never fails
	}
	return value
}

var (
	eventTypes  = strings.Fields("order.created order.paid order.shipped order.delivered order.cancelled cart.updated")
	eventCities = strings.Fields("Amsterdam Berlin Chicago Dublin Lisbon London Madrid Osaka Paris Seattle Sydney Toronto")
	eventWords  = strings.Fields(`black blue bottle cable case charger classic compact cotton cover desk green jacket kettle
		lamp large leather medium organic outdoor pack portable red shirt small steel travel white wireless wooden`)
	eventAgents = []string{
		"Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36",
		"Mozilla/5.0 (iPhone; CPU iPhone OS 18_6 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Mobile/15E148",
		"Mozilla/5.0 (X11; Linux x86_64; rv:142.0) Gecko/20100101 Firefox/142.0",
	}
)

// fillEvent writes an event of a shop. As in real ones, the names of the fields repeat, some values
// come from short lists, and the ids and numbers are random.
func (s *valueSource) fillEvent(value []byte) {
	r := s.random
	pick := func(list []string) string { return list[r.IntN(len(list))] }
	uuid := func() string {
		return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", r.Uint32(), r.IntN(1<<16), r.IntN(1<<16), r.IntN(1<<16), r.Int64N(1<<48))
	}
	s.clock = s.clock.Add(time.Duration(r.IntN(2000)) * time.Microsecond)
	b := fmt.Appendf(value[:0], `{"event_id":%q,"event_type":%q,"occurred_at":%q,"schema_version":3,"session_id":%q,`,
		uuid(), pick(eventTypes), s.clock.Format(time.RFC3339Nano), uuid())
	customer := r.IntN(10_000_000)
	b = fmt.Appendf(b, `"customer":{"id":%d,"email":"user%d@example.com","city":%q,"is_member":%t},`,
		customer, customer, pick(eventCities), r.IntN(2) == 0)
	b = fmt.Appendf(b, `"client":{"address":"10.%d.%d.%d","user_agent":%q},"currency":"EUR","items":[`,
		r.IntN(256), r.IntN(256), r.IntN(256), pick(eventAgents))
	const roomForItemAndEnd = 140
	for len(b)+roomForItemAndEnd <= len(value) {
		b = fmt.Appendf(b, `{"sku":"SKU-%06d","name":"%s %s","quantity":%d,"unit_price":%d.99,"in_stock":%t},`,
			r.IntN(1_000_000), pick(eventWords), pick(eventWords), 1+r.IntN(5), r.IntN(200), r.IntN(10) > 0)
	}
	// A comment in place of the last comma brings the event to its size.
	b = append(b[:len(b)-1], `],"comment":"`...)
	for len(b) < len(value) {
		b = append(b, pick(eventWords)+" "...)
	}
	copy(value, b)
	copy(value[len(value)-2:], `"}`)
}
