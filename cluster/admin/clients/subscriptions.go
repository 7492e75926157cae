package clients

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	defaultInterval = 30 * time.Second
	// idleInterval is Kafka's time after which a client without a subscription asks again.
	idleInterval = 5 * time.Minute
)

// Rules say what a broker asks its clients for.
type Rules struct {
	Image       *metadata.Image // has the subscriptions
	HasDefaults bool            // clients are asked for [clientreport.DefaultMetrics]
	MaxBytes    int             // of a push
}

// Asks reports whether any client may be asked for metrics. Otherwise the broker does not offer the requests.
func (r Rules) Asks() bool {
	return r.HasDefaults || len(r.Image.ConfigResources(metadata.ResourceClientMetrics)) > 0
}

// subscriptions are those of an image, parsed.
type subscriptions struct {
	index    wire.Index
	settings []map[string]string
	list     []subscription
}

type subscription struct {
	metrics  []string
	interval time.Duration
	matches  map[string]*regexp.Regexp // by field
}

func (t *Tracker) subscriptionsIn(m *metadata.Image) []subscription {
	last := t.subscriptions.Load()
	if last != nil && last.index == m.Index() {
		return last.list
	}
	next := &subscriptions{index: m.Index()}
	for _, name := range m.ConfigResources(metadata.ResourceClientMetrics) {
		next.settings = append(next.settings, m.Config(metadata.Resource{Type: metadata.ResourceClientMetrics, Name: name}))
	}
	if last != nil && slices.EqualFunc(last.settings, next.settings, maps.Equal) {
		next.list = last.list
	} else {
		for _, settings := range next.settings {
			next.list = append(next.list, parseSubscription(settings))
		}
	}
	t.subscriptions.Store(next)
	return next.list
}

// parseSubscription reads settings that the controller has checked.
func parseSubscription(settings map[string]string) subscription {
	s := subscription{metrics: config.SplitList(settings["metrics"]), interval: idleInterval, matches: map[string]*regexp.Regexp{}}
	if ms, err := strconv.Atoi(strings.TrimSpace(settings["interval.ms"])); err == nil {
		s.interval = time.Duration(ms) * time.Millisecond
	}
	for _, pattern := range config.SplitList(settings["match"]) {
		field, expression, _ := strings.Cut(pattern, "=")
		compiled, err := regexp.Compile(strings.TrimSpace(expression))
		if err != nil {
			return subscription{interval: idleInterval}
		}
		compiled.Longest() // the whole text must match
		s.matches[strings.TrimSpace(field)] = compiled
	}
	return s
}

func (s *subscription) chooses(c *Connection, id wire.UUID) bool {
	for field, expression := range s.matches {
		text := map[string]string{
			"client_id": c.key.ClientID, "client_instance_id": id.String(), "client_software_name": c.key.Library,
			"client_software_version": c.key.Version, "client_source_address": c.key.Address, "client_source_port": c.port,
		}[field]
		if !slices.Equal(expression.FindStringIndex(text), []int{0, len(text)}) {
			return false
		}
	}
	return true
}

// order is what all subscriptions together ask of one instance.
type order struct {
	id       int32
	prefixes []string
	interval time.Duration
}

func (c *Connection) orderFor(r Rules, id wire.UUID) order {
	o := order{interval: idleInterval, prefixes: []string{}}
	// A client can send the request without an offer, if it has one from an earlier release.
	bears := BearsMetrics(c.key.Library, c.key.Version)
	if bears && r.HasDefaults {
		o.interval, o.prefixes = defaultInterval, append(o.prefixes, defaultPrefixes...)
	}
	for _, s := range c.tracker.subscriptionsIn(r.Image) {
		if bears && s.chooses(c, id) {
			o.interval, o.prefixes = min(o.interval, s.interval), append(o.prefixes, s.metrics...)
		}
	}
	o.prefixes = shortestPrefixes(o.prefixes)
	o.id = int32(crc32.ChecksumIEEE(fmt.Append(nil, o.prefixes, o.interval)) ^ binary.BigEndian.Uint32(id[:]))
	return o
}

// shortestPrefixes drops the prefixes that others cover. librdkafka would push a metric once for each.
func shortestPrefixes(prefixes []string) []string {
	if slices.Contains(prefixes, "*") {
		return []string{"*"}
	}
	slices.Sort(prefixes)
	out := prefixes[:0]
	for _, p := range prefixes {
		if p != "" && (len(out) == 0 || !strings.HasPrefix(p, out[len(out)-1])) {
			out = append(out, p)
		}
	}
	return out
}

// defaultPrefixes are the full names of the default metrics. defaultNames has each short name as its own value, so that
// no instance needs a copy.
var defaultPrefixes, defaultNames = func() (full []string, short map[string]string) {
	short = map[string]string{}
	for _, name := range clientreport.DefaultMetrics {
		full, short[name] = append(full, clientreport.Prefix+name), name
	}
	return full, short
}()
